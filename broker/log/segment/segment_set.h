// The segments of a log, and the offsets that bound them (log_ends.h). Only this class adds,
// replaces and drops segments. It touches no file.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include "broker/log/format/retention.h"
#include "broker/log/segment/recent_places.h"
#include "broker/log/segment/segment.h"

namespace millrace::broker::log {

using SegmentMap = std::map<std::int64_t, std::shared_ptr<Segment>>;  // by base offset

class SegmentSet {
 public:
    using Iterator = SegmentMap::const_iterator;

    // An open log has at least one segment, and the last one is the active one.
    const SegmentMap& all() const { return x_segments; }
    Iterator begin() const { return x_segments.begin(); }
    Iterator end() const { return x_segments.end(); }
    Segment& at(std::int64_t base_offset) const { return *x_segments.at(base_offset); }
    Segment& active() const { return *x_segments.rbegin()->second; }
    // Whether this very object is a part of the log.
    bool contains(const Segment& segment) const;
    // The segment that holds or would hold an offset, and the first one for lower offsets.
    Iterator floor(std::int64_t offset) const;
    // The base of the next segment, or the end of the log.
    std::int64_t end_of(Iterator segment) const;
    SegmentFacts facts_of(Iterator segment) const;  // without the times of its records

    std::int64_t start_offset() const { return x_start; }
    std::int64_t local_start_offset() const { return std::max(x_start, begin()->first); }
    // Whether the records from the start to the first segment are only in the bucket.
    bool has_remote_part() const { return x_start < begin()->first; }
    std::int64_t high_watermark() const { return x_high_watermark; }
    std::int64_t end_offset() const { return x_end; }
    // Where the last compaction ended, if there was one.
    std::optional<std::int64_t> cleaned_to() const { return x_cleaned_to; }
    // Records below this offset may have made a compaction remove others, also one that did not end.
    std::int64_t compaction_reach() const { return std::max(x_reach, x_cleaned_to.value_or(0)); }
    // It rises with each truncation, so work on a thread can tell that its files have changed.
    std::uint64_t generation() const { return x_generation; }
    RecentPositions& positions() { return x_positions; }

    // Adds a segment, or puts it in the place of the one with its base offset.
    void put(std::shared_ptr<Segment> segment);
    // The same for a segment whose batches have other positions than before.
    void replace(std::shared_ptr<Segment> segment);
    // Adds an empty active segment, at whose base the log then ends.
    void roll(std::shared_ptr<Segment> segment);
    void erase(Iterator first, Iterator last) { x_segments.erase(first, last); }
    // The active segment has grown, or a scan has found where it ends.
    void set_end(std::int64_t offset) { x_end = offset; }
    // The high watermark rises with the start.
    void set_start(std::int64_t offset);
    // The offset is clamped to the start and the end.
    void set_high_watermark(std::int64_t offset);
    void set_cleaned_to(std::optional<std::int64_t> offset) { x_cleaned_to = offset; }
    void set_compaction_reach(std::int64_t offset) { x_reach = offset; }
    // The segments have been truncated, or replaced by an empty one.
    void note_truncation(std::int64_t start_offset, std::int64_t end_offset);

    // Whether a write of the list of segments is scheduled. Returns the previous value.
    bool exchange_list_due(bool is_due) { return std::exchange(x_is_list_due, is_due); }

    // The output of a compaction whose .swap files exist, and which is no part of the log yet.
    // After a crash it would be.
    const std::shared_ptr<Segment>& offered() const { return x_offered; }
    void offer(std::shared_ptr<Segment> segment) { x_offered = std::move(segment); }
    std::shared_ptr<Segment> withdraw_offer() { return std::exchange(x_offered, nullptr); }

    // Copies of the segments from first to last inclusive, which another thread may search.
    SegmentSet copy_for_view(Iterator first, Iterator last) const;
    void invariants() const;

 private:
    SegmentMap x_segments;
    std::int64_t x_start = 0;
    std::int64_t x_high_watermark = 0;
    std::int64_t x_end = 0;
    std::optional<std::int64_t> x_cleaned_to;
    std::int64_t x_reach = 0;
    std::uint64_t x_generation = 0;
    bool x_is_list_due = false;
    RecentPositions x_positions;
    std::shared_ptr<Segment> x_offered;
};

}  // namespace millrace::broker::log
