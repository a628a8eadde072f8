// Some segments of a log and their bounds. Every search and read of a log takes a view, and a view
// that may block exists only on a read thread (look_up.h) or while the log is loading.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "broker/log/files/no_wait.h"
#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/log_config.h"
#include "broker/log/format/read.h"
#include "broker/log/segment/segment_set.h"

namespace millrace::broker::log {

class LogView {
 public:
    // What the view refers to. A read thread has copies of all of it.
    struct Source {
        SegmentSet& segments;
        const LeaderEpochs& epochs;
        const std::set<std::int64_t>& snapshots;
        const LogConfig& config;
        const std::string& directory;
        runtime::FileSystem& files;
        std::int64_t now_millis = 0;
        std::span<const TxnIndex> later_aborts = {};  // of the segments behind those of the view
    };

    const Source& source() const { return x_source; }
    SegmentSet& segments() const { return x_source.segments; }
    const LogConfig& config() const { return x_source.config; }
    // If it is false, a call that would wait for a disk fails with would_block instead.
    bool may_block() const { return !x_no_wait; }

    // Finds whole batches, which have the size 0 at or above the upper bound. Errors: not_found
    // (the offset is not in the local part of the log), malformed (damage), io_error.
    Result<ReadResult> read(const ReadRequest& request);
    // A read finds only the two ends of its range. This checks the framing, offsets, checksums and
    // leader epochs between them, and shortens the range to the batches before any damage, which
    // it records. Returns up to places_max of the first batches. Errors: malformed (the first batch
    // is damaged), io_error.
    Result<std::vector<BatchPlace>> verify(ReadResult& range, bool is_for_follower,
                                           std::size_t places_max = 0);
    Result<ReadResult> read_verified(ReadRequest request);
    // The aborted transactions that overlap [first_offset, end_offset).
    Result<std::vector<AbortedTransaction>> aborted_transactions(std::int64_t first_offset,
                                                                 std::int64_t end_offset) const;
    // The first record below the bound whose timestamp is at or above the given one.
    Result<std::optional<TimestampAndOffset>> offset_for_timestamp(std::int64_t timestamp,
                                                                   std::int64_t upper_bound);
    // The record with the largest timestamp (KIP-734).
    Result<std::optional<TimestampAndOffset>> offset_of_max_timestamp();

    // Segment::ensure_indexes for work that visits many segments. Rebuilt indexes stay in memory,
    // so once there are many it fails with conflict. The log takes them over before the retry.
    Status load_indexes(Segment& segment);

 private:
    friend class LogParts;
    friend class LookUp;
    enum class Access : std::uint8_t { may_block, memory_only };
    LogView(const Source& source, Access access);

    Source x_source;
    std::optional<NoWaitScope> x_no_wait;
    std::size_t x_rebuilt_index_bytes = 0;
};

}  // namespace millrace::broker::log
