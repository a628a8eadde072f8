#include "operator/reconcile/model/progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/stop_state.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr const char* kReconciling = "Reconciling";
constexpr const char* kStalled = "Stalled";

// The reasons that only a person can remove. A missing resource is not among them, because it may
// be the next one that is applied.
constexpr auto kPermanent = std::to_array<std::string_view>({
    "Blocked",           "ChangeRefused",
    "BucketInUse",       "BucketInvalid",
    "BucketUnsupported", "ChrootTaken",
    "ClaimTaken",        "ConfigRefused",
    "DataLost",          "DeletionBlocked",
    "DrainBlocked",      "Incompatible",
    "InvalidConfig",     "InvalidHost",
    "InvalidLabel",      "InvalidPartitions",
    "InvalidRequest",    "InvalidTopicException",
    "LinkEnded",         "LinkMissing",
    "MembersFixed",      "NameTaken",
    "NameTooLong",       "NoFreeId",
    "NodeCheckFailed",   "NotAllowed",
    "NotLatest",         "PartitionsStopped",
    "PolicyViolation",   "Refused",
    "RegistryInvalid",   "ResizeFailed",
    "RestoreFailed",     "SchemaRefused",
    "StopRefused",       "SubjectOwned",
    "TakeOverInvalid",   "TopicDeletionDisabled",
    "TopicMissing",      "TopicOwned",
    "UserOwned",         "RestoreIgnored",
});

// The conditions that are present while a part of the spec is not applied yet.
constexpr auto kUnapplied = std::to_array<std::string_view>(
    {"Refused", "Draining", "DrainingVolumes", "ResizePending", "ChangingFeatures", "BucketRefused",
     "Registry", "RestoreIgnored", kStopped});

// A condition Reconciling or Stalled, or nothing if no work is left.
using OpenWork = std::optional<api::Condition>;

OpenWork open_work(const std::vector<api::Condition>& conditions, std::string_view type) {
    const api::Condition* found = api::find_condition(conditions, type);
    if (found == nullptr || (type == "Ready" && found->status == "True") ||
        found->reason == kClusterStopped || found->reason == "RegistryServing") {
        return std::nullopt;
    }
    const bool is_permanent = std::ranges::count(kPermanent, found->reason) > 0;
    if (type == "Warning" && !is_permanent) {
        return std::nullopt;
    }
    return condition(is_permanent ? kStalled : kReconciling, true, found->reason, found->message);
}

// Keeps the first work that was found, unless only the later one is stalled.
void add_work(OpenWork& first, OpenWork later) {
    if (later && (!first || (first->type != kStalled && later->type == kStalled))) {
        first = std::move(later);
    }
}

void add_unapplied(OpenWork& work, const std::vector<api::Condition>& conditions) {
    for (const std::string_view type : kUnapplied) {
        add_work(work, open_work(conditions, type));
    }
    add_work(work, open_work(conditions, "Warning"));
    // A backup that falls behind is for an alert. Only one without a key is an unapplied spec.
    if (const OpenWork backup = open_work(conditions, kBackedUp);
        backup && backup->reason == "BackupKey") {
        add_work(work, backup);
    }
}

// other: work that the conditions do not show.
void summarize(std::vector<api::Condition>& conditions, OpenWork other, std::int64_t generation,
               WallTime now) {
    const api::Condition* stalled = api::find_condition(conditions, kStalled);
    if (stalled != nullptr && stalled->reason == kNoProgress) {
        withdraw(conditions, kReconciling);
        return;
    }
    OpenWork work = open_work(conditions, "Ready");
    add_work(work, std::move(other));
    add_unapplied(work, conditions);
    // A resource that was paused from its start has no condition Ready.
    if (api::find_condition(conditions, "Ready") == nullptr) {
        add_work(work, open_work(conditions, "Paused"));
    }
    for (const char* type : {kReconciling, kStalled}) {
        stamp_or_withdraw(conditions, type, work && work->type == type ? work : std::nullopt,
                          generation, now);
    }
}

// An idle rollout waits for something while brokers take settings without a restart.
OpenWork rollout_work(const api::RolloutStatus& rollout) {
    if (rollout.phase.empty() || rollout.phase == "Idle") {
        return rollout.waiting_for.empty()
                   ? OpenWork()
                   : condition(kReconciling, true, "Rolling", "waiting for " + rollout.waiting_for);
    }
    const bool is_stalled = rollout.phase == kStalled;
    return condition(is_stalled ? kStalled : kReconciling, true,
                     is_stalled                    ? "RollStalled"
                     : rollout.phase == "Deferred" ? "RollDeferred"
                                                   : "Rolling",
                     fmt::format("{} nodes are up to date; waiting for {}", rollout.summary,
                                 rollout.waiting_for));
}

// Returns the work that keeps the owner of the nodes from being done.
OpenWork mark_nodes(std::vector<std::pair<std::string, api::ClusterNodeStatus>>& nodes,
                    WallTime now) {
    OpenWork work;
    for (auto& [name, status] : nodes) {
        if (status.phase == "Left") {
            withdraw(status.conditions, kReconciling);
            withdraw(status.conditions, kStalled);
            continue;
        }
        summarize(status.conditions,
                  status.phase == "Outdated"
                      ? condition(kReconciling, true, status.phase, "the node needs a restart")
                      : OpenWork(),
                  status.observed_generation, now);
        add_work(work, open_work(status.conditions, "ResizePending"));
    }
    return work;
}

}  // namespace

void mark_progress(std::vector<api::Condition>& conditions, std::int64_t generation, WallTime now) {
    summarize(conditions, std::nullopt, generation, now);
}

void mark_progress(EnsemblePlan& plan, WallTime now) {
    api::CoordinatorEnsembleStatus& status = plan.status;
    OpenWork work = rollout_work(status.rollout);
    add_work(work, mark_nodes(plan.nodes, now));
    // A switch of TLS takes several rollouts, with idle moments between them.
    if (status.tls == "Preparing" || status.tls == "Ending") {
        add_work(work, condition(kReconciling, true, "Rolling", "status.tls is " + status.tls));
    }
    summarize(status.conditions, std::move(work), status.observed_generation, now);
}

void mark_progress(ClusterPlan& plan, WallTime now) {
    OpenWork shared = rollout_work(plan.status.rollout);
    add_work(shared, mark_nodes(plan.nodes, now));
    OpenWork work = shared;
    for (auto& [name, pool] : plan.pools) {
        add_unapplied(work, pool.conditions);
        summarize(pool.conditions, shared, pool.observed_generation, now);
    }
    summarize(plan.status.conditions, std::move(work), plan.status.observed_generation, now);
}

void mark_progress(api::KafkaTopicStatus& status, std::int64_t generation, WallTime now) {
    const std::int64_t applied = api::applied_generation(status);
    status.observed_generation = generation;
    status.applied_generation = applied == generation ? std::nullopt : std::optional(applied);
    summarize(status.conditions,
              applied == generation ? OpenWork() : open_work(status.conditions, "Paused"),
              generation, now);
}

}  // namespace millrace::kube_operator::reconcile
