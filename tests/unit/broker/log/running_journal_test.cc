// Logs of a directory with a journal, and what a crash leaves of them.
#include <numeric>

#include "broker/journal/journal_directory.h"
#include "broker/log/directory/log_directory.h"
#include "tests/unit/broker/log/fixture.h"

namespace running_journal_test {

using namespace millrace;
using namespace millrace::broker;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

enum class Crash { process, power };

struct SmallDisk : millrace::testing::MemoryFileSystem {
    std::uint64_t free = 1 << 30;
    Result<std::uint64_t> free_bytes(const std::string& /*path*/) override { return free; }
};

// What a crash ends.
struct Process {
    explicit Process(runtime::FileSystem& files) : runtime{loop, network, files, disk} {}

    millrace::testing::ManualLoop loop;
    millrace::testing::ManualDiskPool disk{loop};
    NoNetwork network;
    runtime::Runtime runtime;
    std::unique_ptr<LogDirectory> directory;
};

struct Broker {
    explicit Broker(std::int32_t count, std::uint64_t journal_bytes = 256 << 10,
                    const LogConfig& config = {})
        : partitions(count) {
        options.path = "/logs";
        options.config_of = [config](const std::string&) { return config; };
        options.journal = {.is_enabled = true, .bytes_max = journal_bytes, .activation = 0ms};
        start();
        for (std::int32_t partition = 0; partition < count; ++partition) {
            REQUIRE(directory().create({"t", kafka::PartitionId(partition)},
                                       kafka::Uuid{{std::byte{1}}}));
        }
        settle();
    }

    void start() {
        process = std::make_unique<Process>(files);
        process->directory = LogDirectory::open(process->runtime, options).value();
    }
    void crash(Crash kind) {
        process.reset();
        files.set_fault(nullptr);
        if (kind == Crash::power) {
            files.crash();
        }
        start();
    }
    LogDirectory& directory() const { return *process->directory; }
    PartitionLog& log(std::int32_t partition) const {
        return *directory().find({"t", kafka::PartitionId(partition)});
    }
    journal::Figures figures() const { return directory().journal_figures(); }
    bool has_journal() { return journal::find_journal(files, "/logs")->any(); }
    void settle() const { process->disk.run_until_idle(); }
    void run(Duration time) const {
        for (; time > 0ms; time -= 100ms) {
            process->loop.advance(100ms);
            settle();
        }
    }

    // Each batch has one record and differs from all others. Returns it as the log has it.
    Bytes produce(std::int32_t partition, std::size_t value_bytes = 100) {
        PartitionLog& to = log(partition);
        const Content content{.timestamp = ++stamp, .value_bytes = value_bytes};
        Bytes batch = make_batch(content, {}, to.log_end_offset());
        REQUIRE(to.append_as_follower(batch, 0).ok());
        to.durability().make_durable_soon();
        return batch;
    }
    void round(std::size_t value_bytes = 100) {
        for (std::int32_t partition = 0; partition < partitions; ++partition) {
            produce(partition, value_bytes);
        }
        settle();
        for (std::int32_t partition = 0; partition < partitions; ++partition) {
            REQUIRE(log(partition).durability().durable_end() == log(partition).log_end_offset());
        }
        directory().invariants();
    }
    // The first round creates the journal, and the second one is in it only.
    void fill_journal() {
        round();
        round();
        REQUIRE(log(0).durability().synced_end() < log(0).durability().durable_end());
    }
    std::string stored(std::int32_t partition) {
        const std::string folder = "/logs/t-" + std::to_string(partition);
        std::string text;
        for (const auto& entry : std::vector(files.list(folder).value())) {
            text += entry.name.ends_with(".log")
                        ? to_text(files.contents(folder + "/" + entry.name))
                        : "";
        }
        return text;
    }

    SmallDisk files;
    LogDirectoryOptions options;
    std::int32_t partitions;
    std::int64_t stamp = 1000;
    std::unique_ptr<Process> process;
};

// What one log may hold after a crash.
struct History {
    std::vector<std::string> batches;
    std::vector<std::string> before_cuts;  // a cut counts only once something later is durable
    std::int64_t durable_end = 0;

    std::string text(std::int64_t end) const {
        return std::accumulate(batches.begin(), batches.begin() + end, std::string());
    }
    void observe(const PartitionLog& log) {
        REQUIRE_FALSE(log.failed());
        if (log.log_end_offset() < std::ssize(batches)) {
            cut(log.log_end_offset());
        }
        if (log.durability().durable_end() > durable_end) {
            before_cuts.clear();
            durable_end = log.durability().durable_end();
        }
    }
    void cut(std::int64_t end) {
        before_cuts.push_back(text(std::ssize(batches)));
        batches.resize(static_cast<std::size_t>(end));
        durable_end = std::min(durable_end, end);
    }
    bool allows(const std::string& stored) const {
        const auto continues = [&](const std::string& whole) { return whole.starts_with(stored); };
        return stored.starts_with(text(durable_end)) &&
               (continues(text(std::ssize(batches))) ||
                std::ranges::any_of(before_cuts, continues));
    }
};

}  // namespace

TEST_CASE("One journal write makes the appends of all logs durable", "[journal]") {
    Broker broker(20, 8 << 20);
    REQUIRE_FALSE(broker.has_journal());
    broker.fill_journal();
    const auto before = broker.files.calls();
    broker.round();
    REQUIRE(broker.files.calls().writes == before.writes + 1);
    REQUIRE(broker.files.calls().syncs == before.syncs + 1);
    broker.crash(GENERATE(Crash::process, Crash::power));
    REQUIRE(broker.log(0).log_end_offset() == 3);
    REQUIRE(broker.log(19).log_end_offset() == 3);
    REQUIRE_FALSE(broker.has_journal());
}

TEST_CASE("An empty frame confirms the last append 100 ms after it was written", "[journal]") {
    Broker broker(1, 8 << 20);
    broker.fill_journal();
    const auto frames_within = [&](Duration time) {
        const std::uint64_t before = broker.figures().writes;
        broker.process->loop.advance(time);
        broker.settle();
        return broker.figures().writes - before;
    };
    for (int i = 0; i < 5; ++i) {
        REQUIRE(frames_within(30ms) == 0);
        broker.round();
    }
    REQUIRE(frames_within(99ms) == 0);
    REQUIRE(frames_within(1ms) == 1);
    REQUIRE(frames_within(1s) == 0);
}

TEST_CASE("A few records reach their segment at once, and a long run takes one job for each",
          "[journal]") {
    Broker broker(1, 8 << 20);
    broker.fill_journal();
    broker.round();
    REQUIRE(broker.log(0).durability().written_end() == 3);
    while (broker.log(0).log_end_offset() < 300) {
        broker.round();
    }
    broker.run(5s);
    broker.produce(0);
    broker.process->loop.run_until_idle();
    REQUIRE(broker.process->disk.waiting() == 1);
    broker.run(300ms);
    REQUIRE(broker.log(0).durability().written_end() == 301);
    broker.run(10s);
    broker.round();
    REQUIRE(broker.log(0).durability().written_end() == 302);
}

TEST_CASE("The appends of a coordinator are durable at once, and share a write to their segment",
          "[journal]") {
    Broker broker(1, 8 << 20);
    broker.fill_journal();
    const TopicPartition id{"__consumer_offsets", kafka::PartitionId(0)};
    PartitionLog& log = **broker.directory().create(id, kafka::Uuid{{std::byte{2}}});
    broker.settle();
    for (std::int64_t end = 1; end <= 4; ++end) {
        REQUIRE(append(log, make_batch()).ok());
        log.durability().make_durable_soon();
        broker.settle();
        REQUIRE(log.durability().durable_end() == end);
    }
    REQUIRE(log.durability().written_end() == 1);
    SECTION("within a second") {
        broker.run(1s);
        REQUIRE(log.durability().written_end() == 4);
    }
    SECTION("or at the replay after a crash") {
        broker.crash(Crash::process);
        REQUIRE(broker.directory().find(id)->log_end_offset() == 4);
    }
}

TEST_CASE("Large appends bypass the journal, and do not create one", "[journal]") {
    Broker broker(1, 128 << 20);
    broker.round(70'000);
    broker.round(70'000);
    REQUIRE_FALSE(broker.has_journal());
    broker.fill_journal();
    const std::uint64_t appends = broker.figures().appends;
    broker.round(70'000);
    REQUIRE(broker.figures().appends == appends);
    broker.round();
    REQUIRE(broker.figures().appends == appends + 1);
    broker.crash(Crash::power);
    REQUIRE(broker.log(0).log_end_offset() == 6);
}

TEST_CASE("A journal grows to its limit, and checkpoints keep it from filling", "[journal]") {
    Broker broker(3);
    for (int round = 0; round < 200; ++round) {
        broker.round();
    }
    const journal::Figures figures = broker.figures();
    REQUIRE(figures.size_bytes == 256 << 10);
    REQUIRE(figures.appends == std::uint64_t{3} * 199);
    REQUIRE(figures.full == 0);
    REQUIRE((figures.checkpoint_syncs > 3 && figures.checkpoint_syncs < 40));
    broker.crash(Crash::power);
    REQUIRE(broker.log(2).log_end_offset() == 200);
}

TEST_CASE("A journal grows piece by piece between its frames", "[journal]") {
    Broker broker(1, 8 << 20);
    const std::string next = journal::next_path("/logs");
    while (!broker.files.exists(next)) {
        broker.round();
        REQUIRE(broker.figures().size_bytes == 2 << 20);
    }
    const std::size_t piece = journal::NewFile::kPieceBytes;
    REQUIRE(broker.files.contents(next).size() == piece);
    const std::int64_t end = broker.log(0).log_end_offset();
    SECTION("and a crash meanwhile loses nothing") {
        broker.crash(GENERATE(Crash::process, Crash::power));
        REQUIRE(broker.log(0).log_end_offset() == end);
        REQUIRE_FALSE(broker.has_journal());
    }
    SECTION("and goes on without frames") {
        broker.run(1s);
        REQUIRE(broker.figures().size_bytes == 3 << 20);
    }
    SECTION("and is done long before it is full") {
        for (int round = 0; round < 8; ++round) {
            broker.round();
        }
        REQUIRE(broker.files.contents(next).size() == 2 * piece);
        for (int round = 0; round < 16; ++round) {
            broker.round();
        }
        REQUIRE(broker.figures().size_bytes == 3 << 20);
    }
}

TEST_CASE("Under a light load, a checkpoint syncs one log at a time between frames", "[journal]") {
    Broker broker(10, 2 << 20);
    broker.round();
    for (std::int32_t step = 0; step < 1000; ++step) {
        const std::uint64_t before = broker.figures().checkpoint_syncs;
        broker.produce(step % 10);
        broker.settle();
        REQUIRE(broker.figures().checkpoint_syncs <= before + 1);
    }
    REQUIRE(broker.figures().checkpoint_syncs >= 20);
    REQUIRE(broker.figures().full == 0);
}

TEST_CASE("A full journal holds producers back until logs are synced", "[journal]") {
    Broker broker(1, journal::kBytesMin);
    broker.fill_journal();
    broker.process->disk.hold(broker.directory().threads().syncs);
    for (int round = 0; round < 8; ++round) {
        broker.produce(0);
        broker.settle();
    }
    REQUIRE(broker.figures().full > 0);
    REQUIRE(broker.log(0).durability().durable_end() < 6);
    broker.process->disk.release(broker.directory().threads().syncs);
    broker.settle();
    REQUIRE(broker.log(0).durability().durable_end() == 10);
    const std::uint64_t appends = broker.figures().appends;
    broker.round();
    REQUIRE(broker.figures().appends == appends + 1);
    broker.crash(Crash::power);
    REQUIRE(broker.log(0).log_end_offset() == 11);
}

TEST_CASE("An idle or closed log directory has no journal, and lacks nothing", "[journal]") {
    Broker broker(5);
    broker.fill_journal();
    const bool closes = GENERATE(true, false);
    if (closes) {
        broker.produce(0);
        std::optional<Status> closed;
        broker.directory().close_when_idle([&](const Status& status) { closed = status; });
        broker.settle();
        REQUIRE(closed.value());
    } else {
        broker.run(29s);
        REQUIRE(broker.has_journal());
        broker.run(2s);
        REQUIRE_FALSE(broker.has_journal());
        broker.fill_journal();
        broker.run(31s);
    }
    broker.process.reset();
    broker.files.crash();
    REQUIRE_FALSE(broker.has_journal());
    broker.start();
    REQUIRE(broker.directory().was_clean() == closes);
    REQUIRE(broker.log(0).log_end_offset() == (closes ? 3 : 4));
}

TEST_CASE("Without room for a journal the logs are synced one by one", "[journal]") {
    Broker broker(2);
    if (GENERATE(true, false)) {
        broker.files.free = 100 << 10;
        refresh_space(std::array{&broker.directory()}, [] {});
        broker.settle();
    } else {
        broker.files.set_fault([](std::string_view operation, const std::string& path) {
            return operation == "write" && path.ends_with("/next")
                       ? std::optional(Error{Errc::disk_full, "no space left"})
                       : std::nullopt;
        });
    }
    broker.round();
    broker.round();
    REQUIRE(broker.directory().online());
    REQUIRE(broker.log(0).durability().synced_end() == 2);
    REQUIRE_FALSE(broker.has_journal());
    broker.files.free = 1 << 30;
    refresh_space(std::array{&broker.directory()}, [] {});
    broker.files.set_fault(nullptr);
    broker.run(61s);
    broker.fill_journal();
}

TEST_CASE("After a failed enlargement, a lost first file of the journal is noticed", "[journal]") {
    Broker broker(1);
    broker.fill_journal();
    broker.files.set_fault([](std::string_view operation, const std::string& path) {
        return operation == "write" && (path.ends_with("/next") || path.ends_with("/unused"))
                   ? std::optional(Error{Errc::disk_full, "no space left"})
                   : std::nullopt;
    });
    for (int round = 0; round < 5; ++round) {
        broker.round();
    }
    REQUIRE(broker.figures().size_bytes == 64 << 10);
    REQUIRE(broker.files.remove(journal::journal_path("/logs")));
    broker.crash(Crash::process);
    REQUIRE(broker.log(0).is_suspect());
}

TEST_CASE("Log directories share the memory for appends that wait for a frame", "[journal]") {
    Broker broker(4, 128 << 20);
    broker.options.directories = 100;
    broker.crash(Crash::process);
    broker.fill_journal();
    const std::uint64_t appends = broker.figures().appends;
    broker.round(50'000);
    REQUIRE(broker.figures().appends == appends + 2);
}

TEST_CASE("A frame that finds no room is written again", "[journal][space]") {
    Broker broker(1);
    broker.fill_journal();
    broker.files.set_fault([](std::string_view operation, const std::string&) {
        return operation == "write" ? std::optional(Error{Errc::disk_full, "full"}) : std::nullopt;
    });
    broker.produce(0);
    broker.run(2s);
    REQUIRE(broker.log(0).durability().durable_end() == 2);
    broker.files.set_fault(nullptr);
    broker.run(200ms);
    REQUIRE(broker.log(0).durability().durable_end() == 3);
    broker.crash(Crash::power);
    REQUIRE(broker.log(0).log_end_offset() == 3);
}

TEST_CASE("A failed journal write or checkpoint takes the directory offline", "[journal]") {
    Broker broker(2);
    broker.fill_journal();
    const std::string failing = GENERATE("/journal", ".log");
    broker.files.set_fault([&](std::string_view operation, const std::string& path) {
        return operation == "sync" && path.contains(failing)
                   ? std::optional(Error{Errc::io_error, "the disk failed"})
                   : std::nullopt;
    });
    broker.produce(0);
    broker.run(31s);
    REQUIRE_FALSE(broker.directory().online());
    const std::int64_t acknowledged = broker.log(0).durability().durable_end();
    REQUIRE(acknowledged == (failing == ".log" ? 3 : 2));
    REQUIRE(broker.directory().close());
    REQUIRE(broker.has_journal());
    broker.crash(Crash::power);
    REQUIRE(broker.log(0).log_end_offset() == acknowledged);
}

TEST_CASE("Replay does not write into a log that was created again", "[journal]") {
    Broker broker(2);
    broker.fill_journal();
    broker.round();
    REQUIRE(broker.directory().remove(partition_of("t")));
    REQUIRE(broker.directory().create(partition_of("t"), kafka::Uuid{{std::byte{1}}}));
    const Bytes batch = broker.produce(0);
    broker.settle();
    broker.crash(GENERATE(Crash::process, Crash::power));
    REQUIRE(broker.stored(0) == to_text(batch));
    REQUIRE(broker.log(1).log_end_offset() == 3);
    REQUIRE_FALSE(broker.log(0).is_suspect());
}

TEST_CASE("A log that is set aside keeps the records that were in the journal only", "[journal]") {
    Broker broker(1);
    broker.fill_journal();
    REQUIRE(broker.directory().remove(partition_of("t"), "it belongs to another broker"));
    broker.settle();
    REQUIRE(broker.directory().online());
    broker.crash(Crash::process);
    std::size_t bytes = 0;
    for (const auto& entry : std::vector(broker.files.list("/logs").value())) {
        if (entry.name.ends_with("-stray")) {
            REQUIRE(std::exchange(
                        bytes,
                        broker.files.contents("/logs/" + entry.name + "/00000000000000000000.log")
                            .size()) == 0);
        }
    }
    REQUIRE(bytes == 2 * make_batch({.value_bytes = 100}).size());
}

TEST_CASE("A future log is never journaled", "[journal]") {
    Broker broker(1, 256 << 10, {.flush_messages = 1});
    broker.fill_journal();
    World elsewhere;
    const auto current =
        PartitionLog::open(elsewhere.context(), {"t", kafka::PartitionId(1)}, "/logs/t-1", {}, {});
    REQUIRE(broker.directory().create_future(**current));
    broker.settle();
    PartitionLog& future = *broker.directory().find_future({"t", kafka::PartitionId(1)});
    for (std::int64_t offset = 0; offset < 3; ++offset) {
        REQUIRE(future.append_as_follower(make_batch({}, {}, offset), 0).ok());
        broker.settle();
        REQUIRE(future.durability().synced_end() == offset + 1);
    }
}

TEST_CASE("A closed segment is compacted only when replay would not write to it", "[journal]") {
    Broker broker(1, 256 << 10, {.cleanup_delete = false, .cleanup_compact = true});
    broker.fill_journal();
    PartitionLog& log = broker.log(0);
    log.set_high_watermark(2);
    REQUIRE(roll(log));
    while (log.durability().synced_end() < 2) {
        broker.process->disk.run_one();
        broker.process->loop.run_until_idle();
    }
    REQUIRE(compaction_plan_of(log.parts()).end == 0);
    broker.settle();
    REQUIRE(compaction_plan_of(log.parts()).end == 2);
    broker::log::compact(log.parts(), compaction_plan_of(log.parts()),
                         {.lane = broker.process->disk.new_lane(),
                          .key_memory_bytes = 1 << 16,
                          .load_factor = 0.9,
                          .piece_bytes = 1 << 16,
                          .pause = [](std::uint64_t) { return Duration{}; },
                          .then = [](const auto& report) { REQUIRE(report); }});
    broker.settle();
    const std::string compacted = broker.stored(0);
    broker.crash(Crash::process);
    REQUIRE(broker.stored(0) == compacted);
    REQUIRE(compacted.size() == make_batch({.value_bytes = 100}).size());
}

TEST_CASE("A loss of power during a cut keeps the earlier records that were in the journal only",
          "[journal]") {
    const int steps = GENERATE(range(0, 12));
    CAPTURE(steps);
    Broker broker(1);
    broker.fill_journal();
    broker.round();
    broker.log(0).truncate_to(2, [](const Status&) {});
    for (int step = 0; step < steps; ++step) {
        broker.process->loop.run_until_idle();
        broker.process->disk.run_one();
    }
    broker.crash(Crash::power);
    REQUIRE(broker.log(0).log_end_offset() >= 2);
}

TEST_CASE("A crash at any point keeps what was durable, and brings nothing back that was cut",
          "[journal]") {
    const std::uint64_t seed = GENERATE(range(0U, 150U));
    CAPTURE(seed);
    Random random(seed);
    Broker broker(2, seed % 3 == 0 ? journal::kBytesMin : 128 << 10, {.segment_bytes = 12'000});
    broker.fill_journal();
    std::array<History, 2> histories;
    for (std::int32_t partition = 0; partition < 2; ++partition) {
        broker.log(partition).durability().sync_soon();
        broker.settle();
        const std::string first = broker.stored(partition);
        histories.at(static_cast<std::size_t>(partition)) = {
            {first.substr(0, first.size() / 2), first.substr(first.size() / 2)}, {}, 2};
    }
    for (std::uint64_t steps = 10 + random.below(200); steps > 0; --steps) {
        const auto partition = static_cast<std::int32_t>(random.below(2));
        History& history = histories.at(static_cast<std::size_t>(partition));
        PartitionLog& log = broker.log(partition);
        const std::uint64_t choice = random.below(20);
        if (choice < 5 && log.durability().is_settled() && !log.is_truncating()) {
            history.batches.push_back(to_text(broker.produce(partition, choice == 0 ? 4500 : 100)));
        } else if (choice == 5 && log.log_end_offset() > 2) {
            log.truncate_to(log.log_end_offset() - random.between(1, 2), [](const Status&) {});
        } else {
            broker.process->loop.run_until_idle();
            broker.process->disk.run_any(random);
        }
        histories[0].observe(broker.log(0));
        histories[1].observe(broker.log(1));
        broker.directory().invariants();
    }
    broker.crash(seed % 2 == 0 ? Crash::process : Crash::power);
    REQUIRE(histories[0].allows(broker.stored(0)));
    REQUIRE(histories[1].allows(broker.stored(1)));
}

}  // namespace running_journal_test
