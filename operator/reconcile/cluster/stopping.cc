#include "operator/reconcile/cluster/stopping.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "lib/base/collections.h"
#include "operator/reconcile/cluster/feature_levels.h"
#include "operator/reconcile/cluster/last_cut.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/cluster/members.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/resources/console.h"

namespace millrace::kube_operator::reconcile {
namespace {

// backup: what the backup has; empty: there is none.
api::Condition stop_progress(const std::string& awaited, const std::string& backup) {
    return awaited.empty()
               ? not_ready(kClusterStopped, "stopped; the volumes and Services are kept" +
                                                (backup.empty() ? "" : "; " + backup))
               : not_ready(kClusterStopping, "stopping; waiting for " + awaited);
}

// Nothing rolls or is backed up without pods. A start brings back what still holds.
void mark_stopped(std::vector<api::Condition>& conditions, const api::Condition& ready,
                  std::int64_t generation, WallTime now) {
    for (const char* type : {"Stalled", "EvictionsHeld", "Console", "Registry", "BackedUp",
                             "ResizePending", "Lost", kRestoreIgnored}) {
        withdraw(conditions, type);
    }
    stamp(conditions, ready, generation, now);
}

api::Condition stopped_condition(const api::Condition& ready) {
    return condition(kStopped, ready.reason == kClusterStopped, ready.reason, ready.message);
}

api::ClusterNodeStatus status_while_stopped(const api::ClusterNode& record, const PodView* pod,
                                            WallTime now) {
    if (pod != nullptr && !pod->deleting) {
        return record.status;
    }
    api::ClusterNodeStatus status = node_status(&record, pod, "", now);
    status.phase = pod == nullptr ? "Stopped" : "Stopping";
    status.version = record.status.version;
    mark_stopped(status.conditions,
                 pod == nullptr ? not_ready(kClusterStopped, "the node is stopped")
                                : not_ready(kClusterStopping, trouble(*pod)),
                 status.observed_generation, now);
    return status;
}

// A deletion lets the server shut down cleanly. An eviction would be refused by the budget.
std::string stop_pod(const PodView& pod, WallTime now, std::vector<Action>& actions) {
    if (!pod.deleting) {
        actions.emplace_back(DeletePod{pod.name, pod.uid});
    }
    return pod.name + (is_cut_off(pod, now)
                           ? ", whose machine does not answer; if it is gone, delete the Node"
                           : " to shut down");
}

std::string stop_refusal(const ClusterInput& input, const ClusterPlan& plan) {
    for (const api::BrokerPool& pool : input.pools) {
        if (pool.spec.storage.type == "Ephemeral" &&
            find_by(input.pods, pool.metadata.name, &PodView::pool) != nullptr) {
            return fmt::format(
                "BrokerPool {} has Ephemeral storage, and would lose its records; "
                "remove spec.stopped",
                pool.metadata.name);
        }
    }
    // The start would give all brokers the new image, which may not run on raised levels.
    const auto is_outdated = [&plan](const PodView& pod) {
        return pod.origin.image != plan.status.image;
    };
    if (!is_out_of_service(plan.status.conditions) && awaits_lowering(input, plan) &&
        std::ranges::any_of(input.pods, is_outdated)) {
        return "the cluster stops when its feature levels are lowered for the new image";
    }
    return is_restoring(input.cluster.status.restore)
               ? "the cluster stops when its restore has ended"
               : "";
}

// The controller stops last, so that no other is elected. Brokers that are down may be behind, and
// are left out.
NodeIds choose_start_order(const ClusterInput& input) {
    NodeIds order;
    for (const PodView& pod : input.pods) {
        if (has_ready_server(pod)) {
            order.push_back(pod.node_id);
        }
    }
    std::ranges::sort(order);
    if (const auto controller =
            std::ranges::find(order, input.cluster.status.controller_id.value_or(-1));
        controller != order.end()) {
        std::rotate(order.begin(), controller, std::next(controller));
    }
    return order;
}

// These two return what the stop waits for; empty: nothing. A lost machine holds up no other pod.
std::string stop_companions(const ClusterInput& input, std::vector<Action>& actions) {
    std::string awaited;
    const ConsoleView& console = input.console;
    if (!console.pod_uid.empty() && !console.is_deleting) {
        actions.emplace_back(DeleteObject{
            "Pod", resources::console_name(input.cluster.metadata.name), console.pod_uid});
        awaited = "the console to shut down";
    }
    for (const PodView& pod : input.registry_pods) {
        const std::string one = stop_pod(pod, input.environment.now, actions);
        awaited = is_cut_off(pod, input.environment.now) ? awaited : one;
    }
    return awaited;
}

std::string stop_next_broker(const ClusterInput& input, std::vector<Action>& actions) {
    const NodeIds& order = input.cluster.status.start_order;
    const WallTime now = input.environment.now;
    std::string awaited;
    bool is_next_free = true;
    const auto stop = [&](const PodView& pod) {
        awaited = stop_pod(pod, now, actions);
        is_next_free = is_next_free && is_cut_off(pod, now);
    };
    for (const PodView& pod : input.pods) {
        if (std::ranges::count(order, pod.node_id) == 0) {
            stop(pod);
        }
    }
    for (const std::int64_t id : order | std::views::reverse) {
        if (const PodView* pod = find_by(input.pods, id, &PodView::node_id);
            pod != nullptr && is_next_free) {
            stop(*pod);
        }
    }
    return awaited;
}

void report_stop(const ClusterInput& input, const api::Condition& ready, ClusterPlan& plan) {
    const WallTime now = input.environment.now;
    api::KafkaClusterStatus& status = plan.status;
    mark_stopped(status.conditions, ready, status.observed_generation, now);
    stamp(status.conditions, stopped_condition(ready), status.observed_generation, now);
    status.rollout = {.phase = "Idle", .summary = "-"};
    status.brokers_summary =
        fmt::format("{}/{}", std::ranges::count_if(input.pods, serves), input.nodes.size());
    status.registry.replicas_summary.clear();
    status.starting_id.reset();
    status.starting_since.clear();
    if (input.pods.empty()) {
        status.controller_id.reset();
    }
    for (const api::BrokerPool& pool : input.pools) {
        api::BrokerPoolStatus& own =
            plan.pools.emplace_back(pool.metadata.name, pool.status).second;
        own.observed_generation = pool.metadata.generation;
        own.ready_replicas = std::ranges::count_if(input.pods, [&pool](const PodView& pod) {
            return pod.pool == pool.metadata.name && serves(pod);
        });
        mark_stopped(own.conditions, ready, own.observed_generation, now);
    }
    for (const api::ClusterNode& record : input.nodes) {
        const std::string& name = record.metadata.name;
        plan.nodes.emplace_back(name,
                                status_while_stopped(record, find_pod(input.pods, name), now));
    }
}

// Returns the broker whose turn it is to start; null: all have had theirs. One that overruns its
// turn leaves the order, and starts with those that were down.
const api::ClusterNode* take_turn(const ClusterInput& input, api::KafkaClusterStatus& status) {
    const WallTime now = input.environment.now;
    const WallTime limit{now.millis -
                         (input.cluster.spec.rollout.stall_timeout_s * kMillisPerSecond)};
    for (const std::int64_t id : input.cluster.status.start_order) {
        const PodView* pod = find_by(input.pods, id, &PodView::node_id);
        const auto record = std::ranges::find_if(
            input.nodes, [id](const api::ClusterNode& one) { return one.spec.node_id == id; });
        if (record == input.nodes.end() ||
            (pod != nullptr && (has_ready_server(*pod) || is_cut_off(*pod, now)))) {
            continue;
        }
        if (status.starting_id != id) {
            status.starting_id = id;
            status.starting_since = to_iso8601(now);
        } else if (status.starting_since <= to_iso8601(limit)) {
            std::erase(status.start_order, id);
            continue;
        }
        return &*record;
    }
    return nullptr;
}

// The condition Stopped of an ensemble that has to keep running; none: it may stop.
std::optional<api::Condition> ensemble_stop_obstacle(const EnsembleInput& input) {
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    if (ensemble.spec.storage.type == "Ephemeral" && !input.pods.empty()) {
        return condition(kStopped, false, "StopRefused",
                         "the members have Ephemeral storage, and would lose their data; remove "
                         "spec.stopped");
    }
    // A cluster that is started does not overrule the ensemble's own field.
    const bool stays_stopped = ensemble.spec.stopped && !input.users.has_brokers &&
                               is_out_of_service(ensemble.status.conditions);
    if (input.users.running_cluster.empty() || stays_stopped) {
        return std::nullopt;
    }
    return condition(kStopped, false, "ClustersRunning",
                     fmt::format("the ensemble stops after KafkaCluster {}, which needs "
                                 "spec.stopped too",
                                 input.users.running_cluster));
}

}  // namespace

bool plan_stop(const ClusterInput& input, ClusterPlan& plan) {
    api::KafkaClusterStatus& status = plan.status;
    const bool has_begun = is_out_of_service(status.conditions);
    if (!input.cluster.spec.stopped) {
        lift_seal(input, plan);
        if (has_begun) {
            stamp(status.conditions, condition(kStopped, false, kClusterStarting, "starting"),
                  status.observed_generation, input.environment.now);
        } else {
            withdraw(status.conditions, kStopped);
        }
        return false;
    }
    if (const std::string refusal = stop_refusal(input, plan); !refusal.empty()) {
        stamp(status.conditions, condition(kStopped, false, "StopRefused", refusal),
              status.observed_generation, input.environment.now);
        return false;
    }
    // A start may have to use the image that the brokers last ran.
    if (!input.cluster.status.image.empty()) {
        status.image = input.cluster.status.image;
    }
    if (!has_begun ||
        api::find_condition(status.conditions, kStopped)->reason == kClusterStarting) {
        status.backup.seal = {};
    }
    std::string awaited = stop_companions(input, plan.actions);
    // No broker stops before the order is stored, so that the next operator knows it.
    if (!has_begun && !input.pods.empty()) {
        status.start_order = choose_start_order(input);
        awaited = "the brokers to shut down";
    } else if (awaited.empty()) {
        awaited = take_last_cut(input, plan) ? stop_next_broker(input, plan.actions)
                                             : "the last cut of the backup";
    }
    // Monitoring takes a budget that lacks its pods for an outage.
    if (awaited.empty()) {
        plan.actions.emplace_back(
            ApplyObject{resources::pod_disruption_budget(bootstrap_service(input.cluster), 0)});
    }
    for (const auto& [kind, name, uid] : input.registry.objects) {
        if (kind == "PodDisruptionBudget" ||
            (awaited.empty() && !input.cluster.spec.registry.is_wanted())) {
            plan.actions.emplace_back(DeleteObject{kind, name, uid});
        }
    }
    report_stop(input, stop_progress(awaited, status.backup.seal.outcome), plan);
    return true;
}

bool plan_stop(const EnsembleInput& input, EnsemblePlan& plan) {
    const api::CoordinatorEnsembleSpec& spec = input.ensemble.spec;
    const WallTime now = input.environment.now;
    api::CoordinatorEnsembleStatus& status = plan.status;
    if (spec.paused) {
        return is_out_of_service(status.conditions);
    }
    const bool follows_clusters = input.users.has_stopped_cluster && !spec.keeps_running;
    if (const auto obstacle = ensemble_stop_obstacle(input);
        obstacle || (!spec.stopped && !follows_clusters)) {
        stamp_or_withdraw(status.conditions, kStopped, spec.stopped ? obstacle : std::nullopt,
                          status.observed_generation, now);
        return false;
    }
    // A majority has every acknowledged write on disk, so the members need no order.
    std::string awaited;
    for (const PodView& pod : input.pods) {
        awaited = stop_pod(pod, now, plan.actions);
    }
    plan.actions.emplace_back(
        ApplyObject{resources::pod_disruption_budget(client_service(input.ensemble), 0)});
    const std::string& until = status.backup.complete_until;
    const api::Condition ready = stop_progress(
        awaited,
        until.empty() ? "" : "the backup in the bucket may lack the changes since " + until);
    mark_stopped(status.conditions, ready, status.observed_generation, now);
    stamp(status.conditions, stopped_condition(ready), status.observed_generation, now);
    stamp(status.conditions, condition("Available", false, ready.reason, ready.message),
          status.observed_generation, now);
    status.bootstrapped_at = bootstrapped_at(input);
    status.rollout = {.phase = "Idle", .summary = "-"};
    status.leader.clear();
    status.members_summary = fmt::format("0/{}", status.member_ids.size());
    status.observers_summary =
        status.observer_ids.empty() ? "-" : fmt::format("0/{}", status.observer_ids.size());
    for (const api::ClusterNode& record : input.nodes) {
        if (const std::string& name = record.metadata.name; record.status.phase != "Left") {
            plan.nodes.emplace_back(name,
                                    status_while_stopped(record, find_pod(input.pods, name), now));
        }
    }
    return true;
}

std::optional<api::Condition> awaited_ensemble(const ClusterInput& input) {
    if (!input.ensemble || input.cluster.spec.stopped || !input.pods.empty()) {
        return std::nullopt;
    }
    const api::CoordinatorEnsemble& ensemble = *input.ensemble;
    const api::Condition* available = api::find_condition(ensemble.status.conditions, "Available");
    if ((available != nullptr && available->status == "True") ||
        (!is_out_of_service(input.cluster.status.conditions) && !ensemble.spec.stopped)) {
        return std::nullopt;
    }
    return not_ready("WaitingForEnsemble",
                     fmt::format("CoordinatorEnsemble {} {}", ensemble.metadata.name,
                                 ensemble.spec.stopped ? "is stopped; remove its spec.stopped"
                                                       : "starts before the brokers"));
}

void plan_start(const ClusterInput& input, ClusterPlan& plan) {
    api::KafkaClusterStatus& status = plan.status;
    if (!is_out_of_service(status.conditions)) {
        status.start_order.clear();
        return;
    }
    // Certificates may have expired while no operator ran.
    for (WantedCertificate& certificate : plan.certificates) {
        certificate.is_awaited = true;
    }
    const api::ClusterNode* next = take_turn(input, status);
    if (next == nullptr) {
        status.starting_id.reset();
        status.starting_since.clear();
        withdraw(status.conditions, kStopped);
        status.start_order.clear();
        return;
    }
    const PodView* pod = find_pod(input.pods, next->metadata.name);
    stamp(status.conditions,
          condition(kStopped, false, kClusterStarting,
                    "the brokers start one at a time; " +
                        (pod == nullptr ? next->metadata.name + " is next" : trouble(*pod))),
          status.observed_generation, input.environment.now);
}

bool awaits_turn(const ClusterInput& input, const resources::Node& node, ClusterPlan& plan) {
    if (!is_out_of_service(plan.status.conditions) || plan.status.starting_id == node.id ||
        find_pod(input.pods, node.name()) != nullptr) {
        return false;
    }
    const api::ClusterNode* record = find_record(input.nodes, node.name());
    if (record != nullptr) {
        plan.nodes.emplace_back(node.name(),
                                status_while_stopped(*record, nullptr, input.environment.now));
    }
    return true;
}

}  // namespace millrace::kube_operator::reconcile
