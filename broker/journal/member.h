// What the journal knows about one log, and whether its latest appends may be journaled. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "lib/base/shared_bytes.h"
#include "lib/kafka/uuid.h"

namespace millrace::broker::journal {

// The file that a log appends to.
struct ActiveSegment {
    kafka::Uuid topic_id;  // zero if the log has none
    std::int64_t base_offset = 0;

    bool operator==(const ActiveSegment&) const = default;
};

// Where consecutive batches lie in a log.
struct Stretch {
    ActiveSegment segment;
    std::uint64_t position = 0;
    std::int64_t first_offset = 0;  // the log end before them
    std::int64_t end_offset = 0;
};

// Replay only writes bytes into files that exist, so a stretch may be journaled only if
//  - a finished sync of the log has covered its segment, and with it the directory entries and the
//    topic id, and
//  - everything before it is synced or in an earlier entry, so that it never lies behind a hole.
// Otherwise the log syncs its own files, as it does without a journal.
class Member {
 public:
    enum class Route {
        none,     // nothing is wanted, or a frame or a sync in flight comes first
        journal,  // the staged bytes can go into the next frame
        sync,     // the log must sync its own files
    };

    struct Staged {
        Stretch stretch;
        std::vector<SharedBytes> pieces;
        std::size_t bytes = 0;  // of all pieces

        // What counts against the journal's limit. The pieces share their buffers with the log, so
        // a few bytes in a small buffer count as a quarter of that buffer.
        std::size_t memory_bytes() const;
    };
    // A piece is copied only if its buffer is larger than this, and than twice the piece.
    static constexpr std::size_t kSmallBufferBytes = 32 << 10;

    // Keeps the pieces, unless the staged bytes would then reach the limit. In that case the log
    // bypasses the journal until its next sync begins.
    void append(const Stretch& stretch, std::vector<SharedBytes> pieces, std::size_t limit);
    void bypass();
    // The log is to become durable up to this offset.
    void want(std::int64_t end_offset) { x_wanted_end = end_offset; }
    Route route() const;

    const Staged& staged() const { return x_staged; }
    // Moves the staged bytes into a frame. The route is Route::journal.
    Staged take(std::uint64_t sequence);
    // A frame with an entry of this log is durable. Returns whether journaled_end() has risen.
    bool written();
    // Offsets below it are durable. It may be below the recovery point.
    std::int64_t journaled_end() const { return x_journaled_end; }
    // Offsets below it are synced, or in a frame that may still be in flight.
    std::int64_t covered_end() const { return x_covered_end; }

    // A sync begins that covers all files of the log up to its end. Returns the bytes appended
    // since the last one if somebody waits for this sync. A sync that cannot run begins again.
    std::optional<std::uint64_t> begin_sync(const ActiveSegment& segment, std::int64_t end_offset);
    std::uint64_t bytes_since_sync() const { return x_bytes_since_sync; }
    bool is_syncing() const { return x_sync.has_value(); }
    // Returns true if the log has a new segment, and all earlier entries are synced.
    bool end_sync();

    // The files of the log are about to change, and it will end at this offset at most. Nothing is
    // journaled until a sync has covered the change.
    void cut(std::int64_t end_offset);
    // The entries that were taken before the cut are synced.
    void unpin() { x_pin = x_pin_after_sync = std::nullopt; }
    // Replay would read no entry of this log in the frames before this one.
    void forgotten(std::uint64_t sequence);

    // The oldest frame with an entry that is not synced in its segment.
    std::optional<std::uint64_t> pin() const { return x_pin; }
    // The only segment that can have such entries, if there are any.
    std::optional<std::int64_t> unsynced_segment() const;
    // The oldest segment that a replay from this tail would write to.
    std::optional<std::int64_t> oldest_replayed_segment(std::uint64_t durable_tail) const;

    void invariants() const;

 private:
    struct Sync {
        ActiveSegment segment;
        std::int64_t end_offset = 0;
    };
    struct LastEntry {
        std::int64_t segment_base = 0;
        std::uint64_t sequence = 0;
    };

    Staged x_staged;
    bool x_is_bypassing = false;
    std::uint64_t x_bytes_since_sync = 0;
    std::optional<ActiveSegment> x_synced_segment;
    std::optional<Sync> x_sync;
    std::int64_t x_wanted_end = -1;
    std::int64_t x_covered_end = -1;
    std::int64_t x_journaled_end = -1;
    std::optional<std::int64_t> x_end_in_flight;
    std::optional<std::uint64_t> x_pin;
    std::optional<std::uint64_t> x_pin_after_sync;  // the first frame since the sync has begun
    std::vector<LastEntry> x_last_entries;          // of each segment that is not forgotten
};

}  // namespace millrace::broker::journal
