// Decides which records of a ShareFetch response belong to the consumer, and builds the
// acknowledgements for them. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "lib/kafka/share.h"

namespace millrace::kafka {

enum class AcknowledgeType : std::int8_t { gap = 0, accept = 1, release = 2, reject = 3 };

// For one partition of one response. The response holds whole batches, of which only the acquired
// ranges count. Offsets are passed in ascending order.
class Acknowledgements {
 public:
    using Range = ShareFetchResponse::Topic::Partition::AcquiredRecords;

    // The ranges outlive this object.
    explicit Acknowledgements(std::span<const Range> acquired) : x_acquired(acquired) {}

    // Moves on to the offset. Acquired offsets before it had no record, because of compaction or a
    // transaction marker, and become gaps. Returns the delivery count if the offset is acquired.
    std::optional<std::int16_t> advance_to(std::int64_t offset);
    // Acknowledges the offset for which advance_to() has just returned a count.
    void acknowledge(AcknowledgeType type) { add(x_next, type); }

    std::vector<AcknowledgementBatch> take() { return std::move(x_batches); }

 private:
    // Gives the offsets from x_next to `last` the type.
    void add(std::int64_t last, AcknowledgeType type);

    std::span<const Range> x_acquired;  // the ranges that are not passed yet
    std::int64_t x_next = 0;            // the first offset that is not passed yet
    std::vector<AcknowledgementBatch> x_batches;
};

}  // namespace millrace::kafka
