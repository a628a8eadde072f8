#include "tests/sim/transaction_history.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::sim {

TransactionHistory::Id TransactionHistory::begun(std::int32_t counter, std::int64_t number) {
    x_transactions.push_back({.counter = counter, .number = number});
    return x_transactions.size() - 1;
}

std::string TransactionHistory::new_value(Id id, std::int32_t partition) {
    std::string value = fmt::format("t{}:{}", id, x_transactions[id].values++);
    x_values[value] = {id, {partition, -1}};
    return value;
}

void TransactionHistory::value_acknowledged(const std::string& value, std::int64_t offset) {
    x_values.at(value).place.second = offset;
}

void TransactionHistory::commit_asked(Id id) {
    x_transactions[id].is_commit_asked = true;
}

void TransactionHistory::commit_acknowledged(Id id) {
    x_transactions[id].is_commit_acknowledged = true;
    ++x_committed;
}

bool TransactionHistory::may_be_read(const Place& place, const std::string& value) {
    const Value& sent = x_values.at(value);
    if (!x_transactions[sent.transaction].is_commit_asked) {
        x_report(fmt::format(
            "aborted read: {} at offset {} of partition {} is of an open or aborted transaction",
            value, place.second, place.first));
        return false;
    }
    if (sent.place != place) {
        x_report(fmt::format(
            "{} was acknowledged at offset {} of partition {} and read at offset {} of partition {}",
            value, sent.place.second, sent.place.first, place.second, place.first));
        return false;
    }
    return true;
}

void TransactionHistory::consumed(std::int32_t partition, std::int64_t offset,
                                  const std::string& value) {
    if (may_be_read({partition, offset}, value)) {
        x_consumed.emplace(partition, offset);
    }
}

void TransactionHistory::stable_offset_told(std::int32_t partition, std::int64_t floor,
                                            std::int64_t told) {
    if (told < floor) {
        x_report(fmt::format("the last stable offset of partition {} went back from {} to {}",
                             partition, floor, told));
    }
    x_stable[partition] = std::max(x_stable[partition], told);
}

void TransactionHistory::check_final(const std::map<std::int32_t, KafkaHistory::Log>& logs,
                                     const std::map<std::int32_t, std::int64_t>& counters) {
    std::vector<std::size_t> found(x_transactions.size());  // records of each transaction
    std::set<Place> there;
    for (const auto& [partition, log] : logs) {
        for (const auto& [offset, value] : log) {
            if (may_be_read({partition, offset}, value)) {
                ++found[x_values.at(value).transaction];
                there.emplace(partition, offset);
            }
        }
    }
    std::set<std::int32_t> used;
    for (Id id = 0; id < x_transactions.size(); ++id) {
        const Transaction& transaction = x_transactions[id];
        used.insert(transaction.counter);
        if (found[id] != transaction.values &&
            (found[id] > 0 || transaction.is_commit_acknowledged)) {
            x_report(
                fmt::format("{}: {} of the {} records of t{} are committed",
                            transaction.is_commit_acknowledged ? "lost" : "partial transaction",
                            found[id], transaction.values, id));
        }
    }
    for (const std::int32_t counter : used) {
        check_counter(counter, std::max<std::int64_t>(counters.at(counter), 0), found);
    }
    check_consumed(there);
}

void TransactionHistory::check_counter(std::int32_t counter, std::int64_t end,
                                       const std::vector<std::size_t>& found) {
    std::int64_t due = 0;
    for (Id id = 0; id < x_transactions.size(); ++id) {
        const Transaction& transaction = x_transactions[id];
        if (transaction.counter != counter || found[id] == 0) {
            continue;
        }
        if (transaction.number != due) {
            x_report(fmt::format("t{} has committed number {} of counter {}, where {} was due", id,
                                 transaction.number, counter, due));
        }
        due = transaction.number + 1;
    }
    if (due != end) {
        x_report(fmt::format("the offset of counter {} is {}, and its records go up to {}", counter,
                             end, due));
    }
}

void TransactionHistory::check_consumed(const std::set<Place>& there) {
    for (const Place& place : x_consumed) {
        if (!there.contains(place)) {
            x_report(fmt::format("offset {} of partition {} was read as committed and is not",
                                 place.second, place.first));
        }
    }
    for (const Place& place : there) {
        const auto next = x_consumed.lower_bound(place);
        if (next != x_consumed.end() && next->first == place.first && *next != place) {
            x_report(fmt::format("offset {} of partition {} is committed and was skipped",
                                 place.second, place.first));
        }
    }
}

}  // namespace millrace::sim
