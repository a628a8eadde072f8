// A look at the form of every record in a batch. Made for each batch that a producer sends: it copies nothing, and a record of
// 100 bytes costs a few nanoseconds. Whoever wants the records themselves takes a RecordReader, which accepts the same ones,
// and also a stored record with more than a million headers.
#pragma once

#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

#include "lib/base/bytes.h"

namespace millrace::kafka {

// What records must fulfil besides the format.
struct RecordRules {
    std::int64_t base_timestamp = 0;  // of their batch
    bool key_required = false;
    // Allowed times in ms; a record without a time (-1) is always allowed.
    std::int64_t earliest = std::numeric_limits<std::int64_t>::min();
    std::int64_t latest = std::numeric_limits<std::int64_t>::max();
};

struct BrokenRule {
    std::int32_t index = 0;  // of the record in its batch
    bool key_is_missing = false;
    std::int64_t timestamp = -1;
};

struct RecordScan {
    static constexpr std::size_t kBrokenMax = 10'000;

    std::string_view damage;          // why the batch is refused; empty if it is well formed
    std::int64_t max_timestamp = -1;  // ms; -1: no record has a time
    // The least time in ms, among the records that have one.
    std::int64_t min_timestamp = std::numeric_limits<std::int64_t>::max();
    bool has_null_key = false;
    bool is_numbered = true;         // the offset deltas are 0, 1, 2 …
    std::vector<BrokenRule> broken;  // the first kBrokenMax, by index
};

// records are those of a batch, inflated; count is what its header says.
RecordScan scan_records(BytesView records, std::int32_t count, const RecordRules& rules);

}  // namespace millrace::kafka
