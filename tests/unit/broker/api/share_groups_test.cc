// Share groups and their state through the APIs of one broker, on real logs.
#include "lib/kafka/record.h"
#include "lib/kafka/topic_name.h"
#include "tests/support/lone_broker.h"

namespace share_groups_test {

using namespace millrace;
using namespace millrace::broker;
using kafka::error_from_wire;
using kafka::ErrorCode;

namespace {

const kafka::Uuid kJobsId{{std::byte{7}}};

struct Sharing : broker::testing::LoneBroker {
    explicit Sharing(const Property& setting = {"group.share.max.size", "200", 0})
        : LoneBroker({{"offsets.topic.num.partitions", "1", 0}, setting}) {
        features.set(kafka::FeatureLevels::highest(), {}, 1);
        start();
    }

    void start() {
        for (const std::string_view topic : {kafka::kGroupTopic, kafka::kShareTopic}) {
            lead(std::string(topic));
        }
        lead("jobs", 2);
        tell_leader_of_jobs(1);
        groups->lead(*replicas->find(kafka::kGroupTopic, 0));
        share->coordinator().lead(state_log());
        pass(0s);
    }
    void tell_leader_of_jobs(std::int32_t leader) {
        kafka::UpdateMetadataRequest known{.controller_id = 1};
        known.live_brokers.push_back({.id = 1});
        known.topic_states.push_back(
            {.topic_name = "jobs",
             .topic_id = kJobsId,
             .partition_states = {{.partition_index = 0, .leader = leader},
                                  {.partition_index = 1, .leader = leader}}});
        metadata.apply(known);
        share->forget_topics(metadata.take_deleted_ids());
    }
    replica::Partition& state_log() { return *replicas->find(kafka::kShareTopic, 0); }
    void pass(Duration time) {
        loop.advance(time);
        disk.run_until_idle();
    }
    template <class Request>
    kafka::ResponseOf<Request> call(const Request& request) {
        auto response = ask(request, Request::kMaxVersion);
        REQUIRE(response);
        return *response;
    }
    kafka::ShareGroupHeartbeatResponse beat(std::int32_t epoch) {
        return call(kafka::ShareGroupHeartbeatRequest{
            "q", "a", epoch, {}, std::vector<std::string>{"jobs"}});
    }
    // "START+LAG " for each partition of the group.
    std::string offsets() {
        std::string text;
        const auto response = call(kafka::DescribeShareGroupOffsetsRequest{{{"q", std::nullopt}}});
        for (const auto& topic : response.groups.at(0).topics) {
            for (const auto& partition : topic.partitions) {
                text += fmt::format("{}+{} ", partition.start_offset, partition.lag);
            }
        }
        return text;
    }
    ErrorCode write(std::int32_t state_epoch, std::int64_t start, std::int32_t finished) {
        const auto response = call(kafka::WriteShareGroupStateRequest{
            "q", {{kJobsId, {{0, state_epoch, 0, start, finished, {}}}}}});
        return error_from_wire(response.results.at(0).partitions.at(0).error_code);
    }
    ErrorCode alter(std::int64_t start) {
        return error_from_wire(
            call(kafka::AlterShareGroupOffsetsRequest{"q", {{"jobs", {{0, start}}}}}).error_code);
    }
    ErrorCode delete_group() {
        return error_from_wire(call(kafka::DeleteGroupsRequest{{"q"}}).results.at(0).error_code);
    }
    std::size_t stored() const {
        std::size_t count = 0;
        share->coordinator().for_each([&count](const auto&, const auto&) { ++count; });
        return count;
    }
    std::int32_t highest_state_epoch() const {
        std::int32_t epoch = -1;
        share->coordinator().for_each([&epoch](const auto&, const auto& state) {
            epoch = std::max(epoch, state.state_epoch);
        });
        return epoch;
    }
    bool has_group() { return groups->core().find("q", group::GroupType::share).group != nullptr; }
};

}  // namespace

TEST_CASE("A share group keeps its members and offsets over a crash, until it is deleted") {
    Sharing broker;
    kafka::RecordBatchBuilder builder({});
    for (int i = 0; i < 10; ++i) {
        builder.add({});
    }
    const Bytes batch = builder.build();
    REQUIRE(broker.replicas->find("jobs", 0)
                ->append({.records = batch}, replica::Acks::all, [](auto) {})
                .ok());
    REQUIRE(broker.beat(0).assignment->topic_partitions.empty());
    REQUIRE(broker.offsets() == "-1+-1 -1+-1 ");
    REQUIRE(broker.write(2, 3, 2) == ErrorCode::none);
    REQUIRE(broker.alter(1) == ErrorCode::non_empty_group);
    REQUIRE(broker.delete_group() == ErrorCode::non_empty_group);
    broker.crash();
    broker.start();
    broker.pass(1s);
    REQUIRE(broker.beat(2).assignment->topic_partitions.at(0).partitions.size() == 2);
    REQUIRE(broker.offsets() == "3+5 -1+-1 ");

    broker.beat(-1);
    REQUIRE(broker.alter(1) == ErrorCode::none);
    REQUIRE(broker.write(2, 4, 0) == ErrorCode::fenced_state_epoch);
    REQUIRE(broker.offsets() == "1+9 -1+-1 ");
    REQUIRE(broker.call(kafka::DeleteShareGroupOffsetsRequest{"q", {{"jobs"}}})
                .responses.at(0)
                .error_code == 0);
    REQUIRE((broker.offsets().empty() && broker.stored() == 0));
    REQUIRE(broker.alter(12) == ErrorCode::none);
    REQUIRE(broker.offsets() == "12+0 ");
    REQUIRE(broker.delete_group() == ErrorCode::none);
    broker.crash();
    broker.start();
    REQUIRE((!broker.has_group() && broker.stored() == 0));
}

TEST_CASE("A share group that is created again refuses the writes of the deleted one") {
    Sharing broker;
    const auto create = [&broker](bool by_member) {
        if (by_member) {
            broker.beat(0);
            broker.beat(-1);
        } else {
            REQUIRE(broker.alter(0) == ErrorCode::none);
        }
        return broker.highest_state_epoch();
    };
    const auto restart = [&broker] {
        broker.crash();
        broker.start();
    };
    const std::int32_t deleted = create(GENERATE(true, false));
    REQUIRE(broker.write(deleted, 5, 0) == ErrorCode::none);
    REQUIRE(broker.delete_group() == ErrorCode::none);
    if (GENERATE(true, false)) {
        restart();
    }
    const std::int32_t created = create(GENERATE(true, false));
    REQUIRE(created > deleted);
    REQUIRE(broker.write(deleted, 6, 0) == ErrorCode::fenced_state_epoch);
    restart();
    REQUIRE(broker.alter(1) == ErrorCode::none);
    REQUIRE(broker.highest_state_epoch() > created);
}

TEST_CASE("The epochs of a deleted share group are not repeated when its records are gone") {
    Sharing broker;
    for (int round = 0; round < 3; ++round) {
        broker.beat(0);
        broker.beat(-1);
    }
    REQUIRE(broker.alter(0) == ErrorCode::none);
    const std::int32_t deleted = broker.highest_state_epoch();
    REQUIRE(broker.delete_group() == ErrorCode::none);
    replica::Partition& log = *broker.replicas->find(kafka::kGroupTopic, 0);
    REQUIRE(log.delete_records_before(log.high_watermark()));
    broker.pass(0s);
    REQUIRE(log.log().log_start_offset() == log.log().log_end_offset());
    broker.groups->resign(0, std::nullopt);
    broker.groups->lead(log);
    broker.pass(0s);
    REQUIRE(broker.alter(0) == ErrorCode::none);
    REQUIRE(broker.highest_state_epoch() > deleted);
}

TEST_CASE("Lost state of a share group is created again at the beginning, under a new epoch") {
    Sharing broker;
    broker.beat(0);
    REQUIRE(broker.write(2, 7, 0) == ErrorCode::none);
    broker.pass(1s);
    const std::int32_t epoch = broker.beat(2).member_epoch;
    const auto removal = broker.call(kafka::DeleteShareGroupStateRequest{"q", {{kJobsId, {{1}}}}});
    REQUIRE(removal.results.at(0).partitions.at(0).error_code == 0);
    REQUIRE(broker.stored() == 1);
    SECTION("when a member joins") {
        broker.beat(-1);
        broker.beat(0);
    }
    SECTION("while the members stay") {
        broker.pass(group::StateAudit::kInterval);
        broker.beat(epoch);
    }
    broker.pass(0s);
    REQUIRE(broker.offsets() == "7+0 0+0 ");
    REQUIRE(broker.highest_state_epoch() > epoch);
}

TEST_CASE("A broker refuses share groups and share partitions above its limits, but loads them") {
    const bool counts_groups = GENERATE(true, false);
    const std::string setting =
        counts_groups ? "millrace.share.max.groups" : "millrace.share.max.partitions";
    Sharing broker({setting, counts_groups ? "1" : "2", 0});
    const kafka::ShareGroupHeartbeatRequest other{
        "other", "b", 0, {}, std::vector<std::string>{"jobs"}};
    REQUIRE(broker.beat(0).error_code == 0);
    for (int round = 0; round < 2; ++round) {
        const auto refused = broker.call(other);
        REQUIRE(error_from_wire(refused.error_code) == ErrorCode::group_max_size_reached);
        REQUIRE(refused.error_message.value_or("").contains(setting));
        const auto reset =
            broker.call(kafka::AlterShareGroupOffsetsRequest{"other", {{"jobs", {{0, 0}}}}});
        REQUIRE(error_from_wire(reset.error_code) == ErrorCode::group_max_size_reached);
        REQUIRE((broker.groups->core().group_count() == 1 && broker.stored() == 2));
        broker.crash();
        broker.start();
    }
    broker.beat(-1);
    REQUIRE(broker.beat(0).error_code == 0);
    broker.beat(-1);
    REQUIRE(broker.delete_group() == ErrorCode::none);
    REQUIRE(broker.call(other).error_code == 0);
}

TEST_CASE("A share group that is left over at level 0 can be deleted") {
    Sharing broker;
    REQUIRE(broker.alter(0) == ErrorCode::none);
    broker.features.set({}, {}, 0);
    broker.share->coordinator().resign(0);
    REQUIRE(broker.delete_group() == ErrorCode::none);
    REQUIRE(!broker.has_group());
}

TEST_CASE("Lowering a level waits until what a group coordinator has loaded is committed") {
    broker::testing::LoneBroker broker({{"offsets.topic.num.partitions", "1", 0}});
    broker.lead(std::string(kafka::kGroupTopic), 1, {1, 2});
    replica::Partition& partition = *broker.replicas->find(kafka::kGroupTopic, 0);
    kafka::RecordBatchBuilder builder({});
    builder.add({});
    const Bytes batch = builder.build();
    REQUIRE(partition.append({.records = batch}, replica::Acks::leader, [](auto) {}).ok());
    broker.groups->lead(partition);
    broker.disk.run_until_idle();
    const auto feature = GENERATE(kafka::Feature::group, kafka::Feature::share);
    REQUIRE(broker.features.survey(feature).unknown.count == 0);
    REQUIRE(broker.features.survey(feature).leftovers.count == 1);
    partition.fetched(2, 1);
    broker.disk.run_until_idle();
    REQUIRE(broker.features.survey(feature).leftovers.count == 0);
}

TEST_CASE("The log of the share state is pruned, and a deleted topic leaves no state") {
    Sharing broker;
    broker.beat(0);
    for (std::int64_t start = 1; start <= 10; ++start) {
        REQUIRE(broker.write(2, start, 0) == ErrorCode::none);
    }
    for (int round = 0; round < 3; ++round) {
        broker.pass(300s);
    }
    REQUIRE(broker.state_log().log().log_start_offset() == 12);
    REQUIRE(broker.state_log().log().log_end_offset() == 14);
    broker.crash();
    broker.start();
    REQUIRE(broker.offsets() == "10+0 -1+-1 ");
    broker.tell_leader_of_jobs(kafka::kLeaderDuringDelete.value());
    broker.pass(0s);
    REQUIRE(broker.stored() == 0);
    REQUIRE(broker.delete_group() == ErrorCode::none);
}

TEST_CASE("The deletion of a share group waits for an initialization that is under way") {
    Sharing broker;
    broker.share->coordinator().resign(0);
    broker.beat(0);
    broker.beat(-1);
    const auto deletion = broker.begin(kafka::DeleteGroupsRequest{{"q"}}, 2);
    broker.pass(1s);
    REQUIRE(!deletion->answer);
    broker.share->coordinator().lead(broker.state_log());
    for (int round = 0; round < 3; ++round) {
        broker.pass(100ms);
    }
    REQUIRE(Sharing::answer_of<kafka::DeleteGroupsRequest>(*deletion)->results.at(0).error_code ==
            0);
    REQUIRE((!broker.has_group() && broker.stored() == 0));
}

TEST_CASE("A former group coordinator does not go on deleting state") {
    Sharing broker;
    REQUIRE(broker.alter(3) == ErrorCode::none);
    broker.share->coordinator().resign(0);
    const auto deletion = broker.begin(kafka::DeleteGroupsRequest{{"q"}}, 2);
    broker.groups->resign(0, 1);
    broker.share->coordinator().lead(broker.state_log());
    for (int round = 0; round < 3; ++round) {
        broker.pass(100ms);
    }
    const auto response = Sharing::answer_of<kafka::DeleteGroupsRequest>(*deletion);
    REQUIRE(error_from_wire(response->results.at(0).error_code) == ErrorCode::not_coordinator);
    REQUIRE(broker.stored() == 1);
}

TEST_CASE("A reset of a queue that its group coordinator cannot finish is not reported as done") {
    Sharing broker;
    broker.services->events = broker.recorder.sink();
    broker.share->coordinator().resign(0);
    const auto reset =
        broker.begin(kafka::AlterShareGroupOffsetsRequest{"q", {{"jobs", {{0, 3}}}}}, 0);
    broker.share->coordinator().lead(broker.state_log());
    broker.pass(0s);
    broker.loop.advance(200ms);  // the state is written, and waits for the disk
    REQUIRE(broker.stored() == 1);
    broker.groups->resign(0, 1);
    broker.pass(0s);
    broker.pass(2s);
    REQUIRE(Sharing::answer_of<kafka::AlterShareGroupOffsetsRequest>(*reset)->error_code != 0);
    const auto seen = broker.call(kafka::DescribeEventsRequest{.topic = "jobs", .group = "q"});
    REQUIRE(seen.events.size() == 1);
    REQUIRE(seen.events[0].what.contains("it is unknown whether"));
}

TEST_CASE("The state of a queue may be larger than a segment") {
    Sharing broker;
    log::LogConfig config = broker.state_log().log().config();
    config.segment_bytes = 100;
    broker.state_log().log().set_config(config);
    REQUIRE(broker.alter(3) == ErrorCode::none);
    REQUIRE(broker.offsets().starts_with("3+"));
}

TEST_CASE("Lowering share.version reports share groups, and then removes them") {
    Sharing broker;
    const auto survey = [&broker] { return broker.features.survey(kafka::Feature::share); };
    broker.beat(0);
    REQUIRE(survey().clients.to_string() == "share group q has 1 member");
    broker.beat(-1);
    REQUIRE((survey().clients.count == 0 && survey().state.to_string() == "share group q"));
    broker.beat(0);
    broker.features.set({}, kafka::FeatureLevels::highest(), 2);
    REQUIRE(error_from_wire(broker.beat(0).error_code) == ErrorCode::unsupported_version);
    REQUIRE(survey().leftovers.count == 1);
    broker.pass(0s);
    const kafka::Dependents left = survey();
    REQUIRE(left.clients.count + left.state.count + left.unknown.count + left.leftovers.count == 0);
    broker.crash();
    broker.start();
    REQUIRE(!broker.has_group());
}

}  // namespace share_groups_test
