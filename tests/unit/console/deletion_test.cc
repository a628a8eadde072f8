// The previews and guards of deletions, and the lag in the list of topics.
#include "console/deletion.h"

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "console/commands.h"
#include "console/lag.h"
#include "console/operator_view.h"

namespace millrace::console::deletion_test {

using Catch::Contains;

// The topic _schemas has 100 records, of which the group has read 40. Its partition 1 is offline.
ClusterState read_topic() {
    kafka::MetadataResponse metadata{.brokers = {{.node_id = 1}}, .controller_id = 1};
    metadata.topics = {{.name = "_schemas",
                        .partitions = {{.leader_id = 1}, {.partition_index = 1, .leader_id = -1}}},
                       {.name = "__consumer_offsets", .partitions = {{.leader_id = 1}}}};
    ClusterState state;
    state.take(metadata);
    state.topics["_schemas"].id.bytes[0] = std::byte{1};
    state.find("_schemas", 0)->start = 0;
    state.find("_schemas", 0)->end.value = 100;
    Group& group = state.groups["g\n"] = {.type = "classic", .positions_read_at = {1s}};
    group.positions[{"_schemas", kafka::PartitionId(0)}] = {40};
    return state;
}

std::string outcome(const DeletionPlan& plan) {
    return plan ? fmt::format("{} {}", plan->summary, fmt::join(plan->warnings, " "))
                : plan.error().message;
}

TEST_CASE("A topic is deleted only with its name and the ID of its preview") {
    ClusterState state = read_topic();
    ChangeRequest change{.topic = "_schemas"};
    const DeletionPlan preview = plan_topic_deletion(state, change);
    REQUIRE_THAT(outcome(preview), Contains("at least 100 records") &&
                                       Contains("schema registry") &&
                                       Contains("60 records unread"));
    change.applies = true;
    REQUIRE_THAT(outcome(plan_topic_deletion(state, change)),
                 Contains("Preview the deletion first"));
    change.topic_id = preview->topic_id.to_string();
    REQUIRE_THAT(outcome(plan_topic_deletion(state, change)), Contains("not typed"));
    change.confirm = "_schemas";
    REQUIRE(plan_topic_deletion(state, change).has_value());
    state.topics["_schemas"].id.bytes[0] = std::byte{2};
    REQUIRE_THAT(outcome(plan_topic_deletion(state, change)), Contains("created again"));
    REQUIRE_THAT(outcome(plan_topic_deletion(state, {.topic = "__consumer_offsets"})),
                 Contains("does not delete"));
}

TEST_CASE("A preview warns of the deletion of a dead-letter topic") {
    ClusterState state = read_topic();
    REQUIRE_THAT(outcome(plan_topic_deletion(state, {.topic = "_schemas"})),
                 Contains("may be a dead-letter topic"));
    const kafka::admin::ConfigEntry entry{.name = "errors.deadletterqueue.group.enable",
                                          .value = "true"};
    state.take(1, kafka::admin::Configs{{{.name = "_schemas"}, std::vector{entry}}}, {});
    REQUIRE_THAT(outcome(plan_topic_deletion(state, {.topic = "_schemas"})), Contains("stall"));
}

TEST_CASE("A preview names the link or the KafkaTopic that will create the topic again") {
    ClusterState state = read_topic();
    state.links.take(std::vector<ClusterLink>{{.name = "east", .topics = {{.name = "_schemas"}}}},
                     {});
    REQUIRE_THAT(outcome(plan_topic_deletion(state, {.topic = "_schemas"})),
                 Contains("mirror of the link east") && Contains("only copy"));
    const auto resources = nlohmann::json::parse(R"({"items": [
        {"metadata": {"name": "a", "namespace": "team"}, "spec": {"clusterRef": {"name": "c"}}},
        {"metadata": {"name": "b", "namespace": "team"},
         "spec": {"topicName": "B", "clusterRef": {"name": "c", "namespace": "n"}}}]})");
    REQUIRE(managed_topic_warning(resources, {{}, "n", "c"}, "a").empty());
    REQUIRE_THAT(managed_topic_warning(resources, {{}, "n", "c"}, "B"), Contains("team/b"));
}

TEST_CASE("A group with members loses only the offsets of topics that it has left") {
    ClusterState state = read_topic();
    Group& group = state.groups.begin()->second;
    REQUIRE(plan_group_deletion(state, {.group = "g\n"}).value().confirmation == "g\\n");
    group.members.emplace_back();
    REQUIRE_THAT(outcome(plan_group_deletion(state, {.group = "g\n"})),
                 Contains("1 active member"));
    REQUIRE_FALSE(plan_offsets_deletion(state, {.group = "g\n"}).has_value());
    const ChangeRequest change{.topic = "_schemas", .group = "g\n"};
    REQUIRE(plan_offsets_deletion(state, change).value().partitions == Ids{0});
    group.positions.begin()->second.is_assigned = true;
    REQUIRE_THAT(outcome(plan_offsets_deletion(state, change)), Contains("1 active member"));
}

TEST_CASE("A preview says what it does not know") {
    ClusterState state = read_topic();
    state.groups["unread"];
    REQUIRE_THAT(
        outcome(plan_topic_deletion(state, {.topic = "_schemas"})),
        Contains("more groups may read") && Contains("whether records are still arriving"));
    REQUIRE_FALSE(plan_group_deletion(state, {.group = "unread"}).has_value());
    for (std::int32_t number = 1; number <= 101; ++number) {
        state.groups["g\n"].positions[{"_schemas", kafka::PartitionId(number)}].has_moved = true;
    }
    const DeletionPlan plan = plan_group_deletion(state, {.group = "g\n"});
    REQUIRE_THAT(outcome(plan), Contains("102 partitions") && Contains("may still be running"));
    REQUIRE(plan->logged.ends_with("at no known offset, and 2 more"));
    state.topics["__remote_log_metadata"];
    REQUIRE_THAT(outcome(plan_topic_deletion(state, {.topic = "__remote_log_metadata"})),
                 Contains("does not delete"));
}

TEST_CASE("The command that deletes a topic matches no other") {
    REQUIRE(delete_command({.topic = "-a.b"}, "", "C").value() ==
            R"(kafka-topics.sh C --delete --topic='-a\.b')");
}

TEST_CASE("The lag of a topic is the largest of its groups, and is partial if one is unknown") {
    ClusterState state = read_topic();
    state.groups["slow"].positions[{"_schemas", kafka::PartitionId(0)}] = {10};
    REQUIRE(lags_by_topic(state).at("_schemas").lag.if_complete() == 90);
    state.groups["stuck"].positions[{"_schemas", kafka::PartitionId(1)}] = {0};
    const TopicLag lag = lags_by_topic(state).at("_schemas");
    REQUIRE((lag.lag.is_partial() && lag.group == "slow" && lag.groups == 3));
}

}  // namespace millrace::console::deletion_test
