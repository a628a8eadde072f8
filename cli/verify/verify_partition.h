// Checks the directory of one partition: segments, indexes, producer snapshots and small files.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/log/format/leader_epochs.h"
#include "cli/verify/verify_report.h"
#include "lib/kafka/uuid.h"
#include "lib/runtime/file_system.h"

namespace millrace::cli {

// What the checkpoints of the log directory say about a partition.
struct PartitionFacts {
    std::string path;
    bool was_shut_down = false;       // the broker left the marker of a clean shutdown
    std::int64_t recovery_point = 0;  // everything below it was synced
    std::int64_t high_watermark = 0;  // everything below it was committed
    std::int64_t log_start = 0;       // everything below it was deleted
    std::int64_t cleaned_to = 0;      // where the last compaction ended
    bool was_compacted = false;       // the cleaner has a checkpoint for it
    bool awaits_replay = false;       // the journal has records that its segments may lack
};

// What the directory of a partition says about its records in a bucket.
struct LocalPart {
    std::string path;
    bool was_shut_down = false;
    bool is_marked = false;  // as tiered
    std::optional<kafka::Uuid> topic_id = std::nullopt;
    std::int64_t log_start = 0;    // as far as the mark and the checkpoint know it
    std::int64_t local_start = 0;  // 0 without a segment
    std::int64_t end = 0;
    broker::log::LeaderEpochs epochs = {};

    bool needs_bucket() const { return is_marked && log_start < local_start; }
};

// Tells the report how much verify_partition() is going to read.
void expect_partition(runtime::FileSystem& files, const std::string& path, VerifyReport& report);

// Returns nothing if the directory cannot be listed.
std::optional<LocalPart> verify_partition(runtime::FileSystem& files, PartitionFacts facts,
                                          VerifyReport& report);

}  // namespace millrace::cli
