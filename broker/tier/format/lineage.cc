#include "broker/tier/format/lineage.h"

#include <algorithm>

#include "lib/base/check.h"

namespace millrace::broker::bucket {
namespace {

PageEntry entry_for(const Stamp& stamp, SegmentSpan segments) {
    PageEntry entry{
        {.base_offset = segments.front().base_offset, .end_offset = segments.back().end_offset},
        stamp,
        static_cast<std::uint32_t>(segments.size()),
        segments.front()};
    for (const RemoteSegment& segment : segments) {
        entry.bytes += segment.counted_bytes();
        entry.max_timestamp = std::max(entry.max_timestamp, segment.max_timestamp);
        entry.newest_millis = std::max(entry.newest_millis, segment.newest_millis);
    }
    return entry;
}

}  // namespace

const PageEntry* page_at(const Lineage& lineage, std::int64_t offset) {
    const auto page = std::ranges::upper_bound(lineage.pages, offset, {}, &PageEntry::end_offset);
    return page != lineage.pages.end() && offset >= page->base_offset ? &*page : nullptr;
}

const PageEntry* page_inside(const Lineage& lineage, std::int64_t offset) {
    const PageEntry* page = page_at(lineage, offset);
    return page != nullptr && offset >= page->first.end_offset ? page : nullptr;
}

SegmentSpan segments_from(SegmentSpan segments, std::int64_t offset) {
    return {std::ranges::upper_bound(segments, offset, {}, &RemoteSegment::end_offset),
            segments.end()};
}

Result<SegmentSpan> live_segments(const PageEntry& entry, SegmentSpan stored) {
    const SegmentSpan live = segments_from(stored, entry.base_offset);
    if (live.empty() || entry_for(entry.stamp, live) != entry) {
        return fail(Errc::malformed, "it does not have the segments that the manifest names");
    }
    return live;
}

// Two logs that share an epoch are equal up to the lower of its two ends. Where a log knows no
// epoch, as below its start or for old message formats, nothing speaks against the lineage.
std::int64_t agreed_end(const Lineage& lineage, const log::LeaderEpochs& epochs,
                        std::int64_t log_end) {
    const std::int64_t unknown_end =
        epochs.entries().empty() ? log_end : epochs.entries().front().start_offset;
    std::int64_t agreed = std::min(unknown_end, lineage.end());
    for (const log::EpochStart& entry : lineage.epochs.entries()) {
        if (std::ranges::binary_search(epochs.entries(), entry.epoch, {},
                                       &log::EpochStart::epoch)) {
            agreed = std::max(agreed,
                              std::min(lineage.epochs.end_of(entry.epoch, lineage.end()).end_offset,
                                       epochs.end_of(entry.epoch, log_end).end_offset));
        }
    }
    return agreed;
}

const Lineage& best_lineage(const Manifest& manifest, const log::LeaderEpochs& epochs,
                            std::int64_t log_end) {
    const auto reach = [&](const Lineage& lineage) {
        const std::int64_t agreed = agreed_end(lineage, epochs, log_end);
        return agreed > lineage.start ? agreed : -1;
    };
    const Lineage* best = &manifest.current;
    for (const Lineage& other : manifest.set_aside) {
        if (other.may_return && reach(other) > reach(*best)) {
            best = &other;
        }
    }
    return *best;
}

std::int64_t expired_end(const Manifest& manifest, const log::LeaderEpochs& epochs,
                         std::int64_t log_end) {
    std::int64_t end = 0;
    for (const Lineage& lineage : manifest.set_aside) {
        if (lineage.may_return) {
            end = std::max(end, std::min(lineage.start, agreed_end(lineage, epochs, log_end)));
        }
    }
    return end;
}

void append_segment(Lineage& lineage, const RemoteSegment& segment,
                    const log::LeaderEpochs& epochs) {
    if (lineage.empty()) {
        lineage = {.start = segment.base_offset};
    }
    CHECK(segment.base_offset == lineage.end());
    lineage.recent.push_back(segment);
    lineage.epochs.assign(epochs.epoch_at(segment.base_offset), segment.base_offset);
    for (auto next = epochs.start_after(segment.base_offset);
         next && next->start_offset < segment.end_offset;
         next = epochs.start_after(next->start_offset)) {
        lineage.epochs.assign(next->epoch, next->start_offset);
    }
}

void spill_page(Lineage& lineage, const Stamp& stamp) {
    lineage.pages.push_back(entry_for(stamp, SegmentSpan(lineage.recent).first(kSegmentsPerPage)));
    lineage.recent.erase(lineage.recent.begin(), lineage.recent.begin() + kSegmentsPerPage);
}

bool has_segment_below(const Lineage& lineage, std::int64_t start) {
    return !lineage.empty() && start >= (lineage.pages.empty() ? lineage.recent.front().end_offset
                                                               : lineage.pages[0].first.end_offset);
}

void trim_front(Lineage& lineage, std::int64_t start, SegmentSpan page) {
    if (start <= lineage.start) {
        return;
    }
    // The last epochs of the deleted records stay, because they tell which logs the deletion concerns.
    constexpr std::ptrdiff_t kDeletedEpochsMax = 64;
    const std::vector<log::EpochStart>& epochs = lineage.epochs.entries();
    const auto live = std::ranges::lower_bound(epochs, start, {}, &log::EpochStart::start_offset);
    if (live - epochs.begin() > kDeletedEpochsMax) {
        lineage.epochs.truncate_start((live - kDeletedEpochsMax)->start_offset);
    }
    const bool splits_page = page_inside(lineage, start) != nullptr;
    const auto is_below = [start](const Extent& extent) { return extent.end_offset <= start; };
    std::erase_if(lineage.pages, is_below);
    std::erase_if(lineage.recent, is_below);
    if (splits_page) {
        lineage.pages[0] = entry_for(lineage.pages[0].stamp, segments_from(page, start));
    }
    lineage.start = start;
}

void cut_back(Lineage& lineage, std::int64_t end, SegmentSpan page) {
    if (end >= lineage.end()) {
        return;
    }
    if (end <= lineage.start) {
        lineage = {.start = lineage.start};
        return;
    }
    if (page_at(lineage, end - 1) != nullptr) {
        lineage.recent.assign(page.begin(), page.end());
        std::erase_if(lineage.pages,
                      [end](const Extent& entry) { return entry.end_offset >= end; });
    }
    std::erase_if(lineage.recent, [end](const Extent& entry) { return entry.base_offset >= end; });
    if (RemoteSegment& last = lineage.recent.back(); last.end_offset > end) {
        last.end_offset = end;
        last.stable_offset = 0;
        last.is_cut = true;
    }
    lineage.epochs.truncate_end(end);
}

bool Expiry::is_too_old(std::int64_t newest_millis) const {
    return retention_ms >= 0 && newest_millis < now_millis - retention_ms;
}

bool Expiry::is_due(const Extent& extent) const {
    return is_too_old(extent.newest_millis) ||
           (retention_bytes >= 0 &&
            bytes_left >= static_cast<std::uint64_t>(retention_bytes) + extent.bytes);
}

bool Expiry::take(const Extent& extent) {
    const bool is_taken = is_due(extent);
    bytes_left -= is_taken ? std::min(bytes_left, extent.bytes) : 0;
    return is_taken;
}

}  // namespace millrace::broker::bucket
