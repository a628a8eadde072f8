#include "broker/txn/transaction.h"

#include <algorithm>
#include <array>

#include "lib/kafka/transaction_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::txn {
namespace {

constexpr std::array<std::string_view, 8> kStateNames{
    "Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
    "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};

}  // namespace

std::string_view name_of(State state) {
    return kStateNames.at(static_cast<std::size_t>(state));
}

std::optional<State> state_named(std::string_view name) {
    const auto* const found = std::ranges::find(kStateNames, name);
    if (found == kStateNames.end()) {
        return std::nullopt;
    }
    return static_cast<State>(found - kStateNames.begin());
}

Bytes encode_key(const std::string& transactional_id) {
    return kafka::encode_versioned(kafka::TransactionLogKey{transactional_id}, 0);
}

Bytes encode_value(const Transaction& transaction, std::int16_t level) {
    kafka::TransactionLogValue value{
        .producer_id = transaction.producer.id,
        .producer_epoch = transaction.producer.epoch,
        .transaction_timeout_ms = transaction.timeout_ms,
        .transaction_status = static_cast<std::int8_t>(transaction.state),
        .transaction_partitions = std::nullopt,
        .transaction_last_update_timestamp_ms = transaction.updated_ms,
        .transaction_start_timestamp_ms = transaction.started_ms,
        .previous_producer_id = transaction.previous_producer_id,
        .next_producer_id = transaction.next_producer_id,
        .client_transaction_version = transaction.version};
    if (transaction.state != State::empty) {
        group_by_topic(transaction.partitions, value.transaction_partitions.emplace());
    }
    const bool needs_tags = transaction.version == kVersion2;
    return kafka::encode_versioned(value, level > 0 || needs_tags ? 1 : 0);
}

Result<std::string> decode_key(BytesView bytes) {
    auto key = TRY(kafka::decode_versioned<kafka::TransactionLogKey>(bytes));
    return std::move(key.transactional_id);
}

Result<Transaction> decode_value(BytesView bytes) {
    const auto value = TRY(kafka::decode_versioned<kafka::TransactionLogValue>(bytes));
    Transaction transaction{.producer = {value.producer_id, value.producer_epoch},
                            .timeout_ms = value.transaction_timeout_ms,
                            .state = static_cast<State>(value.transaction_status),
                            .updated_ms = value.transaction_last_update_timestamp_ms,
                            .started_ms = value.transaction_start_timestamp_ms,
                            .previous_producer_id = value.previous_producer_id};
    if (transaction.state < State::empty || transaction.state > State::complete_abort ||
        value.producer_id < 0 || value.producer_epoch < 0) {
        return fail(Errc::malformed,
                    fmt::format("no transaction has state {}, producer id {} and epoch {}",
                                value.transaction_status, value.producer_id, value.producer_epoch));
    }
    if (value.client_transaction_version >= kVersion2) {
        transaction.version = kVersion2;
        if (transaction.is_prepared() && value.next_producer_id >= 0 &&
            value.next_producer_id != value.producer_id) {
            transaction.next_producer_id = value.next_producer_id;
        }
    }
    if (transaction.is_open() && value.transaction_partitions) {
        for (const auto& topic : *value.transaction_partitions) {
            for (const std::int32_t partition : topic.partition_ids) {
                transaction.partitions.insert({topic.topic, kafka::PartitionId(partition)});
            }
        }
    }
    return transaction;
}

}  // namespace millrace::broker::txn
