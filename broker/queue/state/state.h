// The durable state of a share partition, and the requests that read and change it (KIP-932).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lib/kafka/error_code.h"
#include "lib/kafka/share.h"
#include "lib/kafka/uuid.h"

namespace millrace::broker::share_state {

// A share partition: one partition of a topic as one share group consumes it.
struct Key {
    std::string group_id;
    kafka::Uuid topic_id;
    std::int32_t partition = 0;

    auto operator<=>(const Key&) const = default;
    // "group:topicId:partition". Its hash chooses the partition of __share_group_state.
    std::string to_string() const;
    // Returns nothing if the text is not a key of FindCoordinator for a share partition.
    static std::optional<Key> parse(std::string_view text);
};

// Consecutive offsets with the same delivery state and delivery count.
using StateBatch = kafka::ShareStateBatch;

bool is_finished(const StateBatch& batch);
// Whether the records wait for their dead letters. They are not delivered, but not finished either.
bool is_archiving(const StateBatch& batch);

struct State {
    std::int32_t state_epoch = -1;
    std::int32_t leader_epoch = -1;
    // -1: the leader has not chosen it yet. In a write, -1 leaves it unchanged.
    std::int64_t start_offset = -1;
    // The finished records at or above the start offset, which do not count as lag.
    std::int32_t delivery_complete_count = -1;
    // Stored batches are ascending, disjoint, and at or above the start offset.
    std::vector<StateBatch> batches = {};
};

// The offset after the last finished record. What is stored of it never goes back in a state epoch.
std::int64_t finished_end(const State& state);

// The APIs 83 to 87, in that order.
enum class Operation : std::uint8_t { initialize, read, write, remove, summarize };

struct Request {
    Operation operation = Operation::read;
    Key key;
    State state = {};
};

struct Outcome {
    kafka::ErrorCode error = kafka::ErrorCode::none;
    State state = {};  // after a read, and without batches after a summary
};

// Whether every batch names a range of offsets that a log can have.
bool are_valid(std::span<const StateBatch> batches);

// Combines stored batches with valid ones in any order, and drops the offsets below start_offset.
// For each offset, a finished state wins, then the state archiving, and then the higher delivery
// count. The result therefore does not depend on the order of writes or on their repetition.
std::vector<StateBatch> merge(std::span<const StateBatch> stored, std::span<const StateBatch> added,
                              std::int64_t start_offset);

}  // namespace millrace::broker::share_state
