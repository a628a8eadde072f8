// A replica that may have lost records, under a controller that compares no logs.
#include <catch2/catch.hpp>

#include "lib/kafka/record.h"
#include "tests/support/lone_broker.h"

namespace suspect_gate_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;

namespace {

// The broker has lost its log of t-0, or has a suspect one, and is the last member of the ISR.
struct Suspect {
    explicit Suspect(bool has_log, std::vector<Property> settings = {})
        : broker(std::move(settings)) {
        request.topic_states[0].topic_name = "t";
        request.topic_states[0].topic_id.bytes[0] = std::byte{1};
        state.replicas = {kLoneBrokerId, 2};
        state.isr = {kLoneBrokerId};
        if (has_log) {
            (*broker.replicas->obtain({"t", kafka::PartitionId(0)},
                                      request.topic_states[0].topic_id, true))
                ->log()
                .set_suspect(true);
        }
        broker.cluster.election_facts.controller = api::ControllerKind::kafka;
    }

    bool refuses(std::int32_t leader, std::int32_t epoch) {
        state.leader = leader;
        state.controller_epoch = 1;
        state.leader_epoch = state.partition_epoch = epoch;
        const auto error = broker.ask(request, 7)->topics.at(0).partition_errors.at(0).error_code;
        const replica::Partition* held = broker.replicas->find("t", 0);
        REQUIRE((held != nullptr && held->leads()) == (error == 0 && leader == kLoneBrokerId));
        return error == kafka::to_wire(kafka::ErrorCode::kafka_storage_error);
    }

    LoneBroker broker;
    kafka::LeaderAndIsrRequest request{.controller_epoch = 1};
    kafka::LeaderAndIsrPartition& state =
        request.topic_states.emplace_back().partition_states.emplace_back();
};

}  // namespace

TEST_CASE("a suspect replica refuses Kafka's controller until it has left the ISR") {
    Suspect suspect(GENERATE(false, true));
    suspect.state.leader_recovery_state = GENERATE(as<std::int8_t>(), 0, 1);  // of an old election
    REQUIRE(suspect.refuses(-1, 4));
    REQUIRE(suspect.refuses(kLoneBrokerId, 5));
    REQUIRE(suspect.refuses(-1, 6));
    suspect.state.isr = {2};
    REQUIRE_FALSE(suspect.refuses(2, 7));
    suspect.state.isr = {kLoneBrokerId};
    suspect.state.leader_recovery_state = 1;
    REQUIRE_FALSE(suspect.refuses(kLoneBrokerId, 8));
}

TEST_CASE("a suspect replica that has refused leads after our controller has compared the logs") {
    Suspect suspect(GENERATE(false, true));
    suspect.broker.cluster.election_facts.controller =
        GENERATE(api::ControllerKind::kafka, api::ControllerKind::unknown);
    REQUIRE(suspect.refuses(kLoneBrokerId, 5));
    suspect.broker.cluster.election_facts.controller = api::ControllerKind::millrace;
    REQUIRE(suspect.refuses(kLoneBrokerId, GENERATE(5, 6)));

    kafka::UpdateMetadataRequest metadata{.controller_epoch = 1};
    metadata.topic_states.emplace_back().topic_name = "t";
    auto& shown = metadata.topic_states[0].partition_states.emplace_back();
    for (const auto& [epoch, must_ask] : {std::pair(5, false), {7, true}, {7, false}}) {
        shown.leader_epoch = epoch;
        suspect.broker.metadata.apply(metadata);
        REQUIRE(suspect.broker.services->suspects.must_ask_again(suspect.broker.metadata) ==
                must_ask);
    }
    REQUIRE_FALSE(suspect.refuses(-1, 7));
    REQUIRE_FALSE(suspect.refuses(kLoneBrokerId, 8));
}

TEST_CASE("a suspect replica leads under Kafka's controller if a refusal would save nothing") {
    const bool has_log = GENERATE(false, true);
    Suspect allowed(has_log, {{"unclean.leader.election.enable", "true", 0}});
    REQUIRE_FALSE(allowed.refuses(kLoneBrokerId, 5));
    Suspect only(has_log);
    only.state.replicas = {kLoneBrokerId};
    REQUIRE_FALSE(only.refuses(kLoneBrokerId, 5));
    Suspect deleted(has_log);
    deleted.broker.cluster.election_facts.deleted_topics = {"t"};
    REQUIRE_FALSE(deleted.refuses(-1, 5));
    Suspect created(has_log);
    created.broker.cluster.election_facts.new_partitions = {{"t", kafka::PartitionId(0)}};
    REQUIRE_FALSE(created.refuses(kLoneBrokerId, 0));
}

TEST_CASE("a broker that has stayed in the ISR without its log leads only after it has caught up") {
    Suspect suspect(false);
    suspect.state.isr = suspect.state.replicas;
    const std::int32_t epoch = GENERATE(0, 4);
    if (GENERATE(false, true)) {
        REQUIRE(suspect.refuses(kLoneBrokerId, epoch));
        return;
    }
    kafka::UpdateMetadataRequest metadata{.controller_epoch = 1};
    metadata.live_brokers.emplace_back().id = 2;
    suspect.broker.metadata.apply(metadata);
    REQUIRE_FALSE(suspect.refuses(2, epoch));
    suspect.broker.loop.advance(1ms);
    suspect.broker.disk.run_until_idle();
    REQUIRE(as_text(suspect.broker.files.contents("/logs/millrace-suspect-checkpoint"))
                .contains("t 0"));
    const bool has_caught_up = GENERATE(false, true);
    suspect.broker.replicas->find("t", 0)->log().set_suspect(!has_caught_up);
    REQUIRE(suspect.refuses(kLoneBrokerId, epoch + 1) != has_caught_up);
}

TEST_CASE("a suspect follower in the ISR is compared before our controller makes it leader") {
    Suspect suspect(GENERATE(false, true));
    const bool was_member = GENERATE(false, true);
    suspect.state.isr = was_member ? suspect.state.replicas : std::vector{2};
    REQUIRE_FALSE(suspect.refuses(2, 4));
    suspect.broker.cluster.election_facts.controller = api::ControllerKind::millrace;
    suspect.state.isr = {kLoneBrokerId};
    REQUIRE(suspect.refuses(kLoneBrokerId, 5) == was_member);
    if (was_member) {
        REQUIRE_FALSE(suspect.refuses(-1, 6));
        REQUIRE_FALSE(suspect.refuses(kLoneBrokerId, 7));
    }
}

TEST_CASE("a former suspect takes records as leader only when a crash would not mark it again") {
    Suspect suspect(true, {{"unclean.leader.election.enable", "true", 0}});
    LoneBroker& broker = suspect.broker;
    broker.disk.run_until_idle();
    REQUIRE(broker.directory->write_checkpoints());
    replica::Partition& partition = *broker.replicas->find("t", 0);
    const bool has_caught_up = GENERATE(false, true);
    partition.log().set_suspect(!has_caught_up);
    kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
    builder.add({.timestamp = broker.loop.wall_now().millis, .key = as_bytes("k")});
    const Bytes batch = builder.build();
    const auto takes_records = [&] {
        return partition
            .append({.records = batch, .leader_epoch = 5}, replica::Acks::all, [](auto) {})
            .ok();
    };

    broker.disk.hold(broker.directory->threads().background);
    REQUIRE_FALSE(suspect.refuses(kLoneBrokerId, 5));
    REQUIRE_FALSE(takes_records());
    bool is_woken = false;
    partition.log().gate().when_open([&is_woken] { is_woken = true; });
    broker.disk.release(broker.directory->threads().background);
    broker.disk.run_until_idle();
    REQUIRE(is_woken);
    REQUIRE(takes_records());
    broker.disk.run_until_idle();
    broker.crash();
    const log::PartitionLog& log = *broker.directory->find({"t", kafka::PartitionId(0)});
    REQUIRE(log.log_end_offset() == 1);
    REQUIRE_FALSE(log.is_suspect());
}

TEST_CASE("settings that are in doubt are read again before they let a suspect lead") {
    Suspect suspect(true, {{"unclean.leader.election.enable", "true", 0}});
    auto& cluster = suspect.broker.cluster;
    cluster.is_slow = true;
    REQUIRE_FALSE(suspect.refuses(-1, 4));
    cluster.is_in_doubt = true;
    suspect.state.leader = kLoneBrokerId;
    suspect.state.leader_epoch = suspect.state.partition_epoch = 5;
    const auto call = suspect.broker.begin(suspect.request, 7);
    REQUIRE_FALSE(suspect.broker.replicas->find("t", 0)->leads());
    cluster.late.at(0)();
    suspect.broker.disk.run_until_idle();
    REQUIRE(suspect.broker.replicas->find("t", 0)->leads());
}

TEST_CASE("an unclean election from before the start of the broker does not excuse a suspect") {
    Suspect suspect(GENERATE(false, true));
    suspect.state.leader_recovery_state = 1;
    if (GENERATE(false, true)) {
        suspect.broker.cluster.election_facts.controller = api::ControllerKind::unknown;
        REQUIRE_FALSE(suspect.refuses(-1, 4));
        suspect.broker.cluster.election_facts.controller = api::ControllerKind::kafka;
    }
    REQUIRE(suspect.refuses(kLoneBrokerId, 5));
}

TEST_CASE("our controller's repetition of an election counts only if its writer was ours too") {
    Suspect suspect(GENERATE(false, true));
    suspect.broker.cluster.election_facts.controller = api::ControllerKind::millrace;
    const bool was_ours = GENERATE(false, true);
    if (was_ours) {
        REQUIRE_FALSE(suspect.refuses(-1, 4));
    }
    suspect.request.controller_epoch = 2;
    REQUIRE(suspect.refuses(kLoneBrokerId, 5) != was_ours);
}

TEST_CASE("a suspect that cannot identify the controller refuses to lead, but stays online") {
    Suspect suspect(GENERATE(false, true));
    suspect.broker.cluster.election_facts.controller = api::ControllerKind::unknown;
    REQUIRE(suspect.refuses(kLoneBrokerId, 5));
    REQUIRE_FALSE(suspect.refuses(-1, 6));
    suspect.state.leader_recovery_state = 1;
    REQUIRE(suspect.refuses(kLoneBrokerId, 7));
}

TEST_CASE("a log of an earlier topic with the same name does not hide the loss of the log") {
    Suspect suspect(true);
    suspect.broker.replicas->find("t", 0)->log().set_suspect(false);
    suspect.request.topic_states[0].topic_id.bytes[0] = std::byte{2};
    REQUIRE(suspect.refuses(kLoneBrokerId, 5));
}

}  // namespace suspect_gate_test
