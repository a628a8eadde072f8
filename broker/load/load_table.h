// The load of a broker's replicas and of its event loop over a sliding window. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>

#include "lib/base/time.h"
#include "lib/kafka/ids.h"

namespace millrace::kafka {
struct BrokerLoad;
}

namespace millrace::broker::load {

// The sum of one quantity over the window, and over its last fifteenth.
class WindowSum {
 public:
    static constexpr std::size_t kSlots = 15;
    static constexpr std::size_t kStepsPerSlot = 4;

    void add(double amount) { x_open += amount; }
    // Ends the step with this number. All sums of a table are given the same numbers.
    void end_step(std::size_t step);
    double whole() const;
    double recent() const;

 private:
    double x_open = 0;
    std::array<float, kStepsPerSlot - 1> x_steps{};
    std::array<float, kSlots> x_slots{};
};

class ReplicaLoad;

class LoadTable {
 public:
    // In all calls, `busy` is the time that the loop has worked up to `now`.
    LoadTable(Duration window, Instant now, Duration busy)
        : x_window(window),
          x_started_at(now),
          x_steady_since(now),
          x_now(now),
          x_busy_total(busy) {}

    Duration step_length() const;
    void end_step(Instant now, Duration busy);
    kafka::BrokerLoad report(Instant now, Duration busy);

 private:
    friend class ReplicaLoad;

    struct Entry {
        WindowSum bytes_in;
        WindowSum bytes_out;
        WindowSum follower_bytes_out;
        WindowSum requests;
        ReplicaLoad* replica = nullptr;  // null when it has left the broker
        bool has_moved = false;          // since the table was last told the time
        std::optional<Instant> moved_at;
    };
    using Entries = std::map<kafka::TopicPartition, Entry>;

    void advance(Instant now, Duration busy);

    Duration x_window;
    Instant x_started_at;
    Instant x_steady_since;  // the last move or election
    Instant x_now;
    Duration x_busy_total;
    std::size_t x_step = 0;
    bool x_is_disturbed = false;
    WindowSum x_seconds;
    WindowSum x_steady_seconds;
    WindowSum x_busy_seconds;
    Entries x_entries;
};

// A replica's handle on the table, which outlives it. All calls name the same partition.
class ReplicaLoad {
 public:
    explicit ReplicaLoad(LoadTable& table) : x_table(table) {}
    ~ReplicaLoad();
    ReplicaLoad(const ReplicaLoad&) = delete;
    ReplicaLoad& operator=(const ReplicaLoad&) = delete;

    void count_append(const kafka::TopicPartition& id, std::uint64_t bytes);
    void count_read(const kafka::TopicPartition& id, std::uint64_t bytes, bool leads);
    // To be called with each leadership that names a leader.
    void note_role(const kafka::TopicPartition& id, bool leads, bool is_moving);

 private:
    friend class LoadTable;

    // Makes the entry if there is none, and does not touch it otherwise.
    LoadTable::Entry& entry(const kafka::TopicPartition& id);
    void hand_in();

    LoadTable::Entries::value_type* x_entry = nullptr;
    // Counts wait here until the next step, because a request has this memory in the cache.
    double x_requests = 0;
    double x_bytes_in = 0;
    double x_bytes_out = 0;
    double x_follower_bytes_out = 0;
    LoadTable& x_table;
    std::optional<bool> x_leads;
    bool x_is_moving = false;
};

}  // namespace millrace::broker::load
