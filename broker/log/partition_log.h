// The log of one partition: segments, indexes, producer state and leader epochs of one folder, byte-compatible with Kafka 3.9.
// Belongs to one loop; every member is called there. Offsets count records; "end" is always exclusive.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/append.h"
#include "broker/log/compaction_job.h"
#include "broker/log/compaction_plan.h"
#include "broker/log/damage.h"
#include "broker/log/disk_threads.h"
#include "broker/log/leader_epochs.h"
#include "broker/log/load_hints.h"
#include "broker/log/log_config.h"
#include "broker/log/look_up.h"
#include "broker/log/read.h"
#include "lib/base/result.h"
#include "lib/kafka/uuid.h"
#include "lib/runtime/disk_pool.h"
#include "lib/runtime/file_system.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::journal {
class Journal;
}

namespace millrace::broker::log {

class FileQueue;
class FileWriter;
class ReadQueue;
class SyncQueue;
struct LogState;

// What a log is built on. The references outlive it.
struct LogContext {
    runtime::Loop& loop;
    runtime::FileSystem& files;
    runtime::DiskPool& disk;
    runtime::DiskLane lane;  // removes its files; may be shared with other logs
    SyncQueue& syncs;
    FileWriter& writer;
    ReadQueue& reads;
    // Told once, on the loop, when a write or a sync failed: the log takes no more appends then.
    std::function<void(const Error&)> on_failure;
    // Writes the recovery points of the log directory and calls then, on the loop, when they are durable. None: nobody keeps them.
    std::function<void(runtime::Task then)> save_recovery_points = nullptr;
    // Records on the disk that a log is suspect. Blocks, and may be called by any thread that loads
    // a log. If it is null, nothing is recorded.
    std::function<Status(const TopicPartition&)> save_suspect = nullptr;
    DiskThreads threads = {};
    std::shared_ptr<journal::Journal> journal = nullptr;  // null if it is switched off
    bool has_stale_checkpoints = false;  // they may still describe an earlier log of this name
};

// A producer as DescribeProducers shows it.
struct ActiveProducer {
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
    std::int32_t last_sequence = -1;
    std::int64_t last_timestamp = -1;
    std::int32_t coordinator_epoch = -1;
    std::int64_t current_transaction_first_offset = -1;
};

class PartitionLog {
 public:
    // Loads or makes the folder; recovers it when the hints say so. Blocks. Errors: io_error, disk_full, malformed.
    // While the loop waits, logs may be opened on different threads.
    static Result<std::unique_ptr<PartitionLog>> open(LogContext context, TopicPartition partition,
                                                      std::string directory, LogConfig config,
                                                      const LoadHints& hints);
    // Returns an empty log, whose files are queued behind what make_folder queues.
    static Result<std::unique_ptr<PartitionLog>> create(
        LogContext context, TopicPartition partition, std::string directory, LogConfig config,
        const std::function<Status(FileQueue&)>& make_folder);
    ~PartitionLog();
    PartitionLog(const PartitionLog&) = delete;
    PartitionLog& operator=(const PartitionLog&) = delete;

    const TopicPartition& partition() const;
    const std::string& directory() const;
    const DiskThreads& threads() const;  // of its log directory
    const LogConfig& config() const;
    void set_config(LogConfig config);
    std::optional<kafka::Uuid> topic_id() const;
    // Writes partition.metadata once. Errors: conflict when another id is there.
    Status set_topic_id(const kafka::Uuid& id);

    std::int64_t log_start_offset() const;
    // The three ends: offsets below the first are given, below the second written to files, below the third on the disk.
    std::int64_t log_end_offset() const;
    std::int64_t written_end_offset() const;
    std::int64_t recovery_point() const;
    // Followers are woken for the offsets below it: they are written, or cheap to send from memory.
    std::int64_t readable_end_offset() const;
    void set_has_followers(bool has_followers);
    // Offsets below it survive a loss of power: they are synced in their segment or in the journal.
    // It is at least the recovery point, and may be above the written end.
    std::int64_t durable_end_offset() const;
    std::int64_t high_watermark() const;
    // Clamped to [log start, log end]; may fall only by truncation.
    void set_high_watermark(std::int64_t offset);
    std::int64_t last_stable_offset() const;
    std::uint64_t size_bytes() const;
    std::size_t segment_count() const;
    std::int64_t active_segment_base_offset() const;
    std::int64_t first_segment_base_offset() const;
    std::vector<TimestampAndOffset> segment_starts() const;  // last change and first offset of each
    bool failed() const;
    // The disk below it is lost: no more appends.
    void take_offline(const Error& why);
    // Whether records that this replica has acknowledged may be missing. The log directory finds that out when it is opened, and
    // keeps it over restarts until the owner withdraws it.
    bool is_suspect() const;
    void set_suspect(bool is_suspect);

    // Assigns offsets and appends. The write is only queued.
    AppendResult append_as_leader(const LeaderAppend& append);
    // Appends what the leader of an epoch sent, unchanged. Batches wholly below the log end are skipped; one that begins below it is
    // offset_out_of_range. A gap is fine: the leader's log may be compacted. The last batch may be cut short, as a leader does when
    // more waits than was asked for; it is left out, and so is everything from a batch of a later epoch on, which that leader cannot
    // have written. owner is as in LeaderAppend. The checksums in checked_bytes are known to be right.
    AppendResult append_as_follower(BytesView records, std::int32_t leader_epoch,
                                    const SharedBytes& owner = {}, std::size_t checked_bytes = 0);
    // Whether appends should wait: the log directory has too many unwritten bytes, the active
    // segment is not loaded yet, or the log is blocked. Only the last can lead to a refusal.
    bool is_backlogged() const;
    // Whether even the smallest append must wait, because the log is paused or not settled.
    bool is_blocked() const;
    // Whether the active segment is loaded. If it is not, a thread begins to load it.
    bool prepare_append();
    // Calls then in a later turn when is_backlogged may have changed, also if the log fails.
    void when_writable(runtime::Task then);
    // Calls then in a later turn when the changes that are queued now have reached the files.
    void after_queued(std::move_only_function<void(const Status&)> then);
    Status drain();  // performs the queued changes now, and blocks
    // False while the checkpoints on the disk may describe records that were truncated, or an earlier log of this name. A crash could
    // then hide new records or leave them unverified, so appends wait. The owner is told of progress when it is true again.
    bool is_settled() const;

    // Told on the loop at the end of each turn in which something was appended or asked for, after every sync, and when the log
    // has failed: the ends may have moved. It may let the log go.
    void set_on_progress(std::function<void()> tell);
    // Ask for what was appended so far to be written, or synced too, from the end of this turn on. One sync covers all that is
    // asked for while the one before it runs.
    void write_soon();
    void sync_soon();
    // Raises the durable end to the log end in the cheapest way: by the journal, or by a sync.
    void make_durable_soon();

    // Runs work against a view of this log on a read thread (look_up.h). The four reads below
    // block, so a serving broker calls them on a view only. Fetches use record_reader.h.
    void look_up(LookUpRange range, std::move_only_function<Status(PartitionLog& view)> work,
                 LookUpDone then);
    // Size 0 at or above the upper bound. Errors: not_found when the offset is outside [log start,
    // log end]; malformed at damage, as for the searches below; io_error.
    Result<ReadResult> read(const ReadRequest& request);
    // Transactions aborted that overlap [first_offset, end_offset), for read_committed answers.
    Result<std::vector<AbortedTransaction>> aborted_transactions(std::int64_t first_offset,
                                                                 std::int64_t end_offset);

    // First record with a timestamp at or above, below the bound; nothing when there is none. Exact inside batches.
    Result<std::optional<TimestampAndOffset>> offset_for_timestamp(std::int64_t timestamp,
                                                                   std::int64_t upper_bound);
    // The record with the largest timestamp (KIP-734).
    Result<std::optional<TimestampAndOffset>> offset_of_max_timestamp();

    // Notes that a leader epoch begins at the log end; -1 when there is no epoch yet.
    void begin_leader_epoch(std::int32_t epoch);
    std::int32_t latest_epoch() const;
    std::int32_t epoch_at(std::int64_t offset) const;  // -1 when unknown
    // The largest epoch at or below the one asked for and where it ends (OffsetForLeaderEpoch, KIP-101).
    EpochEnd end_of_epoch(std::int32_t epoch) const;

    // Orders a truncation (cut.h), and calls then in a later turn unless the log is gone. Errors:
    // malformed (damage hides the place), conflict (it was cancelled), and those of the disk.
    void truncate_to(std::int64_t end_offset, std::function<void(const Status&)> then);
    bool is_truncating() const;
    void cancel_truncation();  // as does an append, a new leader epoch or another truncation
    Status truncate_fully_and_start_at(std::int64_t offset);  // drops all records
    std::int64_t checkpoint_limit() const;  // kNoLimit, unless the files still lack that new start
    // DeleteRecords and the leader's log start. Only rises. Errors: invalid_argument above the high watermark.
    Status advance_log_start_offset(std::int64_t offset);

    // Retention never reads, so segments expire only after prepare_retention has loaded their
    // indexes. Errors of that: those of look_up. apply_retention returns whether it deleted any.
    bool is_ready_for_retention() const;
    void prepare_retention(std::function<void(const Result<MissingSegments>&)> then);
    Result<bool> apply_retention(const MissingSegments& missing = {});
    Result<std::uint64_t> expired_bytes();  // as if not held; busy: only a view can tell
    void expire_producers(std::int64_t producer_id_expiration_ms);
    void flush_when_due();
    Status roll();  // starts a segment at the log end when the active one is not empty

    // What can be compacted now. If the plan lacks times, prepare_compaction loads them.
    CompactionPlan compaction_plan() const;
    void prepare_compaction(LookUpDone then);
    // Compacts that much. One at a time; appends and reads go on.
    void compact(const CompactionPlan& plan, CompactionJob job);
    // Where the last compaction ended; nothing: there was none.
    std::optional<std::int64_t> cleaned_to() const;

    std::vector<SegmentDamage> damage() const;  // what has been found so far
    bool is_in_doubt() const;  // damage may have hidden the start or the end of a transaction
    void repair(RepairJob job);

    std::vector<ActiveProducer> active_producers() const;
    std::optional<ActiveProducer> active_producer(std::int64_t producer_id) const;

    // For moves between log directories. The cleaner leaves a log alone while it is moving.
    void set_moving(bool is_moving);
    bool is_moving() const;
    // A paused log is backlogged, refuses appends, and postpones every other change of its records.
    void set_paused(bool is_paused);
    bool is_paused() const;
    bool is_compacting() const;
    bool is_syncing() const;            // or about to
    std::uint64_t truncations() const;  // since it was opened
    // Begins a segment above the log end; the offsets in between have no records.
    Status skip_to(std::int64_t offset);
    // This log has all records of the other one: takes over what else that knows.
    Status complete_copy_of(const PartitionLog& original);
    Status rename_folder(const std::string& directory);  // is queued
    Status sync_folder_name();                           // queues a sync of the log directory
    // Exchanges everything with a complete copy, except who is told of progress.
    void swap_files(PartitionLog& copy);

    // Writes the tails of the indexes and the producer snapshot, syncs everything. Blocks; nothing may be in flight.
    Status close(SyncBy sync_by = SyncBy::log);
    // Found in order and not changed since: close has nothing to do.
    bool is_as_found() const;
    // The folder is being deleted: nothing is written any more.
    void discard();

    // CHECKs what must hold after every call.
    void invariants() const;

 private:
    friend class RecordReader;
    explicit PartitionLog(std::shared_ptr<LogState> state);
    std::shared_ptr<LogState> x_state;  // shared with what runs later, which looks whether it lives
};

}  // namespace millrace::broker::log
