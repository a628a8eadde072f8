#include "lib/rebalance/execution.h"

#include <fmt/format.h>

#include "lib/base/collections.h"
#include "lib/rebalance/planner.h"
#include "lib/rebalance/policy.h"
#include "lib/rebalance/room.h"

namespace millrace::rebalance {
namespace {

BrokerIds added_by(const Move& move) {
    BrokerIds added = move.to;
    std::erase_if(added, [&move](std::int32_t id) { return contains(move.from, id); });
    return added;
}

// The partition of a move; null when it is gone, or somebody else gave it other replicas.
const Partition* find_partition(const Snapshot& snapshot, const Move& move) {
    const auto found = snapshot.partitions.find(move.partition);
    if (found == snapshot.partitions.end() || !move.directory.empty()) {
        return nullptr;
    }
    const Partition& partition = found->second;
    BrokerIds both = added_by(move);
    both.insert(both.end(), move.from.begin(), move.from.end());
    const auto is_on = [&partition](const BrokerIds& ids) {
        return std::ranges::is_permutation(partition.replicas, ids);
    };
    if (partition.is_reassigning) {
        return both.size() > move.from.size() && is_on(both) ? &partition : nullptr;
    }
    // Both sides without a reassignment are metadata that lags behind the move's end, or a
    // replication factor that somebody has raised.
    return is_on(move.from) || is_on(move.to) || is_on(both) ? &partition : nullptr;
}

// Where the log of a move between directories is.
struct LogPlace {
    std::string directory;  // empty: nowhere, or there is no working directory for it to go to
    std::int64_t bytes = 0;
    bool is_moving = false;
};

LogPlace find_log(const Snapshot& snapshot, const Move& move) {
    const auto broker =
        move.to.empty() ? snapshot.brokers.end() : snapshot.brokers.find(move.to.front());
    if (move.directory.empty() || broker == snapshot.brokers.end()) {
        return {};
    }
    const Directories& directories = broker->second.directories;
    const auto target = directories.find(move.directory);
    if (target == directories.end() || target->second.is_offline) {
        return {};
    }
    for (const auto& [path, directory] : directories) {
        if (const auto log = directory.logs.find(move.partition); log != directory.logs.end()) {
            return {path, log->second, target->second.arriving.contains(move.partition)};
        }
    }
    return {};
}

// None when no move copies data.
std::optional<Throttle> throttle_of(const Snapshot& snapshot, const std::vector<Move>& moves,
                                    std::int64_t rate) {
    Throttle throttle{.rate = rate};
    for (const Move& move : moves) {
        const auto append = [&move](std::string& list, const BrokerIds& ids) {
            for (const std::int32_t id : ids) {
                list += fmt::format("{}{}:{}", list.empty() ? "" : ",",
                                    move.partition.partition.value(), id);
            }
        };
        throttle.is_for_directories = !move.directory.empty();
        if (const BrokerIds added = added_by(move); !added.empty()) {
            Throttle::Replicas& replicas = throttle.topics[move.partition.topic];
            append(replicas.leaders, move.from);
            append(replicas.followers, added);
        }
    }
    for (const auto& [id, broker] : snapshot.brokers) {
        throttle.brokers.push_back(id);
    }
    return throttle.topics.empty() && !throttle.is_for_directories
               ? std::nullopt
               : std::optional(std::move(throttle));
}

// The most bytes a second that new records take of one broker's throttle. Replicas that are in sync
// are not held back, but they count against it for as long as it is set.
std::int64_t throttled_inflow(const Snapshot& snapshot, const std::vector<Move>& moves) {
    std::map<std::int32_t, std::int64_t> sent;
    std::map<std::int32_t, std::int64_t> fetched;
    std::int64_t most = 0;
    for (const Move& move : moves) {
        const Partition* partition = find_partition(snapshot, move);
        const BrokerIds added = added_by(move);
        if (partition == nullptr || added.empty()) {
            continue;
        }
        const std::int64_t followers = std::ssize(move.from) + std::ssize(added) - 1;
        most = std::max(most, sent[partition->leader] += partition->bytes_in * followers);
        for (const std::int32_t id : added) {
            most = std::max(most, fetched[id] += partition->bytes_in);
        }
    }
    return most;
}

// Whether a replica that could catch up is out of sync, although its partition is not being moved.
bool others_lag(const Snapshot& snapshot) {
    return std::ranges::any_of(snapshot.partitions, [&snapshot](const auto& entry) {
        const Partition& one = entry.second;
        const auto lags = [&](std::int32_t id) {
            return !contains(one.isr, id) && !contains(one.offline, id) &&
                   snapshot.brokers.contains(id);
        };
        return !one.is_reassigning && one.leader >= 0 && std::ranges::any_of(one.replicas, lags);
    });
}

// The rate changes by factors of two, so that the noise of a measurement seldom changes a setting.
std::int64_t adapted_rate(const Snapshot& snapshot, std::int64_t usual, std::int64_t inflow,
                          std::int64_t set) {
    if (!snapshot.has_traffic) {
        return std::max(usual, set);
    }
    std::int64_t rate = others_lag(snapshot) ? std::max<std::int64_t>(usual / 4, 1) : usual;
    while (rate - inflow < (rate < set ? inflow : inflow / 2) && rate < INT64_MAX / 2) {
        rate *= 2;
    }
    return rate;
}

std::int64_t bytes_left(const Move& move, const Partition& partition) {
    std::int64_t left = 0;
    for (const std::int32_t id : added_by(move)) {
        const auto copied = partition.log_bytes.find(id);
        if (!contains(partition.isr, id)) {
            left += partition.bytes - (copied == partition.log_bytes.end() ? 0 : copied->second);
        }
    }
    return left;
}

// What a move needs and lacks; empty: nothing. A reassignment ends only when all its target replicas are in sync.
std::string obstacle(const Snapshot& snapshot, const Move& move, const Partition& partition) {
    for (const std::int32_t id : move.to) {
        if (!snapshot.brokers.contains(id)) {
            return fmt::format("broker {}, which {} needs", id, move.partition.to_string());
        }
    }
    return partition.leader < 0 ? "a leader of " + move.partition.to_string() : "";
}

// The reassignments that are under way, counted against the limits.
class Batch {
 public:
    explicit Batch(std::int64_t per_broker) : x_per_broker(per_broker) {}

    bool has_room(const Move& move, const Partition& partition) {
        return x_size < kBatchMax &&
               std::ranges::all_of(
                   copying(move, partition),
                   [this](std::int32_t id) { return x_copies[id] < x_per_broker; });
    }
    void add(const Move& move, const Partition& partition) {
        ++x_size;
        for (const std::int32_t id : copying(move, partition)) {
            ++x_copies[id];
        }
    }

 private:
    // The brokers that send or receive data.
    static BrokerIds copying(const Move& move, const Partition& partition) {
        BrokerIds ids = partition.bytes == 0 ? BrokerIds() : added_by(move);
        if (!ids.empty()) {
            ids.push_back(partition.leader);
        }
        return ids;
    }

    std::int64_t x_per_broker;
    std::size_t x_size = 0;
    std::map<std::int32_t, std::int64_t> x_copies;
};

void advance(const Snapshot& snapshot, const Move& move, Batch& batch, Step& step) {
    const Partition* partition = find_partition(snapshot, move);
    if (partition == nullptr || move.to.empty()) {
        ++step.done;
        return;
    }
    const bool has_both_sides =
        partition->replicas.size() > std::max(move.from.size(), move.to.size());
    if (!partition->is_reassigning && (partition->replicas == move.to || has_both_sides)) {
        const std::int32_t preferred = partition->replicas.front();
        if (partition->leader == preferred || partition->leader < 0 ||
            !contains(partition->isr, preferred)) {
            ++step.done;
        } else if (step.changes.elect.size() < kBatchMax) {
            step.changes.elect.push_back(move.partition);
        }
        return;
    }
    step.bytes_left += bytes_left(move, *partition);
    if (std::string lacking = obstacle(snapshot, move, *partition); !lacking.empty()) {
        step.waiting_for = std::move(lacking);
    } else if (!partition->is_reassigning && batch.has_room(move, *partition)) {
        batch.add(move, *partition);
        step.changes.reassign[move.partition] = move.to;
    }
}

// under_way: by broker.
void advance_log(const Snapshot& snapshot, const Move& move, const Limits& limits,
                 std::map<std::int32_t, std::int64_t>& under_way, Step& step) {
    const std::int32_t broker = move.to.front();
    const LogPlace place = find_log(snapshot, move);
    if (!snapshot.brokers.contains(broker)) {
        step.waiting_for = fmt::format("broker {}", broker);
    } else if (place.directory.empty() || place.directory == move.directory) {
        ++step.done;
    } else {
        step.bytes_left += place.bytes;
        if (!place.is_moving && under_way[broker] < limits.moves_per_broker) {
            ++under_way[broker];
            step.changes.log_moves[broker][move.partition] = move.directory;
        }
    }
}

}  // namespace

Step next_step(const Snapshot& snapshot, const std::vector<Move>& moves, const Limits& limits,
               std::int64_t throttle_set) {
    Batch batch(limits.moves_per_broker);
    std::map<std::int32_t, std::int64_t> logs_under_way;
    for (const Move& move : moves) {
        const Partition* partition = find_partition(snapshot, move);
        if (partition != nullptr && partition->is_reassigning) {
            batch.add(move, *partition);
        } else if (find_log(snapshot, move).is_moving) {
            ++logs_under_way[move.to.front()];
        }
    }
    Step step;
    for (const Move& move : moves) {
        if (move.directory.empty() || move.to.empty()) {
            advance(snapshot, move, batch, step);
        } else {
            advance_log(snapshot, move, limits, logs_under_way, step);
        }
    }
    if (step.done == moves.size()) {
        step.changes = stop(snapshot, moves, limits.throttle > 0 || throttle_set > 0);
        return step;
    }
    const std::int64_t inflow = throttled_inflow(snapshot, moves);
    const std::int64_t rate = limits.adapts && limits.throttle > 0
                                  ? adapted_rate(snapshot, limits.throttle, inflow, throttle_set)
                                  : limits.throttle;
    if (rate > 0 && rate <= inflow) {
        step.warning = fmt::format(
            "the moves may never end, because new records take {}/s of a throttle of {}/s: raise it",
            bytes_text(inflow), bytes_text(rate));
    }
    if (rate != throttle_set) {
        // A step of its own: brokers learn of the throttle before anything is copied.
        if (std::optional<Throttle> throttle = throttle_of(snapshot, moves, rate)) {
            step.changes = {.throttle = std::move(throttle)};
        }
    }
    return step;
}

bool lacks_room(const Snapshot& snapshot, const std::vector<Move>& moves) {
    // A plan may use all room, and must still hold while somebody reads it.
    constexpr double kFillMax = kFillMark + 0.02;
    std::map<std::pair<std::int32_t, std::string>, double> added;  // by broker and directory
    for (const Move& move : moves) {
        const Partition* partition = find_partition(snapshot, move);
        const LogPlace log = find_log(snapshot, move);
        for (const std::int32_t id : move.to) {
            if (partition != nullptr && !contains(partition->replicas, id)) {
                added[{id, ""}] += static_cast<double>(partition->bytes);
            } else if (!log.directory.empty() && log.directory != move.directory &&
                       !log.is_moving) {
                added[{id, move.directory}] += static_cast<double>(log.bytes);
            }
        }
    }
    return std::ranges::any_of(added, [&](const auto& one) {
        const auto& [id, path] = one.first;
        const Broker broker = value_or(snapshot.brokers, id, {});
        const auto space = value_or(broker.directories, path, {}).space;
        return one.second > 0 && (space || path.empty()) &&
               fill_with(space ? std::vector{*space} : broker.spaces, one.second) > kFillMax;
    });
}

std::string progress_text(const Step& step, std::size_t moves) {
    return fmt::format("{}/{} moves done, {} left{}{}{}{}", step.done, moves,
                       bytes_text(step.bytes_left),
                       step.waiting_for.empty() ? "" : "; waiting for ", step.waiting_for,
                       step.warning.empty() ? "" : "; ", step.warning);
}

Changes stop(const Snapshot& snapshot, const std::vector<Move>& moves, bool is_throttled) {
    Changes changes;
    for (const Move& move : moves) {
        const Partition* partition = find_partition(snapshot, move);
        if (partition != nullptr && partition->is_reassigning) {
            changes.reassign[move.partition] = std::nullopt;
        } else if (const LogPlace place = find_log(snapshot, move); place.is_moving) {
            changes.log_moves[move.to.front()][move.partition] = place.directory;
        }
    }
    if (is_throttled) {
        changes.throttle = throttle_of(snapshot, moves, 0);
    }
    return changes;
}

}  // namespace millrace::rebalance
