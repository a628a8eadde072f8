// Verifies the batches of one read before they are passed on: framing, offsets, checksums and
// leader epochs. A read finds only the two ends of its stretch, so damage between them would go
// unnoticed.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "broker/log/batch_header.h"
#include "broker/log/partition_log.h"
#include "broker/log/segment.h"

namespace millrace::broker::log {

class StretchCheck {
 public:
    StretchCheck(LogState& log, ReadResult stretch, bool is_for_follower);

    // Reads the stretch. It blocks, and may run on any thread. The first batches that are intact
    // are returned, up to the given number.
    std::vector<BatchPlace> run(std::size_t places_max = 0);
    // On the loop, after run: returns the stretch, shortened to the batches before any damage,
    // which is recorded in the log. Errors: malformed (the first batch is damaged), conflict (the
    // log was truncated meanwhile), io_error (the log directory is offline now), would_block (it
    // ran in a NoWaitScope).
    Result<ReadResult> finish();

 private:
    Status walk(std::vector<BatchPlace>& places, std::size_t places_max);

    std::weak_ptr<LogState> x_log;
    std::weak_ptr<Segment> x_segment;
    std::uint64_t x_generation;
    std::uint64_t x_segment_bytes;
    std::int64_t x_segment_end;
    LeaderEpochs x_epochs;
    bool x_is_for_follower;
    ReadResult x_stretch;
    Status x_status;
    std::optional<BatchFault> x_fault;
};

// Reads and verifies at once, for a caller that reads the bytes on the loop anyway.
// Errors: those of PartitionLog::read and StretchCheck::finish.
Result<ReadResult> read_verified(PartitionLog& log, ReadRequest request);

}  // namespace millrace::broker::log
