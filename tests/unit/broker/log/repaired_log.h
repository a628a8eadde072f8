// A log that a test can compact, damage, restart, read as a consumer and repair from another one.
#pragma once

#include <map>
#include <set>

#include "broker/log/format/batch_records.h"
#include "broker/log/format/file_names.h"
#include "tests/unit/broker/log/fixture.h"

namespace millrace::broker::log::testing::repair {

using Table = std::map<std::string, std::string>;
using Offsets = std::vector<std::int64_t>;
using Change = std::pair<std::string, std::optional<std::string>>;  // no value: a tombstone

inline const std::string kFolder = "/logs/t-0/";

struct RepairedLog : World {
    explicit RepairedLog(bool is_compacted) {
        config.cleanup_delete = false;
        config.cleanup_compact = is_compacted;
        config.delete_retention_ms = 1;
        config.segment_bytes = 700;
        log = open(config);
    }

    void sync() {
        log->set_high_watermark(log->log_end_offset());
        log->durability().sync_soon();
        settle();
        log->durability().save_epochs_if_due();  // as before a checkpoint of the recovery point
        settle();
    }
    // Removes what is superseded, and with more passes the tombstones and the spent markers too.
    void compact(int passes = 3) {
        for (int pass = 0; pass < passes; ++pass) {
            sync();
            loop.advance(1s);
            CompactionPlan plan = compaction_plan_of(log->parts());
            plan.first_dirty = 0;
            broker::log::compact(log->parts(), plan,
                                 {.lane = runtime::DiskLane{7},
                                  .key_memory_bytes = 1 << 20,
                                  .load_factor = 0.9,
                                  .piece_bytes = 700,
                                  .pause = [](std::uint64_t) { return Duration{}; },
                                  .then = [](const auto&) {}});
            settle();
        }
    }
    void restart(bool is_clean) {
        const LoadHints hints{.clean = is_clean,
                              .recovery_point = log->durability().synced_end(),
                              .high_watermark = log->high_watermark(),
                              .cleaned_to = log->cleaned_to()};
        REQUIRE((!is_clean || log->parts().close()));
        log.reset();
        crash();
        files.set_fault(nullptr);
        settle();
        log = open(config, hints);
    }

    Result<Bytes> serve(std::int64_t offset, std::uint32_t max_bytes = 200) {
        const ReadResult read =
            TRY(Reader(*log).read_verified({offset, log->log_end_offset(), max_bytes, true}));
        Bytes bytes(read.size);
        if (read.size > 0) {
            TRY(read.file->read_at(read.position, bytes));
        }
        return bytes;
    }
    // Stops at damage.
    void visit(const std::function<void(const BatchHeader&, BytesView)>& on_batch) {
        for (std::int64_t offset = log->log_start_offset();;) {
            const auto batch = serve(offset, 1);
            if (!batch || batch->empty()) {
                return;
            }
            const BatchHeader header = parse_batch_header(*batch).value();
            on_batch(header, *batch);
            offset = header.next_offset();
        }
    }
    Offsets record_offsets() {
        Offsets offsets;
        visit([&](const BatchHeader& header, BytesView) {
            if (header.record_count > 0) {
                offsets.push_back(header.base_offset);
            }
        });
        return offsets;
    }
    Offsets aborted() {
        Offsets first_offsets;
        for (const auto& found :
             Reader(*log).aborted_transactions(0, log->log_end_offset()).value()) {
            first_offsets.push_back(found.first_offset);
        }
        return first_offsets;
    }
    // What a consumer with read_committed makes of the log, if it gets all of it in one response.
    Table table() {
        Table values;
        auto pending = Reader(*log).aborted_transactions(0, log->log_end_offset()).value();
        std::set<std::int64_t> aborting;
        visit([&](const BatchHeader& header, BytesView batch) {
            std::erase_if(pending, [&](const AbortedTransaction& one) {
                return one.first_offset <= header.last_offset() &&
                       (aborting.insert(one.producer_id), true);
            });
            if (const auto marker = parse_marker(batch); marker && !marker->commit) {
                aborting.erase(header.producer_id);
            }
            if (header.control() || header.base_offset >= log->last_stable_offset() ||
                (header.transactional() && aborting.contains(header.producer_id))) {
                return;
            }
            REQUIRE(visit_records(header, batch, [&](const kafka::Record& record) {
                if (record.value) {
                    values[to_text(*record.key)] = to_text(*record.value);
                } else {
                    values.erase(to_text(*record.key));
                }
                return true;
            }));
        });
        values.erase("padding");
        return values;
    }

    std::vector<std::string> files_with(std::string_view part) {
        std::vector<std::string> paths;
        for (const auto& entry : files.list("/logs/t-0").value()) {
            if (entry.name.contains(part)) {
                paths.push_back(kFolder + entry.name);
            }
        }
        return paths;
    }
    // Changes the batches that begin at these offsets. By default they become zeros.
    void spoil(
        const Offsets& offsets, const std::function<void(std::span<std::byte>)>& change =
                                    [](auto batch) { std::ranges::fill(batch, std::byte{}); }) {
        sync();
        for (const std::string& path : files_with(kLogSuffix)) {
            if (!path.ends_with(kLogSuffix)) {
                continue;
            }
            Bytes bytes = files.contents(path);
            for (std::span rest(bytes); const auto header = parse_batch_header(rest);
                 rest = rest.subspan(header->size)) {
                if (std::ranges::count(offsets, header->base_offset) > 0) {
                    change(rest.first(header->size));
                }
            }
            const auto file = *files.open(path, runtime::OpenMode::read_write);
            REQUIRE(file->write_at(0, bytes));
            REQUIRE(file->sync_data());
        }
        loop.advance(120s);  // the records are no longer trusted for being fresh
    }

    std::optional<Status> outcome;
    void begin_repair(RepairedLog& other, std::size_t which = 0) {
        outcome.reset();
        log->repair({.segment_base_offset = log->damage().at(which).segment_base_offset,
                     .fetch = [&other](std::int64_t offset,
                                       const auto& then) { then(other.serve(offset)); },
                     .then = [this](const Status& status) { outcome = status; }});
    }
    Status repair_one(RepairedLog& other, std::size_t which = 0) {
        begin_repair(other, which);
        settle();
        if (!outcome.value() && outcome->error().code == Errc::busy) {  // it was the active segment
            begin_repair(other, which);
            settle();
        }
        return outcome.value();
    }
    // Reads the log, and repairs each damaged segment that this finds.
    void repair_from(RepairedLog& other) {
        for (record_offsets(); !log->damage().empty(); record_offsets()) {
            const Status repaired = repair_one(other);
            INFO((repaired ? "" : repaired.error().message));
            REQUIRE(repaired);
            log->invariants();
        }
    }

    LogConfig config;
    std::unique_ptr<PartitionLog> log;
};

}  // namespace millrace::broker::log::testing::repair
