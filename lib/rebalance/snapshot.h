// A cluster as the planner and the executor see it, and the moves that change it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/base/time.h"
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

// What a broker has done for clients, a second. Replication and moves are not part of it.
struct Load {
    std::int64_t bytes_in = 0;
    std::int64_t bytes_out = 0;
    double requests = 0;
    // The share of the time, from 0 to 1, in which its event loop worked. It is absent during a
    // move, and begins anew after a move or an election.
    std::optional<double> busy{};
};

struct Broker {
    std::string rack;             // empty: none
    std::vector<Space> spaces{};  // of the log directories that report theirs
    Directories directories{};    // only where they were asked for
    Load load{};                  // over the window
    Load recent{};                // over a fifteenth of the window
    bool is_cordoned = false;     // none of its log directories is to get new replicas
};

struct Partition {
    BrokerIds replicas;  // the preferred leader first; during a reassignment old and new ones
    BrokerIds isr;
    std::int32_t leader = -1;  // -1: none
    bool is_reassigning = false;
    std::int64_t bytes = 0;                          // of its largest replica
    std::map<std::int32_t, std::int64_t> log_bytes;  // by broker
    std::int64_t bytes_in = 0;                       // a second, from producers
    std::int64_t bytes_out = 0;                      // a second, to consumers of the leader
    // A second, to consumers that read from a follower, by broker. An election does not move it.
    std::map<std::int32_t, std::int64_t> follower_bytes_out{};
    double requests = 0;  // a second: appends, and reads of consumers that returned records
    BrokerIds offline{};  // replicas out of sync whose broker is down or whose disk has failed
};

struct Snapshot {
    std::map<std::int32_t, Broker> brokers;  // those that are registered
    std::map<kafka::TopicPartition, Partition> partitions;
    bool has_traffic = false;  // the partitions have bytes_in and bytes_out
    // The brokers have counted the load. Otherwise those two are estimates, and the rest is unset.
    bool is_measured = false;
    Duration window{};  // the longest millrace.load.window.ms of the brokers that told theirs
    // Why the load is not measured, or does not cover a whole window everywhere. While this is not
    // empty, the rates may be shown to a person, but nothing should act on them unasked.
    std::string load_problem{};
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
