// The list of the segments that the bucket holds for one partition. A manifest names the latest of
// them itself, and the others through pages, so its size hardly grows with their number.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "broker/log/format/leader_epochs.h"
#include "broker/tier/format/layout.h"
#include "lib/base/bytes.h"
#include "lib/base/result.h"

namespace millrace::broker::bucket {

inline constexpr std::uint64_t kManifestBytesMax = 32 << 20;  // also of a page
inline constexpr std::size_t kSegmentsPerPage = 256;

// A stretch of the log.
struct Extent {
    std::int64_t base_offset = 0;
    std::int64_t end_offset = 0;
    std::uint64_t bytes = 0;  // of its batches
    std::int64_t max_timestamp = -1;
    std::int64_t newest_millis = 0;  // for retention: that timestamp, or the time of the file

    bool operator==(const Extent&) const = default;
};

// One object: the batches, their index, the state of the producers behind them, and a label.
struct RemoteSegment : Extent {
    Stamp stamp = {};
    std::uint32_t index_bytes = 0;
    std::uint32_t state_bytes = 0;
    std::uint32_t label_bytes = 0;
    std::uint32_t aborted_count = 0;  // of the transactions whose marker it holds
    // No transaction that began below this offset is open at its end.
    std::int64_t stable_offset = 0;
    // The log has parted from the object at end_offset. Its later batches and its state are void.
    bool is_cut = false;

    ObjectName name() const { return {ObjectKind::segment, stamp, base_offset}; }
    // How much of a cut segment still counts is not known, and retention must not take it for more.
    std::uint64_t counted_bytes() const { return is_cut ? 0 : bytes; }
    std::uint64_t object_bytes() const { return bytes + index_bytes + state_bytes + label_bytes; }
    bool operator==(const RemoteSegment&) const = default;
};
using RemoteSegments = std::vector<RemoteSegment>;

// The segments of a page that retention has left.
struct PageEntry : Extent {
    Stamp stamp = {};
    std::uint32_t segments = 0;
    Extent first = {};  // retention needs the page only when this segment is due

    ObjectName name() const { return {ObjectKind::page, stamp, 0}; }
    bool operator==(const PageEntry&) const = default;
};

// Segments that follow each other without a gap.
struct Lineage {
    // The records below it were deleted. The first segment may begin lower.
    std::int64_t start = 0;
    log::LeaderEpochs epochs = {};
    std::vector<PageEntry> pages = {};
    RemoteSegments recent = {};  // they follow the pages
    // False if the log may use its epochs again for other records, as a mirror does.
    bool may_return = true;

    bool empty() const { return pages.empty() && recent.empty(); }
    std::int64_t end() const;
    std::uint64_t bytes() const;
    std::uint64_t segment_count() const;
    std::int64_t max_timestamp() const;
    std::int64_t newest_millis() const;
};

struct Manifest {
    Stamp stamp = {};
    std::string topic = {};  // for people who look at the bucket
    Lineage current = {};
    // What unclean elections have taken out of the log, oldest first. They share objects.
    std::vector<Lineage> set_aside = {};
    Origins origins = {};
};

Bytes encode_manifest(const Manifest& manifest);
Bytes encode_page(const Stamp& stamp, std::span<const RemoteSegment> segments);
// A label is a manifest of one segment, followed by its size. It describes an object whose manifest
// is lost.
Bytes encode_label(const std::string& topic, const Lineage& one_segment);
// The size of the label with which these bytes end.
std::uint64_t label_bytes_of(BytesView tail);
// Errors of all three: malformed, unsupported.
Result<Manifest> decode_manifest(BytesView bytes, const Stamp& stamp);
Result<RemoteSegments> decode_page(BytesView bytes, const Stamp& stamp);
Result<Lineage> decode_label(BytesView bytes, const ObjectName& name, std::uint64_t object_bytes);

}  // namespace millrace::broker::bucket
