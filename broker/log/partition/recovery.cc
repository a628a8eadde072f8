#include "broker/log/partition/recovery.h"

#include <fmt/format.h>

#include "broker/events/event.h"
#include "broker/log/format/careful_read.h"
#include "broker/log/format/epoch_check.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/index_repair.h"
#include "broker/log/partition/stray.h"
#include "broker/log/partition/truncation.h"
#include "broker/log/segment/segment_walk.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kDamageSetAside{"damage_set_aside", "log", LogLevel::warning,
                                       events::Weight::loss};

constexpr std::size_t kRecoveryWindowBytes = 1 << 20;
// For headers alone. Small batches share a read; of large ones most is never read.
constexpr std::size_t kHeadersWindowBytes = 8 << 10;

// Java's followers begin a segment at the first offset that they append, so those of a compacted leader leave holes between segments.
// A Java broker that died is known by its last index: as large as it was made, with zeros at the end. Ours are never preallocated.
Result<bool> was_left_by_java(LogParts& log) {
    const auto file = log.context().files.open(log.segments().active().path(kOffsetIndexSuffix),
                                               runtime::OpenMode::read);
    if (!file) {
        return file.error().code == Errc::not_found ? Result<bool>(false) : fail(file.error());
    }
    const auto index_bytes = static_cast<std::uint64_t>(log.config().segment_index_bytes);
    const std::uint64_t size = TRY((*file)->size());
    if (size == 0 || size != index_bytes - index_bytes % OffsetIndex::kEntryBytes) {
        return false;
    }
    Bytes last_entry(OffsetIndex::kEntryBytes);
    const auto count = (*file)->read_at(size - last_entry.size(), last_entry);
    return !count || last_entry == Bytes(OffsetIndex::kEntryBytes);
}

Result<bool> is_zero_from(Segment& segment, std::uint64_t position) {
    LogFile& file = *segment.log_file();
    Bytes window;
    for (; position < segment.size(); position += kRecoveryWindowBytes) {
        window.resize(kRecoveryWindowBytes);
        window.resize(TRY(read_past_damage(file, position, window)));
        if (std::ranges::any_of(window, [](std::byte value) { return value != std::byte{}; })) {
            return false;
        }
    }
    return file.harm() == LogFile::Harm::none;
}

// Scans one segment, and builds its indexes, the epochs and the producer state on the way.
struct SegmentScan {
    LogParts& log;
    ProducerReplay& producers;
    Segment& segment;
    const RecoveryBounds& bounds;
    const LeaderEpochs& stored_epochs;
    std::int64_t offset_limit;
    std::int64_t next_offset = segment.base_offset();  // behind the last batch that was taken
    std::uint64_t position = 0;
    bool follows_damage = false;
    std::optional<BatchFault> fault = std::nullopt;  // where the scan has stopped before the end
    bool has_batch_behind_fault = false;
    std::optional<BatchHeader> last_taken = std::nullopt;
    std::vector<AbortedEntry> aborts = {};

    // Whether the scan has stopped at a fault that no crash explains.
    bool is_at_damage() const {
        return fault && (next_offset < bounds.synced_end || fault->is_unreadable);
    }

    // Damage in synced records is passed over when an intact batch follows it.
    Status run() {
        TRY(segment.reset_indexes());
        TRY(walk_on());
        std::optional<BatchFault> first_fault;  // since the last batch that was taken
        while (fault) {
            if (!follows_damage) {
                first_fault = fault;
            }
            const auto found = TRY(find_intact_batch(segment.log_file(), fault->position + 1,
                                                     segment.size(), next_offset, offset_limit));
            has_batch_behind_fault = found.has_value();
            if (!found || !is_at_damage()) {
                break;
            }
            (void)segment.note_damage(*fault);
            producers.note_unread(next_offset);
            position = *found;
            follows_damage = true;
            TRY(walk_on());
        }
        // The batch behind the damage had a right checksum and a wrong offset.
        if (fault && follows_damage) {
            fault = first_fault;
            has_batch_behind_fault = true;
        }
        return store_aborts();
    }

    // Damage can hide markers. The stored entries are then their only trace, which a crash must leave.
    Status store_aborts() {
        TxnIndex& index = segment.txn_index();
        const auto stored =
            TRY(read_sound_aborts(segment, offset_limit)).value_or(std::vector<AbortedEntry>{});
        if (!stored.empty() && (producers.state().last_unread() >= 0 || is_at_damage())) {
            return index.replace(merge_aborts(stored, aborts));
        }
        TRY(index.reset());
        for (const AbortedEntry& entry : aborts) {
            TRY(index.append(entry));
        }
        return {};
    }

    Status walk_on() {
        fault.reset();
        if (next_offset < bounds.checked_from) {
            TRY(walk(false));
        }
        return fault ? Status{} : walk(true);
    }

    // Without checksums the walk ends where they are needed.
    Status walk(bool with_checksums) {
        BatchCursor cursor =
            segment.cursor(position, with_checksums ? kRecoveryWindowBytes : kHeadersWindowBytes);
        cursor.expect_offsets(next_offset, offset_limit);
        if (with_checksums) {
            cursor.verify_checksums();
        }
        while (const auto header = TRY(cursor.next_intact())) {
            if (!with_checksums && header->next_offset() >= bounds.checked_from) {
                return {};
            }
            if (has_risen_offset(cursor, *header)) {
                fault = {cursor.batch_position(), next_offset, std::string(kWrongOffset)};
                return {};
            }
            TRY(take(cursor, *header));
        }
        fault = cursor.fault();
        return {};
    }

    // No later batch shows that the offset of the last one has become too high. The recovery point
    // or a snapshot does, if it is where the batch would end without the gap before it.
    bool has_risen_offset(const BatchCursor& cursor, const BatchHeader& header) const {
        const std::int64_t end = next_offset + header.last_offset_delta + 1;
        return cursor.at_end() && &segment == &log.segments().active() && !follows_damage &&
               header.magic >= 2 && header.base_offset > next_offset &&
               !log.config().cleanup_compact &&
               (end == bounds.synced_end || producers.snapshots().contains(end));
    }

    // The file of the epochs is complete for synced batches, and may be older than the others. A
    // damaged epoch must not get into it, where it would erase the true ones.
    Status take_epoch(BatchCursor& cursor, const BatchHeader& header) {
        if (header.leader_epoch == log.epochs().epoch_at(header.base_offset)) {
            return {};
        }
        const BatchNeighbors neighbors{last_taken, TRY(cursor.peek(cursor.position()))};
        const bool is_outlier = is_epoch_outlier(header, neighbors);
        const bool is_known =
            bounds.synced_end != kNoLimit && header.base_offset < bounds.synced_end;
        if ((is_known || is_outlier) &&
            has_damaged_epoch(stored_epochs, header, neighbors, false)) {
            (void)segment.note_damage(
                {cursor.batch_position(), header.base_offset, std::string(kWrongEpoch)});
        } else if (!is_outlier || stored_epochs.start_after(header.base_offset)) {
            log.epochs().assign(header.leader_epoch, header.base_offset);
        }
        return {};
    }

    Status take(BatchCursor& cursor, const BatchHeader& header) {
        TRY(segment.index_batch({header, cursor.batch_position()},
                                std::exchange(follows_damage, false)
                                    ? kIndexAtOnce
                                    : log.config().index_interval_bytes));
        TRY(take_epoch(cursor, header));
        last_taken = header;
        if (const auto aborted = TRY(producers.apply(cursor, header))) {
            aborts.push_back(*aborted);
        }
        next_offset = header.next_offset();
        position = cursor.position();
        return {};
    }
};

class Recovery {
 public:
    Recovery(LogParts& log, ProducerReplay& producers, const RecoveryBounds& bounds,
             const FolderContent& content, Random& random)
        : x_log(log),
          x_producers(producers),
          x_bounds(bounds),
          x_content(content),
          x_random(random),
          x_stored_epochs(log.epochs()) {}

    Status run() {
        x_may_have_holes = TRY(may_have_holes(x_log, x_content));
        const auto first = first_to_recover(x_log, x_bounds);
        bool has_damage = false;
        for (auto at = first; at != x_log.segments().end(); ++at) {
            if (at == first || may_have_missed_marker(at->first)) {
                TRY(x_producers.rebuild_with_recent(at->first));
            }
            TRY(recover(at));
            has_damage |= at->second->damage().has_value();
        }
        if (has_damage) {  // a snapshot behind the damage knows what the scan has missed
            TRY(x_producers.rebuild_with_recent(x_log.segments().end_offset()));
        }
        return {};
    }

 private:
    // Compaction removes markers and damage hides them, so a snapshot knows better than the scan
    // what is open at its offset.
    bool may_have_missed_marker(std::int64_t offset) const {
        const ProducerState& producers = x_producers.state();
        return (producers.has_open_transaction() || producers.last_unread() >= 0) &&
               offset <= x_bounds.synced_end && x_producers.snapshots().contains(offset);
    }

    // Takes the later segments out of the log when this one is its end.
    Status recover(SegmentSet::Iterator at) {
        Segment& segment = *at->second;
        const auto next = std::next(at);
        const bool is_last = next == x_log.segments().end();
        const bool is_synced = !is_last && next->first <= x_bounds.synced_end;
        const std::int64_t limit = offset_limit_of(at->first);
        SegmentScan scan{x_log,           x_producers,
                         segment,         x_bounds,
                         x_stored_epochs, is_synced ? std::min(limit, next->first) : limit};
        TRY(scan.run());
        x_log.segments().set_end(scan.next_offset);
        if (scan.fault && is_synced && scan.next_offset == next->first) {
            TRY(cut(at, scan, next));  // no offset is missing
        } else if (!is_last && scan.is_at_damage()) {
            (void)segment.note_damage(*scan.fault);
            x_producers.note_unread(scan.next_offset);
        } else if (scan.fault) {
            return cut(at, scan, x_log.segments().end());
        } else if (!is_last && has_lost_its_end(at, scan.next_offset)) {
            scan.fault = {
                segment.size(), scan.next_offset,
                fmt::format("the segment ends at offset {}, and the next one begins at {}",
                            scan.next_offset, next->first)};
            return cut(at, scan, x_log.segments().end());
        }
        return is_last ? Status{} : segment.seal();
    }

    // A power failure may take the end of a segment and leave the next one, or bring back a segment
    // that a truncation had removed. Our segments begin where the one before ended, unless no
    // segment reaches so far. Compaction leaves gaps too, and so does a person who removes a file.
    bool has_lost_its_end(SegmentSet::Iterator at, std::int64_t end_offset) const {
        const std::int64_t next_base = std::next(at)->first;
        if (end_offset >= next_base) {
            return end_offset > next_base;
        }
        return !x_may_have_holes && !x_content.compacted.contains(at->first) &&
               next_base <= offset_limit_of(at->first) &&
               end_offset >=
                   std::max(x_bounds.synced_end, x_log.segments().cleaned_to().value_or(0));
    }

    Result<bool> may_have_intact_batch(SegmentSet::Iterator first,
                                       SegmentSet::Iterator last) const {
        for (auto at = first; at != last; ++at) {
            const auto& file = at->second->log_file();
            if (TRY(find_intact_batch(file, 0, at->second->size(), 0, kNoLimit)) ||
                file->harm() != LogFile::Harm::none) {
                return true;
            }
        }
        return false;
    }

    // Takes everything from the fault up to the segment `last` out of the log. Only zeros and a
    // torn write are destroyed: bytes above the recovery point with no intact batch behind.
    Status cut(SegmentSet::Iterator at, const SegmentScan& scan, SegmentSet::Iterator last) {
        Segment& segment = *at->second;
        const BatchFault& fault = *scan.fault;
        const bool is_harmed = segment.log_file()->harm() != LogFile::Harm::none;
        const bool is_torn = scan.next_offset >= x_bounds.synced_end &&
                             !scan.has_batch_behind_fault && !is_harmed &&
                             !TRY(may_have_intact_batch(std::next(at), last));
        if (is_torn) {
            log_warning("log",
                        "{}: at position {} {}; this unfinished write of {} bytes is cut off",
                        segment.path(kLogSuffix), fault.position, fault.reason,
                        segment.size() - fault.position);
            TRY(drop_segments(x_log, std::next(at), last));
        } else if (std::next(at) == last && TRY(is_zero_from(segment, fault.position))) {
            // Apache Kafka leaves such an end with log.preallocate, but so may a failing disk.
            log_warning("log", "{}: the {} bytes from position {} on are zeros, and are cut off",
                        segment.path(kLogSuffix), segment.size() - fault.position, fault.position);
            if (last == x_log.segments().end()) {
                TRY(mark_suspect(x_log));
            }
        } else {
            const std::string stray =
                TRY(set_records_aside(x_log, x_random, at, fault.position, last));
            x_log.context().events.emit_at_once(
                {kDamageSetAside, events::of_partition(x_log.partition()),
                 fmt::format("what follows offset {} is set aside in {}", scan.next_offset - 1,
                             stray),
                 fmt::format("{}: at position {} {}", segment.path(kLogSuffix), fault.position,
                             fault.reason),
                 "the segment is damaged"});
        }
        TRY(segment.truncate(fault.position, scan.next_offset));
        return is_harmed ? check_kept_part(segment, scan.offset_limit) : Status{};
    }

    // The part that stays is a copy with zeros for unreadable pages, and the scan may have read
    // only the headers of its batches.
    static Status check_kept_part(Segment& segment, std::int64_t offset_limit) {
        BatchCursor cursor = segment.cursor(0, kRecoveryWindowBytes);
        cursor.expect_offsets(segment.base_offset(), offset_limit);
        cursor.verify_checksums();
        while (TRY(cursor.next_intact())) {
        }
        if (cursor.fault()) {
            (void)segment.note_damage(*cursor.fault());
        }
        return {};
    }

    LogParts& x_log;
    ProducerReplay& x_producers;
    const RecoveryBounds& x_bounds;
    const FolderContent& x_content;
    Random& x_random;
    const LeaderEpochs x_stored_epochs;
    bool x_may_have_holes = false;
};

}  // namespace

// A copy of the .log files alone has no indexes.
Result<bool> may_have_holes(LogParts& log, const FolderContent& content) {
    return TRY(was_left_by_java(log)) || !content.has_indexes;
}

SegmentSet::Iterator first_to_recover(LogParts& log, const RecoveryBounds& bounds) {
    // A recovery point at the base of a segment may be older than the roll, and then the indexes of
    // the segment before it were not synced with it.
    return log.segments().floor(bounds.checked_from - 1);
}

Status recover_segments(LogParts& log, ProducerReplay& producers, const RecoveryBounds& bounds,
                        const FolderContent& content, Random& random) {
    return Recovery(log, producers, bounds, content, random).run();
}

}  // namespace millrace::broker::log
