// What the console knows of a cluster, and the figures that follow from it. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "console/call.h"
#include "lib/base/time.h"
#include "lib/kafka/response_of.h"

namespace millrace::console {

using Ids = std::vector<std::int32_t>;
// Values for the last entries of History::time. Negative values are unknown.
using Series = std::vector<double>;

// A number that grows, such as an end offset, and its growth per second between two readings.
struct Gauge {
    std::int64_t value = kUnknown;
    Instant read_at;
    double rate = kUnknown;

    void read(std::int64_t next, Instant now);
};

struct Partition {
    std::int32_t leader = -1;
    Ids replicas;
    Ids isr;
    Ids offline;
    Ids adding;
    Ids removing;
    std::int64_t start = kUnknown;
    Gauge end;
    Gauge size;  // of the leader's log

    // A replica that a reassignment is still copying does not count, as in Kafka's own metric.
    bool is_out_of_sync(std::int32_t replica) const;
    bool is_under_replicated() const;
    bool is_moving() const { return !adding.empty() || !removing.empty(); }
    bool has_problem() const { return leader < 0 || is_under_replicated() || is_moving(); }
};

// Sums over partitions. A sum is unknown if none of its terms is known.
struct Totals {
    std::int64_t partitions = 0;
    std::int64_t under_replicated = 0;
    std::int64_t offline = 0;
    std::int64_t moving = 0;
    std::int64_t records = kUnknown;
    std::int64_t bytes = kUnknown;
    double record_rate = kUnknown;
    double byte_rate = kUnknown;

    void add(const std::vector<Partition>& more);
};

struct Topic {
    kafka::Uuid id;
    bool is_internal = false;
    std::vector<Partition> partitions;  // by their numbers
    Series record_rate;

    Totals totals() const;
};

struct LogDirectory {
    std::string path;
    Trouble trouble;
    std::int64_t bytes = 0;
    std::int64_t total_bytes = kUnknown;
    std::int64_t usable_bytes = kUnknown;
};

struct Broker {
    std::string host;  // empty if the broker has been down since the console started
    std::int32_t port = -1;
    std::optional<std::string> rack;
    bool is_live = false;
    std::int64_t leaders = 0;
    std::int64_t replicas = 0;
    std::int64_t out_of_sync = 0;
    std::vector<LogDirectory> directories;
    // Why the last request for each kind of data has failed.
    Trouble offsets_trouble;
    Trouble sizes_trouble;
    Trouble groups_trouble;
};

struct TopicPartitions {
    std::string topic;
    Ids partitions;
};

struct Member {
    std::string id;
    std::optional<std::string> instance;
    std::string client;
    std::string host;
    std::vector<TopicPartitions> assignment;
};

struct Position {
    std::int64_t committed = kUnknown;
    std::int64_t reported_lag = kUnknown;  // of a share group, which finishes records out of order
};

struct Group {
    std::string type;
    std::string protocol;
    std::string state;
    std::string assignor;
    std::int32_t coordinator = -1;
    int times_unlisted = 0;
    bool is_described = false;
    std::vector<Member> members;
    std::map<kafka::TopicPartition, Position> positions;
    Trouble members_trouble;
    Trouble offsets_trouble;
    Series lag;
};

struct History {
    Series time;
    Series record_rate;
    Series byte_rate;
    Series under_replicated;
    Series offline;
};

struct Problem {
    bool is_critical = false;
    const char* view = "";  // the page that has the details
    std::string message;
};

struct ClusterState {
    // The points of all series together, and of each one.
    static constexpr std::size_t kPointsMax = 400'000;
    static constexpr std::size_t kSeriesPointsMax = 900;

    std::optional<std::string> cluster_id;
    std::int32_t controller = -1;  // the broker that takes requests for the controller
    bool is_kraft = false;         // then `controller` is any broker, which only forwards them
    std::map<std::int32_t, Broker> brokers;  // those that are live or have replicas
    std::map<std::string, Topic> topics;
    std::map<std::string, Group> groups;
    Trouble moves_trouble;
    History history;

    void take(const kafka::MetadataResponse& response);
    void take(const kafka::ListPartitionReassignmentsResponse& response);
    void take(std::int32_t broker, const kafka::DescribeLogDirsResponse& response, Instant now);
    void take(std::int32_t broker, const kafka::ListGroupsResponse& response);
    void take_offsets(const kafka::ListOffsetsResponse& response, bool are_ends, Instant now);
    // Adds a point to every series. Rates that were read before `stale` become unknown.
    void record(WallTime time, Instant stale);

    std::int32_t shown_controller() const { return is_kraft ? -1 : controller; }
    Partition* find(const std::string& topic, std::int32_t partition);
    std::int64_t end_of(const kafka::TopicPartition& partition) const;
    std::int64_t lag_of(const kafka::TopicPartition& partition, const Position& position) const;
    // The lag in one topic, or in all if `topic` is empty.
    std::int64_t lag_of(const Group& group, const std::string& topic = {}) const;
    Totals totals() const;
    std::vector<Problem> problems() const;

 private:
    void count_replicas();
};

}  // namespace millrace::console
