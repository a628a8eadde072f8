// Clusters with a backup or a restore to plan for.
#pragma once

#include "operator/reconcile/cluster/cluster_restore.h"
#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::backup_fixture {

using cluster_fixture::count_applies;
using cluster_fixture::reasons;

inline constexpr std::int64_t kStart = 1'800'000'000'000;

inline std::vector<resources::Node> brokers_of(const ClusterInput& input) {
    return wanted_brokers(input, "zoo:2181/default-demo").at(0).nodes;
}

// One pass whose status is stored.
inline ClusterPlan pass(ClusterInput& input, std::int64_t later_ms = 0) {
    input.environment.now.millis += later_ms;
    screen_restore(input);
    const ClusterPlan plan = plan_cluster(input);
    input.cluster.status = plan.status;
    input.answers = {};
    input.is_restore_new = false;
    return plan;
}

inline api::Condition told(const ClusterInput& input, std::string_view type) {
    const api::Condition* found = api::find_condition(input.cluster.status.conditions, type);
    return found == nullptr ? api::Condition() : *found;
}

inline bool tells(const ClusterPlan& plan, const std::string& reason) {
    return std::ranges::count(reasons(plan), reason) > 0;
}

inline ClusterInput with_backup() {
    ClusterInput input = cluster_fixture::fresh(3);
    input.environment.now = {kStart};
    input.cluster.spec.bucket = {.url = "file:///bucket"};
    input.cluster.spec.backup.key.secret = "key";
    input.backup_key.version = "v1";
    return input;
}

inline ClusterInput running(ClusterInput input) {
    screen_restore(input);
    input = cluster_fixture::settled(std::move(input), 0);
    for (BrokerReport& report : input.reports) {
        report.cluster_id = "own";
        report.knows_tier = true;
        report.features.emplace().levels.set(kafka::Feature::backup, 1);
    }
    for (const resources::Node& node : brokers_of(input)) {
        input.known.stored_settings[node.name()] = node.files.at("server.properties");
    }
    input.backup = BackupView{.is_enabled = true, .interval_ms = 10'000};
    return input;
}

inline ClusterInput backed_up() {
    ClusterInput input = running(with_backup());
    input.backup->complete_until = input.backup->last_time = WallTime{kStart};
    input.backup->last_cut = 7;
    pass(input);
    return input;
}

// All brokers are up and closed, and nothing is ordered yet.
inline ClusterInput closed() {
    ClusterInput input = with_backup();
    input.cluster.spec.restore_from.source = "old";
    input = running(std::move(input));
    input.backup->is_closed = true;
    return input;
}

inline ClusterInput in_state(const std::string& state) {
    ClusterInput input = closed();
    input.answers.restore = RestoreAnswer{.id = 4};
    pass(input);
    input.backup->is_closed = state != "unconfirmed" && state != "done";
    input.backup->restore =
        RestoreView{.id = 4, .source = "old", .state = kafka::restore_state_of(state)};
    pass(input);
    return input;
}

inline bool is_stalled(ClusterInput& input) {
    ClusterPlan plan = pass(input);
    report_refusals(input, {}, plan);
    return api::find_condition(plan.status.conditions, "Stalled") != nullptr;
}

}  // namespace millrace::kube_operator::reconcile::backup_fixture
