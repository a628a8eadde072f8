#include "broker/api/records/refused_batches.h"

namespace millrace::broker::api {

using kafka::ErrorCode;

void RefusedBatches::note(std::size_t partition, const log::BatchHeader& batch, ErrorCode error) {
    if (!kafka::is_retriable(error) || error == ErrorCode::corrupt_message ||
        !batch.has_producer() || batch.base_sequence < 0) {
        return;
    }
    if (x_last.size() == kPartitionsMax) {
        x_last.clear();
    }
    x_last[partition] = {batch.producer_id, log::advance_sequence(batch.last_sequence(), 1), error};
}

ErrorCode RefusedBatches::check(std::size_t partition, BytesView records,
                                const log::ProducerState& producers) {
    const auto found = x_last.find(partition);
    if (found == x_last.end()) {
        return ErrorCode::none;
    }
    Refused& refused = found->second;
    const auto batch = log::parse_batch_header(records);
    const bool follows = batch && batch->producer_id == refused.producer_id &&
                         batch->base_sequence == refused.next_sequence &&
                         refused.batches < log::ProducerEntry::kBatchesMax;
    if (follows &&
        (producers.find(batch->producer_id) == nullptr ||
         producers.check(*batch, std::nullopt).error == ErrorCode::out_of_order_sequence_number)) {
        refused.next_sequence = log::advance_sequence(batch->last_sequence(), 1);
        ++refused.batches;
        return refused.error;
    }
    x_last.erase(found);
    return ErrorCode::none;
}

}  // namespace millrace::broker::api
