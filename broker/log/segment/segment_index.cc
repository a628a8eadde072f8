// The part of Segment that keeps its indexes in step with its file.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/log/files/no_wait.h"
#include "broker/log/format/file_names.h"
#include "broker/log/segment/segment.h"
#include "broker/log/segment/segment_walk.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

// The largest timestamp from a position on, if it is above the one given.
Result<TimestampOffset> largest_from(Segment& segment, std::uint64_t position,
                                     TimestampOffset largest) {
    SegmentWalk walk(segment, position);
    while (const auto header = TRY(walk.next())) {
        if (header->max_timestamp > largest.timestamp) {
            largest = TimestampOffset{header->max_timestamp, header->last_offset()};
        }
    }
    return largest;
}

// Whether the last entries of the indexes agree with the batches at the end of the segment. With a
// time index that ends early, retention would delete the segment before its time.
Result<bool> fits_end(Segment& segment, const std::optional<OffsetPosition>& last,
                      const TimestampOffset& largest) {
    constexpr std::size_t kWindowBytes = 8 << 10;
    BatchCursor walk = segment.cursor(last ? last->position : 0, kWindowBytes);
    auto header = TRY(walk.next_intact());
    if (walk.fault() && walk.fault()->is_unreadable && (last || largest.timestamp >= 0)) {
        return true;  // the indexes know more than a rebuild could find
    }
    if (last && (!header || header->base_offset > last->offset)) {
        return false;
    }
    for (; header; header = TRY(walk.next_intact())) {
        if (header->max_timestamp > largest.timestamp) {
            return false;
        }
    }
    return last || !walk.fault();  // an empty index leads to nothing behind damage
}

}  // namespace

Status Segment::index_batch(const BatchPlace& place, std::int32_t index_interval_bytes) {
    if (place.header.max_timestamp > x_largest.timestamp) {
        x_largest = TimestampOffset{place.header.max_timestamp, place.header.last_offset()};
    }
    // As in Kafka, an entry names the batch that comes after the interval has passed; none is made for the first batch.
    if (std::cmp_greater(x_bytes_since_index, index_interval_bytes)) {
        // A search for any offset of a batch behind damage must find its entry.
        const std::int64_t offset = index_interval_bytes == kIndexAtOnce
                                        ? std::max(place.header.base_offset, x_base_offset + 1)
                                        : place.header.last_offset();
        TRY(x_offset_index.append({offset, static_cast<std::uint32_t>(place.position)}));
        x_bytes_since_index = 0;
        TRY(x_time_index.append(x_largest));
    }
    if (place.position == 0) {
        x_first_timestamp = place.header.max_timestamp;
    }
    x_bytes_since_index += place.header.size;
    return {};
}

Result<std::uint64_t> Segment::last_indexed_position() const {
    const auto last = TRY(x_offset_index.last());
    return last ? last->position : 0;
}

Status Segment::reset_indexes() {
    TRY(x_offset_index.file().reset());
    TRY(x_time_index.file().reset());
    x_bytes_since_index = 0;
    x_largest = TimestampOffset{};
    x_first_timestamp.reset();
    ++x_index_builds;
    x_indexes_ready = true;
    x_synced = false;
    return {};
}

Status Segment::load_index_ends() {
    if (!x_found.offset_index_bytes || !x_found.time_index_bytes) {
        return fail(Errc::malformed, fmt::format("{} has no index", path(kLogSuffix)));
    }
    TRY(x_offset_index.adopt(*x_found.offset_index_bytes, x_size));
    TRY(x_time_index.adopt(*x_found.time_index_bytes));
    const auto last = TRY(x_offset_index.last());
    x_bytes_since_index = x_size - (last ? last->position : 0);
    // What is appended from now on may be older than what is there.
    x_largest = TRY(x_time_index.last()).value_or(TimestampOffset{});
    if (!TRY(fits_end(*this, last, x_largest))) {
        return fail(Errc::malformed,
                    fmt::format("the indexes of {} do not fit its end", path(kLogSuffix)));
    }
    x_indexes_ready = true;
    return {};
}

bool Segment::is_end_loaded() const {
    return x_has_end_failed || (x_indexes_ready && (x_first_timestamp || x_size == 0));
}

Status Segment::load_end() {
    if (!x_indexes_ready) {
        TRY(load_index_ends());
    }
    TRY(first_timestamp());
    return {};
}

// A segment is not appended to while its indexes are not loaded, so those of the copy are current.
void Segment::take_end(const Segment* copy) {
    x_has_end_failed = copy == nullptr;
    if (copy == nullptr) {
        return;
    }
    if (!std::exchange(x_indexes_ready, true)) {
        x_offset_index = copy->x_offset_index;
        x_time_index = copy->x_time_index;
        x_bytes_since_index = copy->x_bytes_since_index;
        x_largest = copy->x_largest;
    }
    if (!x_first_timestamp) {
        x_first_timestamp = copy->x_first_timestamp;
    }
    if (!x_damage) {
        x_damage = copy->x_damage;
    }
}

std::shared_ptr<Segment> Segment::copy_for_view() const {
    auto copy = std::make_shared<Segment>(*this);
    copy->x_is_view = true;
    copy->x_offset_index.file().set_detached(true);
    copy->x_time_index.file().set_detached(true);
    return copy;
}

Status Segment::take_findings(const Segment& copy) {
    if (copy.x_has_new_damage) {
        (void)note_damage(*copy.x_damage);
    }
    if (!x_first_timestamp) {
        x_first_timestamp = copy.x_first_timestamp;
    }
    // What a copy has found in indexes that were rebuilt meanwhile means nothing.
    if (!copy.x_indexes_ready || copy.x_index_builds < x_index_builds) {
        return {};
    }
    return copy.x_index_builds > x_index_builds ? take_rebuilt_indexes(copy)
                                                : take_index_findings(copy);
}

// Batches that were appended after the copy was made get no entries, which a sparse index allows.
Status Segment::take_rebuilt_indexes(const Segment& copy) {
    TRY(x_offset_index.file().take_entries(copy.x_offset_index.file()));
    TRY(x_time_index.file().take_entries(copy.x_time_index.file()));
    if (x_size == copy.x_size || x_largest.timestamp <= copy.x_largest.timestamp) {
        x_largest = copy.x_largest;
    }
    x_bytes_since_index = copy.x_bytes_since_index + (x_size - copy.x_size);
    x_once_indexed = copy.x_once_indexed;
    x_index_builds = copy.x_index_builds;
    x_indexes_ready = true;
    x_synced = false;
    return seal();
}

Status Segment::take_index_findings(const Segment& copy) {
    if (!std::exchange(x_indexes_ready, true)) {  // then nothing was appended either
        x_offset_index = copy.x_offset_index;
        x_time_index = copy.x_time_index;
        x_offset_index.file().set_detached(false);
        x_time_index.file().set_detached(false);
        x_bytes_since_index = copy.x_bytes_since_index;
        x_largest = copy.x_largest;
        return {};
    }
    if (copy.x_offset_index.file().is_damaged() || copy.x_time_index.file().is_damaged()) {
        x_offset_index.file().set_damaged();  // both are rebuilt
    }
    // search_from adds an entry for records that the file has lost.
    if (x_size == copy.x_size && x_once_indexed >= 0 && copy.x_once_indexed == x_once_indexed &&
        copy.offset_index_entries() > offset_index_entries()) {
        TRY(x_offset_index.append({x_once_indexed, static_cast<std::uint32_t>(x_size)}));
        return x_offset_index.file().write_tail();
    }
    return {};
}

bool Segment::has_indexes() const {
    return x_indexes_ready && !x_offset_index.file().is_damaged() &&
           !x_time_index.file().is_damaged();
}

Status Segment::ensure_indexes(std::int32_t index_interval_bytes) {
    if (has_indexes()) {
        return {};
    }
    if (NoWaitScope::is_active()) {
        return would_block();
    }
    const bool is_damaged = x_offset_index.file().is_damaged() || x_time_index.file().is_damaged();
    const Status loaded =
        is_damaged
            ? fail(Errc::malformed, fmt::format("an index of {} is damaged", path(kLogSuffix)))
            : load_index_ends();
    if (loaded) {
        return {};
    }
    if (loaded.error().code != Errc::malformed && loaded.error().code != Errc::not_found) {
        return loaded;
    }
    if (const auto last = x_offset_index.last(); last && *last && (*last)->position >= x_size) {
        x_once_indexed = (*last)->offset;  // the file may have been cut short
    }
    log_warning("log", "{}; the indexes are built again", loaded.error().message);
    const Status rebuilt = rebuild_indexes(index_interval_bytes);
    if (!rebuilt) {  // the next call begins again
        x_indexes_ready = false;
        x_found = {.log_bytes = x_found.log_bytes};
    }
    return rebuilt;
}

Status Segment::rebuild_indexes(std::int32_t index_interval_bytes) {
    TRY(reset_indexes());
    SegmentWalk walk(*this);
    while (const auto header = TRY(walk.next())) {
        TRY(index_batch({*header, walk.cursor().batch_position()},
                        walk.follows_damage() ? kIndexAtOnce : index_interval_bytes));
    }
    return seal();
}

void Segment::note_cut(std::uint64_t size) {
    x_size = size;
    x_synced = false;
    x_found = {.log_bytes = std::min(x_found.log_bytes, size)};
    if (x_damage && x_damage->position >= size) {
        x_damage.reset();
    }
}

Status Segment::truncate(std::uint64_t position, std::int64_t end_offset) {
    CHECK(x_indexes_ready);
    TRY(x_offset_index.truncate_to(end_offset));
    TRY(x_time_index.truncate_to(end_offset));
    const std::size_t aborted = TRY(x_txn_index.position_of(end_offset));
    if (x_is_view) {
        x_txn_index = TxnIndex(x_txn_index.file(), aborted);
    } else {
        TRY(x_txn_index.truncate(aborted));
        TRY(x_log->truncate(position));
    }
    note_cut(position);
    // What the time index lost is found again behind its last entry.
    x_largest = TRY(x_time_index.last()).value_or(TimestampOffset{});
    if (position == 0) {
        x_first_timestamp.reset();
    }
    const std::uint64_t indexed = TRY(last_indexed_position());
    x_bytes_since_index = x_size - indexed;
    x_largest = TRY(largest_from(*this, indexed, x_largest));
    return {};
}

Result<std::shared_ptr<Segment>> Segment::copy_cut_at(std::uint64_t position,
                                                      std::int64_t end_offset,
                                                      std::int32_t index_interval_bytes) {
    CHECK(x_is_view);
    for (bool is_first = true;; is_first = false) {
        TRY(ensure_indexes(index_interval_bytes));
        auto copy = std::make_shared<Segment>(*this);
        const Status cut = copy->truncate(position, end_offset);
        if (cut) {
            TRY(copy->first_timestamp());
            return copy;
        }
        if (!is_first || copy->has_indexes()) {
            return fail(cut.error());
        }
        x_offset_index.file().set_damaged();  // the copy has found that, and both are rebuilt
    }
}

bool Segment::has_indexes_of(const Segment& cut) const {
    return x_indexes_ready && x_index_builds == cut.x_index_builds &&
           offset_index_entries() >= cut.offset_index_entries() &&
           time_index_entries() >= cut.time_index_entries();
}

Status Segment::take_cut(const Segment& cut) {
    if (!std::exchange(x_indexes_ready, true)) {  // a repair has just written these files
        TRY(x_offset_index.file().adopt(x_found.offset_index_bytes.value_or(0)));
        TRY(x_time_index.file().adopt(x_found.time_index_bytes.value_or(0)));
    }
    TRY(x_offset_index.file().take_cut(cut.x_offset_index.file()));
    TRY(x_time_index.file().take_cut(cut.x_time_index.file()));
    TRY(x_txn_index.truncate(cut.x_txn_index.count()));
    TRY(x_log->truncate(cut.x_size));
    // A loss of power could otherwise leave a cut batch before later ones, whose epoch would hide it.
    TRY(cut.x_size < x_size ? x_log->queue_sync() : Status{});
    note_cut(cut.x_size);
    x_largest = cut.x_largest;
    x_first_timestamp = cut.x_first_timestamp;
    x_bytes_since_index = cut.x_bytes_since_index;
    return {};
}

Status Segment::seal() {
    x_log->drop_cache();
    if (!x_indexes_ready) {
        return {};
    }
    TRY(x_time_index.append(x_largest));
    TRY(x_offset_index.file().write_tail());
    TRY(x_time_index.file().write_tail());
    return {};
}

SegmentFiles Segment::sealed_files() const {
    SegmentFiles files{.log_bytes = x_size, .modified_millis = x_modified_millis};
    files.offset_index_bytes = x_offset_index.file().count() * OffsetIndex::kEntryBytes;
    files.time_index_bytes = x_time_index.file().count() * TimeIndex::kEntryBytes;
    if (x_txn_index.count() > 0) {
        files.txn_index_bytes = x_txn_index.count() * TxnIndex::kEntryBytes;
    }
    return files;
}

std::uint64_t Segment::index_bytes() const {
    const SegmentFiles files = x_indexes_ready ? sealed_files() : x_found;
    return std::max(files.offset_index_bytes.value_or(0), files.time_index_bytes.value_or(0));
}

std::vector<std::shared_ptr<LogFile>> Segment::files_to_sync(bool with_indexes) const {
    std::vector<std::shared_ptr<LogFile>> files{x_log};
    if (with_indexes) {
        files.push_back(x_offset_index.file().file());
        files.push_back(x_time_index.file().file());
        if (x_txn_index.count() > 0) {
            files.push_back(x_txn_index.file());
        }
    }
    return files;
}

}  // namespace millrace::broker::log
