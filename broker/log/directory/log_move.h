// The move of one log to another log directory. The future log copies the current one, which serves
// meanwhile. When the copy has caught up and is on the disk, the current log takes no appends for a
// moment, the rest is copied and synced, and the two directories are renamed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "broker/log/directory/log_copy.h"
#include "broker/log/directory/log_directory.h"
#include "broker/log/partition/log_parts.h"
#include "lib/runtime/life.h"

namespace millrace::broker::log {

class LogMove {
 public:
    // Both directories have a log of the partition, and the destination's is a future log. on_wait_over is
    // called when the move has waited for a thread, and step should be called soon.
    LogMove(LogDirectory& source, LogDirectory& destination, const TopicPartition& partition,
            std::function<void()> on_wait_over);
    ~LogMove();
    LogMove(const LogMove&) = delete;
    LogMove& operator=(const LogMove&) = delete;

    // Does what can be done now, and reads about piece_bytes at most. Returns whether the log has
    // moved. An error ends the move.
    Result<bool> step(std::uint32_t piece_bytes);
    // The bytes that were copied since the last call.
    std::uint64_t take_copied_bytes() { return std::exchange(x_copied_bytes, 0); }
    // Lets the current log take appends again, unless the renames have begun.
    void end_pause();

    const LogDirectory& destination() const { return x_destination; }
    bool must_wait() const;
    // The current log takes no appends, so the move must have its turn and not be throttled.
    bool is_finishing() const { return x_phase >= Phase::paused; }
    // The move can no longer be cancelled.
    bool is_renaming() const { return x_phase >= Phase::renaming; }
    bool has_failed() const { return x_current.failed() || x_future->failed(); }

 private:
    enum class Phase { copying, checkpointing, ready, paused, syncing, checked, renaming, moved };

    // Wraps the callback of work on a thread. No step is taken until it has run.
    template <class Then>
    auto waiting(Then then);
    Status advance(std::uint32_t piece_bytes);
    Status align();
    Status begin_at_local_start();
    Status compare_last_batches(std::uint64_t truncations);
    void verify(std::uint32_t piece_bytes);
    Status take_verified(const CopiedPiece& piece);
    Status copy(std::uint32_t piece_bytes);
    void read(std::uint32_t piece_bytes);
    Status append(const CopiedPiece& piece);
    Status finish();
    Status check_files();

    LogDirectory& x_source;
    LogDirectory& x_destination;
    PartitionLog& x_current;
    SegmentClaims::Claim x_claim = x_current.parts().claims().take(SegmentClaims::Purpose::move);
    SpaceClaim x_room{x_destination.ledger()};
    std::uint64_t x_refused_bytes = 0;  // of the last piece, if the destination had no room
    PartitionLog* x_future;             // the same as x_current once the log has moved
    std::function<void()> x_on_wait_over;
    Phase x_phase = Phase::copying;
    bool x_is_waiting = false;
    Status x_status;                             // of the work on a thread
    std::optional<std::uint64_t> x_truncations;  // of the current log, when it was compared
    bool x_has_caught_up = false;                // the last piece reached what was the log end then
    // The part of the copy that an earlier move has left, and that this one has not read yet.
    std::int64_t x_unverified_start = 0;
    std::int64_t x_unverified_end = x_future->log_end_offset();
    std::uint64_t x_unsynced_bytes = 0;
    std::uint64_t x_copied_bytes = 0;
    // A pause that lasts longer is given up, and the next one may last twice as long.
    Duration x_pause_max = 1s;
    Instant x_paused_at{};
    int x_final_pieces = 0;
    runtime::Life x_life;
};

}  // namespace millrace::broker::log
