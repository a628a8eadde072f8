// Which brokers a cluster is to have, with which ids and settings.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// The brokers of one pool. Ids that have a ClusterNode or a pod stay; new brokers take, within the pool's range, first the ids whose
// claims hold data of this pool, then the lowest id that nothing of the cluster ever used, and only when all were used the lowest that
// nothing uses now.
struct PoolNodes {
    const api::BrokerPool* pool = nullptr;
    std::vector<resources::Node> nodes;  // by id
    std::set<std::int64_t> leaving;      // those of them that are more than spec.replicas
    std::set<std::int64_t> emptied;  // those that stay, and are in spec.drainNodeIds or long lost
    std::vector<resources::Node> unborn;  // new ones, which wait for their listeners
    std::string listeners_wait_for;       // an address or a certificate; empty: nothing
    // Why the pool cannot be as wanted: a reason for programs and a sentence; empty: it can.
    std::string problem_reason;
    std::string problem;
    // What is asked for and not done, while all that runs goes on.
    std::optional<api::Condition> warning;
    bool has_name_fault = false;  // no broker is added: its objects would be refused
    bool frozen = false;          // nothing that runs is restarted: the settings are refused
};

// The brokers of a pool that have a ClusterNode or a pod, and the order in which they would leave.
std::set<std::int64_t> ids_of_pool(const ClusterInput& input, const std::string& pool);
NodeIds leaving_order(const ClusterInput& input, const api::BrokerPool& pool);

// Replicas of the topics that brokers create for themselves. Brokers read it once, when such a topic is made: it is chosen with the first
// brokers and never follows their number.
std::int64_t internal_topic_replicas(const ClusterInput& input);

// Text of the server.properties that a pool's brokers are to have, with the id of one of them: what the broker's own check is asked
// about before anything is changed.
std::string settings_text(const ClusterInput& input, const api::BrokerPool& pool);

// connect: the coordinators' connect string with the chroot.
std::vector<PoolNodes> wanted_brokers(const ClusterInput& input, const std::string& connect);

}  // namespace millrace::kube_operator::reconcile
