#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "operator/reconcile/cluster/backup_status.h"
#include "operator/reconcile/cluster/balancing.h"
#include "operator/reconcile/cluster/broker_nodes.h"
#include "operator/reconcile/cluster/bucket_choice.h"
#include "operator/reconcile/cluster/capacity.h"
#include "operator/reconcile/cluster/cluster_restore.h"
#include "operator/reconcile/cluster/disk_trouble.h"
#include "operator/reconcile/cluster/empty_start.h"
#include "operator/reconcile/cluster/feature_levels.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/cluster/live_settings.h"
#include "operator/reconcile/cluster/members.h"
#include "operator/reconcile/cluster/overrides.h"
#include "operator/reconcile/cluster/plan_console.h"
#include "operator/reconcile/cluster/plan_registry.h"
#include "operator/reconcile/cluster/restart_gate.h"
#include "operator/reconcile/cluster/retention_hold.h"
#include "operator/reconcile/cluster/scaling.h"
#include "operator/reconcile/cluster/stopping.h"
#include "operator/reconcile/cluster/storage_warnings.h"
#include "operator/reconcile/cluster/volumes.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/progress.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/nodes/budget.h"
#include "operator/reconcile/nodes/machine_values.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/reconcile/nodes/resize.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;
using resources::Role;

// What the cluster needs before a broker can be built; one of the two is set.
struct Coordinators {
    std::string connect;
    api::Condition missing;
};

Coordinators find_coordinators(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    // The root of the tree needs no path behind the addresses.
    const std::string chroot = chroot_of(cluster) == "/" ? "" : chroot_of(cluster);
    if (!input.state_owner.empty()) {
        return {"", not_ready("ChrootTaken",
                              fmt::format("KafkaCluster {} keeps its state under {} of the same "
                                          "coordinators; choose another chroot",
                                          input.state_owner, chroot_of(cluster)))};
    }
    if (input.known.take_over.problem && input.nodes.empty()) {
        return {"", *input.known.take_over.problem};
    }
    if (!cluster.spec.connect.empty()) {
        return {cluster.spec.connect + chroot, {}};
    }
    if (!input.ensemble) {
        return {"", not_ready("EnsembleMissing",
                              fmt::format("there is no CoordinatorEnsemble {} in namespace {}",
                                          cluster.spec.ensemble, cluster.metadata.namespace_name))};
    }
    if (const std::optional<api::Condition> wait = awaited_ensemble(input)) {
        return {"", *wait};
    }
    const api::Condition* available =
        api::find_condition(input.ensemble->status.conditions, "Available");
    const bool is_available = available != nullptr && available->status == "True";
    const std::string members = connect_string(*input.ensemble);
    // Brokers that run already are kept as they are while the ensemble is away.
    std::string awaited = members.empty() || (!is_available && input.nodes.empty())
                              ? fmt::format("CoordinatorEnsemble {} is not serving requests yet",
                                            cluster.spec.ensemble)
                              : awaited_tls(input);
    if (awaited.empty()) {
        return {members + chroot, {}};
    }
    // What keeps the cluster from its certificates may keep the ensemble from its own, too.
    if (!input.certificates_problem.empty()) {
        awaited += "; " + input.certificates_problem;
    }
    return {"", not_ready("WaitingForEnsemble", std::move(awaited))};
}

const BrokerReport* report_of(const ClusterInput& input, std::int64_t id) {
    const auto found = std::ranges::find(input.reports, id, &BrokerReport::broker_id);
    return found == input.reports.end() ? nullptr : &*found;
}

// The view of the cluster: the controller's where it answered, otherwise anybody's.
const BrokerReport* cluster_view(const ClusterInput& input) {
    for (const BrokerReport& report : input.reports) {
        if (report.controller_id == report.broker_id) {
            return &report;
        }
    }
    return input.reports.empty() ? nullptr : &input.reports.front();
}

// Why no broker may be restarted now, whichever it is.
std::string broker_roll_blocker(const ClusterInput& input, const ClusterPlan& plan) {
    for (const auto& [name, status] : plan.nodes) {
        if (status.phase == "Removing") {
            return name + " to be removed";
        }
    }
    if (input.known.take_over.problem) {
        return std::string(kTakeOverBlocker);
    }
    if (is_out_of_service(plan.status.conditions)) {
        return "the cluster to start";
    }
    // A restore that waits for something may need the very settings that the rollout brings.
    if (is_restoring(plan.status.restore) && plan.status.restore.problem.empty()) {
        return "the restore to end";
    }
    if (awaits_lowering(input, plan)) {
        return "the feature levels to be lowered";
    }
    if (!input.roll_blocked_by.empty()) {
        return input.roll_blocked_by;
    }
    for (const PodView& pod : input.pods) {
        if (serves(pod) && report_of(input, pod.node_id) == nullptr) {
            return fmt::format("{} to answer on its admin port", pod.name);
        }
    }
    return cluster_view(input) == nullptr ? "no broker answers on its admin port" : "";
}

void fill_view(const ClusterInput& input, api::KafkaClusterStatus& status) {
    const BrokerReport* view = cluster_view(input);
    if (view == nullptr) {
        return;
    }
    status.controller_id = view->controller_id;
    status.cluster_id = view->cluster_id;
    status.version = view->version;
    status.offline_partitions = view->offline_partitions;
    status.under_replicated = view->under_replicated;
}

api::BrokerPoolStatus pool_status(const ClusterInput& input, const PoolNodes& wanted) {
    const api::BrokerPool& pool = *wanted.pool;
    api::BrokerPoolStatus status = pool.status;
    status.observed_generation = pool.metadata.generation;
    status.selector =
        resources::node_selector(input.cluster.metadata.name, Role::broker, pool.metadata.name);
    status.node_ids.clear();
    status.ready_replicas = 0;
    std::string waiting;
    for (const Node& node : wanted.nodes) {
        status.node_ids.push_back(node.id);
        const PodView* pod = find_pod(input.pods, node.name());
        status.ready_replicas += pod != nullptr && serves(*pod);
        if (waiting.empty() && !wanted.leaving.contains(node.id) &&
            (pod == nullptr || !serves(*pod))) {
            waiting = pod == nullptr ? node.name() + " is being created" : trouble(*pod);
        }
    }
    status.replicas = static_cast<std::int64_t>(wanted.nodes.size());
    status.node_ids_text = fmt::format("{}", fmt::join(status.node_ids, ","));
    const bool ready = wanted.problem.empty() && waiting.empty();
    stamp(status.conditions,
          ready ? condition(
                      "Ready", true, "Serving",
                      fmt::format("{} of {} brokers serve", status.ready_replicas, status.replicas))
          : wanted.problem.empty() ? not_ready("Starting", waiting)
                                   : not_ready(wanted.problem_reason, wanted.problem),
          pool.metadata.generation, input.environment.now);
    stamp_or_withdraw(status.conditions, "Warning", wanted.warning, pool.metadata.generation,
                      input.environment.now);
    return status;
}

// A pool that nothing is done about yet.
api::BrokerPoolStatus waiting_pool(const api::BrokerPool& pool, const api::Condition& why,
                                   WallTime now) {
    api::BrokerPoolStatus status = pool.status;
    status.observed_generation = pool.metadata.generation;
    stamp(status.conditions, why, pool.metadata.generation, now);
    return status;
}

// What is being drained, for the column Status: "; draining …".
std::string drain_activity(const ClusterPlan& plan) {
    for (const auto& [name, pool] : plan.pools) {
        for (const char* type : {"Draining", "DrainingVolumes"}) {
            if (const api::Condition* drain = api::find_condition(pool.conditions, type)) {
                return "; " + drain->message;
            }
        }
    }
    return "";
}

// A cluster that serves names what a person should look at, since `kubectl get` shows only Ready.
api::Condition with_reservations(api::Condition ready, const std::vector<api::Condition>& others) {
    if (const api::Condition* held = api::find_condition(others, kRetentionHeld)) {
        ready.message += held->status == "True" ? "; retention is held"
                                                : "; retention cannot be held by this image";
    }
    if (api::find_condition(others, kBucketRefused) != nullptr) {
        ready.message += "; spec.bucket is not applied, see the condition BucketRefused";
    }
    for (const char* type : {kRestoreIgnored, kRecordsWarning, kBucketWarning, kExpiryWarning}) {
        if (api::find_condition(others, type) != nullptr) {
            ready.message += fmt::format("; see the condition {}", type);
        }
    }
    if (const api::Condition* overridden = api::find_condition(others, kSettingsOverridden)) {
        ready.reason = overridden->reason;
        ready.message += "; " + overridden->message.substr(0, overridden->message.find("; "));
    }
    return ready;
}

api::Condition cluster_readiness(const ClusterInput& input, const ClusterPlan& plan) {
    if (input.pools.empty()) {
        return not_ready("NoBrokerPool", fmt::format("no BrokerPool refers to the cluster {}",
                                                     input.cluster.metadata.name));
    }
    if (input.known.take_over.problem) {
        return *input.known.take_over.problem;
    }
    if (std::optional<api::Condition> loss = loss_condition(plan.nodes)) {
        loss->message += drain_activity(plan);
        return *loss;
    }
    if (is_out_of_service(plan.status.conditions)) {
        return not_ready(kClusterStarting,
                         api::find_condition(plan.status.conditions, kStopped)->message);
    }
    for (const auto& [name, pool] : plan.pools) {
        const api::Condition* ready = api::find_condition(pool.conditions, "Ready");
        if (ready->status != "True") {
            return not_ready(ready->reason, fmt::format("pool {}: {}", name, ready->message));
        }
    }
    if (std::optional<api::Condition> trouble = disk_trouble(input.reports)) {
        return *trouble;
    }
    if (std::optional<api::Condition> restore = restore_readiness(input, plan.status.restore)) {
        return *restore;
    }
    if (input.reports.empty() || !plan.status.controller_id) {
        return not_ready("NoController", "the brokers have not agreed on a controller");
    }
    if (plan.status.offline_partitions > 0) {
        return not_ready("PartitionsOffline", fmt::format("{} partitions have no leader",
                                                          plan.status.offline_partitions));
    }
    if (!plan.awaited_certificate.empty()) {
        return not_ready("WaitingForListener", plan.awaited_certificate);
    }
    const std::string& waiting = plan.status.rollout.waiting_for;
    const std::string doing = waiting.empty() ? drain_activity(plan) : "; waiting for " + waiting;
    return with_reservations(
        condition("Ready", true, "Serving",
                  fmt::format("{} brokers serve{}", plan.status.brokers_summary,
                              doing.empty() ? rebalance_activity(input) : doing)),
        plan.status.conditions);
}

// The brokers as the roll sees them.
struct RollNodes {
    std::vector<Node> rolled;
    std::vector<Node> kept;  // of pools whose settings are refused, or whose listeners wait
    std::string pending;     // one that has yet to answer about new settings; empty: none
};

// Whether a broker is lost and was drained: neither a roll nor an eviction waits for it.
bool is_dispensable(const ClusterInput& input, const PoolNodes& pool, const Node& node,
                    ClusterPlan& plan) {
    if (!pool.emptied.contains(node.id) ||
        !is_lost(find_record(input.nodes, node.name()), find_pod(input.pods, node.name()),
                 input.environment.now)) {
        return false;
    }
    const RestartRisk* risk = find_risk(input, {node.id}, plan);
    return risk != nullptr && risk->replicas == 0;
}

void build_broker(const ClusterInput& input, const PoolNodes& pool, Node node, RollNodes& roll,
                  ClusterPlan& plan) {
    const PodView* pod = find_pod(input.pods, node.name());
    if (!pool.frozen) {
        node = plan_resize(std::move(node), pod, input.known, plan.actions);
    }
    const api::ClusterNode* record = find_record(input.nodes, node.name());
    std::ranges::move(build_node(node, pod, record, input.known, input.environment.now),
                      std::back_inserter(plan.actions));
    LiveSettings live = plan_live_settings(input, pool, node, plan);
    api::ClusterNodeStatus status =
        node_status(record, pod, live.node.settings_hash(), input.environment.now);
    status.live_keys = live.keys;
    status.live_hash = live.hash;
    status.restart_hash = live.restart_hash;
    withdraw(status.conditions, "Unregistered");
    withdraw(status.conditions, "StandIn");
    report_resize(pod, status, plan.actions, input.environment.now);
    plan_loss({input.cluster.spec.lost_nodes, node, pod, record, input.environment.now,
               [&] { return loss_gates(input, node.id, plan); }},
              status, plan.actions);
    if (status.phase == "Running" && pool.leaving.contains(node.id)) {
        status.phase = "Draining";
    } else if (status.phase == "Running" && pool.emptied.contains(node.id)) {
        status.phase = drain_phase(input, node, plan);
    }
    if (const BrokerReport* report = report_of(input, node.id)) {
        status.version = report->version;
        status.leaders = report->leaders;
    }
    plan.nodes.emplace_back(node.name(), std::move(status));
    if (live.is_pending) {
        roll.pending = node.name() + " to take new settings";
    }
    if (is_dispensable(input, pool, node, plan)) {
        return;
    }
    (pool.frozen || !pool.listeners_wait_for.empty() ? roll.kept : roll.rolled)
        .push_back(std::move(live.node));
}

// What the end of a roll waits for until the preferred leaders lead again; empty: nothing. Replicas that take long to catch up are left
// to the controller's own check, so this never stalls.
std::string restore_leaders(const ClusterInput& input, ClusterPlan& plan) {
    constexpr std::int64_t kLongestMillis = 300'000;
    constexpr std::int64_t kHalfSecondMillis = 500;
    const api::KafkaClusterSpec& spec = input.cluster.spec;
    const api::RolloutStatus& before = input.cluster.status.rollout;
    const auto automatic = spec.config.find("auto.leader.rebalance.enable");
    const WallTime limit{
        input.environment.now.millis -
        std::min(kLongestMillis, spec.rollout.stall_timeout_s * kHalfSecondMillis)};
    if (input.answers.leaders_left == 0 ||
        (automatic != spec.config.end() && automatic->second == "false") ||
        (before.done == before.total && before.last_progress < to_iso8601(limit))) {
        return "";
    }
    plan.requests.elects_leaders = true;
    return "the preferred leaders to lead again";
}

bool has_new_spec(const ClusterInput& input) {
    return input.cluster.status.observed_generation != input.cluster.metadata.generation ||
           std::ranges::any_of(input.pools, [](const api::BrokerPool& pool) {
               return pool.status.observed_generation != pool.metadata.generation;
           });
}

void roll_brokers(const ClusterInput& input, RollNodes nodes, ClusterPlan& plan) {
    const api::RolloutStatus& before = input.cluster.status.rollout;
    if (nodes.rolled.empty() && !nodes.kept.empty()) {
        plan.status.rollout = before;
        plan.status.rollout.waiting_for = before.phase == "Idle" ? "" : "settings that are valid";
        return;
    }
    const BrokerReport* view = cluster_view(input);
    RollDecision roll = decide_roll(
        {.nodes = std::move(nodes.rolled),
         .kept = std::move(nodes.kept),
         .pods = &input.pods,
         .records = &input.nodes,
         .known = &input.known,
         .last_id = view == nullptr ? std::nullopt : view->controller_id,
         .blocked_by = nodes.pending.empty() ? broker_roll_blocker(input, plan) : nodes.pending,
         .rollout = &input.cluster.spec.rollout,
         .before = &before,
         .now = input.environment.now,
         .is_new_spec = has_new_spec(input),
         .evicts = !are_evictions_held(input.cluster.status.conditions),
         .choose =
             [&](const NodeList& in_turn, const NodeList& outdated) {
                 return choose_brokers(input, in_turn, outdated, plan);
             },
         .finish = [&] { return restore_leaders(input, plan); }});
    std::ranges::move(roll.actions, std::back_inserter(plan.actions));
    plan.status.rollout = roll.status;
    if (roll.status.waiting_for.empty()) {
        plan.status.rollout.waiting_for = nodes.pending;
    }
    mark_stalled(roll.status, plan.status.conditions, input.cluster.metadata.generation,
                 input.environment.now);
}

void build_brokers(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                   ClusterPlan& plan) {
    RollNodes roll;
    std::set<std::int64_t> used(plan.status.used_ids.begin(), plan.status.used_ids.end());
    std::vector<Action> claims;
    std::int64_t serving = 0;
    std::int64_t brokers = 0;
    for (const PoolNodes& pool : pools) {
        for (const Node& node : pool.nodes) {
            if (awaits_turn(input, node, plan)) {
                ++brokers;
                continue;
            }
            const api::ClusterNode* record = find_record(input.nodes, node.name());
            if (pool.leaving.contains(node.id) && !is_out_of_service(plan.status.conditions) &&
                (remove_if_drained(input, node, record, plan) ||
                 stand_in(input, node, record, plan))) {
                continue;
            }
            build_broker(input, pool, node, roll, plan);
            const auto growing = growing_claims(input, *pool.pool, node);
            std::ranges::move(update_claims({node}, input.known, growing),
                              std::back_inserter(claims));
            const PodView* pod = find_pod(input.pods, node.name());
            serving += pod != nullptr && serves(*pod);
            ++brokers;
            used.insert(node.id);
        }
        plan.pools.emplace_back(pool.pool->metadata.name, pool_status(input, pool));
        plan_volume_drains(input, pool, plan.pools.back().second, plan.requests);
    }
    plan.status.used_ids.assign(used.begin(), used.end());
    plan.status.brokers_summary = fmt::format("{}/{}", serving, brokers);
    if (brokers > 0) {
        plan.status.internal_topic_replicas = internal_topic_replicas(input);
    }
    roll_brokers(input, std::move(roll), plan);
    std::ranges::move(claims, std::back_inserter(plan.actions));
}

// The pods of a pool that was deleted count until they go.
void plan_broker_evictions(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                           ClusterPlan& plan) {
    std::set<std::string> brokers;
    for (const PoolNodes& pool : pools) {
        for (const Node& node : pool.nodes) {
            if (!is_dispensable(input, pool, node, plan)) {
                brokers.insert(node.name());
            }
        }
    }
    for (const PodView& pod : input.pods) {
        if (serves(pod)) {
            brokers.insert(pod.name);
        }
    }
    plan_budget({bootstrap_service(input.cluster), std::move(brokers), input.pods, input.nodes,
                 [&] { return eviction_blocker(input, plan); }, input.cluster.metadata.generation,
                 input.environment.now},
                plan.status.conditions, plan.actions);
}

// Events about everything that changed in the conditions of the cluster and its pools.
void tell_news(const ClusterInput& input, ClusterPlan& plan) {
    const auto add = [&plan](std::vector<Announce> told) {
        std::ranges::move(told, std::back_inserter(plan.actions));
    };
    for (const auto& [name, status] : plan.pools) {
        const auto pool = std::ranges::find_if(
            input.pools, [&](const api::BrokerPool& one) { return one.metadata.name == name; });
        add(news(pool->status.conditions, status.conditions, name));
    }
    add(news(input.cluster.status.conditions, plan.status.conditions, ""));
}

// Nothing is done about the brokers: they go on as they are.
void hold(const ClusterInput& input, const api::Condition& why, ClusterPlan& plan) {
    for (const api::BrokerPool& pool : input.pools) {
        plan.pools.emplace_back(pool.metadata.name, waiting_pool(pool, why, input.environment.now));
    }
    stamp(plan.status.conditions, why, input.cluster.metadata.generation, input.environment.now);
}

void run_cluster(const ClusterInput& input, const std::string& connect, ClusterPlan& plan) {
    std::vector<PoolNodes> pools = wanted_brokers(input, connect);
    plan_retention_hold(input, pools, plan);
    plan_listeners(input, pools, plan);
    plan_start(input, plan);
    fill_view(input, plan.status);
    plan_features(input, plan);
    record_bucket(input, pools, plan);
    plan.status.rack_key = rack_key_in_effect(input);
    build_brokers(input, pools, plan);
    plan_restore(input, pools, plan);
    report_overrides(input, pools, plan);
    report_storage_warnings(input, plan.status.conditions);
    if (!is_out_of_service(plan.status.conditions)) {
        plan_scaling(input, pools, plan);
        plan_registry(input, plan);
        plan_console(input, connect, plan);
    }
    plan_broker_evictions(input, pools, plan);
    stamp(plan.status.conditions, cluster_readiness(input, plan), input.cluster.metadata.generation,
          input.environment.now);
}

}  // namespace

std::string chroot_of(const api::KafkaCluster& cluster) {
    const std::string& known =
        cluster.spec.chroot.empty() ? cluster.status.chroot : cluster.spec.chroot;
    return known.empty()
               ? fmt::format("/{}-{}", cluster.metadata.namespace_name, cluster.metadata.name)
               : known;
}

std::optional<Announce> report_refusals(const ClusterInput& input,
                                        const std::vector<Refusal>& refusals, ClusterPlan& plan) {
    const WallTime now = input.environment.now;
    const std::vector<Refusal> others = report_refused_growth(input, refusals, plan);
    for (auto& [name, status] : plan.nodes) {
        mark_refused(status.conditions, refusals_of(others, name), status.observed_generation, now);
    }
    for (auto& [name, status] : plan.pools) {
        std::vector<Refusal> own;
        for (const std::int64_t id : status.node_ids) {
            const Node node{.id = id, .cluster = input.cluster.metadata.name, .pool = name};
            std::ranges::move(refusals_of(others, node.name()), std::back_inserter(own));
        }
        mark_refused(status.conditions, own, status.observed_generation, now);
    }
    std::optional<Announce> event =
        mark_refused(plan.status.conditions, others, plan.status.observed_generation, now);
    mark_progress(plan, now);
    return event;
}

OrphanPlan plan_orphan(const api::BrokerPool& pool, const std::vector<api::ClusterNode>& nodes,
                       const std::vector<PodView>& pods, WallTime now) {
    OrphanPlan plan;
    plan.status = waiting_pool(
        pool,
        not_ready("ClusterMissing", fmt::format("there is no KafkaCluster {} in namespace {}",
                                                pool.spec.cluster, pool.metadata.namespace_name)),
        now);
    plan.status.ready_replicas = 0;
    for (const PodView& pod : pods) {
        // A restore creates pods and pools before their cluster.
        if (pod.pool == pool.metadata.name && !pod.deleting && pod.origin.has_owner) {
            plan.actions.emplace_back(
                Announce{false, "BrokerStopped",
                         fmt::format("{} is stopped: its KafkaCluster {} is gone. Its data stays.",
                                     pod.name, pool.spec.cluster)});
            plan.actions.emplace_back(DeletePod{pod.name, pod.uid});
        }
    }
    for (const api::ClusterNode& node : nodes) {
        if (node.spec.pool == pool.metadata.name) {
            api::ClusterNodeStatus status = node_status(&node, nullptr, "", now);
            status.phase = "Stopped";
            plan.nodes.emplace_back(node.metadata.name, std::move(status));
        }
    }
    std::ranges::move(news(pool.status.conditions, plan.status.conditions, ""),
                      std::back_inserter(plan.actions));
    mark_progress(plan.status.conditions, pool.metadata.generation, now);
    return plan;
}

ClusterPlan plan_cluster(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    ClusterPlan plan;
    plan.status = cluster.status;
    if (cluster.metadata.deleting()) {
        return plan;
    }
    plan.status.observed_generation = cluster.metadata.generation;
    plan.status.image = broker_image(input);
    mark_paused(plan.status.conditions, cluster.spec.paused, cluster.metadata.generation,
                input.environment.now);
    stamp_or_withdraw(plan.status.conditions, kReplacingCaKey, input.known.key_replacement,
                      cluster.metadata.generation, input.environment.now);
    if (!cluster.spec.paused) {
        Coordinators coordinators = find_coordinators(input);
        if (const auto why = empty_start_obstacle(input); why && !coordinators.connect.empty()) {
            coordinators = {"", *why};
        }
        if (!plan_stop(input, plan)) {
            coordinators.connect.empty() ? hold(input, coordinators.missing, plan)
                                         : run_cluster(input, coordinators.connect, plan);
            report_backup(input, plan);
        } else if (!coordinators.connect.empty()) {
            plan_listeners(input, wanted_brokers(input, coordinators.connect), plan);
        }
        plan_balancing(input, plan);
    }
    tell_news(input, plan);
    return plan;
}

}  // namespace millrace::kube_operator::reconcile
