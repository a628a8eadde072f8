// The batches of idempotent producers that one connection has been told to send again.
//
// A producer has several batches of a partition in flight. If the reason for a retriable error ends
// between two of them, the second one must get the same error. Otherwise librdkafka either sees
// OUT_OF_ORDER_SEQUENCE_NUMBER, raises its epoch and repeats stored batches of all its partitions,
// or, if the log does not know the producer yet, takes the success for that of both batches.
#pragma once

#include <cstdint>
#include <unordered_map>

#include "broker/log/format/producer_state.h"

namespace millrace::broker::api {

// A partition is given as a hash, because the client chooses the length of its name.
class RefusedBatches {
 public:
    // Remembers the batch if its producer will send it again after this error. It must be called
    // in the order of the appends, because the check of an earlier batch would forget it.
    void note(std::size_t partition, const log::BatchHeader& batch, kafka::ErrorCode error);
    // Returns the error of the partition's refused batch if these records directly follow it and
    // the log lacks it. Otherwise it forgets that batch and returns `none`.
    kafka::ErrorCode check(std::size_t partition, BytesView records,
                           const log::ProducerState& producers);
    bool empty() const { return x_last.empty(); }

 private:
    static constexpr std::size_t kPartitionsMax = 4096;

    struct Refused {
        std::int64_t producer_id = -1;
        std::int32_t next_sequence = -1;
        kafka::ErrorCode error = kafka::ErrorCode::none;
        std::size_t batches = 1;  // no more than five can have been in flight
    };

    std::unordered_map<std::size_t, Refused> x_last;
};

}  // namespace millrace::broker::api
