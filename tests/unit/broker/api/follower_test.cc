// What a follower says to its leader, and does with the answers.
#include <catch2/catch.hpp>

#include "broker/log/partition/doubts.h"
#include "broker/log/partition/local_part.h"
#include "broker/replica/divergent_tail.h"
#include "broker/replica/fetcher.h"
#include "lib/kafka/record.h"
#include "tests/support/fake_brokers.h"
#include "tests/support/lone_broker.h"

namespace follower_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;

namespace {

constexpr std::int32_t kLeader = 2;
constexpr std::int32_t kSession = 7;

// The leader gives the answers that a test has prepared, and is silent then.
struct World : LoneBroker {
    explicit World(std::int16_t version) {
        id.bytes[0] = std::byte{1};
        replica::Partition& partition = **replicas->obtain({"t", kafka::PartitionId(0)}, id, true);
        CHECK(partition.apply({.leader = kLeader,
                               .leader_epoch = 3,
                               .partition_epoch = 4,
                               .controller_epoch = 1,
                               .isr = {kLeader, kLoneBrokerId},
                               .replicas = {kLeader, kLoneBrokerId}}));
        leader.on<kafka::FetchRequest>(
            [this](const kafka::FetchRequest& request,
                   const auto& from) -> std::optional<kafka::FetchResponse> {
                if (request.is_report) {
                    reports.push_back(request.topics.at(0).partitions.at(0));
                    return std::nullopt;
                }
                asked.push_back(request);
                versions.push_back(from.header.version);
                return asked.size() <= answers.size() ? std::optional(answers[asked.size() - 1])
                                                      : std::nullopt;
            });
        fetcher.emplace(
            with_leader, *replicas,
            replica::Fetcher::Options{
                .broker_id = kLoneBrokerId,
                .leader_id = kLeader,
                .broker_epoch = [] { return std::int64_t{5}; },
                .endpoint = [] { return runtime::Endpoint{"leader", 9092}; },
                .limits = {},
                .protocol = {.fetch = version},
                .throttle = replication->throttles().follower,
                .inquire = [](const auto&, const auto& then) { then({.leader_epoch = 3}); }});
    }

    kafka::FetchResponse answer(std::int64_t high_watermark, BytesView records = {}) const {
        kafka::FetchResponse response;
        response.session_id = kSession;
        auto& topic = response.topics.emplace_back();
        topic.topic = "t";
        topic.topic_id = id;
        auto& partition = topic.partitions.emplace_back();
        partition.high_watermark = partition.last_stable_offset = high_watermark;
        partition.records.bytes = records;
        return response;
    }
    void tell_log_ends(std::int64_t end, std::size_t refusals = 0) {
        leader.on<kafka::ListOffsetsRequest>([=, this](const auto& request, const auto&) {
            kafka::ListOffsetsResponse response;
            auto& topic = response.topics.emplace_back();
            topic.name = "t";
            for (const auto& one : request.topics.at(0).partitions) {
                auto& told = topic.partitions.emplace_back();
                told.partition_index = one.partition_index;
                told.offset = end;
                if (leader.count(kafka::ApiKey::list_offsets) <= refusals) {
                    told.error_code = kafka::to_wire(kafka::ErrorCode::topic_authorization_failed);
                }
            }
            return response;
        });
    }
    void follow() {
        fetcher->follow({"t", kafka::PartitionId(0)});
        loop.advance(1ms);
        disk.run_until_idle();
    }

    kafka::Uuid id;
    millrace::testing::FakeBrokers leader{loop};
    runtime::Runtime with_leader{loop, leader, files, disk};
    std::vector<kafka::FetchResponse> answers;
    std::vector<kafka::FetchRequest> asked;
    std::vector<kafka::FetchRequest::Topic::Partition> reports;
    std::vector<std::int16_t> versions;
    std::optional<replica::Fetcher> fetcher;
};

Bytes batch_at(std::int64_t offset, std::int32_t epoch, int count) {
    kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(offset),
                                       .partition_leader_epoch = kafka::LeaderEpoch(epoch)});
    for (int i = 0; i < count; ++i) {
        builder.add(
            {.timestamp = 1000, .key = as_bytes("k"), .value = as_bytes("v"), .headers = {}});
    }
    return builder.build();
}

// It follows two partitions, of which the first gets a batch with each response. The disk works
// only when the test says so.
struct SlowWorld : World {
    SlowWorld(int responses, std::size_t value_bytes, bool takes_reports) : World(17) {
        const Bytes value(value_bytes);
        for (std::int64_t offset = 0; offset < responses; ++offset) {
            kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(offset),
                                               .partition_leader_epoch = kafka::LeaderEpoch(3)});
            builder.add({.timestamp = 1000, .key = {}, .value = value, .headers = {}});
            answers.push_back(answer(0, batches.emplace_back(builder.build())));
            answers.back().takes_reports = takes_reports;
        }
        replica::Partition& other = **replicas->obtain({"t", kafka::PartitionId(1)}, id, true);
        REQUIRE(other.apply(replicas->find("t", 0)->leadership()));
        disk.run_until_idle();
        fetcher->follow({"t", kafka::PartitionId(0)});
        fetcher->follow(other.id());
        loop.advance(1ms);
    }

    void sync() {
        disk.run_until_idle();
        loop.advance(1ms);
    }
    const auto& last_asked() const { return asked.back().topics.at(0).partitions.at(0); }
    const auto& last_left_out() const {
        return asked.back().forgotten_topics_data.at(0).partitions;
    }

    std::vector<Bytes> batches;
};

}  // namespace

TEST_CASE("a follower says once what it wants, and then how far it has come") {
    const std::int16_t version = GENERATE(std::int16_t{12}, std::int16_t{13}, std::int16_t{17});
    World world(version);
    kafka::RecordBatchBuilder builder({.partition_leader_epoch = kafka::LeaderEpoch(3)});
    builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("v"), .headers = {}});
    const Bytes batch = builder.build();
    kafka::FetchResponse nothing_new;
    nothing_new.session_id = kSession;
    world.answers = {world.answer(0), nothing_new, world.answer(1, batch)};
    world.follow();
    REQUIRE(world.versions == std::vector(4, version));
    const kafka::FetchRequest& first = world.asked[0];
    REQUIRE((version < 15 ? first.replica_id : first.replica_state.replica_id) == kLoneBrokerId);
    REQUIRE(first.session_epoch == 0);
    REQUIRE(first.topics.size() == 1);
    REQUIRE(first.topics[0].topic == (version < 13 ? "t" : ""));
    REQUIRE(first.topics[0].topic_id == (version < 13 ? kafka::Uuid{} : world.id));
    REQUIRE(first.topics[0].partitions[0].current_leader_epoch == 3);
    for (const std::size_t i : {std::size_t{1}, std::size_t{2}}) {
        REQUIRE(world.asked[i].session_id == kSession);
        REQUIRE(world.asked[i].session_epoch == static_cast<std::int32_t>(i));
        REQUIRE(world.asked[i].topics.empty());
    }
    REQUIRE(world.asked[3].topics.at(0).partitions.at(0).fetch_offset == 1);
    REQUIRE(world.asked[3].topics[0].partitions[0].last_fetched_epoch == 3);
    REQUIRE(world.replicas->find("t", 0)->high_watermark() == 1);
}

TEST_CASE("a follower keeps the records of an epoch that compaction has erased on its leader") {
    World world(17);
    replica::Partition& partition = *world.replicas->find("t", 0);
    partition.log().set_config(
        {.compression = {}, .compression_level = {}, .cleanup_compact = true});
    REQUIRE(partition.append_fetched(batch_at(0, 0, 2), 2).ok());
    REQUIRE(partition.append_fetched(batch_at(2, 1, 2), 4).ok());
    const Bytes later = batch_at(6, 3, 1);
    kafka::FetchResponse diverging = world.answer(7);
    diverging.topics[0].partitions[0].diverging_epoch = {0, 6};
    world.answers = {diverging, diverging, world.answer(7, later)};
    world.follow();
    for (int i = 0; i < 10; ++i) {
        world.loop.advance(20ms);
        world.disk.run_until_idle();
    }
    REQUIRE(world.asked.at(2).topics.at(0).partitions.at(0).fetch_offset == 2);
    REQUIRE(partition.log().log_end_offset() == 7);
    REQUIRE(partition.log().epochs().epoch_at(3) == 1);
}

TEST_CASE("an unfinished copy of a compacted log starts anew if it has missed a cut-over") {
    World world(17);
    replica::Partition& partition = *world.replicas->find("t", 0);
    partition.log().set_config(
        {.compression = {}, .compression_level = {}, .cleanup_compact = true});
    const Bytes compacted = batch_at(6, 3, 1);
    const Bytes next = batch_at(7, 3, 1);
    const auto follow = [&] {
        world.follow();
        for (int i = 0; i < 600;
             ++i) {  // long enough for the silent leader's connection to time out
            world.loop.advance(100ms);
            world.disk.run_until_idle();
        }
    };
    world.answers = {world.answer(20, compacted)};
    follow();
    REQUIRE(partition.log().log_end_offset() == 7);
    REQUIRE(partition.log().compaction_reach() == 20);

    const bool has_missed = GENERATE(false, true);
    replica::Leadership later = partition.leadership();
    later.leader_epoch += has_missed ? kafka::kCutOverStep : 1;
    later.isr = {kLeader};
    REQUIRE(partition.apply(later));
    world.answers.resize(world.asked.size() + 10, world.answer(20, next));
    follow();
    REQUIRE(partition.log().log_end_offset() == 8);
    REQUIRE(partition.log().size_bytes() == next.size() + (has_missed ? 0 : compacted.size()));
}

TEST_CASE("a compacted log that has just started from the bucket is no outdated copy") {
    World world(17);
    replica::Partition& partition = *world.replicas->find("t", 0);
    partition.log().set_config(
        {.compression = {}, .compression_level = {}, .cleanup_compact = true});
    REQUIRE(log::start_above_remote(partition.log(),
                                    {.end = 6, .snapshot = log::encode_producer_snapshot({})}));
    world.disk.run_until_idle();
    const bool has_copied = GENERATE(false, true);
    REQUIRE(partition.append_fetched(has_copied ? batch_at(6, 3, 1) : Bytes(), 20).ok());
    log::note_gaps(partition.log(), batch_at(9, 3, 1), 20);
    replica::Leadership later = partition.leadership();
    later.leader_epoch += kafka::kCutOverStep;
    later.isr = {kLeader};
    REQUIRE(partition.apply(later));
    REQUIRE(replica::is_outdated_copy(partition, *world.replicas) == has_copied);
}

TEST_CASE("the start of a follower does not fall while its partition is restored") {
    World world(17);
    replica::Partition& partition = *world.replicas->find("t", 0);
    partition.log().set_config(
        {.compression = {}, .compression_level = {}, .mirror = log::MirrorRole::restoring});
    REQUIRE(partition.log().truncate_fully_and_start_at(18));
    REQUIRE(partition.append_fetched(batch_at(16, 3, 4), 20).ok());
    REQUIRE(partition.log().log_start_offset() == 18);
}

TEST_CASE("a follower that had to drop an answer begins a new session") {
    World world(17);
    world.leader.on<kafka::FetchRequest>([&](const kafka::FetchRequest& request,
                                             const auto&) -> std::optional<kafka::FetchResponse> {
        world.asked.push_back(request);
        if (world.asked.size() == 2) {
            world.fetcher->follow(
                {"t", kafka::PartitionId(0)});  // a new controller repeats LeaderAndIsr
        }
        return world.asked.size() <= 2 ? std::optional(world.answer(0)) : std::nullopt;
    });
    world.follow();
    REQUIRE(world.asked.size() == 3);
    REQUIRE(world.asked[1].session_epoch == 1);
    REQUIRE(world.asked[2].session_epoch == 0);
    REQUIRE(world.asked[2].topics.size() == 1);
}

TEST_CASE("the next fetch acknowledges a quick sync, without any other request") {
    SlowWorld world(1, 100, GENERATE(false, true));
    REQUIRE(world.asked.size() == 1);
    world.sync();
    REQUIRE(world.asked.size() == 2);
    REQUIRE(world.last_asked().fetch_offset == 1);
    REQUIRE(world.last_asked().stored_offset == -1);
    REQUIRE(world.reports.empty());
}

TEST_CASE("a follower fetches during a slow or large sync, and reports its end") {
    const bool is_large = GENERATE(false, true);
    SlowWorld world(3, is_large ? 300'000 : 100, true);
    world.loop.advance(is_large ? 0ms : 10ms);
    REQUIRE(world.asked.size() == 4);
    REQUIRE(world.last_asked().fetch_offset == 3);
    REQUIRE(world.last_asked().stored_offset == 0);
    REQUIRE(world.asked.back().max_wait_ms == 500);
    REQUIRE(world.reports.empty());
    world.sync();
    REQUIRE(world.asked.size() == 4);
    REQUIRE_FALSE(world.reports.empty());
    REQUIRE(world.reports.back().fetch_offset == 3);
    REQUIRE(world.reports.back().stored_offset == -1);
}

TEST_CASE("a leader that takes no reports is asked only for the partitions that are stored") {
    SlowWorld world(1, GENERATE(100UZ, 300'000UZ), false);
    world.loop.advance(100ms);
    REQUIRE(world.asked.size() == 2);
    REQUIRE(world.asked.back().topics.empty());
    REQUIRE(world.last_left_out() == std::vector{0});
    world.sync();
    REQUIRE(world.reports.empty());
}

TEST_CASE("a follower does not run ahead on a new connection, which may be to a Java broker") {
    SlowWorld world(1, 300'000, true);
    world.leader.hang_up();
    world.loop.advance(1s);
    REQUIRE(world.asked.size() == 3);
    REQUIRE(world.asked.back().topics.at(0).partitions.size() == 1);
    REQUIRE(world.last_asked().partition == 1);
    world.sync();
    REQUIRE(world.reports.empty());
}

TEST_CASE("a slow partition leaves the memory of its log directory to the others") {
    SlowWorld world(2, 1'000'000, true);
    REQUIRE(world.asked.size() == 3);
    REQUIRE(world.last_left_out() == std::vector{0});
    world.sync();
    REQUIRE_FALSE(world.reports.empty());
    REQUIRE(world.reports.back().fetch_offset == 2);
}

TEST_CASE("no fetch waits for a partition whose last sync was slow") {
    const Instant start{.since_start = 1s};
    replica::DiskPace pace;
    pace.appended(1, start + 10ms);
    REQUIRE(pace.awaited_until() == start + 10ms);
    pace.stored(1, 1, start + 11ms);
    pace.appended(2, start + 30ms);
    REQUIRE(pace.awaited_until() < start);
    pace.stored(2, 3, start + 21ms);
    pace.appended(4, start + 40ms);
    REQUIRE(pace.awaited_until() == start + 40ms);
}

TEST_CASE("a follower fetches no more while its log directory has too many unwritten bytes") {
    World world(17);
    world.lead("busy");
    log::PartitionLog& busy = world.replicas->find("busy", 0)->log();
    kafka::RecordBatchBuilder builder({.partition_leader_epoch = kafka::LeaderEpoch(3)});
    const Bytes value(1'000'000);
    builder.add({.timestamp = 1000, .key = {}, .value = value, .headers = {}});
    const Bytes batch = builder.build();
    // The first append changes the leader epochs, and their sync would write the others too.
    REQUIRE(busy.append_as_leader({.records = batch}).ok());
    world.disk.run_until_idle();
    world.disk.hold(busy.threads().writes);
    while (!busy.gate().is_backlogged()) {
        REQUIRE(busy.append_as_leader({.records = batch}).ok());
    }
    busy.durability().write_soon();
    world.answers = {world.answer(0, batch)};
    world.follow();
    world.loop.advance(10ms);
    REQUIRE(world.replicas->find("t", 0)->stored_end() == 1);
    REQUIRE(busy.gate().is_backlogged());
    REQUIRE(world.asked.size() == 1);
    world.disk.release(busy.threads().writes);
    world.disk.run_until_idle();
    world.loop.advance(1ms);
    REQUIRE(world.asked.size() == 2);
}

TEST_CASE("a fetcher drops a partition that it has released") {
    World world(17);
    world.answers = {world.answer(0)};
    world.fetcher->follow({"t", kafka::PartitionId(0)});
    world.fetcher->release({"t", kafka::PartitionId(0)});
    world.loop.advance(1s);
    REQUIRE(world.asked.empty());
}

TEST_CASE("a leader that has forgotten the session is told everything again") {
    World world(17);
    kafka::FetchResponse forgotten;
    forgotten.error_code = kafka::to_wire(kafka::ErrorCode::fetch_session_id_not_found);
    world.answers = {world.answer(0), forgotten, world.answer(0)};
    world.follow();
    REQUIRE(world.asked.size() == 4);
    REQUIRE(world.asked[2].session_epoch == 0);
    REQUIRE(world.asked[2].topics.size() == 1);
    REQUIRE(world.asked[3].session_epoch == 1);
}

TEST_CASE("a log without records begins with the batch that the leader's log begins in") {
    World world(17);
    kafka::RecordBatchBuilder builder({.partition_leader_epoch = kafka::LeaderEpoch(3)});
    for (int i = 0; i < 10; ++i) {
        builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("v"), .headers = {}});
    }
    const Bytes batch = builder.build();
    log::PartitionLog& log = world.replicas->find("t", 0)->log();
    REQUIRE(log.truncate_fully_and_start_at(5));  // records below 5 were deleted
    kafka::FetchResponse answer = world.answer(10, batch);
    answer.topics[0].partitions[0].log_start_offset = 5;
    world.answers = {answer};
    world.follow();
    REQUIRE(log.log_end_offset() == 10);
    REQUIRE(log.log_start_offset() == 5);
}

TEST_CASE("an emptied follower notes the epoch of its leader, unless that runs Kafka") {
    World world(17);
    const bool is_kafka = GENERATE(false, true);
    if (!is_kafka) {
        world.leader.on<kafka::ApiVersionsRequest>([](const auto&, const auto&) {
            kafka::ApiVersionsResponse response;
            response.api_keys.push_back({kafka::FetchRequest::kApiKey, 0, 17});
            response.api_keys.push_back({kafka::ApiVersionsRequest::kApiKey, 0, 4});
            response.supported_features.push_back({.name = "millrace.test"});
            return response;
        });
    }
    log::PartitionLog& log = world.replicas->find("t", 0)->log();
    REQUIRE(log.truncate_fully_and_start_at(10));
    world.disk.run_until_idle();
    world.answers = {world.answer(10)};
    world.follow();
    REQUIRE(world.asked.size() == 2);
    REQUIRE(log.epochs().latest() == (is_kafka ? -1 : 3));
}

TEST_CASE("a suspect member of the ISR is trusted once it has stored its leader's whole log") {
    World world(17);
    const std::int64_t leader_end = GENERATE(0, 2, 3);
    world.tell_log_ends(leader_end);
    log::PartitionLog& log = world.replicas->find("t", 0)->log();
    log.set_suspect(true);
    world.disk.run_until_idle();
    const Bytes batch = batch_at(0, 3, 2);
    world.answers = {world.answer(0, leader_end > 0 ? batch : BytesView())};
    world.answers[0].takes_reports = true;
    world.fetcher->follow({"t", kafka::PartitionId(0)});
    world.loop.advance(20ms);
    REQUIRE(log.log_end_offset() == std::min<std::int64_t>(leader_end, 2));
    REQUIRE(world.leader.count(kafka::ApiKey::list_offsets) == 1);
    REQUIRE(log.is_suspect() == (leader_end > 0));
    world.disk.run_until_idle();
    world.loop.advance(1ms);  // the leader still holds the second fetch
    REQUIRE(log.is_suspect() == (leader_end > 2));
}

TEST_CASE("a suspect begins a new session after a cut, because Kafka would omit its idle log") {
    World world(17);
    replica::Partition& partition = *world.replicas->find("t", 0);
    REQUIRE(partition.append_fetched(batch_at(0, 0, 2), 0).ok());
    REQUIRE(partition.append_fetched(batch_at(2, 1, 2), 0).ok());
    world.disk.run_until_idle();
    const bool is_suspect = GENERATE(false, true);
    partition.log().set_suspect(is_suspect);
    world.answers = {world.answer(2)};
    world.answers[0].topics[0].partitions[0].diverging_epoch = {0, 2};
    world.follow();
    for (int i = 0; i < 10; ++i) {
        world.loop.advance(20ms);
        world.disk.run_until_idle();
    }
    REQUIRE(partition.log().log_end_offset() == 2);
    REQUIRE(world.asked.at(1).session_epoch == (is_suspect ? 0 : 1));
}

TEST_CASE("many idle suspects ask for their leader's ends together, and pause after an error") {
    constexpr std::int32_t kPartitions = 600;
    World world(13);
    world.tell_log_ends(0, 1);
    kafka::FetchResponse nothing_new;
    nothing_new.session_id = kSession;
    world.answers = {world.answer(0), nothing_new, nothing_new};
    auto& answered = world.answers[0].topics[0].partitions;
    answered.resize(kPartitions, answered[0]);
    for (std::int32_t number = 0; number < kPartitions; ++number) {
        answered[static_cast<std::size_t>(number)].partition_index = number;
        replica::Partition& partition =
            **world.replicas->obtain({"t", kafka::PartitionId(number)}, world.id, true);
        REQUIRE(partition.apply(world.replicas->find("t", 0)->leadership()));
        partition.log().set_suspect(true);
        world.fetcher->follow(partition.id());
    }
    world.follow();
    world.loop.advance(10ms);
    REQUIRE(world.asked.size() == 4);
    REQUIRE(world.leader.count(kafka::ApiKey::list_offsets) == 1);
    REQUIRE(world.leader.connections_made() == 1);
    world.loop.advance(1s);
    world.leader.hang_up();  // it has held the last fetch
    world.loop.advance(2s);
    REQUIRE(world.leader.count(kafka::ApiKey::list_offsets) == 2);
    for (std::int32_t number = 0; number < kPartitions; ++number) {
        REQUIRE_FALSE(world.replicas->find("t", number)->log().is_suspect());
    }
}

TEST_CASE("a suspect outside the ISR is trusted once it has what its leader has committed") {
    World world(17);
    replica::Partition& partition = *world.replicas->find("t", 0);
    replica::Leadership leadership = partition.leadership();
    leadership.isr = {kLeader};
    ++leadership.leader_epoch;
    REQUIRE(partition.apply(leadership));
    partition.log().set_suspect(true);
    const std::int64_t committed = GENERATE(0, 1);
    world.answers = {world.answer(committed)};
    world.follow();
    REQUIRE(partition.log().is_suspect() == (committed > 0));
}

TEST_CASE("a leader of an older release is asked in a version that it knows") {
    World world(17);
    world.leader.on<kafka::ApiVersionsRequest>([](const kafka::ApiVersionsRequest&, const auto&) {
        kafka::ApiVersionsResponse response;
        for (const auto key : {kafka::ApiKey::api_versions, kafka::ApiKey::fetch}) {
            response.api_keys.push_back(
                {static_cast<std::int16_t>(key), 0,
                 static_cast<std::int16_t>(key == kafka::ApiKey::fetch ? 15 : 3)});
        }
        return response;
    });
    world.answers = {world.answer(0)};
    world.follow();
    REQUIRE(world.versions == std::vector<std::int16_t>(2, 15));
}

TEST_CASE("a batch of an earlier epoch than the one before it counts when the leader repeats it") {
    World world(17);
    const auto batch = [](std::int32_t epoch, std::int64_t offset) {
        kafka::RecordBatchBuilder builder({.partition_leader_epoch = kafka::LeaderEpoch(epoch)});
        builder.add({.timestamp = 1000, .key = {}, .value = as_bytes("v"), .headers = {}});
        Bytes bytes = builder.build();
        bytes[7] = static_cast<std::byte>(offset);
        return bytes;
    };
    const Bytes earlier = batch(2, 1);
    Bytes both = batch(3, 0);
    both.insert(both.end(), earlier.begin(), earlier.end());
    world.answers = {world.answer(0, both), world.answer(0, earlier), world.answer(0, earlier)};
    world.follow();
    const log::PartitionLog& log = world.replicas->find("t", 0)->log();
    REQUIRE(log.log_end_offset() == 1);
    world.loop.advance(1s);
    REQUIRE(log.log_end_offset() == 2);
}

TEST_CASE("many partitions join a fetch session with several requests") {
    constexpr std::int32_t kPartitions = 1'100;
    World world(13);
    kafka::FetchResponse nothing_new;
    nothing_new.session_id = kSession;
    world.answers = {nothing_new};
    for (std::int32_t number = 1; number < kPartitions; ++number) {
        replica::Partition& partition =
            **world.replicas->obtain({"t", kafka::PartitionId(number)}, world.id, true);
        REQUIRE(partition.apply(world.replicas->find("t", 0)->leadership()));
        world.fetcher->follow({"t", kafka::PartitionId(number)});
    }
    world.follow();
    world.loop.advance(10ms);
    REQUIRE(world.asked.size() == 2);
    REQUIRE(world.asked[0].topics.at(0).partitions.size() == 1'000);
    REQUIRE(world.asked[1].topics.at(0).partitions.size() == 100);
}

}  // namespace follower_test
