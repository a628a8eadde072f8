// Reading: which stretch of which file answers a fetch, and which record a timestamp means.
#include <fmt/format.h>

#include "broker/log/batch_records.h"
#include "broker/log/log_state.h"
#include "broker/log/partition_log.h"
#include "broker/log/stretch_check.h"
#include "lib/base/check.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::log {

namespace {

// Bytes that this process has just written come from the page cache and need no check.
constexpr std::int64_t kTailMillis = 1000;
constexpr std::uint64_t kTailBytes = 8 << 20;
constexpr std::int64_t kTailTimestampMillis = 60'000;  // allows for the producer's queue and clock
// A larger read of old records asks the disk for all its bytes at once. The kernel's own read-ahead
// would begin with several small requests, and the syncs of producers would wait behind them.
constexpr std::uint64_t kReadAheadBytesMin = 128 << 10;

struct Start {
    SegmentMap::iterator segment;
    std::uint64_t position = 0;
    std::int64_t base_offset = 0;
    // Of the first batch. It is absent where an earlier read or append has ended.
    std::optional<std::int64_t> timestamp = std::nullopt;
};

// The end of a stretch of whole batches.
struct Stop {
    std::uint64_t position = 0;
    std::int64_t offset = 0;
};

// The file of a segment is opened on demand, so it may have been removed since the start.
Status check_file_exists(Segment& segment) {
    const auto file = segment.file();
    if (!file && file.error().code == Errc::not_found) {
        return fail(segment.note_damage({0, segment.base_offset(), "the file is missing"}));
    }
    return file ? Status() : fail(file.error());
}

// Consumers pass over missing offsets without a message, so the broker reports those that compaction
// does not explain. A read thread has only the wall clock of its view.
void report_gap(const LogState& state, std::int64_t offset, std::int64_t next_segment) {
    if (state.config.cleanup_compact || offset < state.cleaned_to.value_or(0)) {
        return;
    }
    log_limited(LogLevel::warning, "log", Instant{} + std::chrono::milliseconds(state.now_millis()),
                "{} has no segment with the offsets {} to {}, and readers skip them. Unless the "
                "topic was once compacted, a file is missing; restore it from another replica",
                state.directory, offset, next_segment - 1);
}

// Where the batch with an offset starts; behind a gap that compaction left, the batch after it. Nothing at the log end.
Result<std::optional<Start>> find_start(LogState& state, std::int64_t offset) {
    for (auto at = state.floor_segment(offset); at != state.segments.end(); ++at) {
        Segment& segment = *at->second;
        TRY(check_file_exists(segment));
        const auto known = state.positions.find(at->first, offset);
        if (known && *known < segment.size()) {
            return Start{at, *known, offset};
        }
        TRY(segment.ensure_indexes(state.config.index_interval_bytes));
        const BatchSearch found =
            TRY(segment.search(std::max(offset, at->first), state.end_of_segment(at)));
        if (found.fault) {
            return fail(segment.note_damage(*found.fault));
        }
        if (found.place) {
            if (offset < at->first) {
                report_gap(state, offset, at->first);
            }
            const auto& [header, position] = *found.place;
            return Start{at, position, header.base_offset, header.max_timestamp};
        }
    }
    return std::nullopt;
}

// How far a reader with this bound may go in a segment.
Result<Stop> stop_at_bound(LogState& state, SegmentMap::iterator at, std::int64_t bound) {
    Segment& segment = *at->second;
    const std::int64_t end = state.end_of_segment(at);
    if (bound >= end) {
        return Stop{segment.size(), end};
    }
    if (const auto known = state.positions.find(at->first, bound)) {
        return Stop{*known, bound};
    }
    TRY(segment.ensure_indexes(state.config.index_interval_bytes));
    const BatchSearch found = TRY(segment.search(bound, end));
    if (found.fault) {
        return Stop{found.fault->position, found.fault->offset};
    }
    if (!found.place) {
        return Stop{segment.size(), bound};
    }
    if (found.place->header.base_offset == bound) {
        state.positions.note({bound, at->first, found.place->position});
    }
    return Stop{found.place->position, std::min(bound, found.place->header.base_offset)};
}

// The end of the last batch within the limit of a request.
Result<Stop> stop_at_limit(LogState& state, const Start& start, const ReadRequest& request) {
    Segment& segment = *start.segment->second;
    TRY(segment.ensure_indexes(state.config.index_interval_bytes));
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

bool is_near_end(const LogState& state, const Segment& segment, std::uint64_t position) {
    return &segment == &state.active() && segment.size() - position <= kTailBytes;
}

// Only a reader that keeps up with the writers is spared the check. A recent append alone does not
// show that, because the end of a slowly written segment holds old records too.
bool needs_check(const LogState& state, const Start& start) {
    const Segment& segment = *start.segment->second;
    const std::int64_t now = state.now_millis();
    if (segment.damage() || start.position == 0 || start.position < segment.found_bytes() ||
        !is_near_end(state, segment, start.position) ||
        now - segment.modified_millis() >= kTailMillis) {
        return true;
    }
    return start.timestamp && (*start.timestamp < now - kTailTimestampMillis ||
                               *start.timestamp > now + kTailTimestampMillis);
}

ReadResult nothing_at(std::int64_t offset) {
    ReadResult result;
    result.end_offset = offset;
    return result;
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

Result<std::optional<TimestampAndOffset>> find_in_segment(LogState& state, SegmentMap::iterator at,
                                                          std::int64_t timestamp) {
    Segment& segment = *at->second;
    TRY(check_file_exists(segment));
    std::uint64_t start = TRY(segment.position_before_timestamp(timestamp));
    if (state.log_start > at->first) {  // damage among deleted records is no obstacle
        const auto first = TRY(segment.find(state.log_start));
        start = std::max(start, first ? first->position : segment.size());
    }
    BatchCursor walk = TRY(segment.cursor(start));
    walk.expect_offsets(at->first, state.end_of_segment(at));
    walk.expect_epochs(state.epochs);  // the answer names the epoch
    while (const auto header = TRY(walk.next())) {
        if (header->max_timestamp < timestamp || header->last_offset() < state.log_start) {
            continue;
        }
        const auto found =
            TRY(find_record(segment, walk, *header, [&](std::int64_t time, std::int64_t offset) {
                return time >= timestamp && offset >= state.log_start;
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

Result<std::optional<TimestampAndOffset>> find_timestamp(LogState& state, std::int64_t timestamp,
                                                         std::int64_t upper_bound) {
    for (auto at = state.floor_segment(state.log_start); at != state.segments.end(); ++at) {
        Segment& segment = *at->second;
        TRY(ensure_indexes_of(state, segment));
        // The indexes of a damaged segment may end at the damage.
        if (segment.largest_timestamp().timestamp < timestamp && !segment.damage()) {
            continue;
        }
        const auto found = TRY(find_in_segment(state, at, timestamp));
        if (found) {
            return found->offset < upper_bound ? found : std::nullopt;
        }
    }
    return std::nullopt;
}

Result<std::optional<TimestampAndOffset>> find_max_timestamp(LogState& state) {
    Segment* newest = nullptr;
    TimestampOffset largest;
    for (auto& [base_offset, segment] : state.segments) {
        TRY(ensure_indexes_of(state, *segment));
        if (segment->damage() && segment->damage()->offset >= state.log_start) {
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
    BatchCursor walk = TRY(newest->cursor(place->position));
    const auto header = TRY(walk.next());
    if (!header) {
        return std::nullopt;
    }
    return find_record(*newest, walk, *header,
                       [&](std::int64_t time, std::int64_t) { return time >= largest.timestamp; });
}

// A disk that cannot be read takes its directory offline, as in Kafka: another replica leads then.
template <class T>
Result<T> offline_on_io_error(LogState& state, Result<T> result) {
    if (!result && result.error().code == Errc::io_error) {
        return fail_log(state, result.error());
    }
    return result;
}

}  // namespace

Result<ReadResult> read_batches(LogState& state, const ReadRequest& request) {
    if (request.offset < state.log_start || request.offset > state.log_end) {
        return fail(Errc::not_found, fmt::format("offset {} is outside of [{}, {}]", request.offset,
                                                 state.log_start, state.log_end));
    }
    const std::int64_t bound = std::min(request.upper_bound, state.log_end);
    if (request.offset >= bound) {
        return nothing_at(request.offset);
    }
    const auto start = TRY(find_start(state, request.offset));
    if (!start || start->base_offset >= bound) {
        return nothing_at(request.offset);
    }
    Segment& segment = *start->segment->second;
    if (state.view && request.always_check && request.max_bytes >= kReadAheadBytesMin) {
        segment.log_file()->read_ahead(start->position, request.max_bytes + kBatchHeaderBytes);
    }
    Stop stop = TRY(stop_at_bound(state, start->segment, bound));
    const bool is_limited = stop.position > start->position + request.max_bytes;
    if (is_limited) {
        stop = TRY(stop_at_limit(state, *start, request));
    } else if (stop.position <= start->position && segment.damage()) {
        // The search for the bound may have ended at damage here, or at damage further back.
        stop = TRY(stop_at_limit(state, *start, {.whole_batch_min = true}));
        stop.position = stop.offset <= bound ? stop.position : start->position;
    }
    if (stop.position <= start->position) {
        return nothing_at(request.offset);
    }
    ReadResult result{.file = segment.log_file(),
                      .position = start->position,
                      .size = static_cast<std::uint32_t>(stop.position - start->position),
                      .base_offset = start->base_offset,
                      .end_offset = stop.offset,
                      .segment_base_offset = start->segment->first};
    if (request.always_check || needs_check(state, *start)) {
        result.check = std::make_shared<StretchCheck>(state, result, request.is_for_follower);
    }
    // A reader that is behind must not pass for one that keeps up when it comes near the end.
    const bool is_catching_up =
        result.check && is_limited && is_near_end(state, segment, stop.position);
    if (!segment.damage() && !is_catching_up) {
        state.positions.note({stop.offset, result.segment_base_offset, stop.position});
    }
    return result;
}

Result<std::vector<AbortedTransaction>> find_aborted(LogState& state, std::int64_t first_offset,
                                                     std::int64_t end_offset) {
    std::vector<AbortedTransaction> found;
    for (auto at = state.floor_segment(first_offset); at != state.segments.end(); ++at) {
        if (TRY(add_aborted(at->second->txn_index(), first_offset, end_offset, found))) {
            return found;
        }
    }
    if (state.view) {
        for (const TxnIndex& index : state.view->later_aborts) {
            if (TRY(add_aborted(index, first_offset, end_offset, found))) {
                break;
            }
        }
    }
    return found;
}

Result<ReadResult> PartitionLog::read(const ReadRequest& request) {
    return offline_on_io_error(*x_state, read_batches(*x_state, request));
}

Result<std::vector<AbortedTransaction>> PartitionLog::aborted_transactions(
    std::int64_t first_offset, std::int64_t end_offset) {
    return offline_on_io_error(*x_state, find_aborted(*x_state, first_offset, end_offset));
}

Result<std::optional<TimestampAndOffset>> PartitionLog::offset_for_timestamp(
    std::int64_t timestamp, std::int64_t upper_bound) {
    return offline_on_io_error(*x_state, find_timestamp(*x_state, timestamp, upper_bound));
}

Result<std::optional<TimestampAndOffset>> PartitionLog::offset_of_max_timestamp() {
    return offline_on_io_error(*x_state, find_max_timestamp(*x_state));
}

}  // namespace millrace::broker::log
