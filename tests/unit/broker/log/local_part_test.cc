// A log whose beginning lies in a bucket. These tests stand in for the bucket with saved bytes.
#include "broker/log/partition/local_part.h"

#include "broker/log/format/file_names.h"
#include "broker/log/format/tier_mark.h"
#include "broker/log/partition/record_reader.h"
#include "broker/log/partition/returned_segment.h"
#include "tests/unit/broker/log/fixture.h"

namespace local_part_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

constexpr std::int64_t kProducer = 7;
const std::string kMarkPath = "/logs/t-0/millrace-tiered";

// Four closed segments of five records each, in the epochs 0 to 3, and two records behind them.
struct Tiered : World {
    Tiered() {
        config.has_bucket = config.has_remote_storage = true;
        config.retention_ms = -1;
        config.local_retention_bytes = 0;
        config.file_delete_delay_ms = 0;
        log = open(config);
        for (std::int32_t i = 0; i < 22; ++i) {
            REQUIRE(append(*log, make_batch({}, {kProducer, 0, i}), i / 5).ok());
            if (i % 5 == 4) {
                REQUIRE(log->parts().roller().roll());
            }
        }
        log->durability().sync_soon();
        settle();
        log->set_high_watermark(22);
        whole = read_all(*this, *log, 0);
    }
    bool drop(std::int64_t uploaded_end) {
        const auto dropped = drop_uploaded(*log, uploaded_end);
        settle();
        return dropped.value_or(false);
    }
    void restart(std::int64_t recovery_point = 22) {
        log.reset();
        settle();
        files.set_fault(nullptr);
        crash();
        log = open(config, {.recovery_point = recovery_point, .high_watermark = recovery_point});
    }
    // The disk fails for good after so many more operations.
    void fail_after(int operations) {
        files.set_fault([this, left = operations](std::string_view, const std::string&) mutable {
            has_failed = left-- <= 0;
            return has_failed ? std::optional(Error{Errc::io_error, "no power"}) : std::nullopt;
        });
    }
    BytesView records(std::size_t first, std::size_t end) const {
        const std::size_t size = whole.size() / 22;
        return BytesView(whole).subspan(first * size, (end - first) * size);
    }
    // Whether the disk has every record from the local start on.
    bool has_no_gap() {
        const auto first = static_cast<std::size_t>(log->local_start_offset());
        return std::ranges::equal(read_all(*this, *log, log->local_start_offset()),
                                  records(first, static_cast<std::size_t>(log->log_end_offset())));
    }
    Status bring_back(std::int64_t base_offset) {
        ReturnedSegment returned(*log, base_offset);
        TRY(returned.append(records(static_cast<std::size_t>(base_offset), 22)));
        TRY(returned.finish({}));
        const Status installed = returned.install(*log, {});
        settle();
        return installed;
    }

    LogConfig config;
    std::unique_ptr<PartitionLog> log;
    Bytes whole;
    bool has_failed = false;
};

RemoteBase base_at_hundred() {
    RemoteBase base{.start = 40, .end = 100};
    base.epochs.assign(5, 30);
    base.epochs.assign(6, 90);
    base.epochs.assign(7, 120);
    ProducerState producers;
    producers.restore({.producer_id = 9, .epoch = 0, .batches = {{3, 99, 0, 1000}}});
    base.snapshot = encode_producer_snapshot(producers);
    return base;
}

}  // namespace

TEST_CASE("Local retention drops only uploaded segments, and the log keeps its start") {
    Tiered t;
    REQUIRE(has_local_excess(*t.log));
    REQUIRE_FALSE(t.drop(4));
    REQUIRE(t.drop(12));
    for (int run = 0; run < 2; ++run) {
        REQUIRE(t.log->log_start_offset() == 0);
        REQUIRE(t.log->local_start_offset() == 10);
        REQUIRE(t.log->epochs().epoch_at(7) == 1);
        REQUIRE(t.log->producers().find(kProducer)->last_sequence() == 21);
        REQUIRE(t.has_no_gap());
        t.restart();
    }
}

TEST_CASE("Nothing is uploaded or dropped behind an open transaction, or during a hold") {
    Tiered t;
    REQUIRE(append(*t.log, make_batch({}, {8, 0, 0, true}), 4).ok());
    REQUIRE(t.log->parts().roller().roll());
    t.settle();
    t.log->set_high_watermark(23);
    REQUIRE(uploadable_segment(*t.log, 17)->end_offset == 20);
    REQUIRE_FALSE(uploadable_segment(*t.log, 20));
    t.config.is_retention_held = true;
    t.log->set_config(t.config);
    REQUIRE_FALSE(t.drop(23));
    t.config.is_retention_held = false;
    t.log->set_config(t.config);
    REQUIRE(t.drop(23));
    REQUIRE(t.log->local_start_offset() == 20);
}

TEST_CASE("An abort that began in the bucket outlives a power failure and a lost snapshot") {
    const bool continues = GENERATE(false, true);
    const bool is_closed = GENERATE(false, true);
    Tiered t;
    REQUIRE(append(*t.log, make_batch({}, {8, 0, 0, true}), 4).ok());
    REQUIRE(t.log->parts().roller().roll());
    REQUIRE((!continues || append(*t.log, make_batch({}, {8, 0, 1, true}), 4).ok()));
    REQUIRE(append(*t.log, make_marker(8, 0, false), 4, AppendOrigin::coordinator).ok());
    if (is_closed) {
        REQUIRE(t.log->parts().roller().roll());
        REQUIRE(append(*t.log, make_batch(), 4).ok());
    }
    t.log->durability().sync_soon();
    t.settle();
    const std::int64_t end = t.log->log_end_offset();
    t.log->set_high_watermark(end);
    REQUIRE(t.drop(23));
    REQUIRE(t.log->local_start_offset() == 23);
    REQUIRE(t.files.remove("/logs/t-0/" + segment_file_name(23, kSnapshotSuffix)));
    (void)t.files.remove("/logs/t-0/" + segment_file_name(23, kOffsetIndexSuffix));
    REQUIRE(t.files.sync_directory("/logs/t-0"));
    t.restart(end);
    const auto aborts = t.log->parts().segments().at(23).txn_index().all().value();
    REQUIRE(aborts.size() == 1);
    REQUIRE(aborts[0].first_offset == 22);
}

TEST_CASE("A crash at any step of a local deletion leaves no gap and keeps the start") {
    bool has_completed = false;
    for (int step = 0; !has_completed; ++step) {
        CAPTURE(step);
        Tiered t;
        t.fail_after(step);
        t.drop(15);
        (void)t.files.sync_directory("/logs/t-0");
        has_completed = !t.has_failed;
        t.restart();
        if (has_completed) {
            REQUIRE(step > 0);
            REQUIRE(t.log->local_start_offset() == 15);
        }
        REQUIRE(t.log->log_start_offset() == 0);
        REQUIRE(t.log->log_end_offset() == 22);
        REQUIRE(t.has_no_gap());
    }
}

TEST_CASE("A segment that a crash has left below the first one is dropped at the start") {
    Tiered t;
    REQUIRE(t.drop(15));
    t.files.put("/logs/t-0/00000000000000000000.log", t.records(0, 5));
    t.files.put("/logs/t-0/00000000000000000010.log.returning", t.records(10, 12));
    t.restart();
    REQUIRE(t.log->local_start_offset() == 15);
    REQUIRE_FALSE(t.files.exists("/logs/t-0/00000000000000000010.log.returning"));
}

TEST_CASE("A damaged mark never raises the start of the log") {
    Tiered t;
    REQUIRE(t.drop(15));
    REQUIRE(t.files.sync_directory("/logs/t-0"));
    Bytes mark = t.files.contents(kMarkPath);
    REQUIRE(decode_tier_mark(as_text(mark)).value() == TierMark{0, 15});
    mark[4] = std::byte{'9'};
    t.files.put(kMarkPath, mark);
    t.restart();
    REQUIRE(t.log->log_start_offset() == 0);
    REQUIRE(t.log->local_start_offset() == 15);
}

TEST_CASE("Retention by time leaves a log with a remote part to its leader") {
    Tiered t;
    REQUIRE(t.drop(10));
    t.config.retention_ms = 0;
    t.log->set_config(t.config);
    t.loop.advance(10s);
    REQUIRE_FALSE(t.retain(*t.log).value());
    // The local part alone is too large, so all that is older goes with it.
    t.config.retention_bytes = std::ssize(t.records(15, 22));
    t.log->set_config(t.config);
    REQUIRE(t.retain(*t.log).value());
    t.settle();
    t.restart();
    REQUIRE(t.log->log_start_offset() == 15);
    REQUIRE_FALSE(t.log->has_remote_part());
}

TEST_CASE("A cut at the first segment keeps the remote part, and a cut below it gives it up") {
    Tiered t;
    REQUIRE(t.drop(15));
    REQUIRE(t.truncate(*t.log, 15));
    REQUIRE(t.log->log_end_offset() == 15);
    REQUIRE(t.log->log_start_offset() == 0);
    REQUIRE(t.log->epochs().latest() == 2);
    REQUIRE(t.log->producers().find(kProducer)->last_sequence() == 14);

    Tiered below;
    REQUIRE(below.drop(15));
    REQUIRE(below.truncate(*below.log, 12));
    REQUIRE(below.log->log_end_offset() == 0);
    REQUIRE_FALSE(below.files.exists(kMarkPath));
}

TEST_CASE("A log that begins above the bucket has its epochs and producers, or nothing of it") {
    bool has_completed = false;
    for (int step = 0; !has_completed; ++step) {
        Tiered t;
        t.fail_after(step);
        (void)start_above_remote(*t.log, base_at_hundred());
        t.settle();
        has_completed = !t.log->failed();
        t.restart(0);
        if (t.log->log_end_offset() != 100) {
            REQUIRE_FALSE(has_completed);
            REQUIRE(t.log->local_start_offset() == 0);
            REQUIRE(t.log->producers().find(9) == nullptr);
            REQUIRE(t.has_no_gap());
            continue;
        }
        REQUIRE(t.log->log_start_offset() == 40);
        REQUIRE(t.log->epochs().entries() == std::vector<EpochStart>{{5, 40}, {6, 90}});
        REQUIRE(t.log->producers().find(9)->last_sequence() == 3);
    }
}

TEST_CASE("Segments come back one by one, and a crash at any step leaves no gap") {
    bool has_completed = false;
    for (int step = 0; !has_completed; ++step) {
        Tiered t;
        REQUIRE(t.drop(15));
        t.fail_after(step);
        // The segments of the bucket need not end where the local ones begin.
        has_completed = t.bring_back(8) && t.bring_back(0) && !t.log->failed();
        t.restart();
        REQUIRE(t.log->log_start_offset() == 0);
        REQUIRE(t.has_no_gap());
        REQUIRE((!has_completed || !t.log->has_remote_part()));
    }
}

TEST_CASE("A disk that is short of room gives up the uploaded segments", "[space]") {
    Tiered t;
    t.config.local_retention_bytes = 1 << 30;
    t.log->set_config(t.config);
    REQUIRE_FALSE(t.drop(15));
    t.writer->space()->measured({1400, 1000, t.writer->space()->charged()});
    REQUIRE(t.drop(15));
    REQUIRE(t.log->local_start_offset() == 15);
    REQUIRE(t.log->log_start_offset() == 0);
}

TEST_CASE("A read below the local start is an error on a broker without a bucket") {
    Tiered t;
    REQUIRE(t.drop(15));
    RecordReader reader(*t.log);
    const RecordRequest request{.range = {3, 22, 1000, true}};
    REQUIRE(reader.read_fresh(request).error().code == Errc::would_block);
    const auto read = reader.start(request);
    t.settle();
    REQUIRE(read->is_remote());
    REQUIRE(reader.take(*read, request).error().message.contains("millrace.bucket.url"));
}

}  // namespace local_part_test
