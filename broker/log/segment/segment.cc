#include "broker/log/segment/segment.h"

#include <fmt/format.h>

#include <limits>

#include "broker/log/files/no_wait.h"
#include "broker/log/format/careful_read.h"
#include "broker/log/format/file_names.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {
// A search hops over bodies; a small window costs least there.
constexpr std::size_t kSearchWindowBytes = 4096;
constexpr std::uint64_t kSyncedBytes = 8 << 20;  // at once, by append_paced
constexpr std::int64_t kUnknownEnd = std::numeric_limits<std::int64_t>::max();

std::size_t txn_entries_of(const SegmentFiles& files) {
    return files.txn_index_bytes.value_or(0) / TxnIndex::kEntryBytes;
}

// Batches that follow each other in one buffer become one part.
void add_part(std::vector<BytesView>& parts, BytesView part) {
    if (!parts.empty() && parts.back().data() + parts.back().size() == part.data()) {
        parts.back() = {parts.back().data(), parts.back().size() + part.size()};
    } else if (!part.empty()) {
        parts.push_back(part);
    }
}

}  // namespace

Segment::Segment(FileQueue& queue, std::int64_t base_offset, const SegmentFiles& files,
                 std::string suffix)
    : x_suffix(std::move(suffix)),
      x_base_offset(base_offset),
      x_log(queue.adopt(name(kLogSuffix), files.log_bytes)),
      x_size(files.log_bytes),
      x_offset_index(queue.adopt(name(kOffsetIndexSuffix), files.offset_index_bytes.value_or(0)),
                     base_offset),
      x_time_index(queue.adopt(name(kTimeIndexSuffix), files.time_index_bytes.value_or(0)),
                   base_offset),
      x_txn_index(queue.adopt(name(kTxnIndexSuffix), txn_entries_of(files) * TxnIndex::kEntryBytes),
                  txn_entries_of(files)),
      x_found(files),
      x_modified_millis(files.modified_millis) {}

std::string Segment::name(std::string_view kind) const {
    return segment_file_name(x_base_offset, kind) + x_suffix;
}

std::string Segment::path(std::string_view suffix) const {
    return runtime::join_path(x_log->queue().folder(), name(suffix));
}

Result<std::shared_ptr<Segment>> Segment::create(FileQueue& queue, std::int64_t base_offset,
                                                 std::int64_t now_millis, std::string suffix) {
    std::shared_ptr<Segment> segment(new Segment(queue, base_offset, {}, std::move(suffix)));
    // A leftover of a segment that was cut away at this offset is of no use any more.
    TRY(segment->x_log->create());
    TRY(segment->reset_indexes());
    TRY(segment->x_txn_index.reset());
    segment->x_created_millis = now_millis;
    segment->x_modified_millis = now_millis;
    return segment;
}

std::shared_ptr<Segment> Segment::adopt(FileQueue& queue, std::int64_t base_offset,
                                        const SegmentFiles& files, std::string suffix) {
    std::shared_ptr<Segment> segment(new Segment(queue, base_offset, files, std::move(suffix)));
    segment->x_synced = true;
    return segment;
}

Status Segment::check_file() {
    // A file that this process has created may exist only in the queue so far. A read that must not
    // wait may find its bytes in memory, and otherwise fails for a file that is not open.
    if (NoWaitScope::is_active() || (x_created_millis >= 0 && x_log->written_bytes() == 0)) {
        return {};
    }
    Status exists = x_log->check_exists();
    if (exists || !is_damage(exists.error())) {
        return exists;
    }
    if (x_size == 0) {  // no record is lost
        return {};
    }
    const bool is_missing = exists.error().code == Errc::not_found;
    return fail(note_damage(
        {0, x_base_offset, is_missing ? std::string(kMissingFile) : exists.error().message, true}));
}

Status Segment::append(std::span<const BatchPieces> batches, std::int32_t index_interval_bytes,
                       std::int64_t now_millis, const SharedBytes& owner, bool is_cached,
                       std::vector<SharedBytes>* appended) {
    CHECK(x_indexes_ready, "a segment is appended to only after its indexes are loaded");
    std::uint64_t bytes = 0;
    std::vector<BytesView> parts;
    parts.reserve(2);
    for (const BatchPieces& batch : batches) {
        CHECK(batch.header.size == batch.first.size() + batch.rest.size());
        TRY(index_batch({batch.header, x_size + bytes}, index_interval_bytes));
        bytes += batch.header.size;
        add_part(parts, batch.first);
        add_part(parts, batch.rest);
    }
    TRY(x_log->append(parts, owner, is_cached, appended));
    x_size += bytes;
    x_modified_millis = now_millis;
    x_synced = false;
    return {};
}

Status Segment::append_paced(const BatchPieces& batch, std::int32_t index_interval_bytes,
                             std::int64_t now_millis) {
    TRY(append(std::span(&batch, 1), index_interval_bytes, now_millis));
    return x_size % kSyncedBytes < batch.header.size ? x_log->sync_data() : Status{};
}

Status Segment::seal_and_sync() {
    TRY(seal());
    for (const auto& file : files_to_sync(true)) {
        TRY(file->sync_data());
    }
    return {};
}

BatchCursor Segment::cursor(std::uint64_t position, std::size_t window_bytes) {
    BatchCursor walk(x_log, position, x_size, window_bytes);
    walk.report_to([this](const BatchFault& fault) { return note_damage(fault); });
    return walk;
}

Error Segment::note_damage(const BatchFault& fault) {
    Error error{Errc::malformed, fmt::format("{} is damaged at position {}: {}", path(kLogSuffix),
                                             fault.position, fault.reason)};
    // Readers come back to the same place again and again, and it is logged once.
    if (!x_damage || fault.position < x_damage->position) {
        x_damage = fault;
        x_damage->offset = std::max(fault.offset, x_base_offset);
        x_has_new_damage = x_is_view;
        if (!x_is_view) {
            log_error(
                "log",
                "{}; the records from offset {} on cannot be read there. The broker repairs them from "
                "another replica. If none has them, stop the broker and give them up with "
                "'millrace recover --give-up' and the path of this file",
                error.message, x_damage->offset);
        }
    }
    return error;
}

// An entry bears an offset of the batch at its position, or of a batch that was appended with it.
Result<bool> Segment::is_batch_of(const OffsetPosition& entry) {
    BatchCursor walk = cursor(entry.position, kBatchHeaderBytes);
    const auto header = TRY(walk.next_intact());
    if (!header || header->base_offset < x_base_offset || header->base_offset > entry.offset) {
        return false;
    }
    if (header->magic == 2) {
        return true;
    }
    // The header of the old formats is so short that other bytes can pass for one.
    BatchCursor whole = cursor(entry.position, kBatchHeaderBytes);
    whole.verify_checksums();
    return TRY(whole.next_intact()).has_value();
}

// An entry that does not point at its batch means damage in the index or in the records. A walk
// from an earlier entry finds out which: it passes the place unless the records are damaged.
Result<OffsetPosition> Segment::usable_entry(Result<OffsetPosition> entry) {
    for (std::int64_t back = 1; entry && entry->position > 0 && entry->offset >= x_base_offset;
         back *= 2) {
        if (TRY(is_batch_of(*entry))) {
            return entry;
        }
        entry = x_offset_index.floor(entry->offset - back);
    }
    if (!entry && entry.error().code != Errc::malformed) {
        return entry;
    }
    return OffsetPosition{x_base_offset, 0};
}

Result<BatchSearch> Segment::search_from(const OffsetPosition& start, std::int64_t offset,
                                         std::int64_t end_offset) {
    BatchCursor walk = cursor(start.position, kSearchWindowBytes);
    if (start.position == 0) {  // elsewhere the index entry vouches for the first offset
        walk.expect_offsets(x_base_offset, end_offset);
    }
    std::int64_t reached = x_base_offset;
    while (const auto header = TRY(walk.next_intact())) {
        if (header->last_offset() >= offset) {
            return BatchSearch{.place = BatchPlace{*header, walk.batch_position()}};
        }
        reached = header->next_offset();
        walk.expect_offsets(reached, end_offset);
    }
    if (walk.fault() || end_offset == kUnknownEnd) {
        return BatchSearch{.fault = walk.fault()};
    }
    // A file that was cut between two batches looks compacted, but its indexes know better.
    const auto is_missing = [&](std::int64_t known) {
        return known >= reached && known < end_offset;
    };
    if (is_missing(x_once_indexed)) {
        // The rebuilt index gets the entry back, so that the loss is found after a restart too.
        const auto last = TRY(x_offset_index.last());
        if (!last || last->offset < x_once_indexed) {
            TRY(x_offset_index.append({x_once_indexed, static_cast<std::uint32_t>(x_size)}));
            TRY(x_offset_index.file().write_tail());
        }
    } else if (x_largest.timestamp <= 0 || !is_missing(x_largest.offset)) {
        return BatchSearch{};
    }
    return BatchSearch{
        .fault = BatchFault{x_size, reached, "the file ends before records that it has held"}};
}

Result<BatchSearch> Segment::search(std::int64_t offset, std::int64_t end_offset) {
    const OffsetPosition start = TRY(usable_entry(x_offset_index.floor(offset)));
    BatchSearch found = TRY(search_from(start, offset, end_offset));
    // What looks like a gap may be a first batch whose offset has become too low. Only the batch
    // before it can show that.
    const bool is_gap = !found.fault && (!found.place || found.place->header.base_offset > offset);
    if (is_gap && start.position > 0 && start.offset == offset) {
        const OffsetPosition before = TRY(usable_entry(x_offset_index.floor(offset - 1)));
        found = TRY(search_from(before, offset, end_offset));
    }
    if (found.fault) {
        (void)note_damage(*found.fault);
    }
    return found;
}

Result<std::optional<BatchPlace>> Segment::find(std::int64_t offset) {
    const BatchSearch found = TRY(search(offset, kUnknownEnd));
    if (found.fault) {
        return fail(note_damage(*found.fault));
    }
    return found.place;
}

Result<BatchSearch> Segment::search_position(std::uint64_t from, std::uint64_t limit) {
    const OffsetPosition start = TRY(usable_entry(x_offset_index.floor_position(limit)));
    const std::uint64_t position =
        start.position > from && start.position <= limit ? start.position : from;
    BatchCursor walk = cursor(position, kSearchWindowBytes);
    while (const auto header = TRY(walk.next_intact())) {
        if (walk.position() > limit) {
            return BatchSearch{.place = BatchPlace{*header, walk.batch_position()}};
        }
    }
    if (walk.fault()) {
        (void)note_damage(*walk.fault());
    }
    return BatchSearch{.fault = walk.fault()};
}

Result<std::uint64_t> Segment::position_before_timestamp(std::int64_t timestamp) {
    const TimestampOffset start = TRY(x_time_index.before(timestamp));
    // The entry names the last offset of a batch below the timestamp: the search may begin at that batch or before.
    return TRY(usable_entry(x_offset_index.floor(start.offset))).position;
}

Result<std::int64_t> Segment::first_timestamp() {
    if (!x_first_timestamp) {
        BatchCursor walk = cursor(0, kBatchHeaderBytes);
        if (const auto header = TRY(walk.next_intact())) {
            x_first_timestamp = header->max_timestamp;
        } else if (walk.fault()) {
            (void)note_damage(*walk.fault());  // appends must go on behind it
            x_first_timestamp = -1;
        }
    }
    return x_first_timestamp.value_or(-1);
}

std::array<std::pair<std::string_view, LogFile*>, 4> Segment::all_files() const {
    return {{{kLogSuffix, x_log.get()},
             {kOffsetIndexSuffix, x_offset_index.file().file().get()},
             {kTimeIndexSuffix, x_time_index.file().file().get()},
             {kTxnIndexSuffix, x_txn_index.file().get()}}};
}

Status Segment::change_suffix(const std::string& suffix) {
    for (const auto& [kind, file] : all_files()) {
        TRY(file->rename(segment_file_name(x_base_offset, kind) + suffix));
    }
    x_suffix = suffix;
    return {};
}

Status Segment::remove_files() {
    for (const auto& [kind, file] : all_files()) {
        TRY(file->remove());
    }
    return {};
}

}  // namespace millrace::broker::log
