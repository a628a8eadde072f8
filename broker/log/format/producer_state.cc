#include "broker/log/format/producer_state.h"

#include <fmt/format.h>

#include <utility>

#include "lib/base/check.h"

namespace millrace::broker::log {

using kafka::ErrorCode;

namespace {

constexpr std::int64_t kSequences = std::int64_t{1} << 31;

bool follows(std::int32_t last, std::int32_t next) {
    return last < 0 ? next == 0 : next == advance_sequence(last, 1);
}

ProducerVerdict check_marker(const ProducerEntry& entry, const TransactionMarker& marker) {
    if (entry.coordinator_epoch > marker.coordinator_epoch) {
        return {ErrorCode::transaction_coordinator_fenced,
                fmt::format("marker of coordinator epoch {}, last was {}", marker.coordinator_epoch,
                            entry.coordinator_epoch)};
    }
    return {};
}

ProducerVerdict check_sequence(const ProducerEntry& entry, const BatchHeader& batch) {
    const auto repeated = std::ranges::find_if(entry.batches, [&](const ProducerBatch& known) {
        return known.last_sequence == batch.last_sequence() &&
               known.first_sequence() == batch.base_sequence;
    });
    const bool same_epoch = batch.producer_epoch == entry.epoch;
    if (same_epoch && repeated != entry.batches.end()) {
        return {ErrorCode::none, {}, *repeated};
    }
    const std::int32_t last = same_epoch ? entry.last_sequence() : -1;
    if (entry.epoch >= 0 && !follows(last, batch.base_sequence)) {
        return {ErrorCode::out_of_order_sequence_number,
                fmt::format("producer {} epoch {}: sequence {} does not follow {}",
                            batch.producer_id, batch.producer_epoch, batch.base_sequence, last)};
    }
    if (entry.transaction_first_offset && !batch.transactional()) {
        return {
            ErrorCode::invalid_txn_state,
            fmt::format("producer {} wrote outside of its open transaction", batch.producer_id)};
    }
    return {};
}

}  // namespace

std::int32_t ProducerBatch::first_sequence() const {
    if (last_sequence < 0) {
        return -1;
    }
    return static_cast<std::int32_t>((std::int64_t{last_sequence} - offset_delta + kSequences) %
                                     kSequences);
}

// The markers that abort the copied transactions still belong to the copy.
bool ProducerState::follows_cut_over(const BatchHeader& batch) const {
    return kafka::cut_over_of(batch.leader_epoch) > x_cut_over &&
           (!batch.control() || x_ongoing.empty());
}

void ProducerState::begin_epoch(std::int32_t leader_epoch) {
    if (kafka::cut_over_of(leader_epoch) > x_cut_over) {
        x_cut_over = kafka::cut_over_of(leader_epoch);
        expire(INT64_MAX, 0);
    }
}

ProducerVerdict ProducerState::check(const BatchHeader& batch,
                                     const std::optional<TransactionMarker>& marker,
                                     bool bumps_epoch) const {
    if (!batch.has_producer() || follows_cut_over(batch)) {
        return {};
    }
    const auto found = x_producers.find(batch.producer_id);
    if (found == x_producers.end()) {
        // Its records may have been deleted, so any sequence is taken (KAFKA-5793 and KIP-360).
        return {};
    }
    const ProducerEntry& entry = found->second;
    if (batch.producer_epoch < entry.epoch) {
        return {ErrorCode::invalid_producer_epoch,
                fmt::format("producer {}: epoch {} is below the last one, {}", batch.producer_id,
                            batch.producer_epoch, entry.epoch)};
    }
    // Without an open transaction a repeated marker is harmless. No epoch follows the highest one.
    if (bumps_epoch && batch.producer_epoch == entry.epoch && entry.transaction_first_offset &&
        entry.epoch < INT16_MAX) {
        return {ErrorCode::invalid_producer_epoch,
                fmt::format("producer {}: the marker is late, because a transaction "
                            "has begun in its epoch {}",
                            batch.producer_id, entry.epoch)};
    }
    if (batch.control()) {
        return marker ? check_marker(entry, *marker) : ProducerVerdict{};
    }
    // Batches of a coordinator are checked without a sequence. Validation refuses such a batch from a client.
    return batch.base_sequence < 0 ? ProducerVerdict{} : check_sequence(entry, batch);
}

void ProducerState::recall(const BatchHeader& batch) {
    const auto found = x_producers.find(batch.producer_id);
    if (found == x_producers.end() || found->second.epoch != batch.producer_epoch ||
        batch.control()) {
        return;
    }
    auto& batches = found->second.batches;
    const auto behind =
        std::ranges::lower_bound(batches, batch.last_offset(), {}, &ProducerBatch::last_offset);
    if (behind == batches.end() || behind->last_offset == batch.last_offset()) {
        return;
    }
    batches.insert(behind, {batch.last_sequence(), batch.last_offset(), batch.last_offset_delta,
                            batch.max_timestamp});
    if (batches.size() > ProducerEntry::kBatchesMax) {
        batches.erase(batches.begin());
    }
}

std::optional<EndedTransaction> ProducerState::apply(
    const BatchHeader& batch, const std::optional<TransactionMarker>& marker) {
    if (batch.resets_producers()) {
        expire(INT64_MAX, 0);
    } else if (follows_cut_over(batch)) {
        begin_epoch(batch.leader_epoch);
    }
    if (!batch.has_producer()) {
        return std::nullopt;
    }
    ProducerEntry& entry = x_producers[batch.producer_id];
    entry.producer_id = batch.producer_id;
    const bool begins_anew = batch.base_sequence == 0 && !follows(entry.last_sequence(), 0);
    if (entry.epoch != batch.producer_epoch || begins_anew) {
        entry.epoch = batch.producer_epoch;
        entry.batches.clear();
    }
    entry.last_timestamp = batch.max_timestamp;
    if (!batch.control()) {
        // A log that was damaged may repeat offsets; the later word counts.
        while (!entry.batches.empty() && entry.batches.back().last_offset >= batch.last_offset()) {
            entry.batches.pop_back();
        }
        entry.batches.push_back({batch.last_sequence(), batch.last_offset(),
                                 batch.last_offset_delta, batch.max_timestamp});
        if (entry.batches.size() > ProducerEntry::kBatchesMax) {
            entry.batches.erase(entry.batches.begin());
        }
        if (batch.transactional() && !entry.transaction_first_offset) {
            entry.transaction_first_offset = batch.base_offset;
            x_ongoing[batch.base_offset] = batch.producer_id;
        }
        return std::nullopt;
    }
    if (!marker) {
        return std::nullopt;
    }
    entry.coordinator_epoch = marker->coordinator_epoch;
    if (!entry.transaction_first_offset) {
        return std::nullopt;
    }
    const EndedTransaction ended{batch.producer_id, *entry.transaction_first_offset,
                                 batch.last_offset(), !marker->commit};
    entry.transaction_first_offset.reset();
    x_ongoing.erase(ended.first_offset);
    x_unreplicated[ended.first_offset] = ended.last_offset;
    return ended;
}

std::optional<std::int64_t> ProducerState::first_open_offset() const {
    return x_ongoing.empty() ? std::nullopt : std::optional(x_ongoing.begin()->first);
}

std::optional<std::int64_t> ProducerState::first_unstable_offset() const {
    const auto open = first_open_offset();
    return x_unreplicated.empty()
               ? open
               : std::min(open.value_or(INT64_MAX), x_unreplicated.begin()->first);
}

std::int64_t ProducerState::stable_offset_after(const EndedTransaction& ended) const {
    for (const auto& [first_offset, producer_id] : x_ongoing) {
        if (producer_id != ended.producer_id) {
            return std::min(ended.last_offset + 1, first_offset);
        }
    }
    return ended.last_offset + 1;
}

void ProducerState::on_high_watermark(std::int64_t high_watermark) {
    std::erase_if(x_unreplicated, [&](const auto& item) { return item.second < high_watermark; });
}

void ProducerState::expire(std::int64_t now_millis, std::int64_t expiration_millis) {
    std::erase_if(x_producers, [&](const auto& item) {
        const ProducerEntry& entry = item.second;
        return !entry.transaction_first_offset &&
               entry.last_timestamp <= now_millis - expiration_millis;  // clients set the former
    });
}

void ProducerState::forget_transaction(std::int64_t producer_id) {
    if (const auto first =
            std::exchange(x_producers.at(producer_id).transaction_first_offset, {})) {
        x_ongoing.erase(*first);
    }
}

const ProducerEntry* ProducerState::find(std::int64_t producer_id) const {
    const auto found = x_producers.find(producer_id);
    return found == x_producers.end() ? nullptr : &found->second;
}

bool ProducerState::has_transactions() const {
    return !x_ongoing.empty() || std::ranges::any_of(x_producers, [](const auto& item) {
        return item.second.coordinator_epoch >= 0;
    });
}

std::int64_t ProducerState::last_offset() const {
    std::int64_t last = -1;
    for (const auto& [producer_id, entry] : x_producers) {
        if (!entry.batches.empty()) {
            last = std::max(last, entry.batches.back().last_offset);
        }
        last = std::max(last, entry.transaction_first_offset.value_or(-1));
    }
    return last;
}

void ProducerState::restore(ProducerEntry entry) {
    if (entry.transaction_first_offset) {
        x_ongoing[*entry.transaction_first_offset] = entry.producer_id;
    }
    const std::int64_t producer_id = entry.producer_id;
    x_producers[producer_id] = std::move(entry);
}

void ProducerState::invariants() const {
    std::size_t open = 0;
    for (const auto& [producer_id, entry] : x_producers) {
        CHECK(entry.producer_id == producer_id);
        CHECK(entry.batches.size() <= ProducerEntry::kBatchesMax);
        for (std::size_t i = 1; i < entry.batches.size(); ++i) {
            CHECK(entry.batches[i - 1].last_offset < entry.batches[i].last_offset);
        }
        if (entry.transaction_first_offset) {
            ++open;
            const auto found = x_ongoing.find(*entry.transaction_first_offset);
            CHECK(found != x_ongoing.end() && found->second == producer_id);
        }
    }
    CHECK(open == x_ongoing.size());
}

}  // namespace millrace::broker::log
