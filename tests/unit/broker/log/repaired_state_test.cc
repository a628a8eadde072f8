// Repairs of logs with transactions, and of replicas that are compacted differently.
#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_parts.h"
#include "lib/base/random.h"
#include "lib/kafka/message_set.h"
#include "tests/unit/broker/log/repaired_log.h"

namespace repaired_state_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;
using namespace millrace::broker::log::testing::repair;

namespace {

// Two replicas that get the same appends. `own` is the one that is damaged.
struct Pair {
    explicit Pair(bool is_compacted = true) : own(is_compacted), other(is_compacted) {}

    void append_to_both(const Bytes& batch, AppendOrigin origin) {
        for (RepairedLog* replica : {&own, &other}) {
            REQUIRE(append(*replica->log, batch, epoch, origin).ok());
        }
    }
    // With a producer, the batch is a part of its transaction.
    void write(const std::vector<Change>& changes, std::int64_t producer = -1) {
        kafka::BatchOptions options;
        if (producer >= 0) {
            options.producer_id = kafka::ProducerId(producer);
            options.producer_epoch = kafka::ProducerEpoch(0);
            options.base_sequence = sequences[producer];
            options.transactional = true;
            sequences[producer] += static_cast<std::int32_t>(changes.size());
        }
        kafka::RecordBatchBuilder builder(options);
        for (const auto& [key, value] : changes) {
            builder.add({.timestamp = 1000,
                         .key = as_bytes(key),
                         .value = value ? std::optional(as_bytes(*value)) : std::nullopt});
        }
        append_to_both(builder.build(), AppendOrigin::client);
    }
    void put(const std::string& key, const std::optional<std::string>& value,
             std::int64_t producer = -1) {
        write({{key, value}}, producer);
    }
    void end(std::int64_t producer, bool commit) {
        append_to_both(make_marker(producer, 0, commit), AppendOrigin::coordinator);
    }
    // Closes the segment. Compaction keeps the last batch of a segment, so that is padding.
    void roll() {
        put("padding", "");
        for (RepairedLog* replica : {&own, &other}) {
            REQUIRE(broker::log::testing::roll(*replica->log));
            replica->sync();
        }
    }

    RepairedLog own;
    RepairedLog other;
    std::int32_t epoch = 0;
    std::map<std::int64_t, std::int32_t> sequences;
};

// Offset 0 is committed by the marker at offset 1, and a crash leaves `own` in doubt about that.
void lose_commit_marker(Pair& pair) {
    pair.put("a", "committed", 9);
    pair.end(9, true);
    pair.put("b", "plain");
    pair.own.spoil({1});
    pair.own.restart(false);
    REQUIRE(pair.own.log->is_in_doubt());
}

void flip_epoch(std::span<std::byte> batch) {
    batch[13] ^= std::byte{1};
}

}  // namespace

TEST_CASE("A repair keeps the intact marker and tombstone that the other replica has removed") {
    Pair pair;
    pair.put("a", "aborted", 9);
    pair.put("secret", "value");
    pair.put("p", "plain");
    pair.end(9, false);
    pair.put("secret", std::nullopt);
    pair.put("k", "precious", 9);
    pair.end(9, true);
    pair.roll();
    pair.other.compact();
    pair.own.spoil({2});
    const Bytes damaged = pair.own.files.contents(kFolder + segment_file_name(0, kLogSuffix));

    pair.own.repair_from(pair.other);

    REQUIRE(pair.own.record_offsets() == Offsets{0, 1, 2, 3, 4, 5, 6, 7});
    REQUIRE(pair.own.files.contents(pair.own.files_with(".replaced-").at(0)) == damaged);
    pair.own.compact();
    pair.own.restart(false);
    REQUIRE(pair.own.table() == Table{{"k", "precious"}, {"p", "plain"}});
    REQUIRE(pair.own.files_with(".replaced-").size() == 1);
}

TEST_CASE("A value stays deleted when its tombstone is lost in both replicas") {
    Pair pair;
    pair.write({{"secret", "value"}, {"live", "value"}});
    pair.put("old", "superseded");
    pair.roll();
    pair.put("secret", std::nullopt);
    pair.put("old", "new");
    pair.roll();
    pair.other.compact();
    pair.own.spoil({4});

    pair.own.repair_from(pair.other);

    REQUIRE(pair.own.table() == Table{{"live", "value"}, {"old", "new"}});
    REQUIRE(pair.own.record_offsets() == Offsets{0, 2, 3, 5, 6});
    REQUIRE(pair.own.files_with(".replaced-").size() == 2);
}

TEST_CASE("A repair deletes no values because the other replica has lost a segment") {
    Pair pair;
    pair.put("first", "value");
    pair.roll();
    pair.write({{"a", "only here"}, {"b", "only here"}, {"c", "only here"}});
    pair.roll();
    pair.put("old", "superseded");
    pair.put("old", "new");
    pair.roll();
    pair.other.config.segment_bytes = 100;  // compaction then joins no segments
    pair.other.log->set_config(pair.other.config);
    pair.other.compact();
    // Without any evidence the other replica takes the loss for a gap, as Kafka does.
    for (const std::string& path : pair.other.files_with(segment_file_name(2, "."))) {
        REQUIRE(pair.other.files.remove(path));
    }
    REQUIRE(pair.other.files.remove(kFolder + "millrace-segments"));
    REQUIRE(pair.other.files.sync_directory("/logs/t-0"));
    pair.other.restart(true);
    pair.own.spoil({6});
    const Table before = pair.own.table();

    const Status repaired = pair.own.repair_one(pair.other);

    REQUIRE_FALSE(repaired);
    REQUIRE(repaired.error().message.contains("it may have lost a segment"));
    REQUIRE(before.size() == 4);
    REQUIRE(pair.own.table() == before);
}

TEST_CASE("A repair changes no segment unless there is room for the copies of all") {
    constexpr int kSegments = 8;
    Pair pair;
    std::vector<Change> tombstones;
    for (int i = 0; i < kSegments; ++i) {
        pair.put(std::to_string(i), std::string(400, 'v'));
        pair.roll();
        tombstones.emplace_back(std::to_string(i), std::nullopt);
    }
    const std::int64_t damaged = pair.own.log->log_end_offset();
    pair.write(tombstones);
    pair.roll();
    pair.other.compact();
    pair.own.spoil({damaged});
    pair.own.record_offsets();
    const auto& space = pair.own.writer->space();
    space->measured({.usable_bytes = static_cast<std::int64_t>(pair.own.log->size_bytes() / 2),
                     .charged = space->charged()});

    REQUIRE(pair.own.repair_one(pair.other).error().code == Errc::disk_full);
    REQUIRE(pair.own.files_with(".replaced-").empty());
}

TEST_CASE("A transaction ends when its marker is lost in both replicas") {
    Pair pair;
    const bool commits = GENERATE(false, true);
    pair.put("a", "first", 9);
    if (GENERATE(false, true)) {
        pair.roll();
    }
    const std::int64_t marker = pair.own.log->log_end_offset();
    pair.end(9, commits);
    pair.put("a", "second");
    pair.put("k", "precious", 9);
    pair.end(9, true);
    pair.roll();
    pair.other.compact();
    pair.own.spoil({marker});

    pair.own.repair_from(pair.other);

    REQUIRE(pair.own.aborted().empty());
    REQUIRE(pair.own.record_offsets().front() > 0);
    pair.own.compact();
    REQUIRE(pair.own.table() == Table{{"a", "second"}, {"k", "precious"}});
}

TEST_CASE("A replica that has compacted more does not take back what it has removed") {
    Pair pair;
    pair.put("secret", "value");
    pair.put("a", "aborted", 9);
    pair.put("live", "value");
    pair.put("secret", std::nullopt);
    pair.put("b", "value");
    pair.end(9, false);
    pair.put("k", "precious", 9);
    pair.end(9, true);
    pair.roll();
    pair.own.compact();
    pair.own.spoil({2});

    pair.own.repair_from(pair.other);

    REQUIRE(pair.own.table() == Table{{"b", "value"}, {"k", "precious"}, {"live", "value"}});
}

TEST_CASE("The repair of a marker ends its transaction") {
    Pair pair(GENERATE(false, true));
    lose_commit_marker(pair);
    pair.own.log->begin_leader_epoch(++pair.epoch);

    pair.own.repair_from(pair.other);

    REQUIRE_FALSE(pair.own.log->is_in_doubt());
    REQUIRE(pair.own.log->segment_starts().size() == 1);
    REQUIRE(pair.own.log->epochs().latest() == pair.epoch);
    if (GENERATE(false, true)) {
        pair.own.restart(false);
    }
    REQUIRE(pair.own.log->last_stable_offset() == 3);
    pair.put("a", "aborted", 9);
    pair.end(9, false);
    REQUIRE(pair.own.aborted() == Offsets{3});
}

TEST_CASE("A repair corrects what was appended while the marker was missing") {
    Pair pair(false);
    lose_commit_marker(pair);
    pair.roll();
    pair.put("a", "aborted", 9);
    pair.end(9, false);
    pair.roll();
    pair.own.restart(true);
    REQUIRE(pair.own.log->is_in_doubt());

    // One more transaction is aborted between any two steps of the repair.
    pair.own.begin_repair(pair.other);
    while (!pair.own.outcome) {
        pair.put("a", "aborted", 9);
        pair.end(9, false);
        REQUIRE(pair.own.disk.run_one());
        pair.own.loop.run_until_idle();
    }

    REQUIRE(*pair.own.outcome);
    pair.own.sync();
    REQUIRE(pair.own.aborted() == pair.other.aborted());
    pair.own.restart(false);
    REQUIRE(pair.own.aborted() == pair.other.aborted());
    REQUIRE(pair.own.table().at("a") == "committed");
}

TEST_CASE("A truncation across a damaged marker leaves the log in doubt until the repair") {
    Pair pair(false);
    pair.put("a", "committed", 9);
    pair.end(9, true);
    pair.roll();
    pair.put("b", "plain");
    pair.put("c", "plain");
    pair.own.spoil({1}, [](auto marker) { marker[69] ^= std::byte{1}; });  // it reads "abort" now
    REQUIRE(pair.own.files.remove(kFolder + segment_file_name(3, kSnapshotSuffix)));
    REQUIRE(pair.own.truncate(*pair.own.log, 4));
    REQUIRE(pair.own.log->is_in_doubt());
    pair.own.sync();

    pair.own.repair_from(pair.other);

    REQUIRE(pair.own.log->last_stable_offset() == 4);
    REQUIRE(pair.own.table() == Table{{"a", "committed"}, {"b", "plain"}});
}

TEST_CASE("A repair gives a tiered log the snapshots that are missing behind a right one") {
    Pair pair(false);
    pair.own.config.has_bucket = pair.own.config.has_remote_storage = true;
    for (const char* key : {"a", "b", "c"}) {
        pair.put(key, "value");
        pair.roll();
    }
    pair.own.log->set_config(pair.own.config);
    ProducerHistory& producers = pair.own.log->parts().producers();
    REQUIRE(producers.remove_snapshots([](std::int64_t offset) { return offset > 2; }));
    pair.own.spoil({0});

    pair.own.repair_from(pair.other);

    REQUIRE(producers.snapshots() == Snapshots{2, 4, 6});
}

TEST_CASE("A repair that a power failure interrupts at any step is completed later") {
    for (int allowed = 0;; ++allowed) {
        CAPTURE(allowed);
        Pair pair(false);
        lose_commit_marker(pair);
        pair.roll();
        pair.put("a", "aborted", 9);
        pair.end(9, false);
        pair.roll();
        int left = allowed;
        pair.own.files.set_fault([&](std::string_view, const std::string&) {
            return --left < 0 ? std::optional(Error{Errc::io_error, "no power"}) : std::nullopt;
        });
        (void)pair.own.repair_one(pair.other);
        pair.own.restart(false);

        pair.own.repair_from(pair.other);

        REQUIRE(pair.own.aborted() == Offsets{4});
        REQUIRE(pair.own.log->last_stable_offset() == 7);
        REQUIRE_FALSE(pair.own.files_with(".replaced-").empty());
        if (left >= 0) {
            break;
        }
    }
}

TEST_CASE("A damaged leader epoch is found and repaired") {
    Pair pair(false);
    for (pair.epoch = 2; pair.epoch < 5; ++pair.epoch) {
        for (int i = 0; i < 3; ++i) {
            pair.put("a", "value");
        }
    }
    const std::int64_t offset = GENERATE(range(0, 9));
    CAPTURE(offset);
    pair.own.spoil({offset}, flip_epoch);
    if (GENERATE(false, true)) {
        pair.own.restart(false);
    }
    REQUIRE(std::ssize(pair.own.record_offsets()) == offset);

    pair.own.repair_from(pair.other);

    REQUIRE(read_all(pair.own, *pair.own.log, 0) == read_all(pair.other, *pair.other.log, 0));
    for (std::int32_t epoch = 2; epoch < 5; ++epoch) {
        REQUIRE(pair.own.log->end_of_epoch(epoch) == pair.other.log->end_of_epoch(epoch));
    }
}

TEST_CASE("The batches from before a fall of the leader epoch are not damaged") {
    Pair pair(false);
    for (const std::int32_t epoch : GENERATE(std::vector{0, 5, 3}, std::vector{0, 2, 5, 5, 2},
                                             std::vector{0, 1, 0}, std::vector{0, 2, 5, 2})) {
        pair.epoch = epoch;
        pair.put("a", "value");
    }
    pair.own.spoil({});
    if (GENERATE(false, true)) {
        pair.own.restart(false);
    }
    REQUIRE(std::ssize(pair.own.record_offsets()) == pair.own.log->log_end_offset());
    REQUIRE(pair.own.log->damage().empty());
}

TEST_CASE("A plausible epoch that the file of the epochs lacks stays readable") {
    Pair pair(false);
    for (const std::int32_t epoch : {0, 0, 4, 6}) {
        pair.epoch = epoch;
        pair.put("a", "value");
    }
    REQUIRE(pair.own.log->parts().close());
    const std::string stored = GENERATE("0\n1\n0 0\n", "0\n2\n0 0\n4 2\n", "0\n2\n0 0\n6 3\n");
    pair.own.files.put(kFolder + "leader-epoch-checkpoint", as_bytes(stored));
    pair.own.restart(true);
    REQUIRE(pair.own.record_offsets() == Offsets{0, 1, 2, 3});
}

TEST_CASE("A transaction ends when its records and its damaged marker are deleted") {
    Pair pair(false);
    lose_commit_marker(pair);
    REQUIRE(pair.own.log->advance_log_start_offset(2));
    REQUIRE_FALSE(pair.own.log->is_in_doubt());
    REQUIRE(pair.own.log->last_stable_offset() == 3);
}

TEST_CASE("A repair is refused if a compressed set of an old format was compacted differently") {
    Pair pair;
    for (RepairedLog* replica : {&pair.own, &pair.other}) {
        const Bytes batch =
            make_batch({.records = replica == &pair.own ? 4 : 2, .codec = kafka::Codec::gzip});
        const auto set =
            kafka::message_set_of_batches(batch, {.magic = 1, .inflated_bytes_max = 1 << 20});
        REQUIRE(replica->log->append_as_follower(set.value(), 0).ok());
        for (std::int64_t offset = replica == &pair.own ? 4 : 5; offset < 6; ++offset) {
            REQUIRE(replica->log->append_as_follower(make_batch({}, {}, offset), 0).ok());
        }
    }
    pair.roll();
    pair.own.spoil({4});
    REQUIRE(pair.own.record_offsets() == Offsets{3});
    REQUIRE(pair.own.repair_one(pair.other).error().code == Errc::conflict);
}

TEST_CASE("A repair does not believe an offset that the damage has turned into zero") {
    Pair pair(GENERATE(true, false));
    for (const char* key : {"a", "b", "c"}) {
        pair.put(key, "value");
    }
    pair.roll();
    const std::string path = kFolder + segment_file_name(0, kLogSuffix);
    const Bytes intact = pair.own.files.contents(path);
    // The zeros end behind the offset of the second batch, which no checksum covers.
    pair.own.spoil({0, 1}, [is_first = true](std::span<std::byte> batch) mutable {
        const bool is_whole = std::exchange(is_first, false);
        std::ranges::fill(is_whole ? batch : batch.first(sizeof(std::int64_t)), std::byte{0});
    });

    pair.own.repair_from(pair.other);

    REQUIRE(pair.own.files.contents(path) == intact);
}

TEST_CASE("A repair restores the start of an epoch that lay in the damage") {
    Pair pair(false);
    for (const std::int32_t epoch : {0, 0, 1, 3, 3}) {
        pair.epoch = epoch;
        pair.put("a", "value");
    }
    pair.own.spoil({2, 3});
    REQUIRE(pair.own.files.remove(kFolder + "leader-epoch-checkpoint"));
    pair.own.restart(true);

    pair.own.repair_from(pair.other);

    pair.own.restart(false);
    REQUIRE(pair.own.log->end_of_epoch(0) == EpochEnd{0, 2});
    REQUIRE(pair.own.log->end_of_epoch(1) == EpochEnd{1, 3});
}

TEST_CASE("Recovery notices that the offset of the last batch has become too high") {
    Pair pair(false);
    pair.put("a", "value");
    pair.put("b", "value");
    pair.own.spoil({1}, [](auto batch) { batch[6] = std::byte{1}; });
    pair.own.restart(GENERATE(false, true));
    REQUIRE(pair.own.log->log_end_offset() == 1);
    REQUIRE(pair.own.log->is_suspect());
}

namespace {

void write_at_random(Pair& pair, Random& random, std::set<std::int64_t>& open) {
    const auto producer = static_cast<std::int64_t>(random.below(4)) - 1;
    if (open.contains(producer) && random.chance(0.5)) {
        pair.end(producer, random.chance(0.6));
        open.erase(producer);
        return;
    }
    std::vector<Change> changes;
    for (std::int64_t left = random.between(1, 3); left > 0; --left) {
        const std::string value = std::to_string(random.below(1000));
        changes.emplace_back(std::to_string(random.below(12)),
                             random.chance(0.3) ? std::nullopt : std::optional(value));
    }
    pair.write(changes, producer);
    if (producer >= 0) {
        open.insert(producer);
    }
}

}  // namespace

TEST_CASE("Whatever two replicas have compacted, a repair leaves the same table in both") {
    const std::uint64_t seed = GENERATE(range(0U, 64U));
    CAPTURE(seed);
    Random random(seed);
    Pair pair;
    std::set<std::int64_t> open;
    for (int round = 0; round < 4; ++round) {
        for (int i = 0; i < 10; ++i) {
            write_at_random(pair, random, open);
        }
        pair.roll();
        for (RepairedLog* replica : {&pair.own, &pair.other}) {
            replica->compact(random.chance(0.3) ? static_cast<int>(random.between(1, 3)) : 0);
        }
    }
    for (const std::int64_t producer : open) {
        pair.end(producer, random.chance(0.5));
    }
    pair.roll();
    const Table expected = pair.other.table();
    Offsets damaged = pair.own.record_offsets();
    const double share = random.chance(0.5) ? 0.05 : 0.3;
    std::erase_if(damaged, [&](std::int64_t) { return !random.chance(share); });
    pair.own.spoil(damaged);
    if (random.chance(0.5)) {
        for (const std::string& path : pair.own.files_with(kSnapshotSuffix)) {
            REQUIRE(pair.own.files.remove(path));
        }
        pair.own.restart(true);
    }

    pair.own.repair_from(pair.other);

    REQUIRE_FALSE(pair.own.log->is_in_doubt());
    REQUIRE(pair.own.log->last_stable_offset() == pair.own.log->log_end_offset());
    REQUIRE(pair.own.table() == expected);
    pair.own.restart(false);
    pair.own.compact();
    REQUIRE(pair.own.log->last_stable_offset() == pair.own.log->log_end_offset());
    REQUIRE(pair.own.table() == expected);
}

}  // namespace repaired_state_test
