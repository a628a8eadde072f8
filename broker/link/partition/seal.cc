#include "broker/link/partition/seal.h"

#include <algorithm>

#include "lib/kafka/record.h"

namespace millrace::broker::mirror {

CutOver end_of_copy(const log::LeaderEpochs& epochs, std::int64_t log_end,
                    const log::ProducerState& producers, std::int32_t epoch_floor) {
    const auto own =
        std::ranges::lower_bound(epochs.entries(), epoch_floor, {}, &log::EpochStart::epoch);
    CutOver copy{.offset = own == epochs.entries().end() ? log_end : own->start_offset,
                 .epoch = own == epochs.entries().begin() ? -1 : std::prev(own)->epoch};
    for (const auto& [id, producer] : producers.producers()) {
        if (producer.transaction_first_offset.value_or(copy.offset) < copy.offset) {
            copy.aborted.push_back({id, *producer.transaction_first_offset});
        }
    }
    return copy;
}

std::vector<Bytes> sealing_batches(const CutOver& copy, const log::ProducerState& producers,
                                   std::int64_t now_millis) {
    std::vector<Bytes> batches;
    for (const OpenTransaction& open : copy.aborted) {
        // The log refuses a marker with lower epochs than those that it knows.
        const log::ProducerEntry& producer = *producers.find(open.producer_id);
        batches.push_back(kafka::end_transaction_batch(
            {.producer_id = kafka::ProducerId(open.producer_id),
             .producer_epoch = kafka::ProducerEpoch(producer.epoch),
             .coordinator_epoch = kafka::CoordinatorEpoch(std::max(producer.coordinator_epoch, 0)),
             .commit = false,
             .timestamp = now_millis}));
    }
    return batches;
}

}  // namespace millrace::broker::mirror
