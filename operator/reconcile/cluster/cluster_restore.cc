#include "operator/reconcile/cluster/cluster_restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/kafka/backup_terms.h"
#include "lib/rebalance/planner.h"
#include "operator/reconcile/cluster/backup_settings.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr const char* kHasData = "the cluster had data already, so spec.restoreFrom does nothing";

// The brokers advise the options of `millrace backup restore`.
std::string status_text(std::string_view told) {
    using Names = std::pair<std::string_view, std::string_view>;
    constexpr auto kFields = std::to_array<Names>({{"--allow-partial", "allowPartial"},
                                                   {"--cut", "cut"},
                                                   {"--time", "time"},
                                                   {"--exclude", "excludeTopics"},
                                                   {"--skip-damaged", "skipDamaged"},
                                                   {"--without-secret", "withoutKey"},
                                                   {"--from", "clusterId"},
                                                   {"--read-only", "readOnly"}});
    std::string text(told);
    for (const auto& [option, field] : kFields) {
        for (std::size_t at = text.find(option); at != std::string::npos; at = text.find(option)) {
            text.replace(at, option.size(), fmt::format("spec.restoreFrom.{}", field));
        }
    }
    return text.substr(0, api::kRestoreTextMax);
}

// The outcome is at the end, so a long report loses its middle.
std::vector<std::string> status_report(const std::vector<std::string>& sentences) {
    constexpr std::ptrdiff_t kHalf = api::kRestoreReportMax / 2;
    std::vector<std::string> report = to_vector<std::string>(sentences, status_text);
    if (report.size() > api::kRestoreReportMax) {
        *report.erase(report.begin() + kHalf, report.end() - kHalf) =
            "Some sentences are left out here; millrace backup status shows all.";
    }
    return report;
}

// An older controller would ignore the options that it does not know.
bool can_restore(const BackupView& view, const api::RestoreFrom& from) {
    return view.is_supported &&
           (view.knows_plans || (from.excluded_topics.empty() && !from.skips_damage &&
                                 !from.skips_secrets && !from.is_read_only));
}

std::string cluster_restore_fault(const ClusterInput& input) {
    const api::KafkaClusterSpec& spec = input.cluster.spec;
    if (spec.features == api::kFeaturesNone) {
        return "a restore raises feature levels, but spec.features is None; unset that field";
    }
    return restore_fault(spec.bucket, spec.backup, spec.restore_from, input.backup_key);
}

bool expects_restore(const api::KafkaCluster& cluster) {
    return cluster.spec.restore_from.is_set() && awaits_restore(cluster);
}

// A restore that has failed is not repeated until this changes, since it may read the whole backup.
std::string cluster_attempt(const ClusterInput& input) {
    return attempt_of(
        {std::to_string(input.cluster.metadata.generation), input.backup_key.version});
}

api::RestorePhase phase_of_state(kafka::RestoreState state) {
    static const std::map<kafka::RestoreState, api::RestorePhase> kPhases{
        {kafka::RestoreState::checking, api::RestorePhase::checking},
        {kafka::RestoreState::copying, api::RestorePhase::copying},
        {kafka::RestoreState::cancelling, api::RestorePhase::copying},
        {kafka::RestoreState::opening, api::RestorePhase::opening},
        {kafka::RestoreState::unconfirmed, api::RestorePhase::unconfirmed},
        {kafka::RestoreState::done, api::RestorePhase::completed},
        {kafka::RestoreState::failed, api::RestorePhase::failed}};
    return value_or(kPhases, state, api::RestorePhase::unknown);
}

// Each write of the status leads to another pass, so figures alone are written only now and then.
void follow_restore(const RestoreView& view, WallTime now, api::RestoreStatus& status) {
    constexpr std::int64_t kRefreshMillis = 5'000;
    const api::RestorePhase phase = phase_of_state(view.state);
    const std::optional<WallTime> checked = api::parse_time(status.checked_at);
    if (phase == api::RestorePhase::unknown ||
        (phase == status.phase && status.id == view.id && checked &&
         std::abs(now.millis - checked->millis) < kRefreshMillis)) {
        return;
    }
    status = {.phase = phase,
              .source = view.source,
              .time = view.time ? to_iso8601(*view.time) : "",
              .problem = status_text(view.problem),
              .attempt = status.attempt,
              .request = status.request,
              .id = view.id,
              .cut = view.cut,
              .report = status_report(view.report)};
    if (is_restoring(status)) {
        status.checked_at = to_iso8601(now);
        status.done_bytes = view.done_bytes;
        status.total_bytes = view.total_bytes;
        if (view.millis_left) {
            status.seconds_left = (*view.millis_left + kMillisPerSecond - 1) / kMillisPerSecond;
        }
    }
}

// Replicas are placed on the brokers that are alive at the order. Empty: nothing is missing.
std::string awaited_before_order(const ClusterInput& input, const ClusterPlan& plan) {
    for (const auto& [name, pool] : plan.pools) {
        if (const api::Condition* ready = api::find_condition(pool.conditions, "Ready");
            ready == nullptr || ready->status != "True") {
            return "waiting for all brokers of pool " + name;
        }
    }
    if (plan.status.rollout.phase != "Idle") {
        return "waiting for the rollout of the brokers to end";
    }
    return input.backup ? "" : "waiting for the controller to answer";
}

// Each order lists the bucket, and its ticket and its refusal each lead to another pass.
bool was_just_refused(const ClusterInput& input, const api::RestoreStatus& status) {
    constexpr std::int64_t kPauseMillis = 20'000;
    const std::optional<WallTime> refused = api::parse_time(status.checked_at);
    return status.phase == api::RestorePhase::failed && status.attempt == cluster_attempt(input) &&
           refused && std::abs(input.environment.now.millis - refused->millis) < kPauseMillis;
}

void order_restore(const ClusterInput& input, ClusterPlan& plan) {
    const api::RestoreFrom& from = input.cluster.spec.restore_from;
    api::RestoreStatus& status = plan.status.restore;
    const auto become = [&](api::RestorePhase phase, std::string_view problem) {
        status = {.phase = phase, .source = from.source, .problem = status_text(problem)};
    };
    const std::optional<RestoreAnswer>& answer = input.answers.restore;
    if (const std::string fault = cluster_restore_fault(input); !fault.empty()) {
        become(api::RestorePhase::pending, fault);
    } else if (input.backup && !can_restore(*input.backup, from)) {
        become(api::RestorePhase::failed,
               "the image of the brokers cannot do such a restore; set a newer spec.image");
    } else if (const std::string awaited = awaited_before_order(input, plan); !awaited.empty()) {
        become(api::RestorePhase::pending, awaited);
    } else if (answer && answer->ticket == 0) {
        const auto refused =
            answer->is_passing ? api::RestorePhase::pending : api::RestorePhase::failed;
        become(answer->refusal.empty() ? api::RestorePhase::checking : refused, answer->refusal);
        status.id = answer->refusal.empty() ? std::optional(answer->id) : std::nullopt;
        status.attempt = cluster_attempt(input);
        status.request = request_of(from);
        status.report = status_report(answer->notes);
        status.checked_at =
            status.phase == api::RestorePhase::failed ? to_iso8601(input.environment.now) : "";
    } else if (answer || !was_just_refused(input, status)) {
        // The last refusal of this spec stays in the status while the order is repeated.
        if (status.attempt != cluster_attempt(input) || status.id) {
            become(api::RestorePhase::pending, "the controller looks for the cut in the bucket");
            status.attempt = cluster_attempt(input);
            status.request = request_of(from);
        }
        if (answer) {
            status.ticket = std::to_string(answer->ticket);
        } else {
            plan.requests.restore = from;
            plan.requests.restore_ticket = parse_integer<std::int64_t>(status.ticket).value_or(0);
        }
    }
}

// Whether the latest restore of the brokers says what the status is to say.
bool is_restore_followed(const ClusterInput& input, const RestoreView& latest) {
    const api::RestoreStatus& before = input.cluster.status.restore;
    if (latest.state != kafka::RestoreState::failed) {
        return before.phase != api::RestorePhase::ignored ||
               latest.source == input.cluster.spec.restore_from.source;
    }
    return input.cluster.spec.restore_from.is_set() && before.id == latest.id &&
           before.attempt == cluster_attempt(input);
}

void advance_restore(const ClusterInput& input, ClusterPlan& plan) {
    const bool is_wanted = input.cluster.spec.restore_from.is_set();
    api::RestoreStatus& status = plan.status.restore;
    const bool has_view = input.backup && input.backup->is_supported;
    if (has_view && input.backup->restore && is_restore_followed(input, *input.backup->restore)) {
        follow_restore(*input.backup->restore, input.environment.now, status);
        return;
    }
    // Only the brokers can say how an order that they have accepted has ended.
    const bool is_open = is_restore_pending(status) || (has_view && is_restoring(status));
    if (!is_wanted) {
        if (is_open) {
            status = {.phase = api::RestorePhase::abandoned};
        } else if (status.phase == api::RestorePhase::ignored) {
            status = {};
        }
    } else if (!has_view) {
        if (is_open && !status.id) {
            order_restore(input, plan);
        }
    } else if (input.backup->is_closed && status.phase != api::RestorePhase::unconfirmed &&
               status.phase != api::RestorePhase::completed) {
        order_restore(input, plan);
    } else if (input.backup->restore && status.id == input.backup->restore->id) {
        follow_restore(*input.backup->restore, input.environment.now, status);
    } else if (is_restore_pending(status)) {
        status = {.phase = api::RestorePhase::ignored, .problem = kHasData};
    }
}

// The restore then fails, and is ordered again from the new spec.
void cancel_outdated_restore(const ClusterInput& input, ClusterPlan& plan) {
    const api::RestoreFrom& from = input.cluster.spec.restore_from;
    const std::string& request = plan.status.restore.request;
    if (!from.is_set() || request.empty() || request == request_of(from) || !input.backup ||
        !input.backup->knows_plans || !input.backup->restore || input.answers.backup_action) {
        return;
    }
    if (const kafka::RestoreState state = input.backup->restore->state;
        state == kafka::RestoreState::checking || state == kafka::RestoreState::copying) {
        plan.requests.backup_action = kafka::BackupAction::cancel;
    }
}

void confirm_restore(const ClusterInput& input, ClusterPlan& plan) {
    const api::KafkaCluster& cluster = input.cluster;
    api::RestoreStatus& status = plan.status.restore;
    const std::string& hold = cluster.status.retention_hold.id;
    // Both name this restore, so that what stays in a manifest does not confirm the next one.
    const std::string& named = cluster.spec.restore_from.confirmed_for;
    const bool is_confirmed =
        (!named.empty() && named == cluster.status.cluster_id) ||
        (!hold.empty() && value_or(cluster.metadata.annotations,
                                   std::string(api::kAnnotationConfirmRetention), "") == hold);
    if (status.phase != api::RestorePhase::unconfirmed || !is_confirmed || !input.backup) {
        return;
    }
    // The phase follows the controller's next description.
    if (input.answers.confirmation) {
        status.problem = status_text(*input.answers.confirmation);
    } else {
        plan.requests.confirms_restore = true;
    }
}

std::string restore_progress(const api::RestoreStatus& restore) {
    std::string text = "restoring cluster " + restore.source;
    if (!restore.time.empty()) {
        text += " as of " + restore.time;
    }
    if (restore.done_bytes && restore.total_bytes) {
        text += fmt::format(": {} of {}", rebalance::bytes_text(*restore.done_bytes),
                            rebalance::bytes_text(*restore.total_bytes));
    }
    if (restore.seconds_left) {
        text += fmt::format(", about {} s left", *restore.seconds_left);
    }
    return restore.problem.empty() ? text : text + "; " + restore.problem;
}

// The condition Ready tells of the phases before these.
void tell_restore(const ClusterInput& input, ClusterPlan& plan) {
    const api::RestoreStatus before =
        input.is_restore_new ? api::RestoreStatus() : input.cluster.status.restore;
    const api::RestoreStatus& after = plan.status.restore;
    const auto tell = [&plan](const char* reason, std::string message) {
        plan.actions.emplace_back(Announce{false, reason, std::move(message)});
    };
    const auto quarter = [](const api::RestoreStatus& one) {
        return one.done_bytes.value_or(0) /
               std::max<std::int64_t>(one.total_bytes.value_or(0) / 4, 1);
    };
    const bool is_over = !is_restoring(after) && !is_restore_pending(after);
    for (const std::string& sentence : after.report) {
        if (std::ranges::count(before.report, sentence) == 0) {
            tell(is_over ? "Restored" : "RestorePlan", sentence);
        }
    }
    if (before.phase == after.phase) {
        if (after.total_bytes && quarter(after) > quarter(before)) {
            tell("RestoreProgress", restore_progress(after));
        }
    } else if (after.phase == api::RestorePhase::completed) {
        tell("RestoreConfirmed",
             "The restore is confirmed. Retention, compaction and links go on.");
    }
}

}  // namespace

void screen_restore(ClusterInput& input) {
    api::KafkaClusterStatus& status = input.cluster.status;
    const api::RestoreFrom& from = input.cluster.spec.restore_from;
    if (!from.is_set() || status.restore.phase != api::RestorePhase::none) {
        return;
    }
    input.is_restore_new = true;
    const bool has_data = !status.cluster_id.empty() ||
                          std::ranges::any_of(input.known.claims, [](const auto& claim) {
                              return claim.second.marks.contains(std::string(kAnnotationRestored));
                          });
    status.restore =
        has_data ? api::RestoreStatus{.phase = api::RestorePhase::ignored,
                                      .problem = kHasData,
                                      .request = recorded_request(input.known)}
                 : api::RestoreStatus{.phase = api::RestorePhase::pending, .source = from.source};
}

bool needs_backup_view(const api::KafkaCluster& cluster) {
    return cluster.spec.backup.is_set() || awaits_restore(cluster) ||
           cluster.status.features.levels.has(kafka::Feature::backup) ||
           cluster.status.restore.phase == api::RestorePhase::unconfirmed ||
           (cluster.status.restore.phase == api::RestorePhase::abandoned &&
            cluster.status.rollout.phase != "Idle");
}

std::optional<api::Condition> backup_start_obstacle(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    if (expects_restore(cluster) && is_restore_pending(cluster.status.restore)) {
        const std::string fault = cluster_restore_fault(input);
        return fault.empty() ? std::nullopt : std::optional(not_ready("RestorePending", fault));
    }
    if (input.nodes.empty() && cluster.spec.backup.is_set() && input.backup_key.version.empty()) {
        return not_ready("BackupKey", input.backup_key.problem);
    }
    return std::nullopt;
}

void give_broker_backup(const ClusterInput& input, const api::Bucket& bucket, bool is_frozen,
                        resources::Node& node) {
    const api::KafkaCluster& cluster = input.cluster;
    const api::RestoreStatus& restore = cluster.status.restore;
    if (wanted_backup_key(cluster.spec.backup, cluster.spec.restore_from, restore).is_set() ||
        is_restoring(restore) ||
        (is_frozen && needs_backup_key(node.files.at("server.properties")))) {
        node.backup_key_version = input.backup_key.version;
    }
    node.expects_restore =
        expects_restore(cluster) && bucket.is_set() && !node.backup_key_version.empty();
    // Brokers that were started closed have to be restarted to open without a restore.
    if (restore.phase == api::RestorePhase::abandoned) {
        node.restore_attempt = api::name_of(restore.phase);
    }
}

void plan_restore(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                  ClusterPlan& plan) {
    const api::RestoreStatus& status = plan.status.restore;
    if (status.phase == api::RestorePhase::none) {
        return;
    }
    advance_restore(input, plan);
    cancel_outdated_restore(input, plan);
    confirm_restore(input, plan);
    tell_restore(input, plan);
    stamp_or_withdraw(plan.status.conditions, kRestoreIgnored,
                      ignored_restore("KafkaCluster", input.cluster.spec.restore_from, status),
                      input.cluster.metadata.generation, input.environment.now);
    for (const PoolNodes& pool : pools) {
        record_request(status, input.known, pool.nodes, plan.actions);
    }
}

std::optional<api::Condition> restore_readiness(const ClusterInput& input,
                                                const api::RestoreStatus& restore) {
    if (is_restoring(restore)) {
        const char* later =
            restore.phase == api::RestorePhase::copying ? "RestoreCopying" : "RestoreOpening";
        return not_ready(restore.phase == api::RestorePhase::checking ? "RestoreChecking" : later,
                         restore_progress(restore));
    }
    if (restore.phase == api::RestorePhase::failed) {
        return not_ready("RestoreFailed", restore.problem);
    }
    if (restore.phase == api::RestorePhase::pending) {
        return not_ready("RestorePending", restore.problem);
    }
    if (input.backup && input.backup->is_closed) {
        return not_ready("RestorePending",
                         "the brokers are closed to clients until a restore has "
                         "ended, or until they are restarted without one");
    }
    return std::nullopt;
}

}  // namespace millrace::kube_operator::reconcile
