#include "operator/reconcile/cluster/restart_gate.h"

#include <fmt/format.h>

#include <algorithm>

#include "operator/reconcile/cluster/live_settings.h"
#include "operator/reconcile/nodes/budget.h"
#include "operator/reconcile/nodes/machine_values.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;

constexpr std::string_view kNoAnswer = "the controller to report whether a restart is safe";

// The rack of a broker, from its machine or from the settings of its pool; empty: none.
std::string rack_of(const ClusterInput& input, std::optional<std::int64_t> id) {
    const auto pod = std::ranges::find(input.pods, id, &PodView::node_id);
    if (pod == input.pods.end()) {
        return "";
    }
    if (std::string rack = machine_rack(nullptr, &*pod); !rack.empty()) {
        return rack;
    }
    for (const api::BrokerPool& pool : input.pools) {
        const auto rack = pool.spec.config.find("broker.rack");
        if (pool.metadata.name == pod->pool && rack != pool.spec.config.end()) {
            return rack->second;
        }
    }
    return "";
}

// The controller's rack goes first: it takes two turns in any case, and the first one shows whether the new settings work.
const Node* next_broker(const ClusterInput& input, const NodeList& in_turn,
                        std::optional<std::int64_t> controller) {
    const std::string rack = rack_of(input, controller);
    const auto mate = std::ranges::find_if(in_turn, [&](const Node* node) {
        return !rack.empty() && node->id != controller && rack_of(input, node->id) == rack;
    });
    return mate == in_turn.end() ? in_turn.front() : *mate;
}

// Whether another broker serves with what the node is to get: a bad image or setting must cost one broker, not a rack. Settings are the
// same in any pool. For an image, or anything else of a pod, only the node's own pool counts: others may have other machines.
bool is_proven(const ClusterInput& input, const NodeList& outdated, const Node& node) {
    const auto is_current_in_pool = [&](const PodView& pod) {
        return pod.pool == node.pool && serves(pod) &&
               std::ranges::count(outdated, pod.node_id, &Node::id) == 0;
    };
    return std::ranges::any_of(input.pods, is_current_in_pool) || are_changes_tried(input, node);
}

// For brokers that cannot tell the risk: every partition has to be fully in sync. Every broker is heard, since one that was just
// restarted may know already what the controller is about to learn.
std::string health_blocker(const ClusterInput& input) {
    std::int64_t offline = 0;
    std::int64_t under_replicated = 0;
    for (const BrokerReport& report : input.reports) {
        offline = std::max(offline, report.offline_partitions);
        under_replicated = std::max(under_replicated, report.under_replicated);
    }
    if (offline > 0) {
        return fmt::format("{} partitions have no leader", offline);
    }
    return under_replicated > 0
               ? fmt::format("{} partitions are under-replicated", under_replicated)
               : "";
}

std::string text_of(const PartitionSample& sample) {
    constexpr std::size_t kNamesMax = 300;  // status.rollout.waitingFor takes 512 characters
    const std::string names = fmt::format("{}", fmt::join(sample.names, ", "));
    const bool is_all = names.size() <= kNamesMax && sample.count == std::ssize(sample.names);
    return fmt::format("{} partitions ({}{})", sample.count, names.substr(0, kNamesMax),
                       is_all ? "" : ", ...");
}

std::string risk_blocker(const RestartRisk& risk, const std::string& who) {
    if (risk.unavailable.count > 0) {
        return fmt::format("in-sync replicas: without {}, {} would have no leader", who,
                           text_of(risk.unavailable));
    }
    if (risk.acks_all_refused.count > 0) {
        return fmt::format("in-sync replicas: without {}, {} would be below min.insync.replicas",
                           who, text_of(risk.acks_all_refused));
    }
    return risk.catching_up.count > 0
               ? fmt::format("replicas of {} to catch up", text_of(risk.catching_up))
               : "";
}

// What no waiting would avoid.
std::string outage_of(const RestartRisk& risk) {
    std::vector<std::string> parts;
    if (risk.single_replica.count > 0) {
        parts.push_back(text_of(risk.single_replica) + " are offline: they have one replica");
    }
    if (risk.no_spare_replica.count > 0) {
        parts.push_back(text_of(risk.no_spare_replica) +
                        " refuse acks=all: min.insync.replicas needs all their replicas");
    }
    return fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace

const RestartRisk* find_risk(const ClusterInput& input, const NodeIds& brokers, ClusterPlan& plan) {
    if (!input.risks) {
        return nullptr;
    }
    const auto found = input.risks->find(brokers);
    if (found == input.risks->end()) {
        if (std::ranges::count(plan.risk_questions, brokers) == 0) {
            plan.risk_questions.push_back(brokers);
        }
        return nullptr;
    }
    return &found->second;
}

Turn choose_brokers(const ClusterInput& input, const NodeList& in_turn, const NodeList& outdated,
                    ClusterPlan& plan) {
    const Node* next = next_broker(input, in_turn, plan.status.controller_id);
    if (!input.risks) {
        return {.nodes = {next}, .blocked_by = health_blocker(input)};
    }
    const std::string rack = rack_of(input, next->id);
    NodeList mates;
    NodeIds ids;
    for (const Node* node : in_turn) {
        if (node == next ||
            (!rack.empty() && rack_of(input, node->id) == rack &&
             node->id != plan.status.controller_id && is_proven(input, outdated, *node))) {
            mates.push_back(node);
            ids.push_back(node->id);
        }
    }
    const RestartRisk* alone = find_risk(input, {next->id}, plan);
    const RestartRisk* together = mates.size() > 1 ? find_risk(input, ids, plan) : alone;
    if (alone == nullptr || together == nullptr) {
        return {.blocked_by = std::string(kNoAnswer)};
    }
    if (std::string blocker = risk_blocker(*alone, next->name()); !blocker.empty()) {
        return {.blocked_by = std::move(blocker)};
    }
    const std::string rack_blocker = risk_blocker(*together, "its rack");
    if (together->catching_up.count > 0) {
        return {.blocked_by = rack_blocker};
    }
    if (rack_blocker.empty() && outage_of(*together).empty()) {
        return {.nodes = std::move(mates)};
    }
    return {.nodes = {next}, .outage = outage_of(*alone)};
}

std::string eviction_blocker(const ClusterInput& input, ClusterPlan& plan) {
    if (plan.status.under_replicated == 0 && !are_evictions_held(input.cluster.status.conditions)) {
        return "";
    }
    if (!input.risks) {
        return health_blocker(input);
    }
    std::string blocker;
    for (const PodView& pod : input.pods) {
        if (!serves(pod)) {
            continue;
        }
        const RestartRisk* risk = find_risk(input, {pod.node_id}, plan);
        if (blocker.empty()) {
            blocker = risk == nullptr ? std::string(kNoAnswer) : risk_blocker(*risk, pod.name);
        }
    }
    return blocker;
}

LossGates loss_gates(const ClusterInput& input, std::int64_t id, ClusterPlan& plan) {
    const RestartRisk* risk = find_risk(input, {id}, plan);
    if (risk == nullptr) {
        return {.process = "a controller to confirm that it has left the cluster"};
    }
    if (risk->registered > 0) {
        return {.process = "it to leave the cluster: the broker still runs"};
    }
    for (const PartitionSample* last : {&risk->unavailable, &risk->single_replica}) {
        if (last->count > 0) {
            return {.data = fmt::format("another copy: {} have no in-sync replica elsewhere",
                                        text_of(*last))};
        }
    }
    return {.data = risk->catching_up.count == 0
                        ? ""
                        : fmt::format("replicas of {} to catch up", text_of(risk->catching_up))};
}

}  // namespace millrace::kube_operator::reconcile
