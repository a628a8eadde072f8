#include "broker/log/segment/segment_set.h"

#include "lib/base/check.h"

namespace millrace::broker::log {

bool SegmentSet::contains(const Segment& segment) const {
    const auto found = x_segments.find(segment.base_offset());
    return found != end() && found->second.get() == &segment;
}

SegmentSet::Iterator SegmentSet::floor(std::int64_t offset) const {
    const auto behind = x_segments.upper_bound(offset);
    return behind == begin() ? behind : std::prev(behind);
}

std::int64_t SegmentSet::end_of(Iterator segment) const {
    const auto next = std::next(segment);
    return next == end() ? x_end : next->first;
}

SegmentFacts SegmentSet::facts_of(Iterator segment) const {
    return {.base_offset = segment->first,
            .end_offset = end_of(segment),
            .size = segment->second->size(),
            .modified_millis = segment->second->modified_millis(),
            .index_bytes = segment->second->index_bytes()};
}

void SegmentSet::put(std::shared_ptr<Segment> segment) {
    const std::int64_t base_offset = segment->base_offset();
    x_segments[base_offset] = std::move(segment);
}

void SegmentSet::replace(std::shared_ptr<Segment> segment) {
    put(std::move(segment));
    x_positions.clear();
}

void SegmentSet::roll(std::shared_ptr<Segment> segment) {
    x_end = segment->base_offset();
    put(std::move(segment));
}

void SegmentSet::set_start(std::int64_t offset) {
    x_start = offset;
    x_high_watermark = std::max(x_high_watermark, offset);
}

void SegmentSet::set_high_watermark(std::int64_t offset) {
    x_high_watermark = std::clamp(offset, x_start, x_end);
}

void SegmentSet::note_truncation(std::int64_t start_offset, std::int64_t end_offset) {
    ++x_generation;
    x_start = start_offset;
    x_end = end_offset;
    x_positions.clear();
    x_reach = std::min(x_reach, end_offset);
    if (x_cleaned_to) {
        x_cleaned_to = std::min(*x_cleaned_to, end_offset);
    }
    set_high_watermark(x_high_watermark);
}

SegmentSet SegmentSet::copy_for_view(Iterator first, Iterator last) const {
    SegmentSet copy;
    for (auto at = first; at != std::next(last); ++at) {
        copy.x_segments.emplace_hint(copy.end(), at->first, at->second->copy_for_view());
    }
    copy.x_start = x_start;
    copy.x_high_watermark = x_high_watermark;
    copy.x_end = end_of(last);
    copy.x_cleaned_to = x_cleaned_to;
    copy.x_generation = x_generation;
    copy.x_positions = x_positions;
    return copy;
}

void SegmentSet::invariants() const {
    CHECK(!x_segments.empty());
    CHECK(x_cleaned_to.value_or(0) <= x_end);
    // Otherwise a roll would replace the file.
    CHECK(active().size() == 0 || active().base_offset() < x_end);
    for (const auto& [base_offset, segment] : x_segments) {
        CHECK(segment->base_offset() == base_offset);
        CHECK(*segment->log_file()->size() == segment->size());
    }
}

}  // namespace millrace::broker::log
