// Transactions that began in the bucket, in a log that has lost the snapshot of its first segment.
#include "broker/log/partition/local_part.h"
#include "tests/unit/broker/log/repaired_log.h"

namespace first_snapshot_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;
using namespace millrace::broker::log::testing::repair;

namespace {

// The transaction of producer 8 begins at offset 0. The local part begins at 1 with plain records,
// and has the abort marker at offset 4, in its first or its second segment.
struct Straddling : RepairedLog {
    Straddling(bool continues, bool is_marker_apart) : RepairedLog(false) {
        config.has_bucket = config.has_remote_storage = config.cleanup_delete = true;
        config.retention_ms = -1;
        config.local_retention_bytes = 0;
        config.file_delete_delay_ms = 0;
        restart(true);
        add(make_batch({}, {8, 0, 0, true}), true);
        add(make_batch());
        add(make_batch());
        add(continues ? make_batch({}, {8, 0, 1, true}) : make_batch(), is_marker_apart);
        REQUIRE(append(*log, make_marker(8, 0, false), 0, AppendOrigin::coordinator).ok());
        add(make_batch());
        sync();
        REQUIRE(drop_uploaded(*log, 1).value());
        settle();
        REQUIRE(log->local_start_offset() == 1);
    }
    void add(const Bytes& batch, bool rolls = false) {
        REQUIRE(append(*log, batch).ok());
        REQUIRE((!rolls || log->parts().roller().roll()));
    }
    void lose_snapshot(bool is_removed) {
        const std::string path = kFolder + segment_file_name(1, kSnapshotSuffix);
        REQUIRE((is_removed ? files.remove(path) : files.replace_file(path, as_bytes("damaged"))));
        REQUIRE(files.sync_directory("/logs/t-0"));
    }
};

}  // namespace

TEST_CASE("A repair keeps an abort that began in the bucket") {
    const bool continues = GENERATE(false, true);
    const bool is_marker_apart = GENERATE(false, true);
    Straddling own(continues, is_marker_apart);
    Straddling other(continues, is_marker_apart);
    if (GENERATE(false, true)) {
        own.lose_snapshot(GENERATE(false, true));
    } else {
        own.log->parts().segments().set_cleaned_to(0);  // it was compacted before it was tiered
    }
    own.spoil({2});
    REQUIRE_FALSE(own.serve(2));
    REQUIRE(own.repair_one(other));
    REQUIRE(own.aborted() == Offsets{0});
    REQUIRE(own.log->last_stable_offset() == 6);
    own.restart(false);
    REQUIRE(own.aborted() == Offsets{0});
}

TEST_CASE(
    "A truncation opens a transaction that began in the bucket again, and a repair keeps it") {
    const bool is_marker_apart = GENERATE(false, true);
    Straddling own(false, is_marker_apart);
    Straddling other(false, is_marker_apart);
    own.lose_snapshot(GENERATE(false, true));
    own.log->truncate_to(3, [](const Status& cut) { REQUIRE(cut); });
    own.settle();
    REQUIRE(own.log->producers().first_open_offset() == 0);
    own.log->truncate_to(2, [](const Status& cut) { REQUIRE(cut); });
    own.sync();
    own.restart(false);
    REQUIRE(own.log->producers().first_open_offset() == 0);
    own.lose_snapshot(true);
    own.spoil({1});
    REQUIRE_FALSE(own.serve(1));
    REQUIRE(own.repair_one(other));
    REQUIRE(own.log->producers().first_open_offset() == 0);
}

TEST_CASE("A repair closes a transaction of the first snapshot that compaction has removed") {
    Straddling own(false, false);
    Straddling other(false, false);
    ProducerState state;
    state.restore({.producer_id = 9, .batches = {}, .transaction_first_offset = 0});
    REQUIRE(own.log->parts().producers().store_snapshot(1, encode_producer_snapshot(state)));
    own.log->parts().segments().set_cleaned_to(0);
    own.spoil({2});
    REQUIRE_FALSE(own.serve(2));
    REQUIRE(own.repair_one(other));
    REQUIRE(own.log->last_stable_offset() == 6);
}

TEST_CASE("A start takes an open transaction that began in the bucket from a later snapshot") {
    Straddling own(false, false);
    own.log->truncate_to(3, [](const Status& cut) { REQUIRE(cut); });
    own.sync();
    own.restart(true);
    own.lose_snapshot(GENERATE(false, true));
    own.restart(true);
    REQUIRE(append(*own.log, make_marker(8, 0, false), 0, AppendOrigin::coordinator).ok());
    own.sync();
    own.restart(false);
    REQUIRE(own.aborted() == Offsets{0});
}

TEST_CASE("A recovery that is interrupted at any step keeps an abort that began in the bucket") {
    const bool continues = GENERATE(false, true);
    const bool is_removed = GENERATE(false, true);
    const bool is_kill = GENERATE(false, true);
    const LoadHints hints{.recovery_point = 6, .high_watermark = 6};
    for (int steps = 0, left = -1; left < 0; ++steps) {
        Straddling own(continues, false);
        own.lose_snapshot(is_removed);
        own.log.reset();
        own.crash();
        left = steps;
        own.files.set_fault([&](std::string_view, const std::string&) {
            return --left < 0 ? std::optional(Error{Errc::io_error, "killed"}) : std::nullopt;
        });
        (void)PartitionLog::open(own.context(), {"t", kafka::PartitionId(0)}, "/logs/t-0",
                                 own.config, hints);
        own.settle();
        own.files.set_fault(nullptr);
        if (!is_kill) {
            own.crash();
        }
        own.log = own.open(own.config, hints);
        CAPTURE(steps);
        REQUIRE(own.aborted() == Offsets{0});
    }
}

}  // namespace first_snapshot_test
