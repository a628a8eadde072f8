// Clusters to plan for, and what a plan does.
#pragma once

#include <algorithm>

#include "operator/reconcile/cluster/broker_nodes.h"

namespace millrace::kube_operator::reconcile::cluster_fixture {

inline api::BrokerPool pool_of(std::int64_t replicas) {
    api::BrokerPool pool;
    pool.metadata.name = "brokers";
    pool.metadata.uid = "u1";
    pool.spec.cluster = "demo";
    pool.spec.replicas = replicas;
    pool.spec.storage.type = "PersistentClaim";
    pool.spec.storage.size = "1Gi";
    return pool;
}

inline ClusterInput fresh(std::int64_t replicas) {
    ClusterInput input;
    input.cluster.metadata.name = "demo";
    input.cluster.metadata.namespace_name = "default";
    input.cluster.spec.connect = "zoo:2181";
    input.cluster.spec.rollout.strategy = "Auto";
    input.cluster.spec.rollout.stall_timeout_s = 600;
    input.pools = {pool_of(replicas)};
    input.environment.default_image = "millrace:test";
    return input;
}

inline std::size_t count_applies(const ClusterPlan& plan, std::string_view kind) {
    const std::string needle = "\"kind\":\"" + std::string(kind) + "\"";
    return static_cast<std::size_t>(std::ranges::count_if(plan.actions, [&](const Action& action) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        return apply != nullptr && apply->json.starts_with("{\"api") &&
               apply->json.find(needle) != std::string::npos &&
               apply->json.find("\"ownerReferences\"") != std::string::npos;
    }));
}

inline std::vector<std::string> deleted_pods(const ClusterPlan& plan) {
    std::vector<std::string> names;
    for (const Action& action : plan.actions) {
        if (const auto* remove = std::get_if<DeletePod>(&action)) {
            names.push_back(remove->name);
        }
    }
    return names;
}

// Makes the world as a plan wants it: every node exists, runs its settings and serves.
inline ClusterInput settled(ClusterInput input, std::optional<std::int64_t> controller) {
    input.nodes.clear();
    input.pods.clear();
    input.reports.clear();
    input.cluster.status.internal_topic_replicas = internal_topic_replicas(input);
    for (const PoolNodes& pool : wanted_brokers(input, "zoo:2181/default-demo")) {
        for (const resources::Node& node : pool.nodes) {
            api::ClusterNode record;
            record.metadata.name = node.name();
            record.spec = {
                .cluster = "demo", .pool = node.pool, .role = "broker", .node_id = node.id};
            record.status.served_hash = node.settings_hash();
            input.nodes.push_back(record);
            PodView pod;
            pod.name = node.name();
            pod.uid = "pod-" + node.name();
            pod.pool = node.pool;
            pod.node_id = node.id;
            pod.phase = "Running";
            pod.ready = true;
            pod.ip = "127.0.0." + std::to_string(node.id + 1);
            pod.settings_hash = node.settings_hash();
            input.pods.push_back(pod);
            input.reports.push_back({.broker_id = node.id, .controller_id = controller});
        }
    }
    return input;
}

inline std::vector<std::string> reasons(const ClusterPlan& plan) {
    std::vector<std::string> out;
    for (const Action& action : plan.actions) {
        if (const auto* news = std::get_if<Announce>(&action)) {
            out.push_back(news->reason);
        }
    }
    return out;
}

}  // namespace millrace::kube_operator::reconcile::cluster_fixture
