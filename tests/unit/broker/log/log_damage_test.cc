// Damaged segments: reads, searches, truncation, compaction and the repair from another replica.
#include "broker/log/format/batch_header.h"
#include "broker/log/format/file_names.h"
#include "lib/kafka/message_set.h"
#include "tests/support/hex.h"
#include "tests/support/kafka_bytes.h"
#include "tests/unit/broker/log/fixture.h"

namespace log_damage_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

Result<Bytes> bytes_of(const ReadResult& piece) {
    Bytes bytes(piece.size);
    bytes.resize(TRY(piece.file->read_at(piece.position, bytes)));
    return bytes;
}

constexpr std::int64_t kPerSegment = 20;
constexpr std::int64_t kEnd = 50;

enum class Harm { zeros, garbage, longer, shorter, higher_offset, lower_offset, record, cut };

// Segments at 0, 20 and 40 with one record in each batch, whose time is 1000 + its offset.
struct Replica : World {
    Replica() {
        config.cleanup_delete = false;  // retention would delete records of such old times
        config.index_interval_bytes = 3 * static_cast<std::int32_t>(size);
        log = open(config);
        for (std::int64_t offset = 0; offset < kEnd; ++offset) {
            if (offset % kPerSegment == 0) {
                REQUIRE(roll(*log));
            }
            REQUIRE(append(*log, make_batch({.timestamp = 1000 + offset})).ok());
        }
        log->set_high_watermark(kEnd);
        log->durability().sync_soon();
        settle();
        original = read_all(*this, *log, 0);
        loop.advance(120s);  // the records are no longer trusted for being fresh
    }

    static std::string path_of(std::int64_t offset, std::string_view suffix = kLogSuffix) {
        return "/logs/t-0/" + segment_file_name(offset / kPerSegment * kPerSegment, suffix);
    }
    std::uint64_t position_of(std::int64_t offset) const {
        return static_cast<std::uint64_t>(offset % kPerSegment) * size;
    }
    Bytes file_of(std::int64_t offset) { return files.read_file(path_of(offset), 1 << 20).value(); }

    void harm(std::int64_t offset, Harm how) {
        const auto file = *files.open(path_of(offset), runtime::OpenMode::read_write);
        const std::uint64_t at = position_of(offset);
        const auto put = [&](std::uint64_t where, std::int64_t byte) {
            REQUIRE(file->write_at(at + where, Bytes{static_cast<std::byte>(byte)}));
        };
        const auto length = static_cast<std::int64_t>(size - kBatchPrefixBytes);
        switch (how) {
            case Harm::zeros:
                REQUIRE(file->write_at(at, Bytes(size)));
                break;
            case Harm::garbage:
                REQUIRE(file->write_at(at, Bytes(size, std::byte{0x5a})));
                break;
            case Harm::longer:
                put(11, length + 3);
                break;
            case Harm::shorter:
                put(11, length - 3);
                break;
            case Harm::higher_offset:
                put(7, offset + 2);
                break;
            case Harm::lower_offset:
                put(7, offset - 1);
                break;
            case Harm::record:
                put(size - 2, '!');
                break;
            case Harm::cut:
                REQUIRE(file->truncate(at + size / 2));
                break;
        }
    }

    // Reads on as a consumer does, and returns the offset at which it gets an error or the end.
    std::int64_t consume(std::int64_t offset, std::uint32_t max_bytes = 1 << 20) {
        while (offset < log->log_end_offset()) {
            const ReadRequest request{offset, log->log_end_offset(), max_bytes, true};
            auto read = Reader(*log).read(request);
            if (read && read->needs_check) {
                read = Reader(*log).read_verified(request);
            }
            if (!read) {
                REQUIRE(read.error().code == Errc::malformed);
                break;
            }
            REQUIRE(read->size > 0);
            const auto from = original.begin() + offset * static_cast<std::int64_t>(size);
            REQUIRE(*bytes_of(*read) == Bytes(from, from + read->size));
            offset += read->size / static_cast<std::int64_t>(size);
        }
        return offset;
    }

    Result<Bytes> serve(std::int64_t offset) {
        const auto limit = static_cast<std::uint32_t>(2 * size);
        const ReadResult read =
            TRY(Reader(*log).read_verified({offset, log->high_watermark(), limit}));
        return read.size == 0 ? Result<Bytes>(Bytes()) : bytes_of(read);
    }

    Status repair(const std::function<Result<Bytes>(std::int64_t)>& source) {
        std::optional<Status> outcome;
        for (int tries = 0; tries < 2; ++tries) {  // an active segment is closed and synced first
            log->repair(
                {.segment_base_offset = log->damage().at(0).segment_base_offset,
                 .fetch = [&](std::int64_t offset, const auto& then) { then(source(offset)); },
                 .then = [&](const Status& status) { outcome = status; }});
            settle();
            if (outcome.value() || outcome->error().code != Errc::busy) {
                break;
            }
        }
        log->invariants();
        REQUIRE_FALSE(log->parts().claims().is_rewriting());
        return *outcome;
    }
    Status repair_from(Replica& other) {
        return repair([&](std::int64_t offset) { return other.serve(offset); });
    }

    const std::uint64_t size = make_batch().size();
    LogConfig config;
    std::unique_ptr<PartitionLog> log;
    Bytes original;
};

Harm any_harm() {
    return GENERATE(Harm::zeros, Harm::garbage, Harm::longer, Harm::shorter, Harm::higher_offset,
                    Harm::lower_offset, Harm::record, Harm::cut);
}

}  // namespace

TEST_CASE("A reader gets every batch before damage and then an error", "[damage]") {
    const Harm how = any_harm();
    const std::int64_t offset = GENERATE(20, 24, 30, 39, 45, 49);
    const std::uint32_t max_bytes = GENERATE(1U, 300U, 1U << 20);
    CAPTURE(how, offset, max_bytes);
    Replica replica;
    replica.harm(offset, how);
    REQUIRE(replica.consume(0, max_bytes) == offset);
    REQUIRE(replica.consume(offset, max_bytes) == offset);
    const auto damage = replica.log->damage();
    REQUIRE(damage.size() == 1);
    REQUIRE(damage[0].file == Replica::path_of(offset));
    REQUIRE(damage[0].position == replica.position_of(offset));
    REQUIRE(replica.failures.empty());
    REQUIRE(append(*replica.log, make_batch()).ok());
}

TEST_CASE("A reader that seeks to a damaged batch gets an error", "[damage]") {
    const Harm how = any_harm();
    const std::int64_t offset = GENERATE(20, 24, 30, 39);
    CAPTURE(how, offset);
    Replica replica;
    replica.harm(offset, how);
    REQUIRE(replica.consume(offset) == offset);
    REQUIRE(replica.consume(40) == kEnd);
}

TEST_CASE("A closed segment that has lost whole batches is damaged", "[damage]") {
    Replica replica;
    const std::int64_t end = GENERATE(20, 30, 38);
    REQUIRE((*replica.files.open(Replica::path_of(20), runtime::OpenMode::read_write))
                ->truncate(replica.position_of(end)));
    for (int restarts = 0; restarts < 2; ++restarts) {
        REQUIRE(replica.log->parts().close());
        replica.log = replica.open(replica.config, {.clean = true, .high_watermark = kEnd});
        REQUIRE(replica.consume(0) == end);
    }
    Replica other;
    REQUIRE(replica.repair_from(other));
    REQUIRE(replica.consume(0) == kEnd);
}

TEST_CASE("Old records are checked although their segment has just been written to", "[damage]") {
    Replica replica;
    const std::uint32_t max_bytes = GENERATE(1U, 300U, 1U << 20);
    REQUIRE(roll(*replica.log));
    constexpr std::int64_t kOld = 30;
    for (std::int64_t i = 0; i <= kOld; ++i) {
        replica.loop.advance(i == kOld ? 3600s : 0s);
        REQUIRE(append(*replica.log, make_batch({.timestamp = 1000})).ok());
    }
    replica.settle();
    const auto file = *replica.files.open("/logs/t-0/" + segment_file_name(kEnd, kLogSuffix),
                                          runtime::OpenMode::read_write);
    replica.original = read_all(replica, *replica.log, 0);
    REQUIRE(file->write_at(11 * replica.size - 2, Bytes{std::byte{'!'}}));
    REQUIRE(replica.consume(kEnd + 1, max_bytes) == kEnd + 10);
}

TEST_CASE("Records of an earlier process are checked after a truncation too", "[damage]") {
    World world;
    auto log = world.open({});
    const Bytes batch = make_batch({.timestamp = world.loop.wall_now().millis});
    for (int i = 0; i < 3; ++i) {
        REQUIRE(append(*log, batch).ok());
    }
    world.settle();
    log.reset();
    log = world.open({});
    REQUIRE(world.truncate(*log, 2));
    REQUIRE(append(*log, batch).ok());
    REQUIRE(Reader(*log).read({1, 3, 1 << 20, true})->needs_check);
    REQUIRE_FALSE(Reader(*log).read({2, 3, 1 << 20, true})->needs_check);
}

TEST_CASE("Damage in a segment that has just been closed is found", "[damage]") {
    Replica replica;
    REQUIRE(append(*replica.log, make_batch()).ok());
    REQUIRE(roll(*replica.log));
    replica.harm(45, Harm::record);
    REQUIRE(replica.consume(40, 1) == 45);
}

TEST_CASE("A reader that keeps up with the writer is spared the check", "[damage]") {
    Replica replica;
    REQUIRE(append(*replica.log, make_batch()).ok());
    const auto read = Reader(*replica.log).read({kEnd, kEnd + 1, 1 << 20, true});
    REQUIRE(read->size == replica.size);
    REQUIRE_FALSE(read->needs_check);
}

TEST_CASE("A segment file that is removed from an open log is damaged", "[damage]") {
    Replica replica;
    REQUIRE(replica.files.remove(Replica::path_of(20)));
    replica.writer->open_files()->close_all();
    REQUIRE(replica.consume(0) == 20);
    REQUIRE(Reader(*replica.log).offset_for_timestamp(1030, kEnd).error().code == Errc::malformed);
    REQUIRE(replica.consume(40) == kEnd);
    Replica other;
    REQUIRE(replica.repair_from(other));
    REQUIRE(replica.consume(0) == kEnd);
}

TEST_CASE("An offset index that is removed from an open log is built again", "[damage]") {
    Replica replica;
    REQUIRE(replica.files.remove(Replica::path_of(20, kOffsetIndexSuffix)));
    replica.writer->open_files()->close_all();
    REQUIRE(replica.consume(25, 200) == kEnd);
    replica.settle();
    REQUIRE(replica.files.read_file(Replica::path_of(20, kOffsetIndexSuffix), 1 << 20));
    REQUIRE(replica.log->damage().empty());
}

TEST_CASE("A damaged offset index is not taken for damaged records", "[damage]") {
    Replica replica;
    const auto index = *replica.files.open(Replica::path_of(20, kOffsetIndexSuffix),
                                           runtime::OpenMode::read_write);
    // The second entry: zeros, garbage, into a batch, to a later batch, behind the file.
    const std::string entry = GENERATE("0000000000000000", "fefefefefefefefe", "0000000800000123",
                                       "00000008000004ce", "0000000800ffffff");
    REQUIRE(index->write_at(8, from_hex(entry)));
    for (std::int64_t offset = 20; offset < 40; ++offset) {
        REQUIRE(replica.consume(offset, 200) == kEnd);
        REQUIRE(Reader(*replica.log).offset_for_timestamp(1000 + offset, kEnd).value()->offset ==
                offset);
    }
    REQUIRE(replica.log->damage().empty());
}

TEST_CASE("A search by time does not pass over damage", "[damage]") {
    Replica replica;
    replica.harm(30, any_harm());
    REQUIRE(Reader(*replica.log).offset_for_timestamp(1030, kEnd).error().code == Errc::malformed);
    REQUIRE(Reader(*replica.log).offset_for_timestamp(1010, kEnd).value()->offset == 10);
    REQUIRE(replica.failures.empty());
}

TEST_CASE("Damage below the log start is forgotten", "[damage]") {
    Replica replica;
    replica.harm(22, Harm::zeros);
    REQUIRE(replica.consume(0) == 22);
    REQUIRE(replica.log->advance_log_start_offset(30));
    REQUIRE(replica.consume(30) == kEnd);
    REQUIRE(Reader(*replica.log).offset_for_timestamp(0, kEnd).value()->offset == 30);
    REQUIRE(replica.log->damage().empty());
}

// Returns the outcome of a read on a thread, between whose search and check something happens.
static Status check_after(Replica& replica, std::int64_t offset,
                          const std::function<void()>& event) {
    std::optional<Status> outcome;
    const auto work = [&](LogView& view) -> Status {
        ReadResult read = TRY(view.read({offset, kEnd, 1 << 20, true}));
        event();
        TRY(view.verify(read, false));
        return {};
    };
    replica.log->look_up({}, work, [&](const Status& status) { outcome = status; });
    replica.settle();
    return outcome.value();
}

TEST_CASE("A read error during the check is damage of that segment", "[damage]") {
    Replica replica;
    // Open files fail with io_error after the crash.
    REQUIRE(check_after(replica, 0, [&] { replica.files.crash(); }).error().code ==
            Errc::malformed);
    REQUIRE(replica.log->damage().size() == 1);
    REQUIRE_FALSE(replica.log->failed());
}

TEST_CASE("A truncation during the check is not taken for damage", "[damage]") {
    Replica replica;
    const auto truncate = [&] { REQUIRE(replica.truncate(*replica.log, 25)); };
    REQUIRE(check_after(replica, 20, truncate).error().code == Errc::conflict);
    REQUIRE(replica.log->damage().empty());
}

TEST_CASE("Damage among messages of the old formats is found", "[damage]") {
    World world;
    const auto magic = static_cast<std::int8_t>(GENERATE(0, 1));
    Bytes set = *kafka::message_set_of_batches(make_batch({.records = 4}),
                                               {.magic = magic, .inflated_bytes_max = 1 << 20});
    const std::size_t size = set.size() / 4;
    auto log = world.open();
    REQUIRE(log->append_as_follower(set, 0).ok());
    REQUIRE(log->parts().queue()->drain());
    REQUIRE(Reader(*log).read_verified({0, 4, 1 << 20})->size == set.size());
    REQUIRE((*world.files.open(Replica::path_of(0), runtime::OpenMode::read_write))
                ->write_at(3 * size - 1, as_bytes("!")));
    REQUIRE(Reader(*log).read_verified({0, 4, 1 << 20})->end_offset == 2);
    REQUIRE(Reader(*log).read_verified({2, 4, 1 << 20}).error().code == Errc::malformed);
}

TEST_CASE("A truncation at damage cuts it off", "[damage]") {
    Replica replica;
    replica.harm(30, Harm::zeros);
    REQUIRE(replica.truncate(*replica.log, 30));
    REQUIRE(replica.file_of(20).size() == replica.position_of(30));
    REQUIRE(replica.log->damage().empty());
    REQUIRE(replica.consume(0) == 30);
}

TEST_CASE("A truncation behind damage waits for the repair", "[damage]") {
    Replica replica;
    replica.harm(29, Harm::zeros);
    replica.harm(30, Harm::zeros);
    REQUIRE(replica.truncate(*replica.log, 30).error().code == Errc::malformed);
    REQUIRE(replica.log->log_end_offset() == kEnd);
    REQUIRE(replica.failures.empty());
    Replica leader;
    REQUIRE(leader.truncate(*leader.log, 30));
    REQUIRE(replica.repair_from(leader));
    REQUIRE(replica.log->log_end_offset() == 30);
    REQUIRE(replica.file_of(20) == leader.file_of(20));
}

TEST_CASE("Compaction leaves a damaged segment as it is", "[damage]") {
    Replica replica;
    replica.config.cleanup_compact = true;
    replica.log->set_config(replica.config);
    const Harm how = any_harm();
    replica.harm(30, how);
    CAPTURE(how);
    const Bytes before = replica.file_of(20);
    std::optional<Errc> error;
    broker::log::compact(replica.log->parts(), compaction_plan_of(replica.log->parts()),
                         {.lane = replica.disk.new_lane(),
                          .key_memory_bytes = 1 << 20,
                          .load_factor = 0.9,
                          .piece_bytes = 4096,
                          .pause = [](std::uint64_t) { return Duration{}; },
                          .then = [&](const auto& report) { error = report.error().code; }});
    replica.settle();
    REQUIRE(error == Errc::malformed);
    REQUIRE(replica.file_of(20) == before);
    REQUIRE(replica.log->damage().at(0).position == replica.position_of(30));
    REQUIRE(replica.failures.empty());
}

TEST_CASE("A repair restores the bytes of a segment", "[damage]") {
    const Harm how = any_harm();
    const std::int64_t offset = GENERATE(20, 30, 39, 45, 49);
    CAPTURE(how, offset);
    Replica replica;
    Replica other;
    replica.harm(offset, how);
    REQUIRE(replica.consume(0) == offset);
    REQUIRE(replica.repair_from(other));
    REQUIRE(replica.file_of(offset) == other.file_of(offset));
    REQUIRE(replica.log->damage().empty());
    REQUIRE(replica.consume(0, 300) == kEnd);
    REQUIRE(append(*replica.log, make_batch()).ok());
}

TEST_CASE("Two replicas that are damaged at different places repair each other", "[damage]") {
    Replica first;
    Replica second;
    first.harm(21, Harm::zeros);
    first.harm(37, Harm::record);
    second.harm(29, Harm::garbage);
    REQUIRE(first.consume(0) == 21);
    REQUIRE(second.consume(0) == 29);
    REQUIRE(first.repair_from(second));
    REQUIRE(second.repair_from(first));
    REQUIRE(first.consume(0) == kEnd);
    REQUIRE(second.consume(0) == kEnd);
}

TEST_CASE("A repair that cannot be completed changes nothing", "[damage]") {
    Replica replica;
    Replica other;
    for (const std::int64_t offset : {24, 25, 26, 27}) {
        replica.harm(offset, Harm::zeros);
    }
    REQUIRE(replica.consume(0) == 24);
    const Bytes before = replica.file_of(20);
    std::function<Result<Bytes>(std::int64_t)> later;
    SECTION("the other replica dies") {
        later = [](std::int64_t) { return fail(Errc::connection_lost, "it is gone"); };
    }
    SECTION("it is damaged at the same place") {
        other.harm(26, Harm::zeros);
        later = [&](std::int64_t offset) { return other.serve(offset); };
    }
    SECTION("it has a gap there") {
        later = [&](std::int64_t offset) { return other.serve(offset + 1); };
    }
    SECTION("it has the records of another leader") {
        later = [&](std::int64_t offset) {
            Bytes batch = make_batch({}, {}, offset);
            kafka::set_partition_leader_epoch(batch, kafka::LeaderEpoch(7));
            return batch;
        };
    }
    REQUIRE_FALSE(replica.repair(
        [&](std::int64_t offset) { return offset == 24 ? other.serve(offset) : later(offset); }));
    REQUIRE(replica.file_of(20) == before);
    REQUIRE_FALSE(replica.files.exists(Replica::path_of(20) + std::string(kCleanedSuffix)));
    REQUIRE(replica.log->damage().size() == 1);
    REQUIRE(replica.failures.empty());
}

TEST_CASE("A compacted log is repaired from a replica that has compacted more", "[damage]") {
    Replica replica;
    Replica other;
    replica.config.cleanup_compact = true;
    replica.log->set_config(replica.config);
    replica.harm(30, Harm::zeros);
    REQUIRE(replica.consume(0) == 30);
    REQUIRE(replica.repair(
        [&](std::int64_t offset) { return other.serve(std::max<std::int64_t>(offset, 39)); }));
    REQUIRE(replica.file_of(20).size() == 19 * replica.size);
    REQUIRE(Reader(*replica.log).read_verified({30, kEnd, 1 << 20})->base_offset == 31);
}

TEST_CASE("A batch whose offset has risen into damaged offsets is replaced too", "[damage]") {
    Replica replica;
    Replica other;
    replica.harm(36, Harm::higher_offset);
    for (const std::int64_t offset : {37, 38, 39}) {
        replica.harm(offset, Harm::zeros);
    }
    REQUIRE_FALSE(replica.serve(39));
    REQUIRE(replica.repair_from(other));
    REQUIRE(replica.file_of(20) == other.file_of(20));
}

}  // namespace log_damage_test
