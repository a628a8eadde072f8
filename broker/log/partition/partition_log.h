// The log of one partition: segments, indexes, producer state and leader epochs of one folder, byte-compatible with Kafka 3.9.
// Belongs to one loop; every member is called there. Offsets count records; "end" is always exclusive.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/format/compaction_watch.h"
#include "broker/log/format/damage.h"
#include "broker/log/format/load_hints.h"
#include "broker/log/format/log_ends.h"
#include "broker/log/format/producer_state.h"
#include "broker/log/partition/append.h"
#include "broker/log/partition/append_gate.h"
#include "broker/log/partition/durability.h"
#include "broker/log/partition/look_up.h"

namespace millrace::broker::log {

class RemotePart;

class PartitionLog {
 public:
    // Loads or makes the directory, and recovers it when the hints say so. Blocks. While the loop
    // waits, logs may be opened on different threads. Errors: io_error, disk_full, malformed.
    static Result<std::unique_ptr<PartitionLog>> open(LogContext context, TopicPartition partition,
                                                      std::string directory,
                                                      const LogConfig& config,
                                                      const LoadHints& hints);
    // Returns an empty log, whose files are queued behind what make_folder queues.
    static Result<std::unique_ptr<PartitionLog>> create(
        LogContext context, TopicPartition partition, std::string directory,
        const LogConfig& config, const std::function<Status(FileQueue&)>& make_folder);
    PartitionLog(const PartitionLog&) = delete;
    PartitionLog& operator=(const PartitionLog&) = delete;

    const TopicPartition& partition() const;
    const std::string& directory() const;
    const DiskThreads& threads() const;  // of its log directory
    const LogConfig& config() const;
    void set_config(const LogConfig& config);
    std::optional<kafka::Uuid> topic_id() const;
    // Writes partition.metadata once. Errors: conflict when another id is there.
    Status set_topic_id(const kafka::Uuid& id);

    // The next four are those of its ends that most callers need.
    LogEnds ends() const;
    std::int64_t log_start_offset() const;
    std::int64_t last_stable_offset() const;
    std::int64_t high_watermark() const;
    std::int64_t log_end_offset() const;
    // Whether records from the start on are only in the bucket.
    bool has_remote_part() const;
    std::int64_t local_start_offset() const;
    // Null unless this broker has a bucket and the log is tiered, or was so lately.
    std::shared_ptr<RemotePart> remote() const;
    void set_remote(std::weak_ptr<RemotePart> remote);
    // It rises with each truncation.
    std::uint64_t generation() const;
    // Clamped to [log start, log end].
    void set_high_watermark(std::int64_t offset);
    // DeleteRecords and the leader's log start. Only rises. Errors: invalid_argument above the high watermark.
    Status advance_log_start_offset(std::int64_t offset);
    // Where the last compaction ended, if there was one.
    std::optional<std::int64_t> cleaned_to() const;
    // After a truncation below this offset, values that the lost records superseded may be missing.
    std::int64_t compaction_reach() const;
    // The first offset of an open transaction that has been compacted. Its marker was cut off, or
    // lost before a sync. If it is then aborted, the values that it superseded are missing.
    std::optional<std::int64_t> first_reopened_offset() const;
    std::uint64_t size_bytes() const;
    std::vector<TimestampAndOffset> segment_starts() const;  // last change and first offset of each

    bool failed() const;
    // The disk below it is lost: no more appends.
    void take_offline(const Error& why);
    // Whether records that this replica has acknowledged may be missing. The log directory finds that out when it is opened, and
    // keeps it over restarts until the owner withdraws it.
    bool is_suspect() const;
    void set_suspect(bool is_suspect);
    void set_only_replica(bool is_only);  // the partition is assigned to no other broker
    // Told on the loop at the end of each turn in which something was appended or asked for, after every sync, and when the log
    // has failed: the ends may have moved. It may let the log go.
    void set_on_progress(std::function<void()> tell);

    // Assigns offsets and appends. The write is only queued.
    AppendResult append_as_leader(const LeaderAppend& append);
    // Appends what the leader of an epoch sent, unchanged. Batches wholly below the log end are skipped; one that begins below it is
    // offset_out_of_range. A gap is fine: the leader's log may be compacted. The last batch may be cut short, as a leader does when
    // more waits than was asked for; it is left out, and so is everything from a batch of a later epoch on, which that leader cannot
    // have written. owner is as in LeaderAppend. The checksums in checked_bytes are known to be right.
    AppendResult append_as_follower(BytesView records, std::int32_t leader_epoch,
                                    const SharedBytes& owner = {}, std::size_t checked_bytes = 0);

    // A move to another log directory replaces the parts of a log, so nobody keeps these references.
    AppendGate& gate() const;
    Durability& durability() const;
    CompactionWatch& compactions() const;
    const ProducerState& producers() const;
    const LeaderEpochs& epochs() const;
    LogParts& parts() const { return *x_parts; }  // for broker/log alone

    // Runs work against a view of this log on a read thread. Fetches use record_reader.h.
    void look_up(LookUpRange range, LookUpWork work, LookUpDone then);

    // Notes that a leader epoch begins at the log end.
    void begin_leader_epoch(std::int32_t epoch);
    // The largest epoch at or below the one asked for and where it ends (OffsetForLeaderEpoch, KIP-101).
    EpochEnd end_of_epoch(std::int32_t epoch) const;

    // Orders a truncation (cut.h), and calls then in a later turn unless the log is gone. Errors:
    // malformed (damage hides the place), conflict (it was cancelled), and those of the disk.
    void truncate_to(std::int64_t end_offset, std::function<void(const Status&)> then);
    bool is_truncating() const;
    void cancel_truncation();  // as does an append, a new leader epoch or another truncation
    Status truncate_fully_and_start_at(std::int64_t offset);  // drops all records

    std::vector<SegmentDamage> damage() const;  // what has been found so far
    bool is_in_doubt() const;  // damage may have hidden the start or the end of a transaction
    void repair(RepairJob job);

    // Exchanges everything with a complete copy, except who is told of progress.
    void swap_files(PartitionLog& copy);
    // CHECKs what must hold after every call.
    void invariants() const;

 private:
    explicit PartitionLog(std::shared_ptr<LogParts> parts) : x_parts(std::move(parts)) {}
    std::shared_ptr<LogParts> x_parts;  // what runs later looks whether they still exist
};

}  // namespace millrace::broker::log
