// A log moves from the directory /a to /b.
#include "broker/log/directory/mover.h"

#include "broker/log/directory/cleaner.h"
#include "broker/log/directory/empty_copies.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/local_part.h"
#include "tests/unit/broker/log/fixture.h"

namespace mover_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

const TopicPartition kId{"t", kafka::PartitionId(0)};

struct TwoDisks : World {
    explicit TwoDisks(bool compacted = false) {
        config.segment_bytes = 1000;
        config.cleanup_compact = compacted;
        start();
        REQUIRE(a->create(kId, topic_id));
        store(20);
    }
    // Without closing anything. The directory with that path cannot be opened.
    void start(std::string_view broken = "") {
        mover.reset();
        a.reset();
        b.reset();
        settle();
        files.set_fault(nullptr);
        for (auto* directory : {&a, &b}) {
            LogDirectoryOptions options;
            options.path = directory == &a ? "/a" : "/b";
            options.config_of = [this](const std::string&) { return config; };
            *directory = options.path == broken ? LogDirectory::offline_entry(runtime, options)
                                                : LogDirectory::open(runtime, options).value();
        }
        std::array both{std::move(a), std::move(b)};
        REQUIRE(remove_empty_copies(both));
        a = std::move(both[0]);
        b = std::move(both[1]);
        mover.emplace(std::vector{a.get(), b.get()});
        mover->set_rate(2000);
        mover->resume();
    }
    PartitionLog& log() { return *mover->directory_of(kId)->find(kId); }
    void store(int batches, std::int32_t epoch = 0) {
        for (int i = 0; i < batches; ++i) {
            log().append_as_leader({make_batch({.records = 2, .timestamp = ++stamp}), epoch});
        }
        log().durability().sync_soon();
        settle();
        log().set_high_watermark(log().durability().synced_end());
    }
    void run(Duration time) {
        for (; time > 0ms; time -= 10ms) {
            loop.advance(10ms);
            settle();
        }
    }
    void copy_a_part() {
        REQUIRE(mover->move(kId, *b));
        run(500ms);
        REQUIRE(b->find_future(kId) != nullptr);
        REQUIRE(b->find_future(kId)->log_end_offset() > 10);
        REQUIRE(b->find_future(kId)->log_end_offset() < 30);
    }
    // The first rename is queued, and has not run yet.
    void reach_renames() {
        disk.hold(a->threads().writes);
        run(500ms);
        REQUIRE(a->is_changing(kId));
        disk.release(a->threads().writes);
    }
    auto contents() {
        return std::tuple(log().log_start_offset(), log().log_end_offset(),
                          to_hex(read_all(*this, log(), log().log_start_offset())));
    }
    // With the same contents, also after a power failure.
    void require_arrival() {
        const auto before = contents();
        const PartitionLog* object = &log();
        const std::int32_t epoch = log().epochs().latest();
        run(5s);
        REQUIRE(b->find(kId) == object);
        b->invariants();
        REQUIRE(log().epochs().latest() == epoch);
        REQUIRE(contents() == before);
        files.crash();
        start();
        REQUIRE(a->log_count() == 0);
        REQUIRE(b->futures().empty());
        REQUIRE(contents() == before);
        REQUIRE(log().topic_id() == topic_id);
    }
    void fail_when(std::function<bool(std::string_view operation, const std::string& path)> holds) {
        files.set_fault([holds](std::string_view operation, const std::string& path) {
            return holds(operation, path) ? std::optional(Error{Errc::io_error, "broken"})
                                          : std::nullopt;
        });
    }

    LogConfig config;
    kafka::Uuid topic_id = kafka::Uuid::make(loop.random());
    std::int64_t stamp = loop.wall_now().millis;
    std::unique_ptr<LogDirectory> a;
    std::unique_ptr<LogDirectory> b;
    std::optional<Mover> mover;
};

}  // namespace

TEST_CASE("A move that does not fit is refused, and one that runs out of room pauses", "[space]") {
    TwoDisks disks;
    const auto leave_free = [&](std::uint64_t bytes) {
        disks.files.set_free_bytes(bytes);
        refresh_space(std::array{disks.b.get()}, [] {});
        disks.settle();
    };
    leave_free(disks.log().size_bytes() - 1);
    REQUIRE(disks.mover->move(kId, *disks.b).error().code == Errc::disk_full);
    REQUIRE(disks.b->find_future(kId) == nullptr);
    leave_free(1 << 20);
    disks.copy_a_part();
    leave_free(10);
    disks.run(5s);
    REQUIRE(disks.b->find_future(kId)->log_end_offset() < 30);
    leave_free(1 << 20);
    disks.require_arrival();
}

TEST_CASE("After a clean start and a move, a producer may repeat its last five batches") {
    TwoDisks world;
    std::vector<Bytes> sent;
    for (int i = 0; i < 5; ++i) {
        sent.push_back(make_batch({.timestamp = world.stamp}, {5, 0, i}));
        REQUIRE(append(world.log(), sent.back()).ok());
    }
    world.store(0);
    REQUIRE(world.a->close());
    world.start();
    REQUIRE(world.mover->move(kId, *world.b));
    world.run(5s);
    REQUIRE(world.b->find(kId) != nullptr);
    REQUIRE(append(world.log(), sent[0]).error == kafka::ErrorCode::request_timed_out);
    world.settle();
    for (const Bytes& batch : sent) {
        REQUIRE(append(world.log(), batch).duplicate);
    }
}

TEST_CASE("A tiered log moves its local part, also if that shrinks meanwhile") {
    for (const bool shrinks_meanwhile : {false, true}) {
        TwoDisks world;
        world.config.retention_ms = -1;
        world.config.local_retention_bytes = 0;
        world.log().set_config(world.config);
        REQUIRE(append(world.log(), make_batch({}, {5, 0, 0})).ok());
        world.store(30, 1);
        if (shrinks_meanwhile) {
            world.copy_a_part();
        }
        REQUIRE(drop_uploaded(world.log(), 70).value());
        world.settle();
        const std::int64_t local_start = world.log().local_start_offset();
        REQUIRE(local_start > 41);
        const Bytes records = read_all(world, world.log(), local_start);
        REQUIRE(world.mover->move(kId, *world.b));
        world.require_arrival();
        REQUIRE(world.log().log_start_offset() == 0);
        REQUIRE(world.log().local_start_offset() == local_start);
        REQUIRE(read_all(world, world.log(), local_start) == records);
        REQUIRE(world.log().epochs().epoch_at(3) == 0);
        REQUIRE(world.log().producers().find(5) != nullptr);
    }
}

TEST_CASE("A move follows what happens to the log") {
    TwoDisks world;
    world.copy_a_part();
    SECTION("appends, and an epoch without any") {
        world.store(5, 1);
        world.log().begin_leader_epoch(2);
    }
    SECTION("truncation, and other records in a new epoch or the same") {
        REQUIRE(world.truncate(world.log(), 6));
        world.settle();
        world.store(20, GENERATE(0, 1));
    }
    SECTION("deleted records: copied ones, up to the middle of a batch, all") {
        REQUIRE(world.log().advance_log_start_offset(GENERATE(3, 35, 40)));
    }
    SECTION("a new start") {
        REQUIRE(world.log().truncate_fully_and_start_at(100));
        world.store(2);
    }
    SECTION("a gap at the end") {
        REQUIRE(world.log().parts().roller().roll_to(100));
    }
    SECTION("a restart, which keeps what was copied") {
        const std::int64_t copied = world.b->find_future(kId)->log_end_offset();
        world.start();
        world.run(10ms);
        REQUIRE(world.b->find_future(kId)->log_end_offset() >= copied);
    }
    SECTION("a clean restart") {
        world.mover->stop();
        world.settle();
        REQUIRE(world.a->close());
        REQUIRE(world.b->close());
        world.start();
    }
    SECTION("truncation while the destination is offline") {
        world.start("/b");
        REQUIRE(world.truncate(world.log(), 6));
        world.store(20);
        world.start();
    }
    SECTION("a start without the source") {
        world.start("/a");
        world.run(1s);
        REQUIRE(world.mover->directory_of(kId) == nullptr);
        world.start();
    }
    world.require_arrival();
}

TEST_CASE("A log pauses for the end of its move, and goes on if the destination hangs") {
    TwoDisks world;
    world.mover->set_rate(std::nullopt);
    REQUIRE(world.mover->move(kId, *world.b));
    while (!world.log().gate().is_paused()) {
        world.settle();
        world.loop.advance(1ms);
    }
    world.disk.hold(world.b->threads().syncs);
    REQUIRE(world.log().gate().is_backlogged());
    REQUIRE_FALSE(append(world.log(), make_batch()).ok());
    bool is_woken = false;
    world.log().gate().when_open([&] { is_woken = true; });
    world.run(900ms);
    REQUIRE_FALSE(is_woken);
    world.run(200ms);
    REQUIRE(is_woken);
    world.store(3);
    REQUIRE(world.log().durability().synced_end() == 46);
    world.disk.release(world.b->threads().syncs);
    world.require_arrival();
}

TEST_CASE("A truncation that is ordered during the renames of a move applies to the new log") {
    TwoDisks world;
    world.mover->set_rate(std::nullopt);
    REQUIRE(world.mover->move(kId, *world.b));
    world.reach_renames();
    REQUIRE(world.mover->cancel(kId).error().code == Errc::busy);
    world.log().truncate_to(6, [](const Status& cut) { REQUIRE(cut); });
    world.run(100ms);
    REQUIRE(world.b->find(kId)->log_end_offset() == 6);
}

TEST_CASE(
    "A log stays where it is when something else fails in the destination during the renames") {
    TwoDisks world;
    PartitionLog& other = **world.b->create(partition_of("other"), std::nullopt);
    world.mover->set_rate(std::nullopt);
    REQUIRE(world.mover->move(kId, *world.b));
    world.reach_renames();
    world.disk.hold(world.b->threads().writes);
    world.settle();
    other.take_offline({Errc::disk_full, "full"});
    world.settle();
    world.disk.release(world.b->threads().writes);
    world.run(100ms);
    world.store(1);
    REQUIRE(world.a->find(kId)->durability().synced_end() == 42);
    REQUIRE(world.files.exists("/a/t-0"));
    REQUIRE_FALSE(world.files.exists("/b/t-0"));
}

TEST_CASE("A log is not compacted while it is moving") {
    TwoDisks world(true);
    world.copy_a_part();
    Cleaner cleaner(world.runtime, {world.a.get(), world.b.get()});
    cleaner.set_config({true, 1, 1 << 20, 0.9, 1 << 16, 1e9, 10});
    world.run(200ms);
    REQUIRE_FALSE(world.log().cleaned_to());
    world.run(5s);
    REQUIRE(world.b->find(kId)->cleaned_to());
}

TEST_CASE("A move to the log's own directory cancels the move") {
    TwoDisks world;
    world.copy_a_part();
    world.loop.advance(200ms);  // a read is in flight
    REQUIRE(world.mover->move(kId, *world.a));
    REQUIRE_FALSE(world.log().parts().claims().has(SegmentClaims::Purpose::move));
    world.run(2s);
    world.start();
    REQUIRE(world.b->log_count() == 0);
}

TEST_CASE("The log serves on when the destination fails, up to its last rename") {
    TwoDisks world;
    world.copy_a_part();
    const std::string_view failing = GENERATE("write", "sync", "rename");
    world.fail_when([&](std::string_view operation, const std::string& path) {
        return operation == failing &&
               (failing == "rename" ? path.ends_with("-future") : path.starts_with("/b"));
    });
    world.run(5s);
    REQUIRE_FALSE(world.b->online());
    world.store(20);
    REQUIRE(world.a->find(kId)->durability().synced_end() == 80);
    world.start();
    world.require_arrival();
}

TEST_CASE("A crash at any point of a move loses nothing that was synced") {
    const bool loses_power = GENERATE(false, true);
    const bool has_empty_copy = GENERATE(false, true);
    int promotions = 0;
    for (int fatal = 0, operations = 1; operations > fatal; ++fatal) {
        CAPTURE(loses_power, has_empty_copy, fatal);
        TwoDisks world;
        world.mover->set_rate(std::nullopt);
        operations = 0;
        world.fail_when(
            [&](std::string_view, const std::string&) { return operations++ >= fatal; });
        Bytes synced = read_all(world, world.log(), 0);
        (void)world.mover->move(kId, *world.b);
        for (int i = 0; i < 8 && !world.log().failed(); ++i) {
            world.store(1);
            if (!world.log().failed()) {
                synced = read_all(world, world.log(), 0);
            }
            world.run(10ms);
        }
        if (loses_power) {
            world.files.crash();
        }
        const bool is_promoted = !world.files.exists("/a/t-0") && !world.files.exists("/b/t-0");
        promotions += is_promoted ? 1 : 0;
        if (is_promoted && has_empty_copy) {  // from a disk that failed while t-0 was created on it
            world.files.set_fault(nullptr);
            REQUIRE(world.files.remove_tree("/a"));
            world.files.put("/a/t-0/00000000000000000000.log", {});
        }
        world.start();
        REQUIRE(world.a->all().size() + world.b->all().size() == 1);
        REQUIRE(to_hex(read_all(world, world.log(), 0)).starts_with(to_hex(synced)));
        world.require_arrival();
        operations += operations > fatal ? 1 : 0;  // until one run has met no fault
    }
    REQUIRE(promotions > 0);
}

TEST_CASE("A future log is suspect if it becomes the log before its move has ended") {
    const bool is_source_lost = GENERATE(false, true);
    TwoDisks world;
    world.copy_a_part();
    if (is_source_lost) {
        REQUIRE(world.files.remove_tree("/a"));
    }
    for (int starts = 0; starts < 2; ++starts) {
        world.start();
        world.run(5s);
        REQUIRE(world.b->find(kId)->is_suspect() == is_source_lost);
    }
}

TEST_CASE("The only replica of a partition knows that after its move") {
    TwoDisks world;
    world.log().set_only_replica(true);
    REQUIRE(world.mover->move(kId, *world.b));
    world.run(5s);
    REQUIRE(world.b->find(kId)->parts().life().is_only_replica());
}

TEST_CASE("A resumed move removes the mark of its suspect copy before the copy becomes the log") {
    TwoDisks world;
    world.copy_a_part();
    world.start();
    const auto is_marked = [&world] {
        return as_text(world.files.contents("/b/" + std::string(kSuspectFile))).contains("t 0");
    };
    REQUIRE(is_marked());
    std::optional<bool> was_marked;
    world.fail_when([&](std::string_view operation, const std::string& path) {
        if (operation == "rename" && path == "/a/t-0") {
            was_marked = is_marked();
        }
        return false;
    });
    world.require_arrival();
    REQUIRE(was_marked == false);
}

TEST_CASE("A start fails if it cannot store that a future log is suspect") {
    TwoDisks world;
    world.copy_a_part();
    world.mover.reset();
    world.b.reset();
    world.settle();
    world.fail_when([](std::string_view operation, const std::string& path) {
        return operation == "write" && path.contains(kSuspectFile);
    });
    LogDirectoryOptions options;
    options.path = "/b";
    options.config_of = [&](const std::string&) { return world.config; };
    REQUIRE_FALSE(LogDirectory::open(world.runtime, options));
}

TEST_CASE("A suspect log stays suspect after a crash at any point of its move") {
    for (int fatal = 0, operations = 1; operations > fatal; ++fatal) {
        CAPTURE(fatal);
        TwoDisks world;
        world.log().set_suspect(true);
        REQUIRE(world.a->write_checkpoints());
        world.mover->set_rate(std::nullopt);
        operations = 0;
        world.fail_when(
            [&](std::string_view, const std::string&) { return operations++ >= fatal; });
        (void)world.mover->move(kId, *world.b);
        world.run(100ms);
        world.start();
        REQUIRE(world.log().is_suspect());
        operations += operations > fatal ? 1 : 0;  // until one run has met no fault
    }
}

TEST_CASE("A new log waits until the checkpoints have forgotten the log that moved away") {
    TwoDisks world;
    world.disk.hold(world.a->threads().background);
    REQUIRE(world.mover->move(kId, *world.b));
    world.run(5s);
    REQUIRE(world.b->find(kId) != nullptr);
    const PartitionLog* again = *world.a->create(kId, std::nullopt);
    REQUIRE_FALSE(again->durability().is_settled());
    world.disk.release(world.a->threads().background);
    world.settle();
    REQUIRE(again->durability().is_settled());
}

TEST_CASE("A future log is set aside if it has records that the current log has lost") {
    TwoDisks world;
    world.copy_a_part();
    world.mover->stop();
    world.b->find_future(kId)->durability().sync_soon();
    world.settle();
    const Bytes copied = read_all(world, *world.b->find_future(kId), 0);
    const Bytes metadata = world.files.contents("/a/t-0/partition.metadata");
    REQUIRE(world.files.remove_tree("/a"));
    world.files.put("/a/t-0/00000000000000000000.log", {});
    world.files.put("/a/t-0/partition.metadata", metadata);
    world.files.put("/a/replication-offset-checkpoint", as_bytes("0\n1\nt 0 40\n"));
    world.start();
    world.run(5s);
    REQUIRE(world.b->find(kId)->is_suspect());
    const auto entries = *world.files.list("/b");
    const auto stray = std::ranges::find_if(
        entries, [](const auto& entry) { return is_stray_folder(entry.name); });
    REQUIRE(stray != entries.end());
    const Bytes kept = world.files.contents("/b/" + stray->name + "/00000000000000000000.log");
    REQUIRE_FALSE(kept.empty());
    REQUIRE(to_hex(copied).starts_with(to_hex(kept)));
}

TEST_CASE("A move ends at damage and leaves the log where it is") {
    TwoDisks world;
    const std::string path = "/a/t-0/00000000000000000000.log";
    const std::size_t size = make_batch({.records = 2}).size();
    const auto file = *world.files.open(path, runtime::OpenMode::read_write);
    SECTION("zeros") {
        REQUIRE(file->write_at(3 * size, Bytes(size)));
    }
    SECTION("an offset that is too high") {
        REQUIRE(file->write_at(3 * size + 7, Bytes{std::byte{9}}));
    }
    REQUIRE(world.mover->move(kId, *world.b));
    world.run(5s);
    REQUIRE(world.b->log_count() == 0);
    REQUIRE(world.a->online());
    REQUIRE(world.a->find(kId)->damage().at(0).position == 3 * size);
}

TEST_CASE("A move that resumes makes the copy again if it is damaged") {
    TwoDisks world;
    world.store(30);
    REQUIRE(world.mover->move(kId, *world.b));
    world.run(1800ms);
    const std::string folder = world.b->find_future(kId)->directory();
    world.mover.reset();
    REQUIRE(world.b->close());
    std::vector<std::string> segments;
    for (const auto& entry : world.files.list(folder).value()) {
        if (entry.name.ends_with(".log")) {
            segments.push_back(folder + "/" + entry.name);
        }
    }
    REQUIRE(segments.size() >= 3);
    SECTION("a changed byte") {
        REQUIRE((*world.files.open(segments[1], runtime::OpenMode::read_write))
                    ->write_at(70, as_bytes("?")));
    }
    SECTION("a changed byte in the last batch") {
        const auto file = *world.files.open(segments.back(), runtime::OpenMode::read_write);
        REQUIRE(file->write_at(*file->size() - 2, as_bytes("?")));
    }
    SECTION("a missing segment") {
        REQUIRE(world.files.remove(segments[1]));
    }
    world.start();
    world.require_arrival();
}

TEST_CASE("A move that is cancelled without a free descriptor fails no directory") {
    TwoDisks world;
    REQUIRE(world.mover->move(kId, *world.b));
    world.settle();
    bool is_short = true;
    int syncs = 0;
    world.files.set_fault([&](std::string_view operation, const std::string& path) {
        const bool is_sync = operation == "sync_directory" && path == "/b";
        syncs += is_sync && !is_short ? 1 : 0;
        return is_sync && is_short ? std::optional(Error{Errc::busy, "too many open files"})
                                   : std::nullopt;
    });
    // The caller must not delete the current log while the future log could come back.
    REQUIRE_FALSE(world.mover->cancel(kId));
    REQUIRE_FALSE(world.mover->cancel(kId));
    world.settle();
    REQUIRE(world.mover->cancel(kId).error().code == Errc::busy);
    is_short = false;
    world.loop.advance(100ms);
    world.settle();
    world.files.set_fault(nullptr);
    REQUIRE(world.b->online());
    REQUIRE(syncs > 0);
    REQUIRE(world.mover->cancel(kId));
    REQUIRE(world.b->futures().empty());
}

TEST_CASE("A move starts over when its copy has lost files") {
    TwoDisks disks;
    disks.copy_a_part();
    const std::string folder = disks.b->find_future(kId)->directory();
    const bool is_all = GENERATE(false, true);
    REQUIRE((is_all ? disks.files.remove_tree(folder)
                    : disks.files.remove(folder + "/" + segment_file_name(0, kLogSuffix))));
    disks.require_arrival();
}

}  // namespace mover_test
