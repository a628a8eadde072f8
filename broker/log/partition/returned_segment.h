// A segment that is copied back from the bucket, and put before the first segment of a log. Until
// install, its files have a suffix that a restart removes.
#pragma once

#include <memory>
#include <span>

#include "broker/log/partition/partition_log.h"
#include "broker/log/segment/segment.h"

namespace millrace::broker::log {

class ReturnedSegment {
 public:
    // On the loop.
    ReturnedSegment(PartitionLog& log, std::int64_t base_offset);

    std::int64_t end_offset() const { return x_end_offset; }

    // These three block, and run on one thread at a time. Errors: disk_full, io_error, busy.
    // Takes whole batches in order, and leaves out those that the log has already.
    Status append(BytesView batches);
    Status finish(std::span<const AbortedEntry> aborted);
    void discard();

    // On the loop. snapshot is the state of the producers at the base offset, or empty if that is
    // not known. Errors: conflict (the log has changed), busy, and those of the disk.
    Status install(PartitionLog& log, BytesView snapshot);

 private:
    Status create(std::int64_t base_offset);

    std::weak_ptr<LogParts> x_log;
    std::shared_ptr<FileQueue> x_queue;
    std::int32_t x_index_interval_bytes;
    std::int64_t x_now_millis;
    std::uint64_t x_generation;
    std::int64_t x_base_offset;
    std::int64_t x_end_offset;
    std::shared_ptr<Segment> x_segment;
};

}  // namespace millrace::broker::log
