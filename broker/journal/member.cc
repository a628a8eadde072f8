#include "broker/journal/member.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "lib/base/check.h"
#include "lib/base/collections.h"

namespace millrace::broker::journal {

std::size_t Member::Staged::memory_bytes() const {
    const std::size_t pinned =
        pieces.empty() ? 0 : std::max(pieces.front().pinned_bytes(), pieces.back().pinned_bytes());
    return std::max(bytes, pinned / 4) + (pieces.capacity() * sizeof(SharedBytes));
}

void Member::append(const Stretch& stretch, std::vector<SharedBytes> pieces, std::size_t limit) {
    const std::size_t size = total_size(pieces);
    x_bytes_since_sync += size;
    const bool follows =
        x_staged.bytes == 0 || (stretch.segment == x_staged.stretch.segment &&
                                stretch.position == x_staged.stretch.position + x_staged.bytes);
    if (x_is_bypassing || !follows || x_staged.bytes + size >= limit) {
        bypass();
        return;
    }
    for (SharedBytes& piece : pieces) {
        if (piece.pinned_bytes() > kSmallBufferBytes) {
            piece = piece.compact();
        }
    }
    if (x_staged.bytes == 0) {
        x_staged = {stretch, std::move(pieces), size};
        return;
    }
    x_staged.stretch.end_offset = stretch.end_offset;
    std::ranges::move(pieces, std::back_inserter(x_staged.pieces));
    x_staged.bytes += size;
}

void Member::bypass() {
    x_staged = {};
    x_is_bypassing = true;
}

Member::Route Member::route() const {
    if (x_wanted_end <= x_covered_end) {
        return Route::none;
    }
    const Stretch& stretch = x_staged.stretch;
    const bool is_staged = x_staged.bytes > 0 && stretch.end_offset >= x_wanted_end;
    const bool has_no_hole = stretch.first_offset <= x_covered_end;
    if (is_staged && has_no_hole && x_synced_segment == stretch.segment) {
        return Route::journal;
    }
    return x_sync && (is_staged || x_wanted_end <= x_sync->end_offset) ? Route::none : Route::sync;
}

Member::Staged Member::take(std::uint64_t sequence) {
    CHECK(route() == Route::journal && !x_end_in_flight);
    const std::int64_t segment_base = x_staged.stretch.segment.base_offset;
    if (x_last_entries.empty() || x_last_entries.back().segment_base != segment_base) {
        x_last_entries.push_back({.segment_base = segment_base});
    }
    x_last_entries.back().sequence = sequence;
    x_pin = x_pin.value_or(sequence);
    x_pin_after_sync = x_pin_after_sync.value_or(sequence);
    x_covered_end = x_staged.stretch.end_offset;
    x_end_in_flight = x_covered_end;
    return std::exchange(x_staged, {});
}

bool Member::written() {
    const auto end = std::exchange(x_end_in_flight, std::nullopt);
    x_journaled_end = end.value_or(x_journaled_end);
    return end.has_value();
}

std::optional<std::uint64_t> Member::begin_sync(const ActiveSegment& segment,
                                                std::int64_t end_offset) {
    const bool is_awaited = x_wanted_end > x_covered_end;
    // During a checkpoint the staged bytes still take the journal, which is faster.
    if (route() != Route::journal) {
        x_staged = {};
    }
    x_is_bypassing = false;
    x_sync = {segment, end_offset};
    x_pin_after_sync.reset();
    const std::uint64_t bytes = std::exchange(x_bytes_since_sync, 0);
    return is_awaited ? std::optional(bytes) : std::nullopt;
}

bool Member::end_sync() {
    const auto sync = std::exchange(x_sync, std::nullopt);
    if (!sync) {
        return false;  // the log was cut meanwhile
    }
    const bool has_rolled =
        x_synced_segment && x_synced_segment->base_offset != sync->segment.base_offset;
    x_synced_segment = sync->segment;
    x_covered_end = std::max(x_covered_end, sync->end_offset);
    if (x_staged.stretch.end_offset <= x_covered_end) {
        x_staged = {};
    }
    // Whatever was journaled of a closed segment was appended before the sync began.
    x_pin = has_rolled ? std::nullopt : x_pin_after_sync;
    return has_rolled;
}

void Member::cut(std::int64_t end_offset) {
    bypass();
    x_synced_segment.reset();
    x_sync.reset();
    x_end_in_flight.reset();
    x_wanted_end = std::min(x_wanted_end, end_offset);
    x_covered_end = -1;
    x_journaled_end = std::min(x_journaled_end, end_offset);
}

void Member::forgotten(std::uint64_t sequence) {
    std::erase_if(x_last_entries, [&](const LastEntry& last) { return last.sequence < sequence; });
}

std::optional<std::int64_t> Member::unsynced_segment() const {
    return x_pin ? std::optional(x_last_entries.back().segment_base) : std::nullopt;
}

std::optional<std::int64_t> Member::oldest_replayed_segment(std::uint64_t durable_tail) const {
    for (const LastEntry& last : x_last_entries) {
        if (last.sequence >= durable_tail) {
            return last.segment_base;
        }
    }
    return std::nullopt;
}

void Member::invariants() const {
    CHECK(!x_is_bypassing || x_staged.bytes == 0);
    CHECK(!x_pin || (!x_last_entries.empty() && *x_pin <= x_last_entries.back().sequence));
    CHECK(x_end_in_flight.value_or(-1) <= x_covered_end);
}

}  // namespace millrace::broker::journal
