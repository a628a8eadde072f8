// What transactional producers and read_committed consumers saw, and whether transactions that are all or nothing could have answered so.
// A transaction reads a counter, which is a committed offset, writes records with values of their own, and raises the counter by one.
//
// Rules: only records of a transaction whose commit was asked for are read; at the end each transaction is there whole, at the offsets
// that were acknowledged, or not at all; one whose commit was acknowledged is there; each number below a counter was read by exactly one
// transaction that is there; consumers have read what is there and skipped nothing. The last stable offset never falls.
#pragma once

#include <set>

#include "tests/sim/kafka_history.h"

namespace millrace::sim {

class TransactionHistory {
 public:
    explicit TransactionHistory(KafkaHistory::Report report) : x_report(std::move(report)) {}

    using Id = std::size_t;
    Id begun(std::int32_t counter, std::int64_t number);
    // The name of a new record of the transaction.
    std::string new_value(Id id, std::int32_t partition);
    void value_acknowledged(const std::string& value, std::int64_t offset);
    // Only after all its records and its offset were acknowledged.
    void commit_asked(Id id);
    void commit_acknowledged(Id id);

    // Consumers begin at the start of a partition.
    void consumed(std::int32_t partition, std::int64_t offset, const std::string& value);
    // What an answer must show at least that is asked for after this call.
    std::int64_t stable_floor(std::int32_t partition) { return x_stable[partition]; }
    void stable_offset_told(std::int32_t partition, std::int64_t floor, std::int64_t told);

    // logs: the committed records of each partition. counters: -1 for one that was never committed.
    void check_final(const std::map<std::int32_t, KafkaHistory::Log>& logs,
                     const std::map<std::int32_t, std::int64_t>& counters);

    std::size_t committed() const { return x_committed; }
    std::size_t consumed_count() const { return x_consumed.size(); }

 private:
    struct Transaction {
        std::int32_t counter = 0;
        std::int64_t number = 0;
        std::size_t values = 0;
        bool is_commit_asked = false;
        bool is_commit_acknowledged = false;
    };
    using Place = std::pair<std::int32_t, std::int64_t>;  // partition and offset
    struct Value {
        Id transaction = 0;
        Place place;  // its offset is -1 until it is acknowledged
    };

    bool may_be_read(const Place& place, const std::string& value);
    void check_consumed(const std::set<Place>& there);
    void check_counter(std::int32_t counter, std::int64_t end,
                       const std::vector<std::size_t>& found);

    KafkaHistory::Report x_report;
    std::vector<Transaction> x_transactions;
    std::map<std::string, Value> x_values;
    std::set<Place> x_consumed;
    std::map<std::int32_t, std::int64_t> x_stable;
    std::size_t x_committed = 0;
};

}  // namespace millrace::sim
