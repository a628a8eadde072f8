#include "broker/queue/state/state.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "lib/base/text.h"

namespace millrace::broker::share_state {
namespace {

constexpr std::int8_t kAcknowledged = 2;
constexpr std::int8_t kArchiving = 3;
constexpr std::int8_t kArchived = 4;

std::tuple<bool, bool, std::int16_t, std::int8_t> precedence(const StateBatch& batch) {
    return {is_finished(batch), is_archiving(batch), batch.delivery_count, batch.delivery_state};
}

// Gives the offsets from first to last the state of like, and extends the last batch if it can.
void append_range(std::vector<StateBatch>& batches, const StateBatch& like, std::int64_t first,
                  std::int64_t last) {
    if (batches.empty() || batches.back().last_offset + 1 != first ||
        precedence(batches.back()) != precedence(like)) {
        batches.push_back(like);
        batches.back().first_offset = first;
    }
    batches.back().last_offset = last;
}

// Both inputs are ascending and disjoint.
std::vector<StateBatch> overlay(std::span<const StateBatch> left, std::span<const StateBatch> right,
                                std::int64_t next) {
    std::vector<StateBatch> result;
    while (true) {
        const StateBatch* winner = nullptr;
        std::int64_t end = INT64_MAX;  // the first offset after next at which either input changes
        for (std::span<const StateBatch>* side : {&left, &right}) {
            while (!side->empty() && side->front().last_offset < next) {
                *side = side->subspan(1);
            }
            if (side->empty()) {
                continue;
            }
            const StateBatch& batch = side->front();
            const bool covers = batch.first_offset <= next;
            end = std::min(end, covers ? batch.last_offset + 1 : batch.first_offset);
            if (covers && (winner == nullptr || precedence(batch) > precedence(*winner))) {
                winner = &batch;
            }
        }
        if (left.empty() && right.empty()) {
            return result;
        }
        if (winner != nullptr) {
            append_range(result, *winner, next, end - 1);
        }
        next = end;
    }
}

}  // namespace

bool is_finished(const StateBatch& batch) {
    return batch.delivery_state == kAcknowledged || batch.delivery_state == kArchived;
}

bool is_archiving(const StateBatch& batch) {
    return batch.delivery_state == kArchiving;
}

std::string Key::to_string() const {
    return fmt::format("{}:{}:{}", group_id, topic_id.to_string(), partition);
}

std::optional<Key> Key::parse(std::string_view text) {
    const std::size_t second = text.rfind(':');
    const std::size_t first = text.substr(0, second).rfind(':');
    if (first == std::string_view::npos || text.find_first_not_of(" \t\r\n") >= first) {
        return std::nullopt;
    }
    const Result<kafka::Uuid> id = kafka::Uuid::parse(text.substr(first + 1, second - first - 1));
    const auto number = parse_integer<std::int32_t>(text.substr(second + 1));
    if (!id || !number) {
        return std::nullopt;
    }
    return Key{std::string(text.substr(0, first)), *id, *number};
}

bool are_valid(std::span<const StateBatch> batches) {
    return std::ranges::all_of(batches, [](const StateBatch& batch) {
        return batch.first_offset >= 0 && batch.first_offset <= batch.last_offset &&
               batch.last_offset < INT64_MAX;
    });
}

std::vector<StateBatch> merge(std::span<const StateBatch> stored, std::span<const StateBatch> added,
                              std::int64_t start_offset) {
    const auto is_out_of_order = [](const StateBatch& one, const StateBatch& next) {
        return one.last_offset >= next.first_offset;
    };
    if (std::ranges::adjacent_find(added, is_out_of_order) == added.end()) {
        return overlay(stored, added, start_offset);
    }
    const std::size_t half = added.size() / 2;
    return overlay(merge(stored, added.first(half), start_offset),
                   merge({}, added.subspan(half), start_offset), start_offset);
}

std::int64_t finished_end(const State& state) {
    std::int64_t last = state.start_offset - 1;
    for (const StateBatch& batch : state.batches) {
        last = is_finished(batch) ? std::max(last, batch.last_offset) : last;
    }
    return std::min<std::int64_t>(last, INT64_MAX - 1) + 1;
}

}  // namespace millrace::broker::share_state
