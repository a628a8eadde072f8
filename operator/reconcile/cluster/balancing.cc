#include "operator/reconcile/cluster/balancing.h"

#include <fmt/format.h>

#include "operator/reconcile/cluster/broker_nodes.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/stop_state.h"
#include "operator/reconcile/model/windows.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

std::string changing_brokers(const ClusterInput& input, const api::KafkaClusterStatus& status) {
    for (const api::BrokerPool& pool : input.pools) {
        const std::set<std::int64_t> ids = ids_of_pool(input, pool.metadata.name);
        if (std::ssize(ids) != pool.spec.replicas) {
            return fmt::format("the scaling of pool {} to end", pool.metadata.name);
        }
        for (const std::int64_t id : ids) {
            if (std::ranges::count(status.balanced_ids, id) == 0) {
                return fmt::format("broker {} to be filled, or removed if it is drained", id);
            }
        }
    }
    return "";
}

std::string awaited_by_all(const ClusterInput& input, const api::KafkaClusterStatus& status) {
    if (input.cluster.spec.stopped || is_out_of_service(status.conditions)) {
        return "the cluster to start";
    }
    if (awaits_restore(input.cluster)) {
        return "the restore to end";
    }
    // A deferred rollout may wait for days.
    if (status.rollout.phase != "Idle" && status.rollout.phase != "Deferred") {
        return "the rollout to end";
    }
    for (const api::ClusterNode& node : input.nodes) {
        const PodView* pod = find_pod(input.pods, node.metadata.name);
        if (pod == nullptr || !serves(*pod)) {
            return node.metadata.name + " to serve";
        }
    }
    for (const api::Rebalance& other : input.rebalances) {
        if (other.status.phase == "Executing") {
            return "Rebalance " + other.metadata.name;
        }
    }
    return changing_brokers(input, status);
}

// A proposal is withdrawn when the load or the brokers are no longer those that it was made for.
bool is_obsolete(const ClusterInput& input, const ClusterPlan& plan, const api::Rebalance& run) {
    const bool is_even = input.advice.balance && input.advice.balance->reason == "Even";
    return !input.cluster.spec.balancing.is_on() || !changing_brokers(input, plan.status).empty() ||
           (run.status.phase == "Proposed" && run.spec.approved_revision == 0 &&
            (is_even || has_lasted(run.status.conditions, "Ready", input.environment.now,
                                   policy_of(input.cluster).day())));
}

void keep_runs(const ClusterInput& input, ClusterPlan& plan) {
    const std::ptrdiff_t kept = input.cluster.spec.balancing.is_on() ? 3 : 0;
    for (const api::Rebalance& run : input.rebalances) {
        const std::string& name = run.metadata.name;
        if (!is_balance_run(run) || run.metadata.deleting()) {
            continue;
        }
        const auto later = std::ranges::count_if(input.rebalances, [&name](const auto& other) {
            return is_balance_run(other) && other.metadata.name > name;
        });
        if (run.status.phase == "Completed" ? later >= kept : is_obsolete(input, plan, run)) {
            plan.actions.emplace_back(DeleteObject{"Rebalance", name, run.metadata.uid});
        } else if (run.status.phase != "Completed") {
            plan.actions.emplace_back(ApplyObject{
                resources::balance_run(input.cluster, name, run.spec.reason, run.spec.bytes_max)});
        }
    }
}

}  // namespace

rebalance::BrokerIds broker_ids(const NodeIds& ids) {
    rebalance::BrokerIds narrow;
    for (const std::int64_t id : ids) {
        narrow.push_back(std::in_range<std::int32_t>(id) ? static_cast<std::int32_t>(id) : -1);
    }
    return narrow;
}

std::vector<rebalance::Move> moves_of(const api::Proposal& proposal) {
    std::vector<rebalance::Move> moves;
    moves.reserve(proposal.moves.size());
    for (const api::PartitionMove& move : proposal.moves) {
        moves.push_back(
            {{move.topic, kafka::PartitionId(static_cast<std::int32_t>(move.partition))},
             broker_ids(move.from),
             broker_ids(move.to),
             move.directory});
    }
    return moves;
}

rebalance::Policy policy_of(const api::KafkaCluster& cluster) {
    const api::AutoBalancing& spec = cluster.spec.balancing;
    const auto share = [](std::int64_t percent) { return static_cast<double>(percent) / 100; };
    rebalance::Policy policy{.patience = 1s * spec.after_s,
                             .threshold = share(spec.threshold_percent),
                             .bytes_per_day = spec.bytes_per_day,
                             .busy_high = share(spec.busy_high_percent),
                             .busy_low = share(spec.busy_low_percent),
                             .shrink_after = 1s * spec.scale_down_after_s};
    policy.excluded_topics = spec.excluded_topics;
    return policy;
}

std::string run_name(const std::string& cluster, WallTime now) {
    return fmt::format("{}-balance-{}", cluster, now.millis / kMillisPerSecond);
}

bool is_balance_run(const api::Rebalance& resource) {
    return resource.metadata.annotations.contains(resources::kAnnotationBalanceRun);
}

const api::Rebalance* open_run(const ClusterInput& input) {
    const auto found = std::ranges::find_if(input.rebalances, [](const api::Rebalance& one) {
        return is_balance_run(one) && one.status.phase != "Completed";
    });
    return found == input.rebalances.end() ? nullptr : &*found;
}

rebalance::Obstacles obstacles_of(const ClusterInput& input,
                                  const api::KafkaClusterStatus& status) {
    rebalance::Obstacles obstacles{awaited_by_all(input, status)};
    if (status.under_replicated > 0) {
        obstacles.to_routine = "all replicas to be in sync";
    } else if (next_window(input.cluster.spec.rollout.windows, input.environment.now)) {
        obstacles.to_routine = "a maintenance window";
    }
    return obstacles;
}

void plan_balancing(const ClusterInput& input, ClusterPlan& plan) {
    keep_runs(input, plan);
    if (!input.cluster.spec.balancing.is_on()) {
        withdraw(plan.status.conditions, kBalanced);
        return;
    }
    const Advice& advice = input.advice;
    const api::Rebalance* run = open_run(input);
    const std::string awaited = awaited_by_all(input, plan.status);
    api::Condition state;
    if (run != nullptr && (awaited.empty() || awaited.ends_with(run->metadata.name))) {
        const std::string& phase = run->status.phase;
        state.reason = phase == "Proposed" || phase == "Stopped" ? phase : "Rebalancing";
        state.message = fmt::format("{}; see Rebalance {}", run->spec.reason, run->metadata.name);
    } else if (!awaited.empty()) {
        state = {.reason = "Waiting", .message = "waiting for " + awaited};
    } else if (advice.balance) {
        state = *advice.balance;
    } else {
        return;
    }
    if (run == nullptr && awaited.empty() && !advice.run.empty()) {
        plan.actions.emplace_back(ApplyObject{
            resources::balance_run(input.cluster, advice.run, state.message, advice.bytes_max)});
    }
    state = condition(kBalanced, state.reason == "Even", state.reason, state.message);
    if (state.reason == "Waiting" || state.reason == "LoadUnknown" || state.reason == "Observing") {
        state.status = "Unknown";
    }
    stamp(plan.status.conditions, state, plan.status.observed_generation, input.environment.now);
}

}  // namespace millrace::kube_operator::reconcile
