// Applies fetched batches to the state, as a consumer of committed records. It does no I/O.
#pragma once

#include <cstdint>

#include "lib/base/time.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record_batch.h"
#include "lib/kafka/uuid.h"
#include "registry/state/state.h"

namespace millrace::registry {

class LogReplay {
 public:
    // Forgets all but the ids that were used.
    void restart(std::int64_t start_offset, const kafka::Uuid& topic_id);
    // A record that cannot be applied is logged and skipped. Errors: those of a damaged batch,
    // before which the position stays.
    Status take(const kafka::FetchResponseTopicPartition& fetched, Instant now);

    void remember_id(std::string_view of, std::int32_t id) { x_state.remember_id(of, id); }
    const State& state() const { return x_state; }
    // The offset of the next record.
    std::int64_t position() const { return x_position; }
    // The leader epoch of the last batch, or -1.
    std::int32_t last_epoch() const { return x_last_epoch; }

 private:
    Status take_records(const kafka::BatchView& batch, bool is_aborted, Instant now);

    State x_state;
    std::int64_t x_position = 0;
    std::int32_t x_last_epoch = -1;
};

}  // namespace millrace::registry
