// Requests for records that have to be read from a disk.
#include <catch2/catch.hpp>

#include "broker/drivers/coordinator_logs.h"
#include "broker/log/files/read_queue.h"
#include "lib/kafka/record.h"
#include "tests/support/lone_broker.h"

namespace cold_reads_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::KeptExchange;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;

namespace {

constexpr std::int32_t kPartitions = 20;
constexpr std::int64_t kRecords = 10;
using Counts = std::vector<std::size_t>;

Bytes batch_at(std::int64_t timestamp) {
    kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
    builder.add({.timestamp = timestamp, .key = as_bytes("key"), .value = as_bytes("value")});
    return builder.build();
}

// Each partition has ten old batches, which are not in the page cache.
struct World : LoneBroker {
    explicit World(const std::vector<std::int32_t>& members = {kLoneBrokerId}) {
        lead("t", kPartitions, members);
        for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
            for (std::int64_t offset = 0; offset < kRecords; ++offset) {
                append(partition, 1000 + offset);
            }
        }
        loop.advance(11s);
        disk.run_until_idle();
        files.set_cold(true);
    }

    void append(std::int32_t partition, std::int64_t timestamp = 2000) {
        const Bytes batch = batch_at(timestamp);
        REQUIRE(replicas->find("t", partition)
                    ->append({.records = batch}, replica::Acks::leader, [](auto) {})
                    .ok());
        disk.run_until_idle();
    }
    void hang() { disk.hold(directory->threads().reads); }
    void recover() {
        disk.release(directory->threads().reads);
        disk.run_until_idle();
    }

    static kafka::FetchRequest fetch_of(const std::vector<std::int64_t>& offsets) {
        kafka::FetchRequest request;
        request.replica_id = -1;
        request.min_bytes = 1;
        request.max_bytes = 1 << 20;
        auto& topic = request.topics.emplace_back();
        topic.topic = "t";
        for (const std::int64_t offset : offsets) {
            auto& asked = topic.partitions.emplace_back();
            asked.partition = static_cast<std::int32_t>(topic.partitions.size() - 1);
            asked.fetch_offset = offset;
            asked.partition_max_bytes = 1 << 20;
        }
        return request;
    }
    // The batches of each partition; empty while there is no answer.
    Counts batches_of(const KeptExchange& exchange) const {
        Counts counts;
        if (const auto response = answer_of<kafka::FetchRequest>(exchange)) {
            for (const auto& answer : response->topics.at(0).partitions) {
                REQUIRE(answer.error_code == 0);
                counts.push_back(answer.records.bytes.size() / batch_bytes);
            }
        }
        return counts;
    }

    const std::size_t batch_bytes = batch_at(0).size();
};

}  // namespace

TEST_CASE("A fetch of old records reads nothing on the loop", "[cold]") {
    World world;
    kafka::FetchRequest request = World::fetch_of({3, 0, 9});
    request.isolation_level = static_cast<std::int8_t>(GENERATE(0, 1));
    world.hang();
    const std::uint64_t reads = world.files.calls().reads;
    const auto fetch = world.begin(request, 11);
    world.loop.advance(5s);
    REQUIRE(world.files.calls().reads == reads);
    REQUIRE_FALSE(fetch->answer);
    world.recover();
    REQUIRE(world.batches_of(*fetch) == Counts{7, 10, 1});
}

TEST_CASE("Reads on threads keep to the limit of the response", "[cold]") {
    World world;
    kafka::FetchRequest request = World::fetch_of({6, 0, 0, 0});
    request.max_bytes = static_cast<std::int32_t>(17 * world.batch_bytes + 5);
    REQUIRE(world.batches_of(*world.begin(request, 11)) == Counts{4, 10, 3, 0});
    request.max_bytes = 1;
    REQUIRE(world.batches_of(*world.begin(request, 11)) == Counts{1, 0, 0, 0});
}

TEST_CASE("A follower gets fresh records while another partition waits for the disk", "[cold]") {
    World world({kLoneBrokerId, 2});
    kafka::FetchRequest request = World::fetch_of({0, kRecords});
    request.replica_id = 2;
    request.max_wait_ms = 500;
    world.hang();
    const auto first = world.begin(request, 11);
    world.append(1);
    world.loop.advance(2ms);
    REQUIRE(world.batches_of(*first) == Counts{0, 1});

    // The next fetch finds the read under way, and neither repeats it nor waits for it.
    const std::size_t waiting = world.disk.waiting();
    REQUIRE(world.batches_of(*world.begin(request, 11)) == Counts{0, 1});
    REQUIRE(world.disk.waiting() == waiting);

    world.recover();
    world.hang();
    REQUIRE(world.batches_of(*world.begin(request, 11)) == Counts{10, 1});
}

TEST_CASE("A fetch from a disk that hangs is answered in the end", "[cold]") {
    World world;
    world.hang();
    const auto fetch = world.begin(World::fetch_of({0}), 11);
    world.loop.advance(10s);
    REQUIRE(world.batches_of(*fetch) == Counts{0});
}

TEST_CASE("A fetch of old records waits for its minimum of bytes", "[cold]") {
    World world;
    kafka::FetchRequest request = World::fetch_of({5});
    request.max_wait_ms = 1000;
    request.min_bytes = static_cast<std::int32_t>(7 * world.batch_bytes);
    const auto fetch = world.begin(request, 11);
    world.append(0);
    REQUIRE_FALSE(fetch->answer);
    world.append(0);
    REQUIRE(world.batches_of(*fetch) == Counts{7});
}

TEST_CASE("A long wait for more bytes ends with the records that there are", "[cold]") {
    World world;
    kafka::FetchRequest request = World::fetch_of({5});
    request.max_wait_ms = 10'000;
    request.min_bytes = 1 << 20;
    world.files.set_cold(false);
    const auto fetch = world.begin(request, 11);
    world.append(0);
    world.loop.advance(10s);
    world.disk.run_until_idle();
    REQUIRE(world.batches_of(*fetch) == Counts{6});
}

TEST_CASE("A partition that is in sync does not wait for one that catches up", "[cold]") {
    World world({kLoneBrokerId, 2});
    REQUIRE(world.replicas->find("t", 0)->apply({.leader = kLoneBrokerId,
                                                 .leader_epoch = 1,
                                                 .partition_epoch = 1,
                                                 .controller_epoch = 1,
                                                 .isr = {kLoneBrokerId},
                                                 .replicas = {kLoneBrokerId, 2}}));
    world.disk.run_until_idle();
    world.hang();
    for (std::size_t i = 0; i < log::ReadQueue::kThreads; ++i) {  // other readers of old records
        world.replicas->find("t", 2)->log().look_up(
            {}, [](log::LogView&) { return Status(); }, [](const Status&) {});
    }
    world.loop.run_until_idle();
    kafka::FetchRequest request = World::fetch_of({0, 8});
    request.replica_id = 2;
    request.max_bytes = static_cast<std::int32_t>(5 * world.batch_bytes);
    const auto fetch = world.begin(request, 11);
    // The loop hears of the urgent read before it can start the one that waits for a thread.
    world.disk.release(world.directory->threads().reads);
    while (world.disk.run_one()) {
    }
    world.loop.advance(2ms);
    REQUIRE(world.batches_of(*fetch) == Counts{0, 2});
}

TEST_CASE("ListOffsets searches by time on threads, several partitions at a time", "[cold]") {
    World world;
    const auto [timestamp, offset] = GENERATE(std::pair(1004, 4), std::pair(-3, 9));
    kafka::ListOffsetsRequest request;
    request.replica_id = -1;
    auto& topic = request.topics.emplace_back();
    topic.name = "t";
    for (std::int32_t partition = 0; partition <= kPartitions; ++partition) {
        auto& asked = topic.partitions.emplace_back();
        asked.partition_index = partition;
        asked.timestamp = timestamp;
    }
    world.hang();
    const std::uint64_t reads = world.files.calls().reads;
    const auto listing = world.begin(request, 7);
    REQUIRE(world.files.calls().reads == reads);
    REQUIRE(world.disk.waiting() > 1);
    REQUIRE_FALSE(listing->answer);
    world.recover();
    auto answers = World::answer_of<kafka::ListOffsetsRequest>(*listing)->topics.at(0).partitions;
    REQUIRE(answers.back().error_code ==
            kafka::to_wire(kafka::ErrorCode::unknown_topic_or_partition));
    answers.pop_back();
    for (const auto& answer : answers) {
        REQUIRE(answer.offset == offset);
    }
}

TEST_CASE("A coordinator's log is read on a thread", "[cold]") {
    World world;
    api::CoordinatorLogs logs(world.loop, *world.replicas);
    std::int64_t replayed = 0;
    bool is_loaded = false;
    world.hang();
    logs.replay(*world.replicas->find("t", 0), {.is_wanted = [] { return true; },
                                                .on_record =
                                                    [&](const auto&, const auto&) {
                                                        ++replayed;
                                                        return Status();
                                                    },
                                                .on_end = [&] { is_loaded = true; }});
    world.disk.run_until_idle();
    REQUIRE(replayed == 0);
    world.recover();
    REQUIRE(replayed == kRecords);
    REQUIRE(is_loaded);
}

}  // namespace cold_reads_test
