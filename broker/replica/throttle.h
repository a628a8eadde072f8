// Holds back what replicas out of sync copy, so that other traffic goes on (KIP-73): a rate for the whole broker, and the replicas that
// count for it. One for what this broker sends as a leader, one for what it fetches as a follower. A pure core.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "broker/log/format/log_config.h"
#include "lib/base/time.h"

namespace millrace::broker::replica {

class Throttle {
 public:
    // The rate is that of the last samples (replication.quota.window.num and .size.seconds).
    struct Window {
        std::int32_t samples = 11;
        Duration sample = 1s;
    };
    explicit Throttle(Window window) : x_window(window) {}

    // Bytes a second. nullopt: no limit.
    void set_rate(std::optional<std::int64_t> rate) { x_rate = rate; }
    // Of one topic: "partition:broker,…" or "*", as its settings have it. Only those of this broker count.
    void set_replicas(const std::string& topic, std::string_view replicas, std::int32_t broker_id);

    // Whether this replica has to wait: it is throttled, and the rate is above the limit.
    bool holds(const kafka::TopicPartition& replica, Instant now) const;
    // Bytes that were sent or fetched for a replica; those of others do not count.
    void record(const kafka::TopicPartition& replica, std::uint64_t bytes, Instant now);

 private:
    struct Sample {
        Instant begun;
        std::uint64_t bytes = 0;
    };

    bool is_throttled(const kafka::TopicPartition& replica) const;

    Window x_window;
    std::optional<std::int64_t> x_rate;
    std::map<std::string, std::optional<std::set<std::int32_t>>> x_replicas;  // nullopt: all
    std::deque<Sample> x_samples;
};

struct Throttles {
    Throttle leader;
    Throttle follower;
};

}  // namespace millrace::broker::replica
