// The decisions about the segments of a lineage. Pure. A function that needs the segments of a page
// takes them from its caller, which has read the page that page_inside has named.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "broker/tier/format/manifest.h"

namespace millrace::broker::bucket {

using SegmentSpan = std::span<const RemoteSegment>;

// The page that holds an offset; null if a recent segment does, or none.
const PageEntry* page_at(const Lineage& lineage, std::int64_t offset);
// The same, unless the page's first segment holds the offset.
const PageEntry* page_inside(const Lineage& lineage, std::int64_t offset);
// The segments of a stored page that its entry still counts. Errors: malformed.
Result<SegmentSpan> live_segments(const PageEntry& entry, SegmentSpan stored);
// The segments from the first one that ends above the offset.
SegmentSpan segments_from(SegmentSpan segments, std::int64_t offset);

// Up to where a log has the same records as the lineage, judged by the leader epochs of both.
std::int64_t agreed_end(const Lineage& lineage, const log::LeaderEpochs& epochs,
                        std::int64_t log_end);
// The lineage that agrees furthest with a log. That is the current one unless another is better.
const Lineage& best_lineage(const Manifest& manifest, const log::LeaderEpochs& epochs,
                            std::int64_t log_end);

// The offset below which earlier leaders have deleted the records of a log, as far as the lineages
// that were set aside tell; 0 if they do not. An expired lineage keeps its end and its epochs for this.
std::int64_t expired_end(const Manifest& manifest, const log::LeaderEpochs& epochs,
                         std::int64_t log_end);

// The segment begins at the end of the lineage, unless that is empty. The epochs are the log's.
void append_segment(Lineage& lineage, const RemoteSegment& segment,
                    const log::LeaderEpochs& epochs);
// Replaces the first kSegmentsPerPage recent segments by the page that holds them.
void spill_page(Lineage& lineage, const Stamp& stamp);
// Raises the start. `page` has the live segments of page_inside(start), if there is one.
void trim_front(Lineage& lineage, std::int64_t start, SegmentSpan page);
// Whether trim_front would drop a segment.
bool has_segment_below(const Lineage& lineage, std::int64_t start);
// Lowers the end. `page` has the live segments of page_at(end - 1), if there is one.
void cut_back(Lineage& lineage, std::int64_t end, SegmentSpan page);

// Goes through a log from its start, and tells what retention deletes.
struct Expiry {
    std::int64_t now_millis = 0;
    std::int64_t retention_ms = -1;
    std::int64_t retention_bytes = -1;
    std::uint64_t bytes_left = 0;  // of both parts of the log

    bool is_too_old(std::int64_t newest_millis) const;
    bool is_due(const Extent& extent) const;
    // Returns whether the extent is due, and then no longer counts its bytes.
    bool take(const Extent& extent);
};

}  // namespace millrace::broker::bucket
