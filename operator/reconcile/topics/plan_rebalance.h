// The Rebalances of one cluster as a pure function. At most one executes; its plan stands in its status before anything moves.
#pragma once

#include "lib/rebalance/execution.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Held while a Rebalance executes: its deletion cancels its moves and removes its throttle first.
inline constexpr std::string_view kRebalanceFinalizer = "millrace.dev/rebalance";

struct RebalanceInput {
    std::vector<api::Rebalance>
        rebalances;  // by name, which is the order in which they get their turn
    Result<rebalance::Snapshot> snapshot;  // or why the cluster cannot be worked on
    NodeIds brokers;  // those with a ClusterNode; none when the cluster is gone
    bool is_draining_volumes = false;
    WallTime now;
    // What a run of balancing.mode has to leave in place. It is unknown after a restart.
    std::optional<std::set<kafka::TopicPartition>> resting{};
    bool has_autoscale = false;  // in any pool
};

struct RebalancePlan {
    rebalance::Changes changes;
    // In the order of the input. They hold once the changes are made; if that fails, plan again with the error as the snapshot.
    std::vector<api::RebalanceStatus> statuses;
};
RebalancePlan plan_rebalances(const RebalanceInput& input);

// Whether there is something to plan or to carry out, so that the snapshot is needed.
bool is_active(const api::Rebalance& resource);
bool has_finalizer(const api::Rebalance& resource);

}  // namespace millrace::kube_operator::reconcile
