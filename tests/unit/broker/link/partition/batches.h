// Batches as the source of a link sends them.
#pragma once

#include "broker/link/partition/copy.h"
#include "lib/kafka/record.h"

namespace millrace::broker::mirror {

inline Bytes batch_at(std::int64_t offset, int records, std::int32_t epoch,
                      kafka::BatchOptions options = {}, std::string_view value = "v") {
    options.base_offset = kafka::Offset(offset);
    options.partition_leader_epoch = kafka::LeaderEpoch(epoch);
    kafka::RecordBatchBuilder builder(options);
    kafka::Record record;
    record.timestamp = 1000;
    record.value = as_bytes(value);
    for (int i = 0; i < records; ++i) {
        builder.add(record);
    }
    return builder.build();
}

inline Bytes joined(std::initializer_list<Bytes> batches) {
    Bytes all;
    for (const Bytes& batch : batches) {
        all.insert(all.end(), batch.begin(), batch.end());
    }
    return all;
}

}  // namespace millrace::broker::mirror
