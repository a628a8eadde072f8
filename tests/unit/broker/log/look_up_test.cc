// Reads on threads: views of a log, what the log learns from them, and the files that it lends.
#include <catch2/catch.hpp>
#include <cstring>

#include "broker/log/partition/record_reader.h"
#include "broker/log/segment/index_file.h"
#include "broker/log/segment/recent_places.h"
#include "lib/runtime/lent_file.h"
#include "tests/unit/broker/log/fixture.h"

namespace look_up_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

constexpr const char* kFirstIndex = "/logs/t-0/00000000000000000000.index";

struct LogWorld : World {
    explicit LogWorld(const LogConfig& config = {}) : log(open(config)) {}

    void fill(int batches) {
        for (int i = 0; i < batches; ++i) {
            REQUIRE(append(*log, make_batch({.timestamp = 1000 + log->log_end_offset(),
                                             .value_bytes = 5000}))
                        .ok());
        }
        settle();
    }
    RecordRequest request_at(std::int64_t offset) const {
        return {.range = {offset, log->log_end_offset(), 1, true}};
    }
    Result<Records> read(const RecordRequest& request) {
        RecordReader reader(*log);
        const auto started = reader.start(request);
        settle();
        return reader.take(*started, request);
    }
    // Lets a thread search for an offset, and the log change before the loop gets the result.
    Status search_while(std::int64_t offset, const std::function<void()>& change) {
        std::optional<Status> outcome;
        log->look_up(
            {},
            [offset](LogView& view) -> Status {
                TRY(view.read({offset, view.segments().end_offset(), 1, true}));
                return {};
            },
            [&](const Status& status) { outcome = status; });
        loop.run_until_idle();
        change();
        settle();
        return outcome.value();
    }

    std::unique_ptr<PartitionLog> log;
};

}  // namespace

TEST_CASE("Only fresh records are read on the loop", "[look_up]") {
    LogWorld world;
    world.fill(3);
    RecordReader reader(*world.log);
    REQUIRE(append(*world.log, make_batch()).ok());
    const std::uint64_t reads = world.files.calls().reads;
    REQUIRE(reader.read_fresh(world.request_at(3))->end_offset == 4);
    world.settle();
    world.loop.advance(FreshOffsets::kAgeMax + 1ms);
    REQUIRE(append(*world.log, make_batch()).ok());
    REQUIRE(reader.read_fresh(world.request_at(3)).error().code == Errc::would_block);
    REQUIRE(reader.read_fresh(world.request_at(4))->end_offset == 5);
    REQUIRE(world.files.calls().reads == reads);
    REQUIRE(world.read(world.request_at(3))->end_offset == 4);
}

TEST_CASE("A short, fresh stretch is verified on the loop if it is cached", "[look_up]") {
    LogWorld world;
    world.fill(2);
    REQUIRE(world.log->parts().queue()->drain());
    RecordRequest request = world.request_at(0);
    request.may_verify_on_loop = true;
    RecordReader reader(*world.log);
    REQUIRE(reader.read_fresh(request)->end_offset == 1);
    request.range.max_bytes = 1 << 20;
    world.files.set_cold(true);
    REQUIRE(reader.read_fresh(request).error().code == Errc::would_block);
    REQUIRE_FALSE(world.log->failed());
    world.files.set_cold(false);
    REQUIRE((*world.files.open("/logs/t-0/00000000000000000000.log", runtime::OpenMode::read_write))
                ->write_at(100, as_bytes("!")));
    REQUIRE(reader.read_fresh(request).error().code == Errc::malformed);
}

TEST_CASE("Consumers share the check of a long range for a few seconds", "[look_up]") {
    LogWorld world;
    world.fill(200);
    world.loop.advance(FreshOffsets::kAgeMax + 1ms);
    RecordRequest request{.range = {0, 200, 600'000, true, false, true}};
    const Records intact = world.read(request).value();
    REQUIRE(intact.end_offset > 100);
    REQUIRE((*world.files.open("/logs/t-0/00000000000000000000.log", runtime::OpenMode::read_write))
                ->write_at(50 * (intact.size / static_cast<std::uint64_t>(intact.end_offset)) + 100,
                           as_bytes("!")));
    world.loop.advance(std::chrono::milliseconds(VerifiedRanges::kTrustMillis - 1));
    REQUIRE(world.read(request)->end_offset == intact.end_offset);

    SECTION("until the time is up") {
        world.loop.advance(1ms);
    }
    SECTION("while the pages are cached") {
        world.files.set_cold(true);
    }
    SECTION("until the log is truncated") {
        REQUIRE(world.truncate(*world.log, 190));
    }
    SECTION("but not with other readers") {
        request.range.shares_checks = false;
    }
    SECTION("but not for a short range") {
        request.range = {40, 200, 100'000, true, false, true};
    }
    REQUIRE(world.read(request)->end_offset == 50);
    REQUIRE_FALSE(world.log->damage().empty());
}

TEST_CASE("A shared check ends where its batches end", "[look_up]") {
    LogWorld world;
    world.fill(200);
    world.loop.advance(FreshOffsets::kAgeMax + 1ms);
    const Records first = world.read({.range = {0, 200, 300'000, true, false, true}}).value();
    const auto batch_bytes = first.size / static_cast<std::uint64_t>(first.end_offset);
    const std::int64_t damaged = first.end_offset + GENERATE(1, 2, 30);
    REQUIRE((*world.files.open("/logs/t-0/00000000000000000000.log", runtime::OpenMode::read_write))
                ->write_at(static_cast<std::uint64_t>(damaged) * batch_bytes + 100, as_bytes("!")));
    const std::int64_t from = GENERATE_COPY(std::int64_t{0}, first.end_offset);
    REQUIRE(world.read({.range = {from, 200, 600'000, true, false, true}})->end_offset == damaged);
}

TEST_CASE("A batch above the limit of a read is not trusted", "[look_up]") {
    LogWorld world;
    REQUIRE(append(*world.log, make_batch({.value_bytes = 900'000})).ok());
    world.settle();
    world.loop.advance(FreshOffsets::kAgeMax + 1ms);
    const RecordRequest request{.range = {0, 1, 300'000, true, false, true}};
    REQUIRE(world.read(request)->end_offset == 1);
    REQUIRE((*world.files.open("/logs/t-0/00000000000000000000.log", runtime::OpenMode::read_write))
                ->write_at(800'000, as_bytes("!")));
    REQUIRE(world.read(request).error().code == Errc::malformed);
}

TEST_CASE("Verified ranges join, and expire by the time of their first check", "[look_up]") {
    VerifiedRanges ranges;
    ranges.add(0, {100, 10}, {0, 1});
    ranges.add(100, {200, 20}, {900, 1});
    ranges.add(200, {300, 30}, {1800, 1});
    ranges.add(400, {500, 50}, {1800, 1});
    REQUIRE(ranges.trusted_end({50, 5}, 1000, {4999, 1}).offset == 30);
    REQUIRE(ranges.trusted_end({150, 15}, 1000, {5000, 1}).offset == 15);
    REQUIRE(ranges.trusted_end({200, 20}, 1000, {5000, 1}).offset == 30);
    REQUIRE(ranges.trusted_end({0, 0}, 1000, {-5000, 1}).offset == 0);
    REQUIRE(ranges.trusted_end({0, 0}, 1000, {0, 2}).offset == 0);
}

TEST_CASE("A view that is overtaken by a truncation reports no damage", "[look_up]") {
    LogWorld world;
    world.fill(20);
    const Status outcome = world.search_while(15, [&] { REQUIRE(world.truncate(*world.log, 0)); });
    REQUIRE(outcome.error().code == Errc::conflict);
    REQUIRE(world.log->damage().empty());
    REQUIRE(world.failures.empty());
}

// The segment stays the same object, so only the count of truncations shows that it has changed.
TEST_CASE("A view of a segment that is cut short under it reports no damage", "[look_up]") {
    LogWorld world;
    world.fill(20);
    std::optional<Status> outcome;
    world.log->look_up(
        {},
        [&](LogView& view) -> Status {
            // The thread has its view, and stalls until the loop has cut the file.
            REQUIRE(world.truncate(*world.log, 10));
            const auto read = view.read({15, view.segments().end_offset(), 1, true});
            REQUIRE_FALSE(read);
            REQUIRE(view.segments().floor(15)->second->damage());
            return fail(read.error());
        },
        [&](const Status& status) { outcome = status; });
    world.settle();
    REQUIRE(world.log->damage().empty());
    REQUIRE(outcome.value().error().code == Errc::conflict);
    REQUIRE(world.failures.empty());
    world.fill(10);
    REQUIRE(world.read(world.request_at(15))->end_offset == 16);
}

TEST_CASE("Offsets below the segments of a view are an error, and not a gap", "[look_up]") {
    LogWorld world;
    world.fill(10);
    REQUIRE(roll(*world.log));
    world.fill(10);
    std::optional<Status> outcome;
    const auto read = [](LogView& view) -> Status {
        REQUIRE(view.segments().start_offset() == 0);
        REQUIRE(view.segments().local_start_offset() == 10);
        TRY(view.read({5, 20, 1 << 20, true}));
        return {};
    };
    world.log->look_up({.first_offset = 10}, read, [&](const Status& status) { outcome = status; });
    world.settle();
    REQUIRE(outcome.value().error().code == Errc::not_found);
}

TEST_CASE("A thread rebuilds a damaged index while appends go on", "[look_up]") {
    LogWorld world;
    world.fill(600);
    const Bytes intact = world.files.contents(kFirstIndex);
    REQUIRE(
        (*world.files.open(kFirstIndex, runtime::OpenMode::read_write))->write_at(80, Bytes(80)));
    REQUIRE(world.search_while(15, [] {}));
    REQUIRE(world.search_while(15, [&] { REQUIRE(append(*world.log, make_batch()).ok()); }));
    Bytes rebuilt = world.files.contents(kFirstIndex);
    REQUIRE(rebuilt.size() == std::size_t{599} * 8);
    rebuilt.resize(intact.size());
    REQUIRE(rebuilt == intact);
    world.fill(3);
    for (const std::int64_t offset : {15, 599, 600, 602}) {
        REQUIRE(world.read(world.request_at(offset))->end_offset == offset + 1);
    }
    REQUIRE((*Reader(*world.log).offset_for_timestamp(1602, 604))->offset == 602);
}

TEST_CASE("A view knows the transactions that were aborted behind its segments", "[look_up]") {
    LogWorld world;
    REQUIRE(append(*world.log, make_batch({}, {7, 0, 0, true})).ok());
    for (int i = 0; i < 4; ++i) {
        REQUIRE(roll(*world.log));
        world.fill(1);
    }
    REQUIRE(append(*world.log, make_marker(7, 0, false), 0, AppendOrigin::coordinator).ok());
    RecordRequest request = world.request_at(0);
    request.with_aborted = true;
    const auto records = world.read(request);
    REQUIRE(records->aborted.size() == 1);
    REQUIRE(records->aborted[0].producer_id == 7);
}

TEST_CASE("Urgent reads do not wait behind the others", "[look_up]") {
    LogWorld world;
    const auto add = [&](bool is_urgent) {
        world.log->look_up(
            {.is_urgent = is_urgent}, [](LogView&) { return Status(); }, [](const Status&) {});
        world.loop.run_until_idle();
    };
    world.settle();
    for (int i = 0; i < 20; ++i) {
        add(false);
    }
    REQUIRE(world.disk.waiting() == ReadQueue::kThreads);
    add(true);
    REQUIRE(world.disk.waiting() == ReadQueue::kThreads + 1);
}

TEST_CASE("Large reads run one at a time while producers wait for syncs", "[look_up]") {
    LogWorld world;
    const auto add = [&](bool is_large) {
        world.log->look_up(
            {.is_large = is_large}, [](LogView&) { return Status(); }, [](const Status&) {});
        world.loop.run_until_idle();
    };
    world.log->durability().make_durable_soon();
    world.settle();
    for (int i = 0; i < 20; ++i) {
        add(true);
    }
    REQUIRE(world.disk.waiting() == 1);
    add(false);
    REQUIRE(world.disk.waiting() == 2);
    world.loop.advance(1s);
    add(true);
    REQUIRE(world.disk.waiting() == ReadQueue::kThreads + 1);
}

TEST_CASE("A fetch from the page cache does not wait behind slow readers", "[look_up]") {
    LogWorld world;
    world.fill(60);
    world.loop.advance(FreshOffsets::kAgeMax + 1ms);
    world.reads->note_durable_write();
    const bool is_large = GENERATE(true, false);
    const bool is_cold = GENERATE(true, false);
    int slow_reads = 0;
    for (int i = 0; i < 12; ++i) {
        world.log->look_up(
            {.is_large = is_large}, [](LogView&) { return Status(); },
            [&](const Status&) { ++slow_reads; });
        world.loop.run_until_idle();
    }
    world.files.set_cold(is_cold);
    const RecordRequest request{.range = {0, 60, is_large ? 1U << 20 : 1U, true}};
    RecordReader reader(*world.log);
    const auto read = reader.start(request);
    for (world.loop.run_until_idle(); !read->is_done(); world.loop.run_until_idle()) {
        REQUIRE(world.disk.run_one());
    }
    REQUIRE((slow_reads == 12) == is_cold);
    REQUIRE(reader.take(*read, request).value().end_offset == (is_large ? 60 : 1));
}

TEST_CASE("A search of an index reads one page in each step", "[look_up]") {
    World world;
    REQUIRE(world.files.make_directories("/logs"));
    const auto queue = std::make_shared<FileQueue>(world.writer->open_files(), "/logs");
    const std::size_t entry_bytes = GENERATE(8U, 12U);
    const std::uint32_t count = GENERATE(0U, 1U, 341U, 512U, 5000U);
    IndexFile index(queue->adopt("index", 0), entry_bytes);
    REQUIRE(index.reset());
    for (std::uint32_t number = 0; number < count; ++number) {
        Bytes entry(entry_bytes);
        std::memcpy(entry.data(), &number, sizeof number);
        (void)index.append(entry);
    }
    for (std::uint32_t wanted = 0; wanted <= count; wanted += wanted < 700 ? 1 : 43) {
        const std::uint64_t reads = world.files.calls().reads;
        const auto found = index.count_while([&](BytesView entry) {
            std::uint32_t number = 0;
            std::memcpy(&number, entry.data(), sizeof number);
            return number < wanted;
        });
        REQUIRE(*found == wanted);
        REQUIRE(world.files.calls().reads - reads <= 5);
    }
}

TEST_CASE("A lent file that has waited is loaded again on a thread", "[look_up]") {
    World world;
    constexpr std::uint64_t kPiece = 1 << 20;
    world.files.put("/segment", Bytes(6 * kPiece));
    world.files.set_cold(true);
    const Instant start = world.loop.now();
    const auto lent = runtime::lend_file(
        world.disk, {.file = *world.files.open("/segment", runtime::OpenMode::read),
                     .end = 6 * kPiece,
                     .cached_at = start});
    REQUIRE(lent->prepare_to_send(0, kPiece, start + 999ms));
    REQUIRE_FALSE(lent->prepare_to_send(kPiece, kPiece, start + 5s));
    REQUIRE_FALSE(lent->prepare_to_send(kPiece, kPiece, start + 5s));
    REQUIRE(world.disk.waiting() == 1);
    REQUIRE(world.files.calls().reads == 0);
    world.settle();
    REQUIRE(world.files.calls().reads > 0);
    REQUIRE(lent->prepare_to_send(kPiece, kPiece, start + 6s));
    REQUIRE(lent->prepare_to_send(4 * kPiece, kPiece, start + 6s));
    REQUIRE_FALSE(lent->prepare_to_send(5 * kPiece, kPiece, start + 6s));
    world.settle();
}

}  // namespace look_up_test
