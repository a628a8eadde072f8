// Requests and batches of the Kafka protocol as tests build and alter them.
#pragma once

#include <algorithm>
#include <span>

#include "lib/base/check.h"
#include "lib/kafka/record_batch.h"
#include "lib/kafka/request_frame.h"
#include "lib/wire/writer.h"

namespace millrace::kafka {

template <class Request>
Bytes request_frame(const RequestHeader& header, const Request& request) {
    wire::Writer frame = begin_request(header);
    request.encode(frame, header.version);
    finish_frame(frame);
    return frame.take();
}

// The checksum covers neither of these two fields. batch holds a whole header of magic 2.
inline void set_base_offset(std::span<std::byte> batch, Offset offset) {
    CHECK(batch.size() >= kBatchHeaderSize, "a whole header is there");
    wire::Writer field;
    field.int64(offset.value());
    std::ranges::copy(field.take(), batch.begin());
}

inline void set_partition_leader_epoch(std::span<std::byte> batch, LeaderEpoch epoch) {
    constexpr std::ptrdiff_t kLeaderEpochAt = 12;
    CHECK(batch.size() >= kBatchHeaderSize, "a whole header is there");
    wire::Writer field;
    field.int32(epoch.value());
    std::ranges::copy(field.take(), batch.begin() + kLeaderEpochAt);
}

}  // namespace millrace::kafka
