#include "broker/log/directory/journal_replay.h"

#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "broker/log/format/batch_header.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "lib/base/properties.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/wire/crc32c.h"
#include "tests/support/written_journal.h"
#include "tests/unit/broker/log/fixture.h"

namespace millrace::broker::log::journal_replay_test {

namespace {

using millrace::testing::MemoryFileSystem;
using millrace::testing::WrittenJournal;

constexpr std::string_view kMeta = "#\nbroker.id=1\nversion=0\ncluster.id=c\n";
constexpr std::size_t kInBody = journal::kFrameHeaderBytes + 2;

std::string segment_path(std::int32_t partition, std::int64_t base = 0) {
    return "/logs/t-" + std::to_string(partition) + "/" + segment_file_name(base, kLogSuffix);
}

journal::Entry bytes_at(std::int32_t partition, std::uint64_t position, std::string_view text,
                        std::int64_t base = 0) {
    return {.topic = "t",
            .partition = partition,
            .segment_base = base,
            .position = position,
            .bytes = as_bytes(text)};
}

journal::Entry forget(std::int32_t partition) {
    return {.kind = journal::EntryKind::forget, .topic = "t", .partition = partition};
}

// A log directory with the empty partitions t-0 and t-1, and a journal.
struct Crashed {
    explicit Crashed(MemoryFileSystem& on) : files(on), written(with_logs(on), "/logs") {}

    static MemoryFileSystem& with_logs(MemoryFileSystem& on) {
        on.put("/logs/meta.properties", as_bytes(kMeta));
        on.put(segment_path(0), {});
        on.put(segment_path(1), {});
        return on;
    }

    // The result is on the disk, and the directory is Kafka's again.
    JournalReplay replay() {
        const auto replayed = replay_journal(files, "/logs", ReplayMode::apply);
        REQUIRE(replayed);
        files.crash();
        REQUIRE_FALSE(journal::find_journal(files, "/logs")->any());
        return *replayed;
    }
    std::string text(const std::string& path) const { return to_text(files.contents(path)); }
    std::string suspects() const {
        std::string names;
        const auto stored =
            read_offset_checkpoint(files, "/logs/" + std::string(kSuspectFile)).value();
        for (const auto& [partition, offset] : stored.value_or(OffsetCheckpoint{})) {
            names += partition.to_string() + " ";
        }
        return names;
    }
    std::string set_aside() const {
        std::string bytes;
        const auto entries = files.list("/logs");
        for (const auto& entry : *entries) {
            if (is_stray_folder(entry.name)) {
                const std::string folder = "/logs/" + entry.name;
                bytes += text(folder + "/" + files.list(folder)->at(0).name);
            }
        }
        return bytes;
    }

    MemoryFileSystem& files;
    WrittenJournal written;
};

// Runs `work` until its change number `count` fails. Returns false if it has fewer changes.
bool is_interrupted(MemoryFileSystem& files, int count, const std::function<bool()>& work) {
    files.set_fault([&count](std::string_view, const std::string&) -> std::optional<Error> {
        return --count < 0 ? std::optional(Error{Errc::io_error, "crashed"}) : std::nullopt;
    });
    const bool is_done = work();
    files.set_fault(nullptr);
    return !is_done;
}

TEST_CASE("Replay writes the entries into their segments and restores meta.properties") {
    MemoryFileSystem files;
    Crashed crashed(files);
    files.put(segment_path(1), as_bytes("synced?????"));
    files.put(segment_path(1, 7), {});
    crashed.written.write({bytes_at(0, 0, "one"), bytes_at(1, 6, "other")});
    crashed.written.add_file(1, 2);
    crashed.written.write({bytes_at(0, 3, "two"), bytes_at(1, 0, "rolled", 7)});

    const auto planned = replay_journal(files, "/logs", ReplayMode::dry_run);
    REQUIRE(planned->bytes == 17);
    REQUIRE(planned->faults.empty());
    REQUIRE(crashed.text(segment_path(0)).empty());

    const JournalReplay replay = crashed.replay();
    REQUIRE(replay.bytes == 17);
    REQUIRE(replay.faults.empty());
    REQUIRE(crashed.text(segment_path(0)) == "onetwo");
    REQUIRE(crashed.text(segment_path(1)) == "syncedother");
    REQUIRE(crashed.text(segment_path(1, 7)) == "rolled");
    REQUIRE(crashed.text("/logs/meta.properties") == kMeta);
    REQUIRE(crashed.suspects().empty());
    REQUIRE_FALSE(crashed.replay().has_journal);
}

TEST_CASE("Replay leaves records alone that bypassed the journal or followed a cut") {
    MemoryFileSystem files;
    Crashed crashed(files);
    crashed.written.write({bytes_at(0, 0, "cut away"), bytes_at(1, 0, "small")});
    crashed.written.write(
        {forget(0), bytes_at(0, 3, "cut again"), forget(0), bytes_at(0, 3, "er")});
    files.put(segment_path(0), as_bytes("new"));
    files.put(segment_path(1), as_bytes("small and large"));
    REQUIRE(crashed.replay().faults.empty());
    REQUIRE(crashed.text(segment_path(0)) == "newer");
    REQUIRE(crashed.text(segment_path(1)) == "small and large");
}

TEST_CASE("Replay goes from the tail to the newest frame of a journal that has wrapped") {
    MemoryFileSystem files;
    Crashed crashed(files);
    constexpr std::string_view kLetters = "abcdefghijk";
    for (std::size_t at = 0; at < kLetters.size(); ++at) {
        crashed.written.write({bytes_at(0, at, kLetters.substr(at, 1))}, at < 6 ? 1 : 8);
    }
    files.put(segment_path(0), as_bytes("SYNCED"));
    REQUIRE(crashed.replay().faults.empty());
    REQUIRE(crashed.text(segment_path(0)) == "SYNCEDghijk");
}

TEST_CASE("A torn last frame of the journal is no fault") {
    MemoryFileSystem files;
    Crashed crashed(files);
    crashed.written.write({bytes_at(0, 0, "one")});
    crashed.written.flip_byte(crashed.written.write({bytes_at(0, 3, "torn")}) +
                              GENERATE(std::size_t{10}, kInBody));
    REQUIRE(crashed.replay().faults.empty());
    REQUIRE(crashed.text(segment_path(0)) == "one");
    REQUIRE(crashed.suspects().empty());
}

TEST_CASE("Damage before the last frame of the journal makes every log suspect") {
    MemoryFileSystem files;
    Crashed crashed(files);
    crashed.written.write({bytes_at(0, 0, "one"), bytes_at(1, 0, "old")});
    const std::size_t damaged = crashed.written.write({bytes_at(0, 3, "two"), forget(1)});
    const std::size_t last = crashed.written.write({bytes_at(0, 6, "three")});
    crashed.written.flip_byte(damaged + GENERATE(std::size_t{10}, kInBody));
    const bool is_last_torn = GENERATE(false, true);
    if (is_last_torn) {
        crashed.written.flip_byte(last + kInBody);
    }
    files.put(segment_path(1), as_bytes("new"));
    const Bytes stored = files.contents(crashed.written.path());
    REQUIRE(crashed.replay().faults.at(0).contains("1 of the frames 1 to 4"));
    REQUIRE(crashed.suspects() == "t-0 t-1 ");
    REQUIRE(crashed.text(segment_path(0)) == "one");
    REQUIRE(crashed.text(segment_path(1)) == "new");
    REQUIRE(crashed.set_aside() == (is_last_torn ? "old" : "threeold"));
    REQUIRE(files.contents("/logs/millrace.damaged.journal.1") == stored);
}

TEST_CASE("A journal that has lost the entry of a cut does not extend a closed segment") {
    MemoryFileSystem files;
    Crashed crashed(files);
    const Bytes kept = testing::make_batch();
    const Bytes cut = testing::make_batch({}, {}, 1);
    crashed.written.write({bytes_at(0, kept.size(), as_text(cut))});
    crashed.written.flip_byte(crashed.written.write({forget(0)}) + kInBody);
    crashed.written.write({});
    files.put(segment_path(0), kept);
    files.put(segment_path(0, 1), testing::make_batch({.records = 2}, {}, 1));
    crashed.replay();
    REQUIRE(files.contents(segment_path(0)) == kept);
    REQUIRE(crashed.set_aside() == as_text(cut));
}

TEST_CASE("No part of a damaged journal is replayed after an interruption") {
    bool was_interrupted = true;
    for (int count = 0; was_interrupted; ++count) {
        MemoryFileSystem files;
        Crashed crashed(files);
        crashed.written.add_file(1, 2);
        crashed.written.write({bytes_at(0, 0, "cut")});
        crashed.written.add_file(0, 2);  // its earlier frames are lost
        crashed.written.write({forget(0)});
        was_interrupted = is_interrupted(files, count, [&] {
            return replay_journal(files, "/logs", ReplayMode::apply).has_value();
        });
        crashed.replay();
        REQUIRE(crashed.text(segment_path(0)).empty());
        REQUIRE(crashed.suspects() == "t-0 t-1 ");
    }
}

TEST_CASE("A journal that is missing, cut or foreign makes every log suspect") {
    MemoryFileSystem files;
    Crashed crashed(files);
    crashed.written.write({bytes_at(0, 0, "one")});
    const std::string path = crashed.written.path();
    std::string reason = "is missing";
    SECTION("no folder") {
        REQUIRE(files.remove_tree(runtime::parent_of(path)));
    }
    SECTION("no first file") {
        REQUIRE(files.remove(path));
    }
    SECTION("neither the first file nor the mark") {
        crashed.written.add_file(1, 1);
        REQUIRE(files.remove(path));
        const std::string meta = journal::without_mark(crashed.text("/logs/meta.properties"));
        files.put("/logs/meta.properties", as_bytes(meta));
    }
    SECTION("no last file") {
        crashed.written.add_file(1, 1);
        REQUIRE(files.remove(crashed.written.path(1)));
    }
    SECTION("zeros") {
        Bytes bytes = files.contents(path);
        std::fill(bytes.begin() + journal::kBlockBytes, bytes.end(), std::byte{});
        files.put(path, bytes);
        reason = "none of its frames";
    }
    SECTION("cut") {
        files.put(path, BytesView(files.contents(path)).first(journal::kBlockBytes));
        reason = "has 4096 of its";
    }
    SECTION("damaged header") {
        crashed.written.flip_byte(9);
        reason = "damaged header";
    }
    SECTION("foreign") {
        crashed.written.add_file(0, 1, WrittenJournal::kId + 1);
        reason = "another journal";
    }
    const std::string fault = crashed.replay().faults.at(0);
    REQUIRE(fault.contains(reason));
    REQUIRE(fault.contains("is kept as") == files.exists("/logs/millrace.damaged.journal.1"));
    REQUIRE(crashed.suspects() == "t-0 t-1 ");
}

TEST_CASE("A journal of a later version is refused, and stays") {
    MemoryFileSystem files;
    Crashed crashed(files);
    Bytes bytes = files.contents(crashed.written.path());
    constexpr std::size_t kChecksumAt = 32;
    bytes.at(11) = std::byte{2};
    const std::uint32_t checksum = wire::crc32c(BytesView(bytes).first(kChecksumAt));
    for (std::size_t i = 0; i < 4; ++i) {
        bytes.at(kChecksumAt + i) = static_cast<std::byte>(checksum >> (24 - 8 * i));
    }
    files.put(crashed.written.path(), bytes);
    const auto replay = replay_journal(files, "/logs", ReplayMode::apply);
    REQUIRE(replay.error().code == Errc::unsupported);
    REQUIRE(replay.error().message.contains("millrace recover"));
    REQUIRE(journal::find_journal(files, "/logs")->marked_id == WrittenJournal::kId);
    REQUIRE(files.contents(crashed.written.path()) == bytes);
}

TEST_CASE("A journal whose mark was removed overwrites nothing that came later") {
    MemoryFileSystem files;
    Crashed crashed(files);
    crashed.written.write({bytes_at(0, 0, "one"), bytes_at(1, 0, "old")});
    std::string meta = crashed.text("/logs/meta.properties");
    meta.erase(meta.find(GENERATE("# Do not edit", "version=00")));
    files.put("/logs/meta.properties", as_bytes(meta));
    files.put(segment_path(0), as_bytes(std::string_view("o\0", 2)));
    files.put(segment_path(1), as_bytes("new"));
    files.put("/logs/.kafka_cleanshutdown", {});
    REQUIRE(crashed.replay().faults.size() == 1);
    REQUIRE(crashed.text(segment_path(0)) == "one");
    REQUIRE(crashed.text(segment_path(1)) == "new");
    REQUIRE(crashed.set_aside() == "old");
    REQUIRE(crashed.suspects() == "t-1 ");
    REQUIRE_FALSE(files.exists("/logs/.kafka_cleanshutdown"));
}

TEST_CASE("Records of the journal that do not fit into their log are set aside") {
    MemoryFileSystem files;
    Crashed crashed(files);
    journal::Entry entry = bytes_at(1, 0, "kept");
    SECTION("the directory was moved") {
        REQUIRE(files.remove_tree("/logs/t-1"));
    }
    SECTION("the last segment is gone") {
        entry.segment_base = 5;
    }
    SECTION("the segment is too short") {
        entry.position = 1;
    }
    SECTION("the directory is that of another topic") {
        Random random(1);
        entry.topic_id = kafka::Uuid::make(random);
        files.put("/logs/t-1/partition.metadata",
                  as_bytes(encode_partition_metadata(kafka::Uuid::make(random))));
    }
    crashed.written.write({bytes_at(0, 0, "one"), entry});
    REQUIRE(crashed.replay().faults.size() == 1);
    REQUIRE(crashed.text(segment_path(0)) == "one");
    REQUIRE(crashed.set_aside() == "kept");
    REQUIRE(crashed.suspects() == "t-1 ");
}

Bytes joined(const std::vector<Bytes>& batches) {
    Bytes all;
    for (const Bytes& batch : batches) {
        all.insert(all.end(), batch.begin(), batch.end());
    }
    return all;
}

TEST_CASE("An intact journal changes no intact batch of a partition that was replaced") {
    MemoryFileSystem files;
    Crashed crashed(files);
    const Bytes first = testing::make_batch();
    const Bytes stale = testing::make_batch({.timestamp = 1}, {}, 1);
    Bytes copied = joined({first, testing::make_batch({.timestamp = 2}, {}, 1)});
    SECTION("another batch is at the position") {}
    SECTION("only the leader epoch differs") {
        copied = joined({first, stale});
        copied[first.size() + kMagicPosition - 1] ^= std::byte{1};
    }
    SECTION("the position is inside a batch, whose value is zeros") {
        kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
        const Bytes zeros(1000);
        builder.add({.timestamp = 1, .value = zeros});
        copied = builder.build();
    }
    SECTION("damage lies before the other batch") {
        copied[kMagicPosition] = std::byte{9};
    }
    SECTION("the next segment has those offsets") {
        copied = first;
        files.put(segment_path(0, 1), testing::make_batch({}, {}, 1));
    }
    files.put(segment_path(0), copied);
    crashed.written.write({bytes_at(0, first.size(), as_text(stale))});
    REQUIRE(replay_journal(files, "/logs", ReplayMode::dry_run)->faults.size() == 1);
    REQUIRE(crashed.replay().faults.size() == 1);
    REQUIRE(files.contents(segment_path(0)) == copied);
    REQUIRE(crashed.set_aside() == as_text(stale));
    REQUIRE(crashed.suspects() == "t-0 ");
}

TEST_CASE("Replay mends a write that is torn at any byte") {
    const Bytes batches = joined({testing::make_batch({}, {}, 1), testing::make_batch({}, {}, 2)});
    const bool is_start_lost = GENERATE(false, true);
    for (std::size_t edge = 0; edge < batches.size(); ++edge) {
        MemoryFileSystem files;
        Crashed crashed(files);
        Bytes torn = batches;
        std::ranges::fill(
            is_start_lost ? std::span(torn).first(edge) : std::span(torn).subspan(edge),
            std::byte{});
        files.put(segment_path(0), torn);
        crashed.written.write({bytes_at(0, 0, as_text(batches))});
        REQUIRE(crashed.replay().faults.empty());
        REQUIRE(files.contents(segment_path(0)) == batches);
    }
}

TEST_CASE("A replay that lacks room removes leftovers, and leaves no partial copy") {
    MemoryFileSystem files;
    Crashed crashed(files);
    crashed.written.write({bytes_at(0, 9, "misfit"), bytes_at(1, 0, "one")});
    const std::string leftover = GENERATE(
        as<std::string>{}, "t-2.0123456789abcdef0123456789abcdef-delete/x",
        "t-0.0123456789abcdef0123456789abcdef-future/x", "t-1/00000000000000000007.log.deleted",
        "t-0/00000000000000000000.log.cleaned", std::string(journal::kFolderName) + "/next",
        "t-3.0123456789abcdef0123456789abcdef-future/needed");
    files.put("/logs/" + leftover, Bytes(100));
    files.set_fault([&](std::string_view, const std::string& path) {
        return path == segment_path(1) && files.exists("/logs/" + leftover)
                   ? std::optional(Error{Errc::disk_full, "full"})
                   : std::nullopt;
    });
    const bool is_needed = leftover.ends_with("needed");
    REQUIRE(replay_journal(files, "/logs", ReplayMode::apply).has_value() == !is_needed);
    REQUIRE(crashed.text(segment_path(1)) == (is_needed ? "" : "one"));
    REQUIRE(crashed.set_aside() == (is_needed ? "" : "misfit"));
}

TEST_CASE("Replay does not bring back a segment that retention has deleted") {
    MemoryFileSystem files;
    Crashed crashed(files);
    crashed.written.write({bytes_at(0, 0, "expired"), bytes_at(0, 0, "one", 5)});
    REQUIRE(files.rename(segment_path(0), segment_path(0, 5)));
    REQUIRE(files.sync_directory("/logs/t-0"));
    REQUIRE(crashed.replay().faults.empty());
    REQUIRE_FALSE(files.exists(segment_path(0)));
    REQUIRE(crashed.text(segment_path(0, 5)) == "one");
}

TEST_CASE("A replay may be interrupted twice at any step, and the result is the same") {
    const bool is_damaged = GENERATE(false, true);
    bool was_interrupted = true;
    for (int first = 0; was_interrupted; ++first) {
        for (int second = 0; second < 20; ++second) {
            MemoryFileSystem files;
            Crashed crashed(files);
            crashed.written.write({bytes_at(0, 0, "one"), bytes_at(1, 9, "misfit")});
            crashed.written.add_file(1, 2);
            if (is_damaged) {
                crashed.written.flip_byte(crashed.written.write({}));
            }
            crashed.written.write({bytes_at(0, 3, "two")});
            const auto replay = [&] {
                return replay_journal(files, "/logs", ReplayMode::apply).has_value();
            };
            was_interrupted = is_interrupted(files, first, replay);  // as by a kill
            is_interrupted(files, second, replay);
            files.crash();
            INFO(first << " " << second);
            REQUIRE((journal::find_journal(files, "/logs")->has_mark ||
                     crashed.text(segment_path(0)) == "onetwo"));
            crashed.replay();
            REQUIRE(crashed.text(segment_path(0)) == "onetwo");
            REQUIRE(crashed.set_aside() == "misfit");
            REQUIRE(crashed.suspects() == (is_damaged ? "t-0 t-1 " : "t-1 "));
        }
    }
}

TEST_CASE("A crash while the journal is prepared is no fault") {
    bool was_interrupted = true;
    for (int count = 0; was_interrupted; ++count) {
        MemoryFileSystem files;
        Crashed::with_logs(files);
        was_interrupted = is_interrupted(
            files, count, [&] { return journal::prepare_journal(files, "/logs", 7).has_value(); });
        files.crash();
        REQUIRE(replay_journal(files, "/logs", ReplayMode::apply)->faults.empty());
        REQUIRE(to_text(files.contents("/logs/meta.properties")) == kMeta);
        REQUIRE_FALSE(journal::find_journal(files, "/logs")->any());
    }
}

TEST_CASE("The mark hides nothing from this release, and gives others values that they refuse") {
    MemoryFileSystem files;
    const Crashed crashed(files);
    const std::string text = crashed.text("/logs/meta.properties");
    REQUIRE(decode_meta_properties(text)->cluster_id == "c");
    const auto properties = parse_properties(text);
    const auto version = std::ranges::find(*properties, "version", &Property::key);
    REQUIRE(version->value == "00");
    const auto cluster_id = std::ranges::find(*properties, "cluster.id", &Property::key);
    REQUIRE(cluster_id->value.contains("millrace recover"));
}

TEST_CASE("Lines of meta.properties that follow the mark are read, and stay when it is removed") {
    MemoryFileSystem files;
    Crashed crashed(files);
    const std::string marked = crashed.text("/logs/meta.properties");
    const std::string original(journal::without_mark(marked));
    const std::string edited = marked.substr(original.size()) + original + "directory.id=d\n";
    files.put("/logs/meta.properties", as_bytes(edited));
    REQUIRE(decode_meta_properties(edited)->cluster_id == "c");
    REQUIRE(crashed.replay().has_journal);
    REQUIRE(crashed.text("/logs/meta.properties") == original + "directory.id=d\n");
}

TEST_CASE("A log directory is opened with the records of its journal") {
    testing::World world;
    Crashed crashed(world.files);
    const Bytes batch = testing::make_batch({.records = 3});
    crashed.written.write({bytes_at(0, 0, as_text(batch))});
    const bool is_lost = GENERATE(false, true);
    if (is_lost) {
        REQUIRE(world.files.remove(crashed.written.path()));
    }
    LogDirectoryOptions options;
    options.path = "/logs";
    options.config_of = [](const std::string&) { return LogConfig{}; };
    const auto directory = LogDirectory::open(world.runtime, options);
    REQUIRE(directory);
    REQUIRE((*directory)->find(broker::log::testing::partition_of("t"))->log_end_offset() ==
            (is_lost ? 0 : 3));
    REQUIRE((*directory)->find(broker::log::testing::partition_of("t"))->is_suspect() == is_lost);
}

TEST_CASE("A file of suspects that cannot be parsed makes every log suspect") {
    testing::World world;
    Crashed crashed(world.files);
    const std::string path = "/logs/" + std::string(kSuspectFile);
    world.files.put(path, as_bytes(GENERATE(as<std::string_view>{}, "", "garbage\n")));
    if (GENERATE(false, true)) {  // the replay adds one suspect first
        crashed.written.write({bytes_at(1, 9, "misfit")});
    }
    LogDirectoryOptions options;
    options.path = "/logs";
    options.config_of = [](const std::string&) { return LogConfig{}; };
    const auto directory = LogDirectory::open(world.runtime, options);
    REQUIRE(directory);
    REQUIRE((*directory)->find(broker::log::testing::partition_of("t"))->is_suspect());
    REQUIRE(crashed.suspects() == "t-0 t-1 ");
}

struct ScratchDirectory {
    ScratchDirectory() { REQUIRE(::mkdtemp(path.data()) != nullptr); }
    ~ScratchDirectory() { (void)runtime::make_posix_file_system()->remove_tree(path); }

    std::string path = std::filesystem::temp_directory_path() / "millrace-replay-XXXXXX";
};

TEST_CASE("A file of suspects that cannot be read makes every log suspect") {
    const ScratchDirectory scratch;
    const auto files = runtime::make_posix_file_system();
    REQUIRE(files->make_directories(scratch.path + "/t-0"));
    REQUIRE(read_suspects(*files, scratch.path)->partitions.empty());
    // Not even root can read a directory as a file.
    REQUIRE(files->make_directories(runtime::join_path(scratch.path, kSuspectFile)));
    const auto stored = read_suspects(*files, scratch.path);
    REQUIRE(stored);
    REQUIRE(stored->partitions.contains(broker::log::testing::partition_of("t")));
}

TEST_CASE("A replay on a full disk says what may be deleted, and can be repeated") {
    MemoryFileSystem files;
    Crashed crashed(files);
    crashed.written.write({bytes_at(0, 0, "one")});
    files.set_fault([](std::string_view, const std::string& path) {
        return path == segment_path(0) ? std::optional(Error{Errc::disk_full, "full"})
                                       : std::nullopt;
    });
    const auto replay = replay_journal(files, "/logs", ReplayMode::apply);
    files.set_fault(nullptr);
    REQUIRE_FALSE(replay);
    REQUIRE(replay.error().code == Errc::disk_full);
    REQUIRE(replay.error().message.contains("whole directory of a partition"));
    REQUIRE(replay.error().message.contains("Never delete single segments"));
    REQUIRE(crashed.replay().faults.empty());
    REQUIRE(crashed.text(segment_path(0)) == "one");
}

TEST_CASE("What a replay creates has the owner and mode of the broker's files") {
    MemoryFileSystem memory;
    Crashed crashed(memory);
    crashed.written.write({bytes_at(0, 0, "misfit")});
    const ScratchDirectory scratch;
    const std::string& root = scratch.path;
    const auto files = runtime::make_posix_file_system();
    REQUIRE(files->make_directories(runtime::parent_of(journal::journal_path(root))));
    REQUIRE(
        files->replace_file(journal::journal_path(root), memory.contents(crashed.written.path())));
    const uid_t owner = ::geteuid() == 0 ? 4321 : ::geteuid();
    const auto give_away = [owner](const std::string& path, mode_t mode) {
        REQUIRE(::chown(path.c_str(), owner, static_cast<gid_t>(-1)) == 0);
        REQUIRE(::chmod(path.c_str(), mode) == 0);
    };
    give_away(root, 0730);
    const bool has_meta = GENERATE(true, false);
    if (has_meta) {
        REQUIRE(files->replace_file(root + "/meta.properties",
                                    memory.contents("/logs/meta.properties")));
        give_away(root + "/meta.properties", 0604);
    }
    REQUIRE(replay_journal(*files, root, ReplayMode::apply));
    const mode_t file_mode = has_meta ? 0604 : 0620;
    int count = 0;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(root)) {
        INFO(entry.path());
        struct stat found{};
        REQUIRE(::stat(entry.path().c_str(), &found) == 0);
        REQUIRE(found.st_uid == owner);
        REQUIRE((found.st_mode & ACCESSPERMS) == (entry.is_directory() ? 0730 : file_mode));
        ++count;
    }
    REQUIRE(count == (has_meta ? 4 : 3));  // with the suspects, the stray directory and its segment
}

}  // namespace

}  // namespace millrace::broker::log::journal_replay_test
