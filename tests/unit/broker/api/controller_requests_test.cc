// Whose requests a broker takes for those of its controller.
#include <catch2/catch.hpp>

#include "broker/api/call/handlers.h"
#include "lib/kafka/record.h"
#include "tests/support/log_reader.h"
#include "tests/support/lone_broker.h"

namespace controller_requests_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;
using kafka::ErrorCode;

namespace {

constexpr std::int64_t kEpoch = 5;  // of the broker

std::int16_t code(ErrorCode error) {
    return kafka::to_wire(error);
}

kafka::LeaderAndIsrRequest leader_of(const std::string& topic, std::int32_t controller_epoch,
                                     std::int32_t leader_epoch) {
    kafka::LeaderAndIsrRequest request;
    request.controller_epoch = controller_epoch;
    request.broker_epoch = kEpoch;
    auto& states = request.topic_states.emplace_back();
    states.topic_name = topic;
    states.topic_id.bytes[0] = std::byte{1};
    auto& state = states.partition_states.emplace_back();
    state.controller_epoch = controller_epoch;
    state.leader = kLoneBrokerId;
    state.leader_epoch = state.partition_epoch = leader_epoch;
    state.isr = state.replicas = {kLoneBrokerId};
    return request;
}

kafka::StopReplicaRequest stop_of(const std::string& topic, std::int32_t controller_epoch) {
    kafka::StopReplicaRequest request;
    request.controller_epoch = controller_epoch;
    request.broker_epoch = kEpoch;
    auto& states = request.topic_states.emplace_back();
    states.topic_name = topic;
    auto& state = states.partition_states.emplace_back();
    state.leader_epoch = 9;
    state.delete_partition = true;
    return request;
}

kafka::UpdateMetadataRequest metadata_of(std::int32_t controller, std::int32_t controller_epoch) {
    kafka::UpdateMetadataRequest request;
    request.controller_id = controller;
    request.controller_epoch = controller_epoch;
    request.broker_epoch = kEpoch;
    return request;
}

}  // namespace

TEST_CASE("requests of an earlier controller change nothing") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 1), 7)->error_code == 0);
    REQUIRE(broker.ask(metadata_of(1, 2), 8)->error_code == 0);
    const std::int16_t stale = code(ErrorCode::stale_controller_epoch);
    REQUIRE(broker.ask(leader_of("t", 1, 9), 7)->error_code == stale);
    REQUIRE(broker.ask(leader_of("u", 1, 9), 7)->error_code == stale);
    REQUIRE(broker.ask(stop_of("t", 1), 4)->error_code == stale);
    REQUIRE(broker.ask(metadata_of(7, 1), 8)->error_code == stale);
    REQUIRE(broker.replicas->find("t", 0)->leadership().leader_epoch == 1);
    REQUIRE(broker.replicas->find("u", 0) == nullptr);
    REQUIRE(broker.metadata.controller_id() == 1);
    REQUIRE(broker.services->controller_epoch == 2);
    // The next controller is heard.
    REQUIRE(broker.ask(stop_of("t", 3), 4)->error_code == 0);
    REQUIRE(broker.replicas->find("t", 0) == nullptr);
}

TEST_CASE("requests meant for an earlier life of the broker change nothing") {
    LoneBroker broker;
    auto request = leader_of("t", 2, 1);
    request.broker_epoch = kEpoch - 1;
    REQUIRE(broker.ask(request, 7)->error_code == code(ErrorCode::stale_broker_epoch));
    REQUIRE(broker.replicas->size() == 0);
    // A controller that does not know the epoch yet, and one that knows more than the broker itself, are heard.
    request.broker_epoch = -1;
    REQUIRE(broker.ask(request, 7)->error_code == 0);
    request.broker_epoch = kEpoch + 1;
    REQUIRE(broker.ask(request, 7)->error_code == 0);
}

TEST_CASE("an older leader epoch of a partition is refused, the others of the request are taken") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 4), 7)->error_code == 0);
    auto both = leader_of("t", 2, 3);
    both.topic_states.push_back(leader_of("u", 2, 0).topic_states.front());
    both.topic_states.back().topic_id.bytes[0] = std::byte{2};
    const auto answer = broker.ask(both, 7);
    REQUIRE(answer->error_code == 0);
    REQUIRE(answer->topics.at(0).partition_errors.at(0).error_code ==
            code(ErrorCode::stale_controller_epoch));
    REQUIRE(answer->topics.at(1).partition_errors.at(0).error_code == 0);
    REQUIRE(broker.replicas->find("t", 0)->leadership().leader_epoch == 4);
    REQUIRE(broker.replicas->find("u", 0)->leads());
}

TEST_CASE("a partition with another topic's id, or with no name of a topic, is refused") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 1), 7)->error_code == 0);
    auto other = leader_of("t", 2, 2);
    other.topic_states.front().topic_id.bytes[0] = std::byte{9};
    REQUIRE(broker.ask(other, 7)->topics.at(0).partition_errors.at(0).error_code ==
            code(ErrorCode::inconsistent_topic_id));
    REQUIRE(
        broker.ask(leader_of("../t", 2, 1), 7)->topics.at(0).partition_errors.at(0).error_code ==
        code(ErrorCode::invalid_topic_exception));
    REQUIRE(broker.replicas->size() == 1);
}

TEST_CASE("a replica whose topic was deleted without an order stops leading, and keeps its log") {
    LoneBroker broker;
    const auto leading = leader_of("t", 2, 1);
    REQUIRE(broker.ask(leading, 7)->error_code == 0);
    const kafka::Uuid new_id{{std::byte{9}}};
    api::forget_deleted_topics(*broker.services, {{"t", new_id}});
    REQUIRE(broker.replicas->find("t", 0)->leads());
    SECTION("the coordinators lack the topic") {
        api::forget_deleted_topics(*broker.services, {{"t", leading.topic_states[0].topic_id}});
    }
    SECTION("a new topic of the name is assigned to this broker") {
        auto other = leader_of("t", 2, 0);
        other.topic_states[0].topic_id = new_id;
        REQUIRE(broker.ask(other, 7));
    }
    SECTION("a new topic of the name is assigned to another broker, or lacks the partition") {
        auto known = metadata_of(1, 2);
        known.topic_states.push_back(
            {.topic_name = "t",
             .topic_id = new_id,
             .partition_states = {
                 {.partition_index = GENERATE(0, 1), .leader = 8, .isr = {8}, .replicas = {8}}}});
        REQUIRE(broker.ask(known, 8)->error_code == 0);
    }
    broker.loop.advance(3600s);
    REQUIRE(broker.replicas->size() == 1);
    REQUIRE_FALSE(broker.replicas->find("t", 0)->leads());
}

TEST_CASE("KAFKA-14190: a topic that has only got another id is served on") {
    LoneBroker broker;
    auto leading = leader_of("t", 2, 1);
    REQUIRE(broker.ask(leading, 7)->error_code == 0);
    const kafka::Uuid new_id{{std::byte{9}}};
    auto known = metadata_of(1, 2);
    known.topic_states.push_back(
        {.topic_name = "t",
         .topic_id = new_id,
         .partition_states = {{.leader = 1, .leader_epoch = 1, .isr = {1}, .replicas = {1}}}});
    REQUIRE(broker.ask(known, 8)->error_code == 0);
    leading.topic_states[0].topic_id = new_id;
    REQUIRE(broker.ask(leading, 7));
    REQUIRE(broker.replicas->find("t", 0)->leads());
}

TEST_CASE("the settings of a topic are read again when it has been created anew") {
    LoneBroker broker;
    broker.cluster.is_slow = true;
    auto known = metadata_of(1, 2);
    known.topic_states.push_back({.topic_name = "t", .partition_states = {{.leader = 8}}});
    for (const int id : {1, 1, 2}) {
        known.topic_states[0].topic_id.bytes[0] = static_cast<std::byte>(id);
        REQUIRE(broker.ask(known, 8)->error_code == 0);
        REQUIRE(std::ssize(broker.cluster.late) == id - 1);
    }
}

TEST_CASE("an order that the controller has abandoned does not bring a deleted replica back") {
    LoneBroker broker;
    broker.cluster.is_slow = true;
    const auto abandoned = broker.begin(leader_of("t", 2, 1), 7);
    abandoned->gone();
    REQUIRE(broker.ask(stop_of("t", 2), 4)->error_code == 0);
    broker.cluster.late.at(0)();
    REQUIRE(broker.replicas->size() == 0);
}

TEST_CASE("a fetch by topic id is not served from the log of a deleted topic of the same name") {
    LoneBroker broker;
    const auto leading = leader_of("t", 2, 0);
    REQUIRE(broker.ask(leading, 7)->error_code == 0);
    const bool is_same_topic = GENERATE(false, true);
    auto known = metadata_of(1, 2);
    auto& told = known.topic_states.emplace_back();
    told.topic_name = "t";
    told.topic_id.bytes[0] = is_same_topic ? std::byte{1} : std::byte{9};
    auto& state = told.partition_states.emplace_back();
    state.leader = kLoneBrokerId;
    state.replicas = state.isr = {kLoneBrokerId};
    broker.metadata.apply(known);
    kafka::FetchRequest fetch;
    fetch.topics.emplace_back().topic_id = told.topic_id;
    fetch.topics.back().partitions.emplace_back().partition_max_bytes = 1000;
    REQUIRE(broker.ask(fetch, 13)->topics.at(0).partitions.at(0).error_code ==
            code(is_same_topic ? ErrorCode::none : ErrorCode::inconsistent_topic_id));
}

TEST_CASE("while a log directory is offline, only new partitions are made") {
    LoneBroker broker;
    auto lost = log::LogDirectory::offline_entry(broker.runtime, {.path = "/lost"});
    replica::ReplicaSet replicas({broker.directory.get(), lost.get()},
                                 {.loop = broker.loop, .broker_id = kLoneBrokerId});
    REQUIRE(replicas.obtain({"old", kafka::PartitionId(0)}, {}, false).error().code ==
            Errc::io_error);
    REQUIRE(replicas.obtain({"new", kafka::PartitionId(0)}, {}, true));
    REQUIRE(replicas.obtain({"new", kafka::PartitionId(0)}, {}, false));
    REQUIRE_FALSE(lost->online());
    REQUIRE(lost->set_meta(1, "cluster"));
    REQUIRE(lost->close());
}

TEST_CASE("a new partition goes to the next directory when the disk of the first fails") {
    LoneBroker broker;
    const auto second = *log::LogDirectory::open(
        broker.runtime,
        {.path = "/second", .config_of = [](const auto&) { return log::LogConfig{}; }});
    replica::ReplicaSet replicas({second.get(), broker.directory.get()},
                                 {.loop = broker.loop, .broker_id = kLoneBrokerId});
    REQUIRE(replicas.obtain({"old", kafka::PartitionId(0)}, {}, true));
    REQUIRE(second->all().size() == 1);
    REQUIRE(replicas.obtain({"older", kafka::PartitionId(0)}, {}, true));
    broker.disk.run_until_idle();
    broker.files.set_fault([](std::string_view, const std::string& path) {
        return path.starts_with("/second") ? std::optional(Error{Errc::io_error, "broken"})
                                           : std::nullopt;
    });
    REQUIRE(replicas.obtain({"new", kafka::PartitionId(0)}, {}, true));
    broker.disk.run_until_idle();
    REQUIRE_FALSE(replicas.is_uncreated({"old", kafka::PartitionId(0)}));
    REQUIRE(replicas.obtain({"new", kafka::PartitionId(0)}, {}, false));  // LeaderAndIsr asks again
    REQUIRE(broker.directory->find({"new", kafka::PartitionId(0)}) != nullptr);
    REQUIRE(second->find({"new", kafka::PartitionId(0)}) == nullptr);
    REQUIRE_FALSE(second->online());
    // Deleted topics would come back with the disk.
    REQUIRE(replicas.stop({"old", kafka::PartitionId(0)}, true).error().code == Errc::io_error);
    REQUIRE(replicas.stop({"unknown", kafka::PartitionId(0)}, true).error().code == Errc::io_error);
    REQUIRE(replicas.stop({"unknown", kafka::PartitionId(0)}, false));
    REQUIRE(replicas.stop({"new", kafka::PartitionId(0)}, true));
}

TEST_CASE("a new leader epoch shows no record that is not on the disk") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 1), 7)->error_code == 0);
    replica::Partition& partition = *broker.replicas->find("t", 0);
    kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
    builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("v"), .headers = {}});
    const Bytes batch = builder.build();
    REQUIRE(partition.append({.records = batch, .leader_epoch = 1}, replica::Acks::all, [](auto) {})
                .ok());
    replica::Leadership next = partition.leadership();
    ++next.leader_epoch;
    REQUIRE(partition.apply(next));
    REQUIRE(partition.high_watermark() == 0);
    broker.disk.run_until_idle();
    REQUIRE(partition.high_watermark() == 1);
}

TEST_CASE("a client id too long for the id of a group's member closes the connection") {
    LoneBroker broker;
    kafka::JoinGroupRequest join;
    join.group_id = "g";
    join.group_instance_id = std::string(32'760, 'i');
    join.protocol_type = "consumer";
    REQUIRE(broker.begin(join, 5)->refusal->code == Errc::too_large);
}

TEST_CASE(
    "a new topic gets its log when its settings are known, and what came from a newer controller meanwhile counts") {
    LoneBroker broker;
    broker.cluster.is_slow = true;
    const auto first = broker.begin(leader_of("t", 2, 1), 7);
    const auto second = broker.begin(leader_of("u", 2, 1), 7);
    REQUIRE(broker.replicas->size() == 0);
    REQUIRE_FALSE(first->answer);
    broker.cluster.late.at(0)();
    broker.disk.run_until_idle();
    REQUIRE(first->answer);
    REQUIRE(broker.replicas->find("t", 0)->leads());
    // What is known already waits for nothing.
    REQUIRE(broker.ask(leader_of("t", 3, 2), 7)->error_code == 0);
    broker.cluster.late.at(1)();
    REQUIRE(second->answer);
    REQUIRE(broker.replicas->find("u", 0) == nullptr);
}

TEST_CASE("a replica that the assignment names no more is deleted only by StopReplica") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 1), 7)->error_code == 0);
    auto moved = metadata_of(1, 2);
    auto& topic = moved.topic_states.emplace_back();
    topic.topic_name = "t";
    topic.topic_id.bytes[0] = std::byte{1};
    auto& state = topic.partition_states.emplace_back();
    state.leader = 8;
    state.replicas = state.isr = {8, 9};
    // Older than what the broker was told as a replica, of another topic of the name, or while nobody leads: nothing is lost.
    state.leader_epoch = 1;
    REQUIRE(broker.ask(moved, 8)->error_code == 0);
    REQUIRE(broker.replicas->find("t", 0) != nullptr);
    state.leader_epoch = 2;
    state.leader = -1;
    REQUIRE(broker.ask(moved, 8)->error_code == 0);
    state.leader = 8;
    topic.topic_id.bytes[0] = std::byte{2};
    REQUIRE(broker.ask(moved, 8)->error_code == 0);
    REQUIRE(broker.replicas->find("t", 0) != nullptr);
    REQUIRE(broker.ask(leader_of("t", 2, 1), 7)->error_code == 0);
    topic.topic_id.bytes[0] = std::byte{1};
    state.isr = {8, kLoneBrokerId};
    REQUIRE(broker.ask(moved, 8)->error_code == 0);
    REQUIRE(broker.replicas->find("t", 0) != nullptr);
    broker.loop.advance(60s);
    REQUIRE(broker.replicas->find("t", 0)->leads());
    state.isr = {8, 9};
    const std::string_view next = GENERATE("nothing", "StopReplica", "LeaderAndIsr");
    REQUIRE(broker.ask(moved, 8)->error_code == 0);
    REQUIRE_FALSE(broker.replicas->find("t", 0)->leads());
    if (next == "StopReplica") {
        REQUIRE(broker.ask(stop_of("t", 2), 4)->error_code == 0);
    } else if (next == "LeaderAndIsr") {
        REQUIRE(broker.ask(leader_of("t", 2, 3), 7)->error_code == 0);
    }
    broker.loop.advance(60s);
    broker.disk.run_until_idle();
    REQUIRE((broker.replicas->find("t", 0) != nullptr) == (next == "LeaderAndIsr"));
    REQUIRE(broker.directory->space().stray_count == (next == "nothing" ? 1 : 0));
}

TEST_CASE("a log that a restored history contradicts is set aside") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 5), 7)->error_code == 0);
    broker.replicas->find("t", 0)->log().durability().sync_soon();
    broker.disk.run_until_idle();
    broker.crash();
    if (GENERATE(false, true)) {
        auto moved = metadata_of(1, 1);
        auto& topic = moved.topic_states.emplace_back();
        topic.topic_name = "t";
        topic.topic_id.bytes[0] = std::byte{1};
        auto& state = topic.partition_states.emplace_back();
        state.leader = 8;
        state.replicas = state.isr = {8};
        REQUIRE(broker.ask(moved, 8)->error_code == 0);
        REQUIRE(broker.replicas->size() == 0);
    } else {
        auto other = leader_of("t", 1, 0);
        other.topic_states.front().topic_id.bytes[0] = std::byte{9};
        REQUIRE(broker.ask(other, 7)->topics.at(0).partition_errors.at(0).error_code == 0);
        REQUIRE(broker.replicas->find("t", 0)->leads());
    }
    REQUIRE(broker.ask(stop_of("t", 1), 4)->error_code == 0);
    broker.loop.advance(3600s);
    broker.disk.run_until_idle();
    REQUIRE(broker.directory->space().stray_count == 1);
}

TEST_CASE("the answer for a new partition waits for its directory, but not for long") {
    LoneBroker broker;
    const runtime::ThreadGroup writes = broker.directory->threads().writes;
    if (GENERATE(false, true)) {
        broker.disk.hold(writes);
    } else {
        broker.files.set_fault([](std::string_view, const std::string&) {
            return std::optional(Error{Errc::busy, "too many open files"});
        });
    }
    const auto exchange = broker.begin(leader_of("t", 2, 1), 7);
    broker.loop.advance(900ms);
    REQUIRE_FALSE(exchange->answer);
    broker.loop.advance(100ms);
    REQUIRE(exchange->answer);
    REQUIRE(broker.replicas->find("t", 0)->leads());
    broker.files.set_fault(nullptr);
    broker.disk.release(writes);
    broker.loop.advance(1s);
    broker.disk.run_until_idle();
    REQUIRE(broker.directory->online());
    REQUIRE(broker.files.exists("/logs/t-0/00000000000000000000.log"));
}

TEST_CASE("a request with many partitions is performed over several turns") {
    LoneBroker broker;
    kafka::LeaderAndIsrRequest request = leader_of("t", 2, 1);
    auto& states = request.topic_states.at(0).partition_states;
    for (states.resize(1); states.size() < 450; ++states.back().partition_index) {
        states.push_back(states.back());
    }
    broker.disk.hold(broker.directory->threads().writes);
    const auto exchange = broker.begin(request, 7);
    REQUIRE(broker.replicas->size() == 200);
    broker.disk.release(broker.directory->threads().writes);
    broker.disk.run_until_idle();
    const auto response = LoneBroker::answer_of<kafka::LeaderAndIsrRequest>(*exchange);
    REQUIRE(response.value().topics.at(0).partition_errors.at(449).partition_index == 449);
    REQUIRE(broker.replicas->count_led() == 450);
}

TEST_CASE("a deletion is not reported as done while the directory has its name") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 1), 7)->error_code == 0);
    broker.disk.hold(broker.directory->threads().writes);
    const auto exchange = broker.begin(stop_of("t", 2), 4);
    broker.loop.advance(11s);
    REQUIRE_FALSE(exchange->answer);
    const bool fails = GENERATE(false, true);
    if (fails) {
        broker.files.set_fault([](std::string_view, const std::string&) {
            return std::optional(Error{Errc::io_error, "broken"});
        });
        REQUIRE_FALSE(broker.directory->set_meta(kLoneBrokerId, "cluster"));
        REQUIRE_FALSE(broker.directory->online());
    } else {
        broker.disk.release(broker.directory->threads().writes);
        broker.disk.run_until_idle();
    }
    broker.loop.advance(100ms);
    const auto response = LoneBroker::answer_of<kafka::StopReplicaRequest>(*exchange);
    REQUIRE(response.value().partition_errors.at(0).error_code ==
            code(fails ? ErrorCode::kafka_storage_error : ErrorCode::none));
    REQUIRE(broker.files.exists("/logs/t-0") == fails);
}

TEST_CASE("a deletion on a disk that hangs stays queued, and lets the controller go on") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 1), 7)->error_code == 0);
    broker.disk.hold(broker.directory->threads().writes);
    const auto exchange = broker.begin(stop_of("t", 2), 4);
    broker.loop.advance(32s);
    REQUIRE(broker.directory->oldest_write_age() > 30s);
    const auto response = LoneBroker::answer_of<kafka::StopReplicaRequest>(*exchange);
    REQUIRE(response.value().partition_errors.at(0).error_code == 0);
    broker.disk.release(broker.directory->threads().writes);
    broker.disk.run_until_idle();
    REQUIRE(broker.directory->oldest_write_age() == 0s);
    REQUIRE_FALSE(broker.files.exists("/logs/t-0"));
}

TEST_CASE("the appends of a coordinator wait in order while a move pauses their log") {
    LoneBroker broker;
    broker.lead("t");
    log::PartitionLog& log = broker.replicas->find("t", 0)->log();
    api::CoordinatorLogs logs(broker.loop, *broker.replicas);
    std::vector<std::int64_t> offsets;
    const auto append = [&] {
        kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
        builder.add({.timestamp = broker.loop.wall_now().millis, .key = as_bytes("k")});
        logs.append({"t", kafka::PartitionId(0)}, builder.build(), 5s,
                    [&, at = offsets.size()](auto, auto offset) { offsets.at(at) = offset; });
        offsets.push_back(-2);
    };
    log.parts().life().set_paused(true);
    append();
    broker.loop.advance(5s);
    append();
    log.parts().life().set_paused(false);
    append();
    broker.disk.run_until_idle();
    REQUIRE(offsets == std::vector<std::int64_t>{-1, 0, 1});
}

TEST_CASE("tombstones of offsets reach the log while too few replicas are in sync") {
    LoneBroker broker;
    broker.lead("__consumer_offsets", 1, {kLoneBrokerId, 2});
    replica::Partition& partition = *broker.replicas->find("__consumer_offsets", 0);
    log::LogConfig config = partition.log().config();
    config.in_sync_min = 2;
    partition.log().set_config(config);
    REQUIRE(partition.apply({.leader = kLoneBrokerId,
                             .leader_epoch = 1,
                             .partition_epoch = 1,
                             .isr = {kLoneBrokerId},
                             .replicas = {kLoneBrokerId, 2}}));
    const bool is_deletion = GENERATE(false, true);
    broker.groups->perform({group::Append{.timestamp = broker.loop.wall_now(),
                                          .records = {{to_bytes("k"), std::nullopt}},
                                          .is_deletion = is_deletion}});
    broker.disk.run_until_idle();
    REQUIRE(partition.log().log_end_offset() == (is_deletion ? 1 : 0));
}

TEST_CASE("a deletion whose rename fails is answered with an error") {
    LoneBroker broker;
    REQUIRE(broker.ask(leader_of("t", 2, 1), 7)->error_code == 0);
    broker.files.set_fault([](std::string_view, const std::string&) {
        return std::optional(Error{Errc::io_error, "broken"});
    });
    REQUIRE(broker.ask(stop_of("t", 2), 4)->partition_errors.at(0).error_code ==
            std::to_underlying(ErrorCode::kafka_storage_error));
}

TEST_CASE("a member of the ISR without a log says so until somebody leads") {
    LoneBroker broker;
    kafka::LeaderAndIsrRequest request = leader_of("t", 1, 4);
    auto& state = request.topic_states[0].partition_states[0];
    state.replicas = {kLoneBrokerId, 2};
    state.leader = -1;
    REQUIRE(broker.ask(request, 7)->topics.at(0).partition_errors.at(0).error_code == 0);
    REQUIRE(broker.replicas->find("t", 0) == nullptr);
    kafka::UpdateMetadataRequest metadata = metadata_of(1, 1);
    metadata.live_brokers.emplace_back().id = 2;
    metadata.topic_states.emplace_back().topic_name = "t";
    auto& shown = metadata.topic_states[0].partition_states.emplace_back();
    shown.leader = -1;
    shown.isr = state.isr;
    REQUIRE(broker.ask(metadata, 8)->error_code == 0);
    kafka::OffsetForLeaderEpochRequest query;
    query.topics.push_back({"t", {{0, 4, 4}}});
    REQUIRE(broker.ask(query, 3)->topics.at(0).partitions.at(0).error_code ==
            code(ErrorCode::replica_not_available));
    state.leader = 2;
    state.leader_epoch = 5;
    REQUIRE(broker.ask(request, 7)->error_code == 0);
    REQUIRE(broker.replicas->find("t", 0)->follows());
}

TEST_CASE("a suspect replica says so, and is no longer suspect once it leads") {
    LoneBroker broker;
    kafka::LeaderAndIsrRequest request = leader_of("t", 1, 4);
    auto& state = request.topic_states[0].partition_states[0];
    state.replicas = {kLoneBrokerId, 2};
    state.is_new = true;
    state.leader = -1;
    REQUIRE(broker.ask(request, 7)->error_code == 0);
    replica::Partition& partition = *broker.replicas->find("t", 0);
    kafka::OffsetForLeaderEpochRequest query;
    query.topics.push_back({"t", {{0, 4, 4}}});
    REQUIRE(broker.ask(query, 3)->topics.at(0).partitions.at(0).error_code == 0);
    partition.log().set_suspect(true);
    const auto told = broker.ask(query, 3)->topics.at(0).partitions.at(0);
    REQUIRE(told.error_code == code(ErrorCode::replica_not_available));
    REQUIRE(told.end_offset == 0);
    state.leader = GENERATE(std::int32_t{kLoneBrokerId}, 2);
    state.leader_epoch = 5;
    REQUIRE(broker.ask(request, 7)->error_code == 0);
    REQUIRE(partition.log().is_suspect() == partition.follows());
}

}  // namespace controller_requests_test
