// The batches of another replica, as a repair reads them: one response at a time.
#pragma once

#include <optional>
#include <vector>

#include "broker/log/format/batch_header.h"

namespace millrace::broker::log {

struct WholeBatch {
    BatchHeader header;
    BytesView bytes;

    // Whether compaction has removed none of its records. The old formats do not tell.
    bool has_all_records() const {
        return header.magic >= 2 && header.record_count - 1 == header.last_offset_delta;
    }
};

class PeerBatches {
 public:
    // The first batch that ends above the offset. It is valid until the next call of take.
    // Errors: would_block (fetch from wanted_offset, pass the answer to take, and ask again).
    Result<WholeBatch> from(std::int64_t offset);
    // The same if the last response covers the offset.
    std::optional<WholeBatch> find(std::int64_t offset) const;

    std::int64_t wanted_offset() const { return x_wanted; }
    // Keeps the intact batches at the start. Errors: conflict (there are none).
    Status take(Bytes response);

 private:
    std::int64_t x_wanted = 0;
    std::int64_t x_first_offset = 0;  // at which the response was fetched
    Bytes x_response;
    std::vector<WholeBatch> x_batches;
};

}  // namespace millrace::broker::log
