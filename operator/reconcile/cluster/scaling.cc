#include "operator/reconcile/cluster/scaling.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "operator/reconcile/cluster/balancing.h"
#include "operator/reconcile/cluster/capacity.h"
#include "operator/reconcile/cluster/restart_gate.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/windows.h"
#include "operator/reconcile/nodes/take_over.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;
using resources::Volume;

// Time for a topic that was being created to reach the controller.
constexpr Duration kSettleTime = 3s;
constexpr const char* kStandIn = "StandIn";  // condition and phase of a ClusterNode

bool has(const NodeIds& ids, std::int64_t id) {
    return std::ranges::find(ids, id) != ids.end();
}

// Why no broker can be removed; empty: they can.
std::string removal_blocker(const ClusterInput& input) {
    std::int64_t remaining = 0;
    for (const api::BrokerPool& pool : input.pools) {
        remaining += pool.spec.replicas;
    }
    if (remaining == 0) {
        return "no broker would remain; to stop all of them, set spec.stopped of the KafkaCluster";
    }
    if (is_restoring(input.cluster.status.restore)) {
        return "the restore has to end first";
    }
    // Internal topics are created on first use, which fails with fewer brokers than their replicas.
    for (const char* key :
         {"offsets.topic.replication.factor", "transaction.state.log.replication.factor"}) {
        if (remaining < internal_topic_replicas(input) &&
            !input.cluster.spec.config.contains(key)) {
            return fmt::format(
                "internal topics need {} brokers; lower {} in spec.config of the KafkaCluster",
                internal_topic_replicas(input), key);
        }
    }
    return input.risks
               ? ""
               : "the controller's image cannot confirm that a broker is empty; upgrade spec.image first";
}

const api::Rebalance* find_rebalance(const ClusterInput& input, const std::string& name) {
    return find_by(input.rebalances, name, [](const auto& one) { return one.metadata.name; });
}

struct Brokers {
    NodeIds staying;
    NodeIds leaving;       // also those that are only emptied
    std::string starting;  // one that stays and does not serve; empty: none
};

Brokers brokers_of(const ClusterInput& input, const std::vector<PoolNodes>& pools) {
    Brokers brokers;
    for (const PoolNodes& pool : pools) {
        for (const Node& node : pool.nodes) {
            const bool leaves = pool.leaving.contains(node.id) || pool.emptied.contains(node.id);
            const PodView* pod = find_pod(input.pods, node.name());
            (leaves ? brokers.leaving : brokers.staying).push_back(node.id);
            if (!leaves && (pod == nullptr || !serves(*pod))) {
                brokers.starting = node.name();
            }
        }
    }
    std::ranges::sort(brokers.staying);
    std::ranges::sort(brokers.leaving);
    return brokers;
}

void apply_rebalance(const ClusterInput& input, const std::string& name, std::string_view mode,
                     const NodeIds& ids, ClusterPlan& plan) {
    plan.actions.emplace_back(ApplyObject{resources::rebalance(input.cluster, name, mode, ids)});
}

// The brokers of a Rebalance cannot change: one that is for others is deleted, which cancels its moves, and made anew.
void keep_or_delete(const ClusterInput& input, const api::Rebalance& present, bool is_wanted,
                    ClusterPlan& plan) {
    if (present.metadata.deleting()) {
        return;
    }
    if (is_wanted) {
        apply_rebalance(input, present.metadata.name, present.spec.mode, present.spec.brokers,
                        plan);
    } else {
        plan.actions.emplace_back(
            DeleteObject{"Rebalance", present.metadata.name, present.metadata.uid});
    }
}

// The controller's answer about a broker that a partition names; null for any other, and without an answer.
const RestartRisk* find_load(const ClusterInput& input, std::int64_t id) {
    if (!input.risks) {
        return nullptr;
    }
    const auto risk = input.risks->find({id});
    return risk == input.risks->end() || risk->second.replicas == 0 ? nullptr : &risk->second;
}

// A broker that is down and that partitions still name. After a complete drain these belong to topics that are being deleted.
std::optional<std::int64_t> find_awaited(const ClusterInput& input, const NodeIds& ids) {
    const auto found = std::ranges::find_if(ids, [&input](std::int64_t id) {
        const RestartRisk* load = find_load(input, id);
        return load != nullptr && load->registered == 0;
    });
    return found == ids.end() ? std::nullopt : std::optional(*found);
}

// Whether nothing but the deletion of topics names a broker, and it has been down for too long.
bool needs_stand_in(const ClusterInput& input, const api::ClusterNode& record) {
    const api::LostNodes& policy = input.cluster.spec.lost_nodes;
    const std::int64_t id = record.spec.node_id;
    const api::Rebalance* drain = find_rebalance(input, drain_name(input.cluster.metadata.name));
    const api::Condition* ready = api::find_condition(record.status.conditions, "Ready");
    if (policy.policy != "Replace" || !find_awaited(input, {id}) || drain == nullptr ||
        drain->status.phase != "Completed" || !has(drain->spec.brokers, id) || ready == nullptr ||
        ready->status == "True") {
        return false;
    }
    const RestartRisk& risk = *find_load(input, id);
    return risk.unavailable.count + risk.single_replica.count == 0 &&
           has_lasted(record.status.conditions, "Ready", input.environment.now,
                      1s * policy.after_s);
}

void plan_cordon(const ClusterInput& input, const Brokers& brokers, ClusterPlan& plan) {
    for (const BrokerReport& report : input.reports) {
        if (report.controller_id == report.broker_id && report.cordoned &&
            *report.cordoned != brokers.leaving) {
            plan.requests.cordon = brokers.leaving;
        }
    }
}

void plan_drain(const ClusterInput& input, const Brokers& brokers, ClusterPlan& plan) {
    constexpr Duration kWhileDown = 60s;
    const std::string name = drain_name(input.cluster.metadata.name);
    const bool holds_replicas = std::ranges::any_of(
        brokers.leaving, [&input](std::int64_t id) { return find_load(input, id) != nullptr; });
    const api::Rebalance* present = find_rebalance(input, name);
    if (present == nullptr) {
        if (holds_replicas && brokers.starting.empty()) {
            apply_rebalance(input, name, "RemoveBrokers", brokers.leaving, plan);
        }
        return;
    }
    const auto is_named = [present](std::int64_t id) { return has(present->spec.brokers, id); };
    // A topic was created on a broker after it had been drained.
    const bool is_outdated =
        holds_replicas && present->status.phase == "Completed" &&
        has_lasted(present->status.conditions, "Ready", input.environment.now,
                   find_awaited(input, brokers.leaving) ? kWhileDown : kSettleTime);
    keep_or_delete(input, *present,
                   !brokers.leaving.empty() && !is_outdated &&
                       std::ranges::all_of(brokers.leaving, is_named) &&
                       std::ranges::none_of(brokers.staying, is_named),
                   plan);
}

void plan_fill(const ClusterInput& input, const Brokers& brokers, ClusterPlan& plan) {
    const api::KafkaCluster& cluster = input.cluster;
    const std::string name = cluster.metadata.name + "-scale-up";
    const api::Rebalance* present = find_rebalance(input, name);
    const bool is_complete = present != nullptr && present->status.phase == "Completed";
    // The brokers that a cluster begins with have nothing to take over.
    const bool fills = cluster.spec.rebalance_on_scale_up && !cluster.status.cluster_id.empty() &&
                       !cluster.status.balanced_ids.empty();
    NodeIds added;
    plan.status.balanced_ids.clear();
    for (const std::int64_t id : brokers.staying) {
        const bool has_data = !has(cluster.status.used_ids, id) && has_existing_claim(input, id);
        const bool is_new = fills && !has_data && !has(cluster.status.balanced_ids, id);
        if (is_new) {
            added.push_back(id);
        }
        if (!is_new || (is_complete && has(present->spec.brokers, id))) {
            plan.status.balanced_ids.push_back(id);
        }
    }
    if (present != nullptr) {
        keep_or_delete(input, *present, present->spec.brokers == added, plan);
    } else if (!added.empty() && brokers.starting.empty()) {
        apply_rebalance(input, name, "AddBrokers", added, plan);
    }
}

// A check for imbalance is a Rebalance: its plan is empty while the brokers are within the planner's tolerances.
void plan_imbalance(const ClusterInput& input, const Brokers& brokers, ClusterPlan& plan) {
    const api::KafkaCluster& cluster = input.cluster;
    const WallTime now = input.environment.now;
    const std::optional<std::int64_t>& interval = cluster.spec.balancing.interval_s;
    const std::string name = cluster.metadata.name + "-imbalance";
    if (const api::Rebalance* present = find_rebalance(input, name)) {
        const bool is_complete = present->status.phase == "Completed";
        if (is_complete) {
            plan.status.balance_checked_at = to_iso8601(now);
        }
        keep_or_delete(input, *present, interval && !is_complete && brokers.leaving.empty(), plan);
        return;
    }
    const std::optional<WallTime> checked = api::parse_time(cluster.status.balance_checked_at);
    const bool is_due =
        interval && (!checked || now.millis - checked->millis >= *interval * kMillisPerSecond);
    const auto is_idle_run = [](const api::Rebalance& one) {
        return is_balance_run(one) && one.status.phase != "Executing";
    };
    const bool is_quiet = std::ranges::all_of(input.rebalances, is_idle_run) &&
                          brokers.leaving.empty() && brokers.starting.empty() &&
                          plan.status.balanced_ids == brokers.staying &&
                          plan.status.controller_id && plan.status.under_replicated == 0 &&
                          plan.status.rollout.phase == "Idle";
    if (is_due && is_quiet && !next_window(cluster.spec.rollout.windows, now)) {
        apply_rebalance(input, name, "Full", {}, plan);
    }
}

void report_drain(const ClusterInput& input, const Brokers& brokers, const PoolNodes& pool,
                  api::BrokerPoolStatus& status) {
    status.drain_bytes_left.reset();
    status.drain_seconds_left.reset();
    if (status.draining.empty()) {
        withdraw(status.conditions, "Draining");
        return;
    }
    const api::Rebalance* drain = find_rebalance(input, drain_name(input.cluster.metadata.name));
    const api::Condition* progress =
        drain == nullptr ? nullptr : api::find_condition(drain->status.conditions, "Ready");
    std::string state = pool.leaving.empty() && input.risks ? "" : removal_blocker(input);
    const std::optional<std::int64_t> awaited = find_awaited(input, status.draining);
    if (state.empty() && awaited && drain != nullptr && drain->status.phase == "Completed") {
        state = fmt::format(
            "broker {} is down, and the deletion of a topic waits for it; {}", *awaited,
            pool.leaving.contains(*awaited) && input.cluster.spec.lost_nodes.policy == "Replace"
                ? "an empty broker replaces it after lostNodes.afterSeconds"
                : "bring it back, or remove it with lostNodes.policy Replace");
    }
    bool is_blocked = !state.empty();
    if (!is_blocked && progress != nullptr) {
        state = progress->message;
        is_blocked = drain->status.phase == "Blocked";
        status.drain_bytes_left = drain->status.progress.bytes_left;
        status.drain_seconds_left = drain->status.progress.seconds_left;
    } else if (!is_blocked) {
        state = brokers.starting.empty() ? "checking for replicas"
                                         : fmt::format("waiting for {} to serve", brokers.starting);
    }
    if (is_blocked && pool.pool->metadata.deleting()) {
        state += fmt::format("; the annotation {}=true deletes the pool as it is",
                             api::kAnnotationSkipDrain);
    }
    stamp(status.conditions,
          condition("Draining", true, is_blocked ? "DrainBlocked" : "Draining",
                    fmt::format("draining {}: {}", fmt::join(status.draining, ","), state)),
          status.observed_generation, input.environment.now);
}

// The claim stays, marked: a pool that is made anew must not prefer it to one with data.
void delete_objects(const ClusterInput& input, Node node, const api::ClusterNode& record,
                    ClusterPlan& plan) {
    const std::string name = node.name();
    // Only a stand-in is a generation ahead of its claim. That holds logs of topics which were deleted without it.
    if (node.claim_generation > 0 && !input.known.claims.contains(resources::claim_name(node))) {
        --node.claim_generation;
        give_existing_claims({}, input.known, node);
        node.is_abandoned = true;
    }
    if (const auto claim = input.known.claims.find(resources::claim_name(node));
        claim != input.known.claims.end()) {
        node.is_drained = true;
        node.storage.size = claim->second.size;
        plan.actions.emplace_back(
            ApplyObject{resources::volume_claim(with_fixed_fields(node, claim->second)), name});
    }
    if (input.known.stored_settings.contains(name)) {
        plan.actions.emplace_back(
            DeleteObject{"ConfigMap", resources::config_map_name(node), "", name});
    }
    plan.actions.emplace_back(DeleteObject{"ClusterNode", name, record.metadata.uid, name});
    plan.actions.emplace_back(
        Announce{false, "BrokerRemoved", name + " is removed from the cluster.", node.pool, name});
}

bool pool_has_finalizer(const api::BrokerPool& pool, std::string_view name) {
    return std::ranges::count(pool.metadata.finalizers, name) > 0;
}

// Whether a pool that is being deleted still waits for its drain. A deletion in the foreground takes the pods first, and one that
// orphans them is to leave them as they are.
bool awaits_drain(const api::BrokerPool& pool, const std::vector<api::ClusterNode>& nodes) {
    const auto skip = pool.metadata.annotations.find(std::string(api::kAnnotationSkipDrain));
    return pool_has_finalizer(pool, kDrainFinalizer) &&
           !pool_has_finalizer(pool, "foregroundDeletion") && !pool_has_finalizer(pool, "orphan") &&
           (skip == pool.metadata.annotations.end() || skip->second != "true") &&
           std::ranges::any_of(nodes, [&pool](const api::ClusterNode& node) {
               return node.spec.pool == pool.metadata.name;
           });
}

}  // namespace

PoolDeletions plan_pool_deletions(const std::vector<api::BrokerPool>& pools,
                                  const std::vector<api::ClusterNode>& nodes, bool has_cluster) {
    PoolDeletions plan;
    for (const api::BrokerPool& pool : pools) {
        const bool has_heir = std::ranges::any_of(pools, [&pool](const api::BrokerPool& other) {
            return &other != &pool && !other.metadata.deleting() &&
                   (other.spec.replicas > 0 || other.spec.replicas_max);
        });
        const bool stays = !pool.metadata.deleting();
        const bool is_held = has_cluster && has_heir && (stays || awaits_drain(pool, nodes));
        if (is_held != pool_has_finalizer(pool, kDrainFinalizer)) {
            plan.finalizers.emplace_back(pool.metadata, is_held);
        }
        if (stays || is_held) {
            plan.pools.emplace_back(pool).spec.replicas = stays ? pool.spec.replicas : 0;
        }
    }
    return plan;
}

std::string rebalance_activity(const ClusterInput& input) {
    for (const api::Rebalance& own : input.rebalances) {
        const api::Condition* done = api::find_condition(own.status.conditions, "Ready");
        if (done != nullptr && done->status != "True") {
            return fmt::format("; Rebalance {}: {}", own.metadata.name, done->message);
        }
    }
    return "";
}

std::string drain_phase(const ClusterInput& input, const Node& node, ClusterPlan& plan) {
    const RestartRisk* risk = find_risk(input, {node.id}, plan);
    const api::ClusterNode* record = find_record(input.nodes, node.name());
    const bool was_empty = record != nullptr && record->status.phase == "Drained";
    const bool is_empty = risk == nullptr ? was_empty : risk->replicas == 0;
    if (is_empty && !was_empty) {
        plan.actions.emplace_back(Announce{false, "BrokerDrained",
                                           node.name() + " holds no replica and keeps running.",
                                           node.pool});
    }
    return is_empty ? "Drained" : "Draining";
}

std::string drain_name(const std::string& cluster) {
    return cluster + "-scale-down";
}

// A topic can be placed on a broker for as long as that is registered. So the controller is asked before the stop and again after it,
// and a broker that got a partition in between is started again.
bool remove_if_drained(const ClusterInput& input, const Node& node, const api::ClusterNode* record,
                       ClusterPlan& plan) {
    if (record == nullptr || !removal_blocker(input).empty()) {
        return false;
    }
    const RestartRisk* risk = find_risk(input, {node.id}, plan);
    if (risk == nullptr ? record->status.phase != "Removing" : risk->replicas > 0) {
        return false;
    }
    const WallTime now = input.environment.now;
    const PodView* pod = find_pod(input.pods, node.name());
    api::ClusterNodeStatus status = node_status(record, pod, node.settings_hash(), now);
    status.phase = "Removing";
    const bool is_gone =
        risk != nullptr && pod != nullptr && risk->registered == 0 && is_cut_off(*pod, now);
    if (is_gone || (risk != nullptr && pod != nullptr && !pod->deleting)) {
        plan.actions.emplace_back(DeletePod{.name = pod->name, .uid = pod->uid, .force = is_gone});
        plan.actions.emplace_back(Announce{false, "BrokerDrained",
                                           pod->name + " holds no replica and is stopped.",
                                           node.pool, pod->name});
    } else if (risk != nullptr && pod == nullptr && risk->registered == 0) {
        stamp(status.conditions,
              condition("Unregistered", true, "Drained", "the broker has left the cluster"),
              status.observed_generation, now);
        if (has_lasted(status.conditions, "Unregistered", now, kSettleTime)) {
            delete_objects(input, node, *record, plan);
            return true;
        }
    }
    plan.nodes.emplace_back(node.name(), std::move(status));
    return true;
}

bool stand_in(const ClusterInput& input, Node node, const api::ClusterNode* record,
              ClusterPlan& plan) {
    if (record == nullptr) {
        return false;
    }
    const bool has_begun = api::find_condition(record->status.conditions, kStandIn) != nullptr;
    if (!has_begun && !needs_stand_in(input, *record)) {
        return false;
    }
    const WallTime now = input.environment.now;
    const PodView* pod = find_pod(input.pods, node.name());
    node.claim_generation = has_begun ? record->status.claim_generation : node.claim_generation + 1;
    node.storage.type = "Ephemeral";
    node.resources.clear();
    for (Volume& volume : node.volumes) {
        volume.is_mounted = false;
    }
    // Without the further log directories, which are the last argument.
    if (node.arguments.back().starts_with("log.dirs=")) {
        node.arguments.resize(node.arguments.size() - 2);
    }
    for (const char* field :
         {"nodeSelector", "affinity", "topologySpreadConstraints", "initContainers", "sidecars"}) {
        node.pod.spec.erase(field);
    }
    api::ClusterNodeStatus status = node_status(record, pod, node.settings_hash(), now);
    status.phase = kStandIn;
    status.claim_generation = node.claim_generation;
    const std::string message =
        fmt::format("an empty broker stands in for {}, so that topics can be deleted", node.name());
    stamp(status.conditions, condition(kStandIn, true, "DeletionWaits", message),
          status.observed_generation, now);
    if (!has_begun) {
        plan.actions.emplace_back(Announce{true, kStandIn, message, node.pool});
    } else if (pod == nullptr ||
               (pod->claim_generation == node.claim_generation && !is_cut_off(*pod, now))) {
        std::ranges::move(build_node(node, pod, record, input.known, now),
                          std::back_inserter(plan.actions));
    } else if (const bool force = is_cut_off(*pod, now); force || !pod->deleting) {
        plan.actions.emplace_back(DeletePod{.name = pod->name, .uid = pod->uid, .force = force});
    }
    plan.nodes.emplace_back(node.name(), std::move(status));
    return true;
}

void plan_scaling(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                  ClusterPlan& plan) {
    const Brokers brokers = brokers_of(input, pools);
    plan_cordon(input, brokers, plan);
    plan_drain(input, brokers, plan);
    plan_fill(input, brokers, plan);
    plan_imbalance(input, brokers, plan);
    for (std::size_t i = 0; i < pools.size(); ++i) {
        api::BrokerPoolStatus& status = plan.pools.at(i).second;
        status.draining.assign(pools[i].leaving.begin(), pools[i].leaving.end());
        for (const std::int64_t id : pools[i].emptied) {
            const RestartRisk* risk = find_risk(input, {id}, plan);
            if (risk == nullptr ? !input.risks || has(pools[i].pool->status.draining, id)
                                : risk->replicas > 0) {
                status.draining.push_back(id);
            }
        }
        report_drain(input, brokers, pools[i], status);
        plan_capacity(input, *pools[i].pool, status, plan);
    }
}

}  // namespace millrace::kube_operator::reconcile
