// Takes the appends of a log to the disk, and owns the four ends that tell how far they have come
// (log_ends.h). The appends of one turn are handed to a thread at its end, which writes them and,
// if that is wanted, syncs them in the same job. What is appended during a sync is covered by the
// next one.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "broker/log/files/sync_queue.h"
#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/load_hints.h"
#include "broker/log/partition/journal_link.h"
#include "broker/log/partition/log_life.h"

namespace millrace::broker::log {

// What the next sync has to cover besides the segments.
struct UnsyncedFiles {
    bool directory = false;  // files were created, renamed or removed
    bool parent = false;     // the directory itself is new
    bool epochs = false;     // the leader epochs differ from their file
    bool topic_id = false;   // partition.metadata was written
};

class Durability {
 public:
    Durability(LogHome& home, LogLife& life, const SegmentSet& segments,
               const LeaderEpochs& epochs);

    std::int64_t synced_end() const { return x_synced_end; }
    std::int64_t durable_end() const { return std::max(x_synced_end, x_journal.journaled_end()); }
    std::int64_t written_end() const { return x_written_end; }
    std::int64_t readable_end() const { return x_readable_end; }
    bool is_journaled() const { return durable_end() > x_synced_end; }
    // The file of the leader epochs is complete and durable below this offset. A recovery reads the
    // later epochs from the batches, so the stored recovery point must not pass it.
    std::int64_t saved_epochs_end() const { return std::min(x_unsaved_epoch, x_saving_epoch); }
    // Segments that end at or below it are synced, and a replay would not write to them.
    std::int64_t replaceable_end() const;
    // No checkpoint may be above it. It is kNoLimit unless the files still lack a restart.
    std::int64_t checkpoint_limit() const;
    bool is_syncing() const { return x_is_sync_running || x_is_sync_wanted; }
    // False while the checkpoints on the disk may describe truncated records, or an earlier log of
    // this name. A crash could then hide new records or leave them unverified, so appends wait.
    bool is_cut_settled() const { return !x_awaits_checkpoints; }
    // Appends also wait for the checkpoint of trust().
    bool is_settled() const { return is_cut_settled() && x_unsaved_trusts == 0; }
    const UnsyncedFiles& unsynced() const { return x_unsynced; }
    bool is_synced_snapshot(std::int64_t offset) const { return !x_snapshots.contains(offset); }

    // These act at the end of the turn, when the observer of the log is told in any case.
    void tell_soon();
    void write_soon();
    void sync_soon();
    // Raises the durable end to the end of the log by the journal, or else by a sync.
    void make_durable_soon();
    // To be called every second, for flush.ms and to drop the cache of an idle log.
    void flush_when_due();
    // Nobody waits for this write, because the batches tell the epochs too.
    void save_epochs();
    // Saves them if they hold back the recovery point, and returns whether it does.
    bool save_epochs_if_due();
    // An append at this offset has begun a higher epoch. The file gets it when the recovery point
    // is stored, or when the segment or the log is closed.
    void note_new_epoch(std::int64_t offset) {
        x_unsaved_epoch = std::min(x_unsaved_epoch, offset);
    }
    // An epoch without records has been dropped.
    void note_dropped_epoch();
    // Queues the file of the epochs without a sync.
    Status write_epochs();
    // The log is not settled until the checkpoints of its directory have been written.
    void await_checkpoints();
    // Ends the suspicion of a log. Appends wait until the mark is gone from the disk, because after
    // a crash it would discredit the only copy of them.
    void trust();
    // Blocks. No sync may be in flight. After an error the call can be repeated.
    Status sync_all(SyncBy sync_by);

    bool has_followers() const { return x_has_followers; }
    void set_has_followers(bool has_followers) { x_has_followers = has_followers; }
    void note_fetch() { x_fetched_at = x_home.loop().now(); }
    void note_unsynced(const UnsyncedFiles& files);
    void note_snapshot(std::int64_t offset, bool needs_sync);
    // The log is loaded, and on the disk up to this offset.
    void set_loaded_end(std::int64_t offset) { x_synced_end = offset; }
    // Hands the queue over to the threads of the log directory.
    void start_queueing();
    // The pieces were appended to the active segment at this position, and the end has moved.
    void note_append(std::vector<SharedBytes> pieces, std::uint64_t position,
                     std::int64_t first_offset, std::size_t batches, bool is_follower);
    // See JournalLink::leave.
    void leave_journal(std::int64_t end_offset) { x_journal.leave(end_offset); }
    // The segments have been truncated, or replaced by an empty one.
    void note_truncation(bool has_lowered_start);
    Status note_restart(bool has_lowered_start);

 private:
    // When the queue has performed this operation, the log is written up to the offset.
    struct Mark {
        std::uint64_t operation = 0;
        std::int64_t end_offset = 0;
    };
    struct Job;

    Job make_job() const;
    SyncWork make_work(const Job* job) const;
    bool is_unread() const;
    bool can_submit() const;
    void submit(const std::shared_ptr<const Job>& job);
    void finish_sync(const Job* job, const UnsyncedFiles& taken, const Status& status);
    void wait_for_descriptors(const Error& error);
    void note_synced(const Job& job);
    bool note_written();
    void start_write();
    bool awaits_batches();
    void start_next(bool may_wait = true);
    void end_turn();
    void on_queue_progress(const Status& status);

    LogHome& x_home;
    LogLife& x_life;
    const SegmentSet& x_segments;
    const LeaderEpochs& x_epochs;
    JournalLink x_journal;

    std::int64_t x_synced_end = 0;
    std::int64_t x_written_end = 0;
    std::int64_t x_readable_end = 0;
    std::vector<Mark> x_marks;
    UnsyncedFiles x_unsynced;
    // Where the first epoch starts that no write of the file has taken, and that none has finished.
    std::int64_t x_unsaved_epoch = kNoLimit;
    std::int64_t x_saving_epoch = kNoLimit;
    bool x_has_saved_empty_epoch = false;  // the last one in the file had no records then
    std::set<std::int64_t> x_snapshots;    // the offsets of those that are not synced
    Instant x_unsynced_since;              // the first append above the durable end
    Duration x_last_sync_time{};
    runtime::TimerId x_batches_timer = runtime::TimerId::none;  // ends awaits_batches()

    bool x_is_turn_scheduled = false;
    bool x_is_write_wanted = false;
    bool x_is_sync_wanted = false;  // at the end of the turn, or after the sync that is running
    bool x_is_sync_running = false;
    bool x_may_gather = false;  // the journal has the appends, so small writes may wait
    bool x_awaits_checkpoints = false;
    std::uint32_t x_unsaved_trusts = 0;
    // Restarts at a higher offset that are not on the disk yet, and the synced end before them.
    std::uint32_t x_queued_restarts = 0;
    std::int64_t x_end_before_restarts = 0;

    bool x_has_followers = false;
    bool x_is_following = false;  // the last append was a follower's
    bool x_has_appended = false;  // since the last call of flush_when_due
    bool x_has_cache = false;     // at that call
    std::optional<Instant> x_fetched_at;
};

}  // namespace millrace::broker::log
