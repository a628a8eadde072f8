// A cluster as the planner and the executor see it, and the moves that change it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/kafka/ids.h"

namespace millrace::rebalance {

using BrokerIds = std::vector<std::int32_t>;

inline bool contains(const BrokerIds& ids, std::int32_t id) {
    return std::ranges::find(ids, id) != ids.end();
}

// The disk of a log directory. Brokers report it since Kafka 3.3 (KIP-827).
struct Space {
    std::int64_t free_bytes = 0;
    std::int64_t log_bytes = 0;
    std::int64_t total_bytes = 0;  // with the files of other programs
    std::size_t log_count = 0;
    std::int64_t reserve_bytes = -1;  // only Millrace reports it

    // The bytes that logs can have.
    double capacity() const { return static_cast<double>(free_bytes + log_bytes); }
};

// One log directory of a broker.
struct Directory {
    bool is_offline = false;
    std::optional<Space> space{};
    std::map<kafka::TopicPartition, std::int64_t> logs{};  // with their bytes
    std::set<kafka::TopicPartition> arriving{};            // being copied here
};
using Directories = std::map<std::string, Directory>;                 // by path
using DirectoryMoves = std::map<kafka::TopicPartition, std::string>;  // to this path

struct Broker {
    std::string rack;             // empty: none
    std::vector<Space> spaces{};  // of the log directories that report theirs
    Directories directories{};    // only where they were asked for
};

struct Partition {
    BrokerIds replicas;  // the preferred leader first; during a reassignment old and new ones
    BrokerIds isr;
    std::int32_t leader = -1;  // -1: none
    bool is_reassigning = false;
    std::int64_t bytes = 0;                          // of its largest replica
    std::map<std::int32_t, std::int64_t> log_bytes;  // by broker
    std::int64_t bytes_in = 0;                       // a second, from producers
    std::int64_t bytes_out = 0;                      // a second, to consumers
};

struct Snapshot {
    std::map<std::int32_t, Broker> brokers;  // those that are registered
    std::map<kafka::TopicPartition, Partition> partitions;
    bool has_traffic = false;  // bytes_in and bytes_out were measured
};

// A change of one partition. With the same brokers on both sides it only changes the leader.
// With a directory, both sides are the one broker whose log goes there.
struct Move {
    kafka::TopicPartition partition;
    BrokerIds from;
    BrokerIds to;
    std::string directory{};

    bool operator==(const Move&) const = default;
};

}  // namespace millrace::rebalance
