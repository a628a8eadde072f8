#include "broker/link/partition/seal.h"

#include <catch2/catch.hpp>

#include "broker/log/partition/producer_history.h"
#include "tests/unit/broker/link/partition/batches.h"

namespace millrace::broker::mirror::seal_test {
namespace {

constexpr std::int32_t kSealedFloor = kafka::next_cut_over_epoch(20'000);

kafka::BatchOptions of_producer(std::int64_t id, bool is_transactional) {
    return {.producer_id = kafka::ProducerId(id),
            .producer_epoch = kafka::ProducerEpoch(3),
            .base_sequence = 0,
            .transactional = is_transactional};
}

// A copy with an idempotent producer 0, and an open transaction of producer 1.
struct Sealed {
    Sealed() {
        append(batch_at(0, 2, 4, of_producer(0, false)), 4);
        append(batch_at(0, 3, 4, of_producer(1, true)), 4);
    }

    void append(const Bytes& batch, std::int32_t epoch) {
        log::BatchHeader header = log::parse_batch_header(batch).value();
        header.base_offset = end;
        header.leader_epoch = epoch;
        const auto marker = log::parse_marker(batch);
        const log::ProducerVerdict verdict = producers.check(header, marker);
        REQUIRE((verdict.error == kafka::ErrorCode::none && !verdict.duplicate));
        producers.apply(header, marker);
        epochs.assign(epoch, end);
        end = header.next_offset();
    }
    CutOver copy() const { return end_of_copy(epochs, end, producers, kSealedFloor); }
    std::vector<Bytes> missing(std::int32_t floor = kSealedFloor) const {
        return sealing_batches(copy(), end, floor, producers, 1000);
    }

    log::LeaderEpochs epochs;
    log::ProducerState producers;
    std::int64_t end = 0;
};

TEST_CASE("A seal aborts the open transactions and frees the copied producer ids") {
    Sealed mirror;
    REQUIRE(mirror.copy() == CutOver{.offset = 5, .epoch = 4, .aborted = {{1, 2}}});
    const std::vector<Bytes> batches = mirror.missing();
    REQUIRE(batches.size() == 1);
    REQUIRE_FALSE(log::parse_marker(batches[0]).value().commit);
    mirror.append(batches[0], kSealedFloor);
    REQUIRE(mirror.missing().empty());
    mirror.producers.begin_epoch(kSealedFloor + 1);
    REQUIRE(mirror.producers.producers().empty());
    REQUIRE(mirror.producers.first_unstable_offset() == 2);  // until the marker is replicated
    // A leader that has not heard of the promotion leaves this cluster's own transactions alone.
    mirror.append(batch_at(0, 2, 0, of_producer(0, true)), kSealedFloor + 1);
    REQUIRE(mirror.copy() == CutOver{.offset = 5, .epoch = 4});
    REQUIRE(mirror.missing().empty());
}

TEST_CASE("A replica forgets the copied producers once, whatever snapshot it starts from") {
    Sealed mirror;
    const auto restart = [&] {
        mirror.producers =
            log::decode_producer_snapshot(log::encode_producer_snapshot(mirror.producers)).value();
    };
    mirror.append(mirror.missing().at(0), kSealedFloor);
    restart();
    mirror.append(batch_at(0, 2, 0, of_producer(0, false)), kSealedFloor);
    REQUIRE(mirror.producers.find(1) == nullptr);
    restart();
    mirror.append(batch_at(0, 3, 0, of_producer(1, false)), kSealedFloor + 1);
    REQUIRE(mirror.producers.producers().size() == 2);
}

TEST_CASE("Neither a restore nor a flipped bit looks like a cut-over") {
    REQUIRE(kafka::cut_over_of(kSealedFloor + 10'000) == 0);
    for (int bit = 0; bit < 32; ++bit) {
        REQUIRE(kafka::cut_over_of(7 ^ (1 << bit)) <= 0);
        REQUIRE(kafka::cut_over_of(kSealedFloor ^ (1 << bit)) <= 1);
    }
}

TEST_CASE("The closing record of an earlier release resets the producers, also during a repair") {
    const auto closing = log::parse_batch_header(Sealed().missing(20'000).at(1)).value();
    Sealed mirror;
    mirror.producers.apply(closing, std::nullopt);
    REQUIRE(mirror.producers.find(0) == nullptr);
    log::AppendTrail trail;
    trail.note(closing, std::nullopt);
    REQUIRE(trail.batches().size() == 1);
}

TEST_CASE("A mirror record survives being stored, and a later version is refused") {
    const MirrorRecord record{.link = "old",
                              .revision = 7,
                              .phase = Phase::sealing,
                              .epoch_floor = kSealedFloor,
                              .resumes = 2,
                              .accepts_gaps = true,
                              .behind_since = 99,
                              .stops = {{1, {StopCause::range_lost, 5, 9}}},
                              .rewinds = {{0, {INT64_MAX - 1, 3, false}}, {1, {9, -1, true}}},
                              .is_rewound = true,
                              .is_failover = true,
                              .cut_overs = {{4, {10, 2, 12, 300, {{7, 8}}}}},
                              .aborted_count = 1,
                              .promoted_at = 123,
                              .released = {4},
                              .owes_limits = true,
                              .group_epochs = {3, -1}};
    REQUIRE(decode_mirror(encode(record)).value() == record);
    REQUIRE(decode_mirror(R"({"version":2})").error().code == Errc::unsupported);
    REQUIRE(decode_mirror(R"({"version":1,"link":"old"})").error().code == Errc::malformed);
}

}  // namespace
}  // namespace millrace::broker::mirror::seal_test
