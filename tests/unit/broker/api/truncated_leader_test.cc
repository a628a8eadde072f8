// A replica that becomes the leader just after it has truncated its log. Recovery does not verify
// what lies below the checkpoint, so nothing may be appended until the checkpoint has fallen.
#include <catch2/catch.hpp>

#include "broker/drivers/coordinator_logs.h"
#include "lib/kafka/record.h"
#include "tests/support/lone_broker.h"

namespace truncated_leader_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::LoneBroker;
using kafka::ErrorCode;

namespace {

// Its log had three records and has one now. The disk has not written the checkpoint yet.
struct TruncatedLeader : LoneBroker {
    TruncatedLeader() {
        lead("t");
        for (int i = 0; i < 3; ++i) {
            REQUIRE(ask(request(), 8));
        }
        REQUIRE(log().durability().save_epochs_if_due());
        disk.run_until_idle();
        REQUIRE(directory->write_checkpoints());
        log().truncate_to(1, [](const Status& status) { REQUIRE(status); });
        for (loop.run_until_idle(); log().is_truncating(); loop.run_until_idle()) {
            REQUIRE(disk.run_unordered());
        }
        REQUIRE_FALSE(log().durability().is_settled());
    }

    log::PartitionLog& log() { return replicas->find("t", 0)->log(); }

    kafka::ProduceRequest request() const {
        kafka::ProduceRequest request{.acks = 1};
        request.topics.push_back({.name = "t", .partitions = {{.records = {.bytes = batch}}}});
        return request;
    }

    // Runs the disk step by step, and expects no append before the checkpoint is written.
    void write_checkpoint() {
        const std::string path = "/logs/recovery-point-offset-checkpoint";
        for (loop.run_until_idle(); !to_text(files.contents(path)).ends_with("t 0 1\n");
             loop.run_until_idle()) {
            REQUIRE(log().log_end_offset() == 1);
            REQUIRE(disk.run_one());
        }
        disk.run_until_idle();
    }

    Bytes batch = [this] {
        kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
        builder.add({.timestamp = loop.wall_now().millis, .key = as_bytes("k")});
        return builder.build();
    }();
};

}  // namespace

TEST_CASE("a producer waits for the checkpoint of a truncation") {
    TruncatedLeader broker;
    const auto exchange = broker.offer(broker.request(), 8);
    broker.write_checkpoint();
    const auto answer = LoneBroker::answer_of<kafka::ProduceRequest>(*exchange);
    REQUIRE(answer);
    REQUIRE(answer->topics.at(0).partitions.at(0).base_offset == 1);
}

TEST_CASE("a coordinator waits for the checkpoint of a truncation") {
    TruncatedLeader broker;
    api::CoordinatorLogs logs(broker.loop, *broker.replicas);
    std::optional<std::int64_t> offset;
    logs.append({"t", kafka::PartitionId(0)}, broker.batch, 5s,
                [&](ErrorCode /*error*/, auto at) { offset = at; });
    broker.write_checkpoint();
    REQUIRE(offset == 1);
}

TEST_CASE("offsets of a transaction do not land behind a marker that waited before them") {
    TruncatedLeader broker;
    api::CoordinatorLogs markers(broker.loop, *broker.replicas);
    api::CoordinatorLogs groups(broker.loop, *broker.replicas);
    const kafka::ProducerId producer(7);
    const kafka::ProducerEpoch epoch(0);
    kafka::RecordBatchBuilder offsets({.producer_id = producer,
                                       .producer_epoch = epoch,
                                       .base_sequence = 0,
                                       .transactional = true});
    offsets.add({.timestamp = broker.loop.wall_now().millis, .key = as_bytes("k")});
    const Bytes abort =
        kafka::end_transaction_batch({.producer_id = producer,
                                      .producer_epoch = epoch,
                                      .coordinator_epoch = kafka::CoordinatorEpoch(0),
                                      .commit = false,
                                      .timestamp = broker.loop.wall_now().millis});
    std::optional<ErrorCode> of_marker;
    std::optional<ErrorCode> of_offsets;
    markers.append({"t", kafka::PartitionId(0)}, abort, 5s,
                   [&](ErrorCode error, auto) { of_marker = error; });
    groups.append({"t", kafka::PartitionId(0)}, offsets.build(), 5s,
                  [&](ErrorCode error, auto) { of_offsets = error; });
    broker.write_checkpoint();
    REQUIRE(of_marker == ErrorCode::none);
    REQUIRE(of_offsets == ErrorCode::coordinator_load_in_progress);
    REQUIRE(broker.log().log_end_offset() == 2);
}

TEST_CASE("an append that does not wait for the checkpoint of a truncation can be retried") {
    TruncatedLeader broker;
    const log::AppendResult result = broker.replicas->find("t", 0)->append(
        {.records = broker.batch, .leader_epoch = 0}, replica::Acks::leader, [](ErrorCode) {});
    REQUIRE(result.error == ErrorCode::not_leader_or_follower);
    REQUIRE(broker.log().log_end_offset() == 1);
}

TEST_CASE("a producer is answered at once if the checkpoint of a truncation fails") {
    TruncatedLeader broker;
    const auto exchange = broker.offer(broker.request(), 8);
    broker.files.set_fault([](std::string_view /*operation*/, const std::string& path) {
        return path.contains("recovery-point") ? std::optional(Error{Errc::io_error, "broken"})
                                               : std::nullopt;
    });
    broker.disk.run_until_idle();
    const auto answer = LoneBroker::answer_of<kafka::ProduceRequest>(*exchange);
    REQUIRE(answer);
    REQUIRE(answer->topics.at(0).partitions.at(0).error_code ==
            kafka::to_wire(ErrorCode::kafka_storage_error));
}

}  // namespace truncated_leader_test
