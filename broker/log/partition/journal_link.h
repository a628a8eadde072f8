// Connects a log with the journal of its directory. Without a journal, nothing here has an effect.
#pragma once

#include <functional>
#include <vector>

#include "broker/journal/journal.h"
#include "broker/log/partition/log_home.h"
#include "broker/log/segment/segment_set.h"

namespace millrace::broker::log {

class JournalLink {
 public:
    // The journal calls want_sync when it needs the log's segment on the disk, and on_progress when
    // the journaled end has risen.
    JournalLink(LogHome& home, const SegmentSet& segments, std::function<void()> want_sync,
                std::function<void()> on_progress)
        : x_home(home),
          x_segments(segments),
          x_want_sync(std::move(want_sync)),
          x_on_progress(std::move(on_progress)) {}

    // False if the journal is switched off, and for a future log, which a replay would not find.
    bool is_linked();
    std::int64_t journaled_end() const { return x_log ? x_log->member().journaled_end() : 0; }
    // The base offset of the first segment to which a replay would write, or kNoLimit.
    std::int64_t first_replayed_segment() const;

    // The pieces hold the offsets from first_offset to the end of the log.
    void note_append(std::vector<SharedBytes> pieces, std::uint64_t position,
                     std::int64_t first_offset, std::size_t batches);
    // Asks a linked journal for all records. Returns whether their write to the segment may wait.
    bool make_durable() { return journal().make_durable(x_log, x_segments.end_offset()); }
    bool expects_more() const { return x_log && journal().expects_more(*x_log); }
    // A sync of the whole log begins, and has succeeded.
    void note_sync_begin();
    void note_sync_end();
    // To be called before a truncation at this offset, or a rename of the directory, is queued. If
    // a replay would write to the log, the queue syncs those records and waits until their entries
    // are void.
    void leave(std::int64_t end_offset);

 private:
    journal::Journal& journal() const { return *x_home.context().journal; }
    journal::ActiveSegment active_segment() const;
    void queue_sync_of_segment(std::int64_t base_offset);

    LogHome& x_home;
    const SegmentSet& x_segments;
    std::function<void()> x_want_sync;
    std::function<void()> x_on_progress;
    journal::Journal::LogPtr x_log;  // made at its first use
};

}  // namespace millrace::broker::log
