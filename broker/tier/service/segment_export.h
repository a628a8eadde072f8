// Turns local records into the bytes of an object, one part after the other. Every batch is
// verified first, so damage is never uploaded. All calls block, and run on a read thread.
#pragma once

#include <string>

#include "broker/log/format/retention.h"
#include "broker/log/segment/log_view.h"
#include "broker/tier/format/segment_index.h"

namespace millrace::broker::tier {

// All parts but the last have this size, which some stores demand.
inline constexpr std::size_t kPartBytes = 8 << 20;

class SegmentExport {
 public:
    struct Source {
        std::string topic;
        log::SegmentFacts facts;        // its size limits the bytes of the batches
        std::int64_t first_offset = 0;  // the bucket has what the segment holds below it
        std::uint64_t generation = 0;   // of the log
        bool may_end_in_gap = false;    // the log was compacted here
        // A lost object, whose records may lie in several local segments. The export fails with
        // unsupported before its last part unless the manifest's entry describes it too.
        std::optional<bucket::RemoteSegment> replaces = std::nullopt;
    };

    SegmentExport(Source source, const bucket::Stamp& stamp);

    // One of these two comes first. The first returns false if the producer snapshot at the end of
    // the segment is missing or damaged. The second needs a view of all earlier segments.
    Result<bool> read_state(log::LogView& view);
    Status rebuild_state(log::LogView& view);
    // Errors: malformed (damage or a gap), conflict (the segment has changed), and those of a read.
    Result<SharedBytes> next_part(log::LogView& view);

    bool is_done() const { return x_is_ended && x_trailer.empty(); }
    // It is complete when the export is done.
    const bucket::RemoteSegment& segment() const { return x_segment; }

 private:
    Status check_unchanged(log::LogView& view) const;
    Result<log::ReadResult> verify_more(log::LogView& view);
    Result<std::size_t> read_batches(log::LogView& view, std::span<std::byte> room);
    Status check_end(const log::Segment& local) const;
    Status write_trailer(log::LogView& view);

    Source x_source;
    bucket::RemoteSegment x_segment;
    bucket::SegmentIndex x_index;
    Bytes x_snapshot;
    std::int64_t x_verified_end;         // an offset
    SharedBytes x_overflow;              // verified batches for the next part
    std::uint64_t x_exported_bytes = 0;  // of the batches
    bool x_is_ended = false;             // all batches are exported, and the trailer is made
    SharedBytes x_trailer;               // what is left of it
};

}  // namespace millrace::broker::tier
