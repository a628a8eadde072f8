#include "broker/link/partition/seal.h"

#include <algorithm>
#include <array>

#include "lib/kafka/record.h"

namespace millrace::broker::mirror {
namespace {

// The key has a version and a type. The type is the one that KIP-1279 proposes for this purpose.
Bytes producer_reset_batch(std::int64_t now_millis) {
    constexpr std::array kKey{std::byte{0}, std::byte{0}, std::byte{0}, std::byte{7}};
    constexpr std::array kValue{std::byte{0}, std::byte{0}};
    kafka::RecordBatchBuilder builder({.control = true});
    kafka::Record record;
    record.timestamp = now_millis;
    record.key = BytesView(kKey);
    record.value = BytesView(kValue);
    builder.add(record);
    return builder.build();
}

}  // namespace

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
                                   const log::ProducerState& producers, std::int64_t now_millis) {
    const auto is_copied = [&](const auto& entry) {
        const auto& batches = entry.second.batches;
        return !batches.empty() && batches.back().last_offset < copy.offset;
    };
    std::vector<Bytes> batches;
    if (log_end > copy.offset && copy.aborted.empty() &&
        std::ranges::none_of(producers.producers(), is_copied)) {
        return batches;
    }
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
    batches.push_back(producer_reset_batch(now_millis));
    return batches;
}

}  // namespace millrace::broker::mirror
