// Checks the directory of one partition: segments, indexes, producer snapshots and small files.
#pragma once

#include <cstdint>
#include <string>

#include "cli/verify/verify_report.h"
#include "lib/runtime/file_system.h"

namespace millrace::cli {

// What the checkpoints of the log directory say about a partition.
struct PartitionFacts {
    std::string path;
    bool was_shut_down = false;       // the broker left the marker of a clean shutdown
    std::int64_t recovery_point = 0;  // everything below it was synced
    std::int64_t high_watermark = 0;  // everything below it was committed
    std::int64_t log_start = 0;       // everything below it was deleted
    bool was_compacted = false;       // the cleaner has a checkpoint for it
    bool awaits_replay = false;       // the journal has records that its segments may lack
};

// Tells the report how much verify_partition() is going to read.
void expect_partition(runtime::FileSystem& files, const std::string& path, VerifyReport& report);

void verify_partition(runtime::FileSystem& files, const PartitionFacts& facts,
                      VerifyReport& report);

}  // namespace millrace::cli
