#include "broker/link/partition/seal.h"

#include <algorithm>
#include <array>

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

std::vector<Bytes> sealing_batches(const CutOver& copy, std::int64_t log_end,
                                   std::int32_t epoch_floor, const log::ProducerState& producers,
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
    const auto is_copied = [&](const auto& entry) {
        const auto& known = entry.second.batches;
        return known.empty() ? log_end == copy.offset : known.back().last_offset < copy.offset;
    };
    if (kafka::cut_over_of(epoch_floor) == 0 &&
        std::ranges::any_of(producers.producers(), is_copied)) {
        // The key has a version and the type that KIP-1279 proposes. The value has a version.
        constexpr std::array kKey{std::byte{0}, std::byte{0}, std::byte{0}, std::byte{7}};
        const BytesView key(kKey);
        kafka::RecordBatchBuilder builder({.control = true});
        builder.add({.timestamp = now_millis, .key = key, .value = key.first(2)});
        batches.push_back(builder.build());
    }
    return batches;
}

}  // namespace millrace::broker::mirror
