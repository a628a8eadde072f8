// The list of segments says how far a compaction or a restart has come, whenever the broker stops.
#include "broker/log/format/checkpoints.h"
#include "broker/log/partition/compaction.h"
#include "broker/log/partition/lost_files.h"
#include "tests/unit/broker/log/listed_replica.h"

namespace compaction_reach_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;
using namespace millrace::broker::log::testing::listed;

namespace {

// The caller runs the disk, and checks how far the compaction has come.
void begin_compaction(Replica& own, std::int64_t end, std::size_t piece_bytes) {
    CompactionPlan plan = compaction_plan_of(own.log().parts());
    plan.end = end;
    broker::log::compact(own.log().parts(), plan,
                         {.lane = runtime::DiskLane{7},
                          .key_memory_bytes = 1 << 20,
                          .load_factor = 0.9,
                          .piece_bytes = piece_bytes,
                          .pause = [](std::uint64_t) { return Duration{}; },
                          .then = [](const auto&) {}});
}

}  // namespace

TEST_CASE("A first segment that was replaced before a loss of power is missed if it is removed") {
    Replica own;
    if (GENERATE(false, true)) {
        REQUIRE(own.log().truncate_fully_and_start_at(0));
        own.settle();
        own.fill(35);
    } else {
        own.assign(true, false);
        begin_compaction(own, 10, 700);
        own.settle();
        REQUIRE(own.log().cleaned_to() == 10);
    }
    own.settle();
    REQUIRE(own.files.sync_directory("/logs/t-0"));
    own.stop(false);
    own.remove_segment(0);
    own.start();
    REQUIRE(own.damaged() == Bases{0});
}

TEST_CASE("A backup learns that a compaction has relied on all that was committed") {
    Replica own;
    own.assign(true, false);
    begin_compaction(own, 10, 700);
    own.settle();
    REQUIRE(own.log().high_watermark() > 10);
    REQUIRE(own.log().compactions().highest_end == own.log().high_watermark());
}

TEST_CASE("The cleaner's checkpoint is never ahead of the list of segments") {
    Replica own;
    own.fill(GENERATE(0, 1000));
    Random random(GENERATE(range(1U, 9U)));
    own.assign(true, false);
    const auto cleaned_to = [&](bool is_list) -> std::int64_t {
        const std::string checkpoint = "/logs/" + std::string(kCleanerFile);
        if (is_list) {
            return decode_segment_list(to_text(own.files.contents(kList))).value().cleaned_to;
        }
        auto offsets = read_offset_checkpoint(own.files, checkpoint).value();
        return offsets ? (*offsets)[kPartition] : 0;
    };
    for (const std::int64_t end : {10, 20}) {
        begin_compaction(own, end, 700);
        // The compaction of any other log can save the checkpoint at any time.
        do {
            own.loop.run_until_idle();
            own.directory->save_compaction();
            REQUIRE(cleaned_to(false) <= cleaned_to(true));
        } while (own.disk.run_any(random));
        REQUIRE(cleaned_to(false) == end);
    }
    own.stop(false);
    REQUIRE(cleaned_to(true) == 20);
}

TEST_CASE("A compaction that is interrupted at any step leaves its reach, also after a crash") {
    const std::int64_t others = GENERATE(0, 700);
    for (int steps = 1;; ++steps) {
        Replica own;
        own.fill(static_cast<int>(others));
        own.loop.advance(1s);
        own.assign(true, false);
        own.settle();
        begin_compaction(own, 30, 1 << 20);
        for (int step = 0; step < steps; ++step) {
            own.disk.run_one();
            own.loop.run_until_idle();
        }
        if (own.log().cleaned_to()) {
            REQUIRE(steps > 10);
            break;
        }
        own.directory.reset();
        own.files.crash();
        own.start();
        CAPTURE(others, steps);
        REQUIRE(own.damaged().empty());
        REQUIRE((own.can_read(0) || own.log().compaction_reach() == 30));
    }
}

TEST_CASE("A crash while a compacted log is emptied leaves all that compaction has relied on") {
    const std::int64_t start = GENERATE(0, 5);
    const std::int64_t reach = GENERATE(0, 30);
    for (int steps = 0, left = -1; left < 0; ++steps) {
        Replica own;
        own.assign(reach == 0, false);
        own.log().parts().segments().set_compaction_reach(reach);
        REQUIRE(own.log().advance_log_start_offset(start));
        own.fill(10);
        left = steps;
        own.files.set_fault([&](std::string_view, const std::string&) {
            return --left < 0 ? std::optional(Error{Errc::io_error, "killed"}) : std::nullopt;
        });
        own.log().truncate_to(start, [](const Status&) {});
        own.stop(false);
        own.files.set_fault(nullptr);
        own.start();
        CAPTURE(start, reach, steps);
        const std::int64_t end = own.log().log_end_offset();
        REQUIRE(own.log().log_start_offset() <= start);
        REQUIRE((end <= start || (end == 45 && own.log().compaction_reach() >= reach)));
    }
}

TEST_CASE("A follower that copies compacted records keeps the leader's reach until it leads") {
    Replica own;
    own.assign(true, false);
    const bool has_gap = GENERATE(false, true);
    kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(has_gap ? 40 : 35)});
    builder.add({.timestamp = 1, .key = as_bytes("k"), .value = {}, .headers = {}});
    note_gaps(own.log(), builder.build(), 100);
    own.settle();
    own.stop(GENERATE(false, true));
    own.start();
    REQUIRE(own.damaged().empty());
    REQUIRE(own.log().compaction_reach() == (has_gap ? 100 : 0));
    // A compaction by Kafka is known by a checkpoint above this number.
    REQUIRE(decode_segment_list(to_text(own.files.contents(kList))).value().cleaned_to == 0);
    own.log().begin_leader_epoch(9);
    const bool is_emptied = GENERATE(false, true);
    REQUIRE((!is_emptied || own.log().truncate_fully_and_start_at(0)));
    own.settle();
    own.stop(false);
    own.start();
    REQUIRE(own.log().compaction_reach() == (has_gap && !is_emptied ? 35 : 0));
}

TEST_CASE("Only a renamed snapshot shows that Kafka has merged a listed segment") {
    const bool is_merged = GENERATE(false, true);
    Replica own;
    own.assign(true, false);
    own.log().parts().segments().set_compaction_reach(20);
    REQUIRE(save_segment_list(own.log().parts()));
    own.end(false);
    for (const std::int64_t base_offset : {0, 10, 20}) {
        own.files.put(file_of(base_offset) + ".deleted", own.files.contents(file_of(base_offset)));
    }
    if (is_merged) {
        own.files.put(file_of(10, kSnapshotSuffix) + ".deleted", {});
    }
    own.remove_segment(10);
    own.start();
    REQUIRE(own.damaged() == (is_merged ? Bases{} : Bases{10}));
}

TEST_CASE("A merge by Kafka does not hide the loss of the segment behind it") {
    Replica own;
    own.assign(true, false);
    own.log().parts().segments().set_compaction_reach(20);
    REQUIRE(save_segment_list(own.log().parts()));
    own.end(false);
    for (const std::int64_t base_offset : {0, 10}) {
        own.files.put(file_of(base_offset) + ".deleted", own.files.contents(file_of(base_offset)));
    }
    own.files.put(file_of(10, kSnapshotSuffix) + ".deleted", {});
    own.remove_segment(10);
    own.remove_segment(20);
    own.start();
    REQUIRE(own.damaged() == Bases{20});
}

TEST_CASE("An empty list of segments deletes no record, since Kafka may have run after it") {
    const bool is_clean = GENERATE(false, true);
    Replica own;
    own.end(is_clean);
    const Bytes last = own.files.contents(file_of(30));
    own.files.put(kList, as_bytes(encode_segment_list({.cleaned_to = 100})));
    own.start();
    REQUIRE(own.log().log_end_offset() == (is_clean ? 35 : 0));
    const std::string folder =
        is_clean ? kFolder : "/logs/" + own.files.list("/logs")->back().name + "/";
    REQUIRE(own.files.contents(folder + segment_file_name(30, kLogSuffix)) == last);
}

}  // namespace compaction_reach_test
