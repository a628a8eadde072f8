// The state of one transactional id, and its record in __transaction_state (Kafka's TransactionMetadata and TransactionLog).
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::txn {

// Numbered as in the log. The last two exist in the memory of a Java broker only; here they are names that a filter may use.
enum class State : std::int8_t {
    empty,
    ongoing,
    prepare_commit,
    prepare_abort,
    complete_commit,
    complete_abort,
    dead,
    prepare_epoch_fence,
};

// The protocol's spelling, e.g. "PrepareCommit".
std::string_view name_of(State state);
std::optional<State> state_named(std::string_view name);

// From this version of the protocol on, the end of a transaction bumps the epoch (KIP-890).
inline constexpr std::int8_t kVersion2 = 2;

struct Producer {
    std::int64_t id = -1;
    std::int16_t epoch = -1;

    auto operator<=>(const Producer&) const = default;
};

using Partitions = std::set<kafka::TopicPartition>;

// Partitions grouped by topic, for messages whose Topic is a name and a list of numbers.
template <class Topic>
void group_by_topic(const Partitions& partitions, std::vector<Topic>& topics) {
    for (auto at = partitions.begin(); at != partitions.end();) {
        const std::string& name = at->topic;
        std::vector<std::int32_t> numbers;
        for (; at != partitions.end() && at->topic == name; ++at) {
            numbers.push_back(at->partition.value());
        }
        topics.push_back({name, std::move(numbers)});
    }
}

struct Transaction {
    Producer producer;
    // The producer that asked for the latest epoch bump and may repeat its request (KIP-360). Not in the record.
    std::optional<Producer> bumped_from;
    std::int32_t timeout_ms = 0;
    State state = State::empty;
    Partitions partitions;         // empty unless ongoing or prepared
    std::int64_t updated_ms = -1;  // since 1970
    std::int64_t started_ms = -1;  // since 1970; -1 in state empty
    // The producer id before the latest change.
    std::int64_t previous_producer_id = -1;
    // The id that the producer gets when this prepared transaction is complete, or -1.
    std::int64_t next_producer_id = -1;
    // The version of the protocol that made the latest change: 0 or kVersion2.
    std::int8_t version = 0;

    // The outcome is decided and the markers are being written.
    bool is_prepared() const {
        return state == State::prepare_commit || state == State::prepare_abort;
    }
    bool is_complete() const {
        return state == State::complete_commit || state == State::complete_abort;
    }
    bool is_open() const { return state == State::ongoing || is_prepared(); }
    bool operator==(const Transaction&) const = default;
};

// The id has at most 32,767 bytes.
Bytes encode_key(const std::string& transactional_id);
// `level` is that of transaction.version. The record has version 1 from level 1 on. That of a
// transaction of version 2 has it at any level, because the next coordinator needs its tags.
// Kafka 3.9 reads both versions and skips the tags.
Bytes encode_value(const Transaction& transaction, std::int16_t level = 0);
// Errors: malformed, unsupported (a later version).
Result<std::string> decode_key(BytesView bytes);
Result<Transaction> decode_value(BytesView bytes);

}  // namespace millrace::broker::txn
