#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/stop_state.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::kube_operator::reconcile {
namespace {

// What comes and goes in every life, and is no trouble.
bool is_passing(const std::string& reason) {
    return reason == "Creating" || reason == "Starting" || reason == "Altering" ||
           reason == "MembersChange" || reason == "WaitingForEnsemble" ||
           reason == "WaitingForListener" || reason == "NoController" || reason == "Draining" ||
           reason == "FeaturesWaiting" || reason == "ReplicasBehind" ||
           reason == "ChangingReplicas" || reason == "ContainerCreating" ||
           reason == "PodInitializing" || reason == kWaitingForNodes ||
           reason == kWaitingForClients || reason == "ConsoleStarting" ||
           reason == "ConsoleServing" || reason == "Releasing" || reason == "WaitingForRollout" ||
           reason == "WaitingForLink" || reason == "NoTopics" || reason == "Promoting" ||
           reason == "FailingOver" || reason == "BackupCurrent" || reason == "BackupStarting" ||
           reason == "WaitingForRestore" || reason == kClusterStopping ||
           reason == kClusterStopped || reason == kClusterStarting || reason == "ClustersRunning" ||
           reason == "RegistryStarting" || reason == "RegistryRolling" ||
           reason == "RegistryServing" || reason == "WaitingForRegistry" || reason == "Uneven" ||
           reason == "Rebalancing" || reason == "Proposed" || reason == "Resting" ||
           reason == "Resizing" || reason == "SpaceUnknown" ||
           (reason.starts_with("Restore") && reason != "RestoreFailed" &&
            reason != "RestoreIgnored");
}

std::optional<Announce> change_of(const api::Condition* before, const api::Condition& after) {
    const bool holds = after.status == "True";
    const bool held = before != nullptr && before->status == "True";
    const bool same = before != nullptr && held == holds && before->reason == after.reason;
    // Every restart closes the disruption budget: that is no news.
    if (same || after.reason == "NodeAway" || (holds && held && after.type == "Ready")) {
        return std::nullopt;
    }
    // "Ready" tells how it begins and when all is well again.
    if ((after.type == "Available" && !held) ||
        (after.type == kBalanced && after.status != "False")) {
        return std::nullopt;
    }
    if (after.type == "Ready" && holds) {
        return Announce{false, "Ready", after.message, ""};
    }
    const bool is_trouble = after.type == "Paused" ? false : !is_passing(after.reason);
    return Announce{is_trouble, after.reason, after.message, ""};
}

}  // namespace

api::Condition condition(std::string type, bool holds, std::string reason, std::string message) {
    return {.type = std::move(type),
            .status = holds ? "True" : "False",
            .reason = std::move(reason),
            .message = std::move(message)};
}

api::Condition not_ready(std::string reason, std::string message) {
    return condition("Ready", false, std::move(reason), std::move(message));
}

void stamp(std::vector<api::Condition>& conditions, api::Condition condition,
           std::int64_t generation, WallTime now) {
    condition.observed_generation = generation;
    condition.last_transition_time = to_iso8601(now);
    api::set_condition(conditions, std::move(condition));
}

void withdraw(std::vector<api::Condition>& conditions, std::string_view type) {
    std::erase_if(conditions, [type](const api::Condition& one) { return one.type == type; });
}

bool has_lasted(const std::vector<api::Condition>& conditions, std::string_view type, WallTime now,
                std::chrono::duration<double> time) {
    const api::Condition* found = api::find_condition(conditions, type);
    const auto since =
        found == nullptr ? std::nullopt : api::parse_time(found->last_transition_time);
    return since && 1ms * (now.millis - since->millis) >= time;
}

void mark_paused(std::vector<api::Condition>& conditions, bool paused, std::int64_t generation,
                 WallTime now) {
    if (paused) {
        stamp(conditions,
              condition("Paused", true, "Paused", "reconciliation is paused; nothing is changed"),
              generation, now);
    } else {
        withdraw(conditions, "Paused");
    }
}

void stamp_or_withdraw(std::vector<api::Condition>& conditions, std::string_view type,
                       const std::optional<api::Condition>& condition, std::int64_t generation,
                       WallTime now) {
    if (condition) {
        stamp(conditions, *condition, generation, now);
    } else {
        withdraw(conditions, type);
    }
}

bool awaits_stores(const std::vector<api::Condition>& conditions) {
    const api::Condition* found = api::find_condition(conditions, kReplacingCaKey);
    return found != nullptr && found->reason == kWaitingForNodes;
}

std::optional<Announce> mark_refused(std::vector<api::Condition>& conditions,
                                     const std::vector<Refusal>& refusals, std::int64_t generation,
                                     WallTime now) {
    constexpr std::string_view kType = "Refused";
    if (refusals.empty()) {
        withdraw(conditions, kType);
        return std::nullopt;
    }
    const Refusal& first = refusals.front();
    const std::string more =
        refusals.size() == 1 ? "" : fmt::format(" (and {} more)", refusals.size() - 1);
    const api::Condition* before = api::find_condition(conditions, kType);
    const bool is_new = before == nullptr || before->reason != first.reason;
    stamp(conditions, condition(std::string(kType), true, first.reason, first.message + more),
          generation, now);
    return is_new ? std::optional(Announce{true, first.reason, first.message + more})
                  : std::nullopt;
}

std::vector<Refusal> refusals_of(const std::vector<Refusal>& refusals, std::string_view node) {
    std::vector<Refusal> own;
    std::ranges::copy_if(refusals, std::back_inserter(own),
                         [node](const Refusal& refusal) { return refusal.node == node; });
    return own;
}

std::vector<Announce> news(const std::vector<api::Condition>& before,
                           const std::vector<api::Condition>& after, const std::string& pool) {
    std::vector<Announce> told;
    for (const api::Condition& condition : after) {
        if (std::optional<Announce> one =
                change_of(api::find_condition(before, condition.type), condition)) {
            one->pool = pool;
            told.push_back(std::move(*one));
        }
    }
    const bool resumed = api::find_condition(before, "Paused") != nullptr &&
                         api::find_condition(after, "Paused") == nullptr;
    if (resumed) {
        told.push_back({false, "Resumed", "no longer paused", pool});
    }
    return told;
}

}  // namespace millrace::kube_operator::reconcile
