// Puts the questions about one cluster to the policies of lib/rebalance, and keeps their memory.
#pragma once

#include "lib/rebalance/growth.h"
#include "lib/rebalance/sizing.h"
#include "lib/rebalance/trigger.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

class Adviser {
 public:
    // This may plan for seconds. It reads the cluster, pools, nodes, pods, claims and Rebalances.
    Advice advise(const ClusterInput& input, const rebalance::Snapshot& snapshot, Instant now);
    // The partitions that the last advised run may copy only for a hard goal.
    std::set<kafka::TopicPartition> take_resting() { return std::move(x_resting); }

 private:
    void note_runs(const ClusterInput& input);
    void advise_growth(const ClusterInput& input, const rebalance::Snapshot& snapshot,
                       const api::BrokerPool& pool, PoolAdvice& advice);
    api::Condition steady(const char* type, const std::string& subject,
                          const rebalance::Verdict& verdict);

    rebalance::Policy x_policy;
    Instant x_now;
    rebalance::BalanceMemory x_balance;
    rebalance::SizeMemory x_sizes;
    std::map<std::string, rebalance::GrowthMemory> x_growth;        // by claim
    std::map<std::string, std::pair<std::string, Instant>> x_told;  // by subject and words
    std::string x_offered;                                          // the last advised run
    std::optional<api::Proposal> x_begun;  // of a run that x_balance does not count yet
    std::set<kafka::TopicPartition> x_resting;
};

// The time until the next look. It is longer if nothing but a recommendation depends on it.
Duration look_pause(const ClusterInput& input);

}  // namespace millrace::kube_operator::reconcile
