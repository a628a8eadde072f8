// An ensemble as its planner sees it, for tests: made, settled, and asked what it decided.
#pragma once

#include "operator/reconcile/cluster/members.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile::ensemble_fixture {

inline EnsembleInput fresh(std::int64_t members) {
    EnsembleInput input;
    input.ensemble.metadata.name = "zoo";
    input.ensemble.metadata.namespace_name = "ns";
    input.ensemble.spec.members = members;
    input.ensemble.spec.storage = {"PersistentClaim", "1Gi", "", false};
    input.ensemble.spec.rollout = {"Auto", 600};
    input.environment.default_image = "millrace:test";
    input.environment.now = WallTime{1767312030000};  // half a minute later
    return input;
}

inline std::string pod_of(std::int64_t id) {
    return "zoo-coordinator-" + std::to_string(id);
}

inline PodView& pod(EnsembleInput& input, std::int64_t id) {
    return *std::ranges::find(input.pods, id, &PodView::node_id);
}

inline MemberReport& reported(EnsembleInput& input, std::int64_t id) {
    return *std::ranges::find(input.reports, id, &MemberReport::node_id);
}

// Every member runs as it is wanted, and serves; these vote or observe, and all others are synced with the leader.
inline void serve(EnsembleInput& input, std::int64_t leader,
                  const std::vector<std::int64_t>& voters,
                  const std::vector<std::int64_t>& observers = {}) {
    const std::vector<resources::Node> nodes = wanted_members(input);
    input.pods.clear();
    input.nodes.clear();
    input.reports.clear();
    for (const resources::Node& node : nodes) {
        api::ClusterNode record;
        record.metadata.name = node.name();
        record.spec.node_id = node.id;
        input.nodes.push_back(record);
        input.pods.push_back({.name = node.name(),
                              .uid = "uid-" + node.name(),
                              .role = resources::Role::coordinator,
                              .node_id = node.id,
                              .phase = "Running",
                              .ready = true,
                              .ip = "10.0.0." + std::to_string(node.id),
                              .settings_hash = node.settings_hash()});
        input.known.stored_settings[node.name()] = node.files.at("zoo.cfg");
        input.known.claims[resources::claim_name(node)] = {.node_id = node.id,
                                                           .size = "1Gi",
                                                           .data_since = node.data_since,
                                                           .members = node.data_members};
        input.reports.push_back({.node_id = node.id,
                                 .version = "1",
                                 .leads = node.id == leader,
                                 .voters = voters,
                                 .observers = observers,
                                 .synced = {},
                                 .config = 0x10});
    }
    for (const resources::Node& node : nodes) {
        if (!std::ranges::binary_search(observers, node.id)) {
            reported(input, leader).synced.insert(node.id);
        }
    }
}

// Makes the world as the plan wants it.
inline EnsembleInput settled(EnsembleInput input, std::int64_t leader) {
    input.ensemble.status = plan_ensemble(input).status;
    serve(input, leader, input.ensemble.status.member_ids, input.ensemble.status.observer_ids);
    for (int pass = 0; pass < 2; ++pass) {
        input.ensemble.status = plan_ensemble(input).status;
        serve(input, leader, input.ensemble.status.member_ids, input.ensemble.status.observer_ids);
    }
    return input;
}

inline std::vector<std::string> deleted_pods(const EnsemblePlan& plan) {
    std::vector<std::string> names;
    for (const Action& action : plan.actions) {
        if (const auto* remove = std::get_if<DeletePod>(&action)) {
            names.push_back(remove->name);
        }
    }
    return names;
}

// The objects of a kind that a plan applies.
inline std::vector<std::string> applied(const EnsemblePlan& plan, std::string_view kind) {
    const std::string needle = "\"kind\":\"" + std::string(kind) + "\",\"metadata\"";
    std::vector<std::string> objects;
    for (const Action& action : plan.actions) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        if (apply != nullptr && apply->json.find(needle) != std::string::npos) {
            objects.push_back(apply->json);
        }
    }
    return objects;
}

inline const api::Condition& told(const EnsemblePlan& plan, std::string_view type) {
    const api::Condition* found = api::find_condition(plan.status.conditions, type);
    REQUIRE(found != nullptr);
    return *found;
}

inline bool may_begin(const EnsembleInput& input) {
    for (const resources::Node& node : wanted_members(input)) {
        if (!node.variables.at("ZOO_CFG_EXTRA").starts_with("db.autocreate=true")) {
            return false;
        }
    }
    return true;
}

inline bool contains(std::string_view text, std::string_view part) {
    return text.find(part) != std::string_view::npos;
}

}  // namespace millrace::kube_operator::reconcile::ensemble_fixture
