// What the parts of a partition log share: partition_log.cc, append.cc, read.cc, flush.cc, truncate.cc and recovery.cc each do
// one side of it. Included by those files only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/journal/journal.h"
#include "broker/log/file_writer.h"
#include "broker/log/leader_epochs.h"
#include "broker/log/partition_log.h"
#include "broker/log/producer_state.h"
#include "broker/log/recent_places.h"
#include "broker/log/retention.h"
#include "broker/log/segment.h"

namespace millrace::broker::log {

struct AppendTrail;
class BackgroundRead;
class CutOrder;

// What only the view of a log has (look_up.h).
struct ViewFacts {
    std::int64_t now_millis = 0;
    std::vector<TxnIndex> later_aborts = {};  // of the segments behind those of the view
    std::size_t rebuilt_index_bytes = 0;
};

// What is to be written and synced, and the sync that runs.
struct FlushState {
    // When the queue has performed this operation, the log is written up to the offset.
    struct Mark {
        std::uint64_t operation = 0;
        std::int64_t end_offset = 0;
    };
    std::vector<Mark> marks;
    bool write_wanted = false;  // somebody waits for the written end
    bool may_gather =
        false;  // a busy journal has the appends, so small ones need not be written at once
    bool is_following = false;  // the last append was a follower's
    bool has_appended = false;  // since the last sweep of the cache
    bool has_cache = false;     // at the last sweep
    bool sync_running = false;
    bool turn_scheduled = false;   // the end of this turn writes and syncs
    bool sync_wanted = false;      // by the end of the turn, or when the sync that runs is over
    std::uint64_t generation = 0;  // goes up when the log is cut
    // Restarts at a higher offset that are not on the disk yet, and the recovery point before them.
    std::uint32_t queued_restarts = 0;
    std::int64_t end_before_restarts = 0;
    bool cut_unsaved = false;     // the checkpoints may have higher offsets than the log
    bool folder_dirty = false;    // files were made or renamed since the last sync
    bool parent_dirty = false;    // the folder itself is new
    bool epochs_dirty = false;    // the leader epochs differ from their file
    bool topic_id_dirty = false;  // partition.metadata was written since the last sync
};

// Segments by base offset; never empty once a log is open, the last is the active one.
using SegmentMap = std::map<std::int64_t, std::shared_ptr<Segment>>;

struct LogState {
    LogState(LogContext log_context, TopicPartition id, std::string folder, LogConfig log_config);
    // An empty view of the log. It has no queue, and tells nobody of a failure.
    LogState(const LogState& log, ViewFacts facts);
    ~LogState();
    LogState(const LogState&) = delete;
    LogState& operator=(const LogState&) = delete;

    LogContext context;
    TopicPartition partition;
    std::string directory;
    LogConfig config;
    std::optional<kafka::Uuid> topic_id;

    std::shared_ptr<FileQueue> queue;  // every change to the files of the log
    SegmentMap segments;
    std::int64_t log_start = 0;
    std::int64_t log_end = 0;
    std::int64_t written_end = 0;
    std::int64_t readable_end = 0;
    std::int64_t recovery_point = 0;
    std::int64_t high_watermark = 0;
    std::optional<std::int64_t> cleaned_to;  // where the last compaction ended
    std::uint64_t segment_jitter_seed = 0;
    Instant unsynced_since{};  // when the first append after the recovery point came

    ProducerState producers;
    std::weak_ptr<AppendTrail> append_trail;  // while a repair rebuilds the producer state
    LeaderEpochs epochs;
    RecentPositions positions;
    FreshOffsets fresh;
    std::optional<Instant> fetched_at;  // the last time that a fetch has read this replica
    std::vector<std::shared_ptr<BackgroundRead>> parked_reads;  // record_reader.h
    std::optional<ViewFacts> view;
    FlushState flushing;
    journal::Journal::LogPtr journaled;  // made at its first use (journal_link.h)
    std::optional<Error> failure;
    bool is_closed = false;  // its files belong to whoever opens the folder next
    std::function<void()> on_progress;
    std::weak_ptr<LogState> self;            // for what runs later
    std::map<std::int64_t, bool> snapshots;  // offsets of .snapshot files; true when on the disk
    // A compacted segment whose .swap files lie in the folder and are no part of the log yet. After a crash they are.
    std::shared_ptr<Segment> replacement;
    // A truncation that the leader has ordered and that waits for the repair of damage before it.
    std::optional<std::int64_t> pending_cut;
    std::optional<std::int64_t> closed_for_repair;  // the base offset of a segment that was active
    std::shared_ptr<CutOrder> cut_order;
    bool is_paused = false;  // it is about to be replaced by its copy, or to be closed
    std::vector<runtime::Task> blocked_appends;  // they wait while PartitionLog::is_blocked
    // Set while the end of the active segment is being loaded (active_segment.h).
    std::shared_ptr<std::vector<runtime::Task>> end_waiters;
    bool has_followers = false;
    bool is_discarded = false;  // its queue is completed even after the log is gone
    // The producer state knows only each producer's last batch below this offset (is_recalling).
    std::optional<std::int64_t> unrecalled_end;
    bool is_recall_running = false;
    bool is_suspect = false;
    bool is_compacting = false;  // or being repaired; retention waits
    bool is_moving = false;      // compaction waits
    bool is_loading =
        true;  // perhaps on another thread: nothing is handed to the loop or the disk pool

    Segment& active() { return *segments.rbegin()->second; }
    const Segment& active() const { return *segments.rbegin()->second; }
    // The segment that holds or would hold an offset; the first one below the first base.
    SegmentMap::iterator floor_segment(std::int64_t offset);
    // Where a segment ends: the base of the next one, or the log end.
    std::int64_t end_of_segment(SegmentMap::const_iterator segment) const;
    SegmentFacts facts_of(SegmentMap::const_iterator segment) const;  // without times of records
    std::int64_t last_stable_offset() const;
    // The producer state has transactions and was built across damage. Until the repair, the last
    // stable offset and the aborted transactions may be wrong.
    bool is_in_doubt() const;
    std::string path_of(std::string_view name) const;
    std::int64_t now_millis() const {
        return view ? view->now_millis : context.loop.wall_now().millis;
    }
};

// Segment::ensure_indexes for work that visits many segments. A view keeps rebuilt indexes in
// memory, so once it holds many it fails with conflict: its log takes them over before the retry.
Status ensure_indexes_of(LogState& state, Segment& segment);
// read.cc. Both block, except in a NoWaitScope.
Result<ReadResult> read_batches(LogState& state, const ReadRequest& request);
Result<std::vector<AbortedTransaction>> find_aborted(LogState& state, std::int64_t first_offset,
                                                     std::int64_t end_offset);

// Notes a failure once and tells the owner. Returns the error.
std::unexpected<Error> fail_log(LogState& state, const Error& error);

// append.cc: the one way records enter. flush.cc, truncate.cc and recovery.cc: as their names say.
AppendResult append_records(LogState& state, const LeaderAppend& append);
AppendResult append_replicated(LogState& state, BytesView records, std::int32_t leader_epoch,
                               const SharedBytes& owner, std::size_t checked_bytes);
// Errors: malformed (the active segment has bytes but no offsets).
Status roll_segment(LogState& state);

// Hands the queue over to the threads of the log directory, once the log is loaded.
void start_queueing(LogState& state);
// At the end of this turn, which tells the owner of the log in any case.
void want_turn(LogState& state);
void want_write(LogState& state);
void want_sync(LogState& state);
void tell_progress(const LogState& state);
// Posts the tasks that wait for a blocked log. Each checks again whether it may append.
void wake_blocked_appends(LogState& state);
// Blocks; no sync may be in flight.
Status sync_all(LogState& state, SyncBy sync_by);

// The log is not settled until the checkpoints of its directory have been written.
void await_checkpoints(LogState& state);
Status restart_log_at(LogState& state, std::int64_t offset);
// Takes segments out of the log: renamed at once, removed after a delay. A cut has none: beside a new segment of the same name a
// .deleted file says that it was compacted.
Status drop_segments(LogState& state, SegmentMap::iterator first, SegmentMap::iterator last,
                     Duration delay = {});
// These three are the functions of PartitionLog for retention.
bool is_ready_for_retention(const LogState& state);
void prepare_retention(LogState& state, std::function<void(const Result<MissingSegments>&)> then);
Result<bool> retain(LogState& state, const MissingSegments& missing);
// Loads the indexes of a segment of a view, or adds the segment to `missing`. Blocks.
Status load_for_retention(LogState& view, Segment& segment, MissingSegments& missing);
// A segment whose indexes are not loaded counts as new, unless its file is missing.
std::vector<SegmentFacts> retention_facts(const LogState& state, const MissingSegments& missing);

// Queues the files of an empty log.
Status create_log(LogState& state);
Status load_log(LogState& state, const LoadHints& hints);
// Sets the producer state to that at an offset: the newest snapshot at or below, and the batches behind it.
Status rebuild_producers(LogState& state, std::int64_t end_offset);
// To be called when the log start has risen, or the producer state is new. Forgets damage below the
// log start, and the open transactions that have no readable batch and whose markers it may hide.
void forget_deleted_damage(LogState& state);
// Adds the batches before the last one of each producer, as far as they lie close to the offset.
Status recall_batches(LogState& state, std::int64_t end_offset);
// Whether a batch that is out of sequence may repeat one from before a clean start, which reads no
// batches. They are then read on a thread, and the producer must send its batch again.
bool is_recalling(LogState& state, const BatchHeader& batch);
// Writes the epochs before the next sync of the log ends; what the records say can be found again, so nobody waits.
void save_epochs(LogState& state);
Status save_epochs_now(LogState& state);
// Writes nothing while the log is in doubt, so that the next start meets the damage again.
Status save_snapshot_now(LogState& state, std::int64_t offset);
Status remove_snapshots(LogState& state, const std::function<bool(std::int64_t)>& drop);

// Reads the marker of a control batch that the cursor yielded last; nothing for other batches.
Result<std::optional<TransactionMarker>> marker_of(BatchCursor& cursor, const BatchHeader& header);

}  // namespace millrace::broker::log
