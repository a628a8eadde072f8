#include "broker/log/segment/log_view.h"

#include <fmt/format.h>

#include "broker/log/format/batch_records.h"
#include "lib/base/check.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::log {

namespace {

// Bytes that this process has just written come from the page cache and need no check.
constexpr std::int64_t kTailMillis = 1000;
constexpr std::uint64_t kTailBytes = 8 << 20;
constexpr std::int64_t kTailTimestampMillis = 60'000;  // allows for the producer's queue and clock
// A larger read of old records asks the disk for all its bytes at once. The kernel's own read-ahead
// would begin with several small requests, and the syncs of producers would wait behind them. A
// consumer that reads on is left to that read-ahead, which takes less CPU time for its larger pages.
constexpr std::uint64_t kReadAheadBytesMin = 128 << 10;
constexpr std::uint64_t kSharedCheckBytesMin = 256 << 10;
constexpr std::size_t kVerifiedWindowBytesMax = 128 << 10;
// A view stops after the index that exceeds it.
constexpr std::size_t kRebuiltIndexBytesMax = 1 << 20;

struct Start {
    SegmentSet::Iterator segment;
    std::uint64_t position = 0;
    std::int64_t base_offset = 0;
    // Of the first batch. It is absent where an earlier read or append has ended.
    std::optional<std::int64_t> timestamp = std::nullopt;
};

// The end of a stretch of whole batches.
using Stop = VerifiedRanges::Boundary;

// Consumers pass over missing offsets without a message, so the broker reports those that compaction
// does not explain. A read thread has only the wall clock of its view.
void report_gap(const LogView& view, std::int64_t offset, std::int64_t next_segment) {
    if (view.config().cleanup_compact || offset < view.segments().cleaned_to().value_or(0)) {
        return;
    }
    log_limited(LogLevel::warning, "log",
                Instant{} + std::chrono::milliseconds(view.source().now_millis),
                "{} has no segment with the offsets {} to {}, and readers skip them. Unless the "
                "topic was once compacted, a file is missing; restore it from another replica",
                view.source().directory, offset, next_segment - 1);
}

// Where the batch with an offset starts; behind a gap that compaction left, the batch after it. Nothing at the log end.
Result<std::optional<Start>> find_start(LogView& view, std::int64_t offset) {
    for (auto at = view.segments().floor(offset); at != view.segments().end(); ++at) {
        Segment& segment = *at->second;
        TRY(segment.check_file());
        const auto known = view.segments().positions().find(at->first, offset);
        if (known && *known < segment.size()) {
            return Start{at, *known, offset};
        }
        TRY(segment.ensure_indexes(view.config().index_interval_bytes));
        const BatchSearch found =
            TRY(segment.search(std::max(offset, at->first), view.segments().end_of(at)));
        if (found.fault) {
            return fail(segment.note_damage(*found.fault));
        }
        if (found.place) {
            if (offset < at->first) {
                report_gap(view, offset, at->first);
            }
            const auto& [header, position] = *found.place;
            return Start{at, position, header.base_offset, header.max_timestamp};
        }
    }
    return std::nullopt;
}

// How far a reader with this bound may go in a segment.
Result<Stop> stop_at_bound(LogView& view, SegmentSet::Iterator at, std::int64_t bound) {
    Segment& segment = *at->second;
    const std::int64_t end = view.segments().end_of(at);
    if (bound >= end) {
        return Stop{segment.size(), end};
    }
    if (const auto known = view.segments().positions().find(at->first, bound)) {
        return Stop{*known, bound};
    }
    TRY(segment.ensure_indexes(view.config().index_interval_bytes));
    const BatchSearch found = TRY(segment.search(bound, end));
    if (found.fault) {
        return Stop{found.fault->position, found.fault->offset};
    }
    if (!found.place) {
        return Stop{segment.size(), bound};
    }
    if (found.place->header.base_offset == bound) {
        view.segments().positions().note({bound, at->first, found.place->position});
    }
    return Stop{found.place->position, std::min(bound, found.place->header.base_offset)};
}

// The end of the last batch within the limit of a request.
Result<Stop> stop_at_limit(LogView& view, const Start& start, const ReadRequest& request) {
    Segment& segment = *start.segment->second;
    TRY(segment.ensure_indexes(view.config().index_interval_bytes));
    const BatchSearch found =
        TRY(segment.search_position(start.position, start.position + request.max_bytes));
    if (found.fault) {
        if (found.fault->position == start.position) {
            return fail(segment.note_damage(*found.fault));
        }
        return Stop{found.fault->position, found.fault->offset};
    }
    CHECK(found.place, "the limit lies inside the segment");
    const auto& [header, position] = *found.place;
    if (position == start.position && request.whole_batch_min) {
        return Stop{position + header.size, header.next_offset()};
    }
    return Stop{position, header.base_offset};
}

bool is_near_end(const LogView& view, const Segment& segment, std::uint64_t position) {
    return &segment == &view.segments().active() && segment.size() - position <= kTailBytes;
}

// Only a reader that keeps up with the writers is spared the check. A recent append alone does not
// show that, because the end of a slowly written segment holds old records too.
bool needs_check(const LogView& view, const Start& start) {
    const Segment& segment = *start.segment->second;
    const std::int64_t now = view.source().now_millis;
    if (segment.damage() || start.position == 0 || start.position < segment.found_bytes() ||
        !is_near_end(view, segment, start.position) ||
        now - segment.modified_millis() >= kTailMillis) {
        return true;
    }
    return start.timestamp && (*start.timestamp < now - kTailTimestampMillis ||
                               *start.timestamp > now + kTailTimestampMillis);
}

// Returns the position up to which the batches from the start on are known to be intact and cached.
// It runs before the search for the end of the read, so that the file is read in order. Damage only
// ends the walk; LogView::verify reports it.
Result<std::uint64_t> verify_ahead(const LogView& view, const Start& start, std::uint64_t bytes) {
    const Segment& segment = *start.segment->second;
    const std::uint64_t limit = std::min(start.position + bytes, segment.size());
    const VerifiedRanges::Moment now{view.source().now_millis, view.segments().generation()};
    const VerifiedRanges::Boundary first{start.position, start.base_offset};
    std::unique_lock turn(segment.checks().verifying, std::try_to_lock);
    // A reader of other records may be waiting for the disk.
    if (const std::uint64_t other = segment.checks().verifying_from;
        !turn && other < limit && start.position < other + bytes) {
        turn.lock();
    }
    if (turn) {
        segment.checks().verifying_from = start.position;
    }
    std::unique_lock lock(segment.checks().mutex);
    VerifiedRanges::Boundary end = segment.checks().ranges.trusted_end(first, limit, now);
    const std::uint64_t trusted_bytes = std::min(end.position, limit) - start.position;
    if (const auto file = segment.log_file()->opened();
        trusted_bytes > 0 && (file == nullptr || !file->is_cached(start.position, trusted_bytes))) {
        segment.checks().ranges = {};  // what is read from the disk again is verified again
        end = first;
    }
    lock.unlock();
    const std::uint64_t from = end.position;
    if (from < limit && start.timestamp) {
        segment.log_file()->read_ahead(from, limit - from + kBatchHeaderBytes);
    }
    BatchCursor cursor(segment.log_file(), from, segment.size(), kVerifiedWindowBytesMax);
    cursor.expect_offsets(end.offset, view.segments().end_of(start.segment));
    cursor.expect_epochs(view.source().epochs);
    cursor.verify_checksums();
    while (end.position < limit) {
        const auto header = TRY(cursor.next_intact());
        if (!header) {
            break;
        }
        end = {cursor.position(), header->next_offset()};
    }
    lock.lock();
    segment.checks().ranges.add(from, end, now);
    return std::min(end.position, limit);  // the pages behind the limit may have been evicted
}

using Wanted = std::function<bool(std::int64_t timestamp, std::int64_t offset)>;

// The first record of a batch, or of a message of formats 0 and 1 with those inside it, that a predicate holds for.
Result<std::optional<TimestampAndOffset>> find_record(Segment& segment, BatchCursor& walk,
                                                      const BatchHeader& header,
                                                      const Wanted& wanted) {
    std::optional<TimestampAndOffset> found;
    const BytesView batch = TRY(walk.batch());
    if (!batch_checksum_ok(batch)) {
        return fail(segment.note_damage(
            {walk.batch_position(), header.base_offset, std::string(kWrongChecksum)}));
    }
    TRY(visit_records(header, batch, [&](const kafka::Record& record) {
        if (wanted(record.timestamp, record.offset)) {
            found = {record.timestamp, record.offset, header.leader_epoch};
        }
        return !found;
    }));
    return found;
}

Result<std::optional<TimestampAndOffset>> find_in_segment(LogView& view, SegmentSet::Iterator at,
                                                          std::int64_t timestamp) {
    Segment& segment = *at->second;
    TRY(segment.check_file());
    std::uint64_t start = TRY(segment.position_before_timestamp(timestamp));
    // Damage among deleted records is no obstacle.
    if (view.segments().start_offset() > at->first) {
        const auto first = TRY(segment.find(view.segments().start_offset()));
        start = std::max(start, first ? first->position : segment.size());
    }
    BatchCursor walk = segment.cursor(start);
    walk.expect_offsets(at->first, view.segments().end_of(at));
    walk.expect_epochs(view.source().epochs);  // the answer names the epoch
    while (const auto header = TRY(walk.next())) {
        if (header->max_timestamp < timestamp ||
            header->last_offset() < view.segments().start_offset()) {
            continue;
        }
        const auto found =
            TRY(find_record(segment, walk, *header, [&](std::int64_t time, std::int64_t offset) {
                return time >= timestamp && offset >= view.segments().start_offset();
            }));
        if (found) {
            return found;
        }
    }
    return std::nullopt;
}

// Adds the aborted transactions of one index. Returns true if no later index can have any more.
Result<bool> add_aborted(const TxnIndex& index, std::int64_t first_offset, std::int64_t end_offset,
                         std::vector<AbortedTransaction>& found) {
    constexpr std::size_t kAtOnce = 128;  // entries
    for (std::size_t next = TRY(index.position_of(first_offset)); next < index.count();
         next += kAtOnce) {
        for (const AbortedEntry& entry : TRY(index.read(next, kAtOnce))) {
            if (entry.first_offset < end_offset) {
                found.push_back({entry.producer_id, entry.first_offset});
            }
            if (entry.last_stable_offset >= end_offset) {
                return true;  // every transaction that reaches into the range ended before
            }
        }
    }
    return false;
}

}  // namespace

LogView::LogView(const Source& source, Access access) : x_source(source) {
    if (access == Access::memory_only) {
        x_no_wait.emplace();
    }
}

Status LogView::load_indexes(Segment& segment) {
    if (segment.has_indexes()) {
        return {};
    }
    if (x_rebuilt_index_bytes > kRebuiltIndexBytesMax) {
        return fail(Errc::conflict, "more indexes have to be rebuilt than fit in memory at once");
    }
    TRY(segment.ensure_indexes(config().index_interval_bytes));
    x_rebuilt_index_bytes += segment.index_bytes_in_memory();
    return {};
}

Result<ReadResult> LogView::read(const ReadRequest& request) {
    // Without this check, offsets below the first segment would pass for a gap of compaction.
    const std::int64_t local_start =
        request.reads_deleted ? segments().begin()->first : segments().local_start_offset();
    if (request.offset < local_start || request.offset > segments().end_offset()) {
        return fail(Errc::not_found, fmt::format("offset {} is outside of [{}, {}]", request.offset,
                                                 local_start, segments().end_offset()));
    }
    const std::int64_t bound = std::min(request.upper_bound, segments().end_offset());
    if (request.offset >= bound) {
        return ReadResult{.end_offset = request.offset};
    }
    const auto start = TRY(find_start(*this, request.offset));
    if (!start || start->base_offset >= bound) {
        return ReadResult{.end_offset = request.offset};
    }
    Segment& segment = *start->segment->second;
    std::uint64_t verified_end = 0;
    if (may_block() && request.always_check && request.shares_checks && !segment.damage() &&
        std::min<std::uint64_t>(request.max_bytes, segment.size() - start->position) >=
            kSharedCheckBytesMin) {
        verified_end = TRY(verify_ahead(*this, *start, request.max_bytes));
    } else if (may_block() && request.always_check && request.max_bytes >= kReadAheadBytesMin) {
        segment.log_file()->read_ahead(start->position, request.max_bytes + kBatchHeaderBytes);
    }
    Stop stop = TRY(stop_at_bound(*this, start->segment, bound));
    const bool is_limited = stop.position > start->position + request.max_bytes;
    if (is_limited) {
        stop = TRY(stop_at_limit(*this, *start, request));
    } else if (stop.position <= start->position && segment.damage()) {
        // The search for the bound may have ended at damage here, or at damage further back.
        stop = TRY(stop_at_limit(*this, *start, {.whole_batch_min = true}));
        stop.position = stop.offset <= bound ? stop.position : start->position;
    }
    if (stop.position <= start->position) {
        return ReadResult{.end_offset = request.offset};
    }
    ReadResult result{.file = segment.log_file(),
                      .position = start->position,
                      .size = static_cast<std::uint32_t>(stop.position - start->position),
                      .base_offset = start->base_offset,
                      .end_offset = stop.offset,
                      .segment_base_offset = start->segment->first};
    result.needs_check = request.always_check || needs_check(*this, *start);
    // A reader that is behind must not pass for one that keeps up when it comes near the end.
    const bool is_catching_up =
        result.needs_check && is_limited && is_near_end(*this, segment, stop.position);
    if (!segment.damage() && !is_catching_up) {
        segments().positions().note({stop.offset, result.segment_base_offset, stop.position});
    }
    result.needs_check &= stop.position > verified_end;
    return result;
}

Result<std::vector<BatchPlace>> LogView::verify(ReadResult& range, bool is_for_follower,
                                                std::size_t places_max) {
    std::optional<NoWaitScope> from_file;
    if (!may_block()) {
        from_file.emplace(false);
    }
    const auto at = segments().all().find(range.segment_base_offset);
    // The cursor may look at the header behind the range to judge the last offset in it.
    BatchCursor cursor(range.file, range.position, at->second->size(),
                       std::min(range.size + kBatchHeaderBytes, kVerifiedWindowBytesMax));
    cursor.expect_offsets(range.base_offset, segments().end_of(at));
    cursor.expect_epochs(x_source.epochs, is_for_follower);
    cursor.verify_checksums();
    std::vector<BatchPlace> places;
    while (cursor.position() < range.position + range.size) {
        const auto header = TRY(cursor.next_intact());
        if (!header) {
            break;
        }
        if (places.size() < places_max) {
            places.push_back({*header, cursor.batch_position()});
        }
    }
    if (const auto& fault = cursor.fault()) {
        segments().positions().clear();  // some may have been taken from damaged headers
        const Error damage = at->second->note_damage(*fault);
        if (fault->position == range.position) {
            return fail(damage);
        }
        range.size = static_cast<std::uint32_t>(fault->position - range.position);
        range.end_offset = fault->offset;
    }
    return places;
}

Result<ReadResult> LogView::read_verified(ReadRequest request) {
    request.always_check = true;
    ReadResult range = TRY(read(request));
    if (range.size > 0) {
        TRY(verify(range, false));
    }
    return range;
}

Result<std::vector<AbortedTransaction>> LogView::aborted_transactions(
    std::int64_t first_offset, std::int64_t end_offset) const {
    std::vector<AbortedTransaction> found;
    for (auto at = segments().floor(first_offset); at != segments().end(); ++at) {
        if (TRY(add_aborted(at->second->txn_index(), first_offset, end_offset, found))) {
            return found;
        }
    }
    for (const TxnIndex& index : x_source.later_aborts) {
        if (TRY(add_aborted(index, first_offset, end_offset, found))) {
            break;
        }
    }
    return found;
}

Result<std::optional<TimestampAndOffset>> LogView::offset_for_timestamp(std::int64_t timestamp,
                                                                        std::int64_t upper_bound) {
    for (auto at = segments().floor(segments().start_offset()); at != segments().end(); ++at) {
        Segment& segment = *at->second;
        TRY(load_indexes(segment));
        // The indexes of a damaged segment may end at the damage.
        if (segment.largest_timestamp().timestamp < timestamp && !segment.damage()) {
            continue;
        }
        const auto found = TRY(find_in_segment(*this, at, timestamp));
        if (found) {
            return found->offset < upper_bound ? found : std::nullopt;
        }
    }
    return std::nullopt;
}

Result<std::optional<TimestampAndOffset>> LogView::offset_of_max_timestamp() {
    Segment* newest = nullptr;
    TimestampOffset largest;
    for (auto& [base_offset, segment] : segments()) {
        TRY(load_indexes(*segment));
        if (segment->damage() && segment->damage()->offset >= segments().start_offset()) {
            return fail(segment->note_damage(*segment->damage()));
        }
        const TimestampOffset of_segment = segment->largest_timestamp();
        if (of_segment.timestamp > largest.timestamp) {
            largest = of_segment;
            newest = segment.get();
        }
    }
    if (newest == nullptr) {
        return std::nullopt;
    }
    const auto place = TRY(newest->find(largest.offset));
    if (!place) {
        return std::nullopt;
    }
    BatchCursor walk = newest->cursor(place->position);
    const auto header = TRY(walk.next());
    if (!header) {
        return std::nullopt;
    }
    return find_record(*newest, walk, *header,
                       [&](std::int64_t time, std::int64_t) { return time >= largest.timestamp; });
}

}  // namespace millrace::broker::log
