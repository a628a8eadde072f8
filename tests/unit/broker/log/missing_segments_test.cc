// A missing or unreadable file is damage of its segment, and what a broker has deleted is none.
#include "broker/log/directory/give_up.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/segment_list.h"
#include "tests/unit/broker/log/listed_replica.h"

namespace missing_segments_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;
using namespace millrace::broker::log::testing::listed;

TEST_CASE("A list of segments that is cut or altered anywhere is refused") {
    const SegmentList list{7, {{0, 100}, {10, 0}}};
    const std::string text = encode_segment_list(list);
    REQUIRE(decode_segment_list(text).value() == list);
    for (std::size_t at = 0; at < text.size(); ++at) {
        std::string altered = text;
        altered[at] ^= 1;
        REQUIRE_FALSE(decode_segment_list(altered));
        REQUIRE_FALSE(decode_segment_list(text.substr(0, at)));
    }
}

TEST_CASE("A long list of segments follows the rolls after a pause") {
    Replica own;
    own.fill(1000);
    const auto listed = [&] {
        return decode_segment_list(to_text(own.files.contents(kList))).value().sizes.size();
    };
    REQUIRE(listed() < 104);
    own.loop.advance(10ms);
    own.settle();
    REQUIRE(listed() == 104);
}

TEST_CASE("Segments that were removed from a stopped log stay damaged until their repair") {
    const Bases removed = GENERATE(Bases{0}, Bases{10}, Bases{0, 20}, Bases{0, 10, 20});
    const std::string_view also = GENERATE("indexes", "list", "indexes and checkpoints");
    const bool is_clean = GENERATE(false, true);
    CAPTURE(removed, also, is_clean);
    Replica own;
    own.end(is_clean);
    for (const std::int64_t base_offset : removed) {
        REQUIRE(own.files.remove(file_of(base_offset)));
        also == "list" ? (void)own.files.remove(kList) : own.remove_segment(base_offset);
    }
    if (also.ends_with("checkpoints")) {
        own.remove("/logs", "checkpoint");
    }
    own.start();
    REQUIRE(own.damaged() == removed);
    own.stop(is_clean);
    own.start();
    REQUIRE(own.damaged() == removed);
    REQUIRE(own.log().log_start_offset() == 0);
    REQUIRE_FALSE(Reader(own.log()).read({removed.back() + 5, 35, 1, true}));
    Replica other;
    own.repair_from(other);
}

TEST_CASE("A log without its newest segment is suspect, also without checkpoints") {
    Replica own;
    own.end(GENERATE(false, true));
    own.remove("/logs", "checkpoint");
    GENERATE(false, true) ? own.remove_segment(30) : own.remove("/logs/t-0", "");
    own.start();
    REQUIRE(own.log().is_suspect());
}

TEST_CASE("The first leader epoch tells the retention of another broker from a loss") {
    Replica own;
    own.end(true);
    if (GENERATE(false, true)) {
        REQUIRE(own.files.remove(kList));
    }
    own.remove_segment(0);
    own.files.put(kFolder + "leader-epoch-checkpoint", as_bytes("0\n4\n1 10\n2 14\n3 21\n4 28\n"));
    const bool has_loss = GENERATE(false, true);
    if (has_loss) {
        own.remove_segment(10);
    }
    own.start();
    REQUIRE(own.log().log_start_offset() == 10);
    REQUIRE(own.damaged() == (has_loss ? Bases{10} : Bases{}));
}

TEST_CASE("The segments that Kafka's own tiering has dropped are no damage") {
    Replica own;
    own.end(true);
    REQUIRE(own.files.remove(kList));
    own.remove_segment(0);
    own.files.put("/logs/log-start-offset-checkpoint", as_bytes("0\n1\nt 0 0\n"));
    own.start();
    REQUIRE(own.damaged().empty());
}

TEST_CASE("A tiered log that has lost its mark keeps its start") {
    Replica own;
    REQUIRE(own.log().parts().tier().write_mark({0, 20}));
    REQUIRE(drop_segments_below(own.log().parts(), 20));
    own.end(GENERATE(false, true));
    own.remove("/logs/t-0", kTierMarkFile);
    own.start();
    REQUIRE(own.log().log_start_offset() == 0);
    REQUIRE(own.damaged().empty());
}

TEST_CASE("The compaction of another broker is no damage, and a later loss is") {
    Replica own;
    own.end(true);
    own.remove_segment(10);
    if (GENERATE(false, true)) {
        own.files.put("/logs/cleaner-offset-checkpoint", as_bytes("0\n1\nt 0 30\n"));
    } else {
        own.change(file_of(0), [&](Bytes& bytes) { bytes.resize(own.batch_bytes); });
    }
    own.start();
    own.assign(true, true);
    REQUIRE(own.damaged().empty());
    own.end(true);
    own.remove_segment(20);
    own.start();
    REQUIRE(own.damaged() == Bases{20});
}

TEST_CASE("A segment is missed although it was removed in the clock tick of the shutdown") {
    Replica own;
    own.end(true);
    REQUIRE(own.files.remove(kList));
    own.remove_segment(10);
    own.files.set_directory_millis(0);
    own.start();
    own.assign(false, false);
    REQUIRE(own.damaged() == Bases{10});
}

TEST_CASE("Without a list, a gap above the cleaner's checkpoint is damage") {
    const bool is_compacted = GENERATE(false, true);
    const bool is_only_replica = GENERATE(false, true);
    const bool was_cleaned = GENERATE(false, true);
    CAPTURE(is_compacted, is_only_replica, was_cleaned);
    Replica own;
    own.end(true);
    own.files.put(kList, {});
    own.remove_segment(10);
    own.files.put("/logs/cleaner-offset-checkpoint",
                  as_bytes(was_cleaned ? "0\n1\nt 0 20\n" : "0\n1\nt 0 10\n"));
    own.start();
    own.end(true);  // before it has heard of the topic
    own.start();
    own.assign(is_compacted, is_only_replica);
    const bool is_explained = was_cleaned || (is_compacted && is_only_replica);
    REQUIRE(own.damaged() == (is_explained ? Bases{} : Bases{10}));
    if (!is_explained) {
        REQUIRE_FALSE(own.can_read(15));
        Replica other;
        own.repair_from(other);
    }
}

TEST_CASE("A segment that is shorter than its list says is damage") {
    const std::size_t batches = GENERATE(0U, 4U);
    Replica own;
    own.end(true);
    own.change(file_of(10), [&](Bytes& bytes) { bytes.resize(batches * own.batch_bytes); });
    own.start();
    own.assign(false, false);
    REQUIRE(own.damaged() == Bases{batches == 0 ? 10 : 14});
}

TEST_CASE("The oldest segments are missed also if the small files were removed with them") {
    Replica own;
    own.end(GENERATE(false, true));
    own.remove_segment(0);
    for (const auto name : {kSegmentListFile, kLeaderEpochFile, kPartitionMetadataFile}) {
        own.remove("/logs/t-0", name);
    }
    own.start();
    REQUIRE(own.damaged() == Bases{0});
    Replica other;
    own.repair_from(other);
}

TEST_CASE("A listed gap is no lost write, also in a copy that no checkpoint names") {
    Replica own;
    own.end(false);
    own.remove_segment(10);
    const std::uint64_t size = 10 * own.batch_bytes;
    const bool has_lost_write = GENERATE(false, true);
    const SegmentList list{20, {{0, has_lost_write ? size + 1 : size}, {20, size}, {30, 0}}};
    own.files.put(kList, as_bytes(encode_segment_list(list)));
    own.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n0\n"));
    own.start();
    REQUIRE(own.log().log_end_offset() == (has_lost_write ? 10 : 35));
}

TEST_CASE("The segments below a doubtful start stay until the start rises again") {
    const std::int64_t start = GENERATE(20, 35, 50);
    const std::string kept = start > 35 ? file_of(10, ".log.kept") : file_of(10);
    Replica own;
    own.assign(false, false);
    adopt_doubtful_start(own.log(), start, 2);
    own.end(true);
    own.start();
    own.assign(false, false);
    (void)own.retain(own.log());
    REQUIRE(own.damaged().empty());
    REQUIRE(own.log().log_start_offset() == start);
    REQUIRE(own.files.contents(kept).size() == 10 * own.batch_bytes);
    own.fill(1);
    REQUIRE((GENERATE(false, true) ? own.log().advance_log_start_offset(start + 1)
                                   : own.log().truncate_fully_and_start_at(60)));
    (void)own.retain(own.log());
    own.settle();
    REQUIRE_FALSE(own.files.exists(kept));
}

TEST_CASE("Segments that have expired are not kept below a doubtful start") {
    Replica own;
    adopt_doubtful_start(own.log(), 50, 2);
    own.settle();
    REQUIRE(own.log().log_start_offset() == 50);
    REQUIRE_FALSE(own.files.exists(file_of(10, ".log.kept")));
}

TEST_CASE("A damaged segment expires only with the one behind it") {
    Replica own;
    REQUIRE(append(own.log(), make_batch({.timestamp = own.loop.wall_now().millis}), 5).ok());
    own.sync();
    (void)own.log().parts().segments().at(30).note_damage({0, 30, "a test says so"});
    (void)own.retain(own.log());
    REQUIRE(own.log().log_start_offset() == 30);
}

TEST_CASE("A transaction index that has become shorter does not pass for complete") {
    Replica own;
    TxnIndex& index = own.log().parts().segments().at(10).txn_index();
    REQUIRE(index.append({7, 11, 12, 13}));
    own.settle();
    REQUIRE(own.files.open(index.path(), runtime::OpenMode::read_write).value()->truncate(0));
    REQUIRE_FALSE(index.all());
}

TEST_CASE("Bytes that were added to a closed segment do not count for retention") {
    Replica own;
    own.end(true);
    own.change(file_of(20), [](Bytes& bytes) { bytes.resize(100'000); });
    own.start();
    own.end(true);
    own.start();
    LogConfig config = own.log().config();
    config.retention_ms = -1;
    config.retention_bytes = 50'000;
    own.log().set_config(config);
    (void)own.retain(own.log());
    REQUIRE(own.log().log_start_offset() == 0);
}

TEST_CASE("A stored start that the leader epochs contradict deletes nothing") {
    Replica own;
    REQUIRE(own.log().advance_log_start_offset(1));
    own.end(true);
    own.start();
    own.end(GENERATE(true, false));
    own.files.put("/logs/log-start-offset-checkpoint",
                  as_bytes(fmt::format("0\n1\nt 0 {}\n", GENERATE(9, 901))));
    own.start();
    REQUIRE(own.log().log_start_offset() == 1);
}

TEST_CASE("Appends do not go on into a file that a copy has replaced") {
    Replica own;
    REQUIRE(own.files.replace_file(file_of(30), Bytes(own.files.contents(file_of(30)))));
    own.fill(1);
    own.log().parts().context().writer.open_files()->close_idle();
    own.fill(1);
    REQUIRE(own.files.contents(file_of(30)).size() == 7 * own.batch_bytes);
    REQUIRE(own.damaged() == Bases{30});
}

TEST_CASE("A torn list does not hide the segments before one that is known to be missing") {
    Replica own;
    own.end(false);
    own.files.put(kList, {});
    own.remove_segment(0);
    REQUIRE(own.files.remove(file_of(10)));
    own.start();
    REQUIRE(own.damaged() == Bases{0, 10});
}

TEST_CASE("A torn list does not hide a first segment that was removed with its indexes") {
    Replica own;
    own.end(false);
    own.files.put(kList, {});
    own.remove_segment(0);
    own.start();
    REQUIRE(own.damaged() == Bases{0});
}

TEST_CASE("The list has every closed segment after a loss of power") {
    Replica own;
    REQUIRE(own.files.sync_directory("/logs/t-0"));
    own.stop(false);
    const auto list = decode_segment_list(to_text(own.files.contents(kList)));
    REQUIRE((list && list->sizes.size() == 4));
}

TEST_CASE("A producer that repeats a batch of a missing segment waits for the repair") {
    Replica own;
    Replica other;
    const auto batch = [](int sequence) { return make_batch({}, {5, 0, sequence}); };
    for (Replica* replica : {&own, &other}) {
        // The offsets are 39 to 41, and 50.
        replica->fill(4);
        for (int sequence = 0; sequence < 3; ++sequence) {
            REQUIRE(append(replica->log(), batch(sequence), 5).ok());
        }
        replica->fill(8);
        REQUIRE(append(replica->log(), batch(3), 7).ok());
        replica->sync();
    }
    own.end(true);  // this stores the recovery point
    own.start();
    own.end(GENERATE(false, true));
    own.remove_segment(40);
    own.start();
    for (int attempt = 0; attempt < 2; ++attempt) {
        REQUIRE(append(own.log(), batch(1), 7).error == kafka::ErrorCode::request_timed_out);
        own.settle();
    }
    const bool is_only_replica = GENERATE(false, true);
    is_only_replica ? own.assign(false, true) : own.repair_from(other);
    (void)append(own.log(), batch(1), 7);
    own.settle();
    const AppendResult last = append(own.log(), batch(1), 7);
    REQUIRE((is_only_replica ? last.error == kafka::ErrorCode::out_of_order_sequence_number
                             : last.duplicate));
}

TEST_CASE("A producer whose last batch is damaged waits for the repair") {
    Replica own;
    const bool is_only_replica = GENERATE(false, true);
    const int first = GENERATE(false, true) && !is_only_replica ? INT32_MAX - 1 : 0;
    const auto batch = [&](int n) { return make_batch({}, {5, 0, advance_sequence(first, n)}); };
    REQUIRE((append(own.log(), batch(0), 5).ok() && append(own.log(), batch(1), 5).ok()));
    own.fill(8);
    own.end(true);
    own.remove("/logs/t-0", ".snapshot");
    own.zero_batch(36);
    own.start();
    own.assign(false, is_only_replica);
    if (GENERATE(false, true)) {
        own.log().parts().producers().forget_unread();  // as after a start from a later snapshot
    }
    REQUIRE(append(own.log(), batch(2), 7).error ==
            (is_only_replica ? kafka::ErrorCode::out_of_order_sequence_number
                             : kafka::ErrorCode::request_timed_out));
}

TEST_CASE("The repair of a first segment keeps the producers that only its snapshot knew") {
    Replica own;
    Replica other;
    const Bytes batch = make_batch({}, {5, 0, 0});
    for (Replica* replica : {&own, &other}) {
        replica->assign(false, false);
        REQUIRE(append(replica->log(), batch, 5).ok());
        replica->fill(19);
        REQUIRE(replica->log().advance_log_start_offset(40));
        (void)replica->retain(replica->log());
        replica->settle();
    }
    own.end(true);
    own.remove_segment(40);
    own.start();
    REQUIRE(own.log().parts().producers().remove_snapshots([](std::int64_t) { return true; }));
    own.repair_from(other, 40);
    REQUIRE(append(own.log(), batch, 7).duplicate);
}

TEST_CASE("The last snapshot does not hide a missing tail in a directory with its old time") {
    Replica own;
    own.end(true);
    own.remove_segment(30);
    own.loop.advance(1s);
    own.files.put(runtime::join_path("/logs", kCleanShutdownFile), {});
    own.start();
    REQUIRE(own.log().log_end_offset() == 30);
    REQUIRE(own.log().is_suspect());
}

TEST_CASE("A crash at any step of retention or a truncation leaves no damage") {
    const bool truncates = GENERATE(false, true);
    const bool loses_power = GENERATE(false, true);
    for (int steps = 0, left = -1; left < 0; ++steps) {
        CAPTURE(truncates, loses_power, steps);
        Replica own;
        left = steps;
        own.files.set_fault([&](std::string_view, const std::string&) {
            return --left < 0 ? std::optional(Error{Errc::io_error, "killed"}) : std::nullopt;
        });
        truncates ? (void)own.truncate(own.log(), 5) : (void)own.retain(own.log());
        loses_power ? own.stop(false) : own.end(false);
        own.files.set_fault(nullptr);
        own.start();
        REQUIRE(own.damaged().empty());
    }
}

TEST_CASE("A log that is cut at its start forgets the transactions of its deleted records") {
    World world;
    LogConfig config;
    config.segment_bytes = 1000;
    auto log = world.open(config);
    REQUIRE(log->append_as_follower(make_batch({}, {7, 0, 0, true}), 0).ok());
    for (int offset = 1; offset < 30; ++offset) {
        REQUIRE(log->append_as_follower(make_batch({}, {}, offset), 0).ok());
    }
    log->set_high_watermark(30);
    const std::int64_t start = GENERATE(range(1, 30));
    CAPTURE(start);
    REQUIRE(log->advance_log_start_offset(start));
    world.settle();
    REQUIRE(world.truncate(*log, start));
    REQUIRE(log->append_as_follower(make_batch({}, {}, start), 0).ok());
    log->set_high_watermark(start + 1);
    REQUIRE(log->last_stable_offset() == start + 1);
}

TEST_CASE("A crash while a mirror is cut at its start does not raise that start") {
    LogConfig config;
    config.segment_bytes = 1000;
    config.mirror = MirrorRole::read_only;
    for (int steps = 0, taken = 0; taken >= steps; ++steps) {
        World world;
        auto log = world.open(config);
        for (int offset = 0; offset < 50; ++offset) {
            REQUIRE(log->append_as_follower(make_batch({.records = 1}, {}, offset), 0).ok());
        }
        log->durability().sync_soon();
        world.settle();
        REQUIRE(log->segment_starts().size() > 2);
        log->set_high_watermark(50);
        REQUIRE(log->advance_log_start_offset(5));
        world.settle();
        taken = 0;
        world.files.set_fault([&](std::string_view, const std::string&) {
            return taken++ < steps ? std::nullopt : std::optional(Error{Errc::io_error, "killed"});
        });
        (void)world.truncate(*log, 5);
        log.reset();
        world.settle();
        world.files.set_fault(nullptr);
        world.writer->open_files()->close_all();
        REQUIRE(world.open(config, {.recovery_point = 50})->log_start_offset() <= 5);
    }
}

TEST_CASE("A log whose files are removed while it is open takes appends, and is repaired") {
    Replica own;
    const bool is_whole = GENERATE(false, true);
    REQUIRE((is_whole ? own.files.remove_tree("/logs/t-0") : own.files.remove(file_of(30))));
    own.log().parts().context().writer.open_files()->close_idle();
    own.fill(1);
    own.fill(1);
    REQUIRE(own.directory->online());
    REQUIRE(own.damaged() == (is_whole ? Bases{0, 10, 20, 30} : Bases{30}));
    Replica other;
    other.fill(2);
    own.repair_from(other);
}

TEST_CASE("A log directory that has vanished goes offline") {
    Replica own;
    own.log().parts().context().writer.open_files()->close_all();
    REQUIRE(own.files.remove_tree("/logs"));
    own.fill(1);
    REQUIRE_FALSE(own.directory->online());
}

TEST_CASE("An unreadable segment is repaired, and keeps its file under another name") {
    Replica own;
    const Bytes old = own.files.contents(file_of(10));
    own.files.make_unreadable(file_of(10), 300);
    own.end(GENERATE(false, true));
    own.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 5\n"));
    own.start();
    REQUIRE_FALSE(Reader(own.log()).read_verified({13, 35, 1000, true}));
    REQUIRE(own.damaged() == Bases{10});
    Replica other;
    own.repair_from(other);
    REQUIRE(own.files.contents(kFolder + replaced_file_name(10, own.loop.wall_now().millis)) ==
            old);
}

TEST_CASE("An unreadable end is not taken for a torn write") {
    Replica own;
    own.end(false);
    own.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 30\n"));
    own.files.make_unreadable(file_of(30), 4 * own.batch_bytes);
    own.start();
    REQUIRE(own.log().is_suspect());
    REQUIRE(own.stray_bytes() == 5 * own.batch_bytes);
}

TEST_CASE("A batch that reaches into an unreadable end is known as damaged") {
    Replica own;
    LogConfig config = own.log().config();
    config.segment_bytes = 1 << 20;
    own.log().set_config(config);
    REQUIRE(append(own.log(), make_batch({.value_bytes = 4096}), 5).ok());
    own.fill(1);
    own.end(false);
    own.files.put("/logs/recovery-point-offset-checkpoint", as_bytes("0\n1\nt 0 37\n"));
    own.files.make_unreadable(file_of(30),
                              own.files.contents(file_of(30)).size() - own.batch_bytes);
    own.start();
    REQUIRE(own.log().log_end_offset() == 36);
    REQUIRE(own.damaged() == Bases{30});
    REQUIRE(own.log().damage().front().offset == 35);
}

TEST_CASE("Unreadable small files cost no record") {
    Replica own;
    own.end(GENERATE(false, true));
    for (const auto entries = own.files.list("/logs/t-0").value(); const auto& entry : entries) {
        if (entry.name.ends_with(kSnapshotSuffix) || !parse_segment_file_name(entry.name)) {
            own.files.make_unreadable(kFolder + entry.name, 0);
        }
    }
    own.files.make_unreadable(file_of(0, kOffsetIndexSuffix), 0);
    own.files.make_unreadable("/logs/recovery-point-offset-checkpoint", 0);
    own.start();
    REQUIRE(read_all(own, own.log(), 0).size() == 35 * own.batch_bytes);
}

TEST_CASE("Only many unreadable segments take a directory offline") {
    Replica own;
    own.fill(10 * LogFile::kUnreadableSegmentsMax);
    for (std::int64_t i = 0; i <= LogFile::kUnreadableSegmentsMax; ++i) {
        REQUIRE(own.directory->online());
        own.files.make_unreadable(file_of(10 * i), 0);
        REQUIRE_FALSE(Reader(own.log()).read_verified({10 * i, kNoLimit, 1, true}));
        own.settle();
    }
    REQUIRE_FALSE(own.directory->online());
}

TEST_CASE("Records that are given up leave the bounds of the log and all other records") {
    const std::int64_t base = GENERATE(0, 10, 30);
    const bool is_missing = GENERATE(false, true);
    CAPTURE(base, is_missing);
    Replica own;
    own.end(true);
    GiveUpOrder order{"/logs", "t-0", base};
    REQUIRE_FALSE(give_up_records(own.files, order).value().was_damaged);
    REQUIRE(give_up_records(own.files, {"/logs", "t-0", base + 1}).error().code == Errc::not_found);
    is_missing ? own.remove_segment(base) : own.zero_batch(base + 2);
    const auto lost = is_missing ? std::pair(base, std::min<std::int64_t>(base + 9, 34))
                                 : std::pair(base + 2, base + 2);
    for (const bool is_dry_run : {true, false}) {
        order.is_dry_run = is_dry_run;
        REQUIRE(give_up_records(own.files, order).value().ranges == std::vector{lost});
    }
    own.start();
    REQUIRE(own.log().log_end_offset() == 35);
    for (std::int64_t offset = 0; offset < 35; ++offset) {
        const bool is_lost = offset >= lost.first && offset <= lost.second;
        REQUIRE(Reader(own.log()).read_verified({offset, 35, 1, true}).value().size ==
                (is_lost ? kBatchHeaderBytes : own.batch_bytes));
    }
    REQUIRE(own.damaged().empty());
}

TEST_CASE("A full disk does not empty the list of segments while records are given up") {
    Replica own;
    own.end(true);
    own.zero_batch(12);
    const Bytes list = own.files.contents("/logs/t-0/millrace-segments");
    own.files.set_fault([](std::string_view operation, const std::string& path) {
        return operation == "write" && path.contains("millrace-segments")
                   ? std::optional(Error{Errc::disk_full, "full"})
                   : std::nullopt;
    });
    REQUIRE(give_up_records(own.files, {"/logs", "t-0", 10}).error().code == Errc::disk_full);
    REQUIRE(own.files.contents("/logs/t-0/millrace-segments") == list);
}

TEST_CASE("A batch whose offset the damage has turned into zero is given up too") {
    Replica own;
    own.end(true);
    own.change(file_of(0), [&own](Bytes& bytes) {
        std::fill_n(bytes.begin(), own.batch_bytes + sizeof(std::int64_t), std::byte{0});
    });
    REQUIRE(give_up_records(own.files, {"/logs", "t-0", 0}).value().ranges ==
            std::vector{std::pair<std::int64_t, std::int64_t>(0, 1)});
}

}  // namespace missing_segments_test
