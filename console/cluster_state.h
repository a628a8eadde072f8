// What the console knows of a cluster, and the history of its figures. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "console/call.h"
#include "console/cluster_backup.h"
#include "console/cluster_links.h"
#include "console/figures.h"
#include "lib/base/time.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/groups.h"
#include "lib/kafka/ids.h"
#include "lib/kafka/log_dirs.h"

namespace millrace::console {

using Ids = std::vector<std::int32_t>;
// Values for the last entries of History::time. Negative values are unknown.
using Series = std::vector<double>;

// The broker setting that keeps retention and compaction from deleting records.
inline constexpr std::string_view kRetentionHold = "millrace.retention.hold";

// What the timestamps of a log's records tell. Only `millrace status` reads this, because it has
// not watched the log.
struct LogPast {
    std::int64_t end_for_no_members = kUnknown;   // the end offset kNoMembersPatience ago
    std::int64_t end_for_no_progress = kUnknown;  // the end offset kNoProgressPatience ago
    std::int64_t newest_ms = kUnknown;
};

struct Partition {
    std::int32_t leader = -1;
    Ids replicas;
    Ids isr;
    Ids offline;
    Ids adding;
    Ids removing;
    // The figures are unknown while no leader reports them.
    std::int64_t start = kUnknown;
    std::int64_t stable = kUnknown;  // the last stable offset
    Gauge end;
    Gauge size;                                   // of the leader's log
    std::map<std::int32_t, std::int64_t> copied;  // the sizes of the replicas that are moving in
    bool uses_bucket = false;                     // according to its last leader
    std::int64_t remote_size = kUnknown;
    std::map<std::int32_t, std::string> bucket_problems;  // by broker
    Standstill open_transaction;
    LogPast past;
    std::int32_t in_sync_min = kUnknown;  // min.insync.replicas, known only if may_refuse_writes

    // A replica that a reassignment is still copying does not count, as in Kafka's own metric.
    bool is_out_of_sync(std::int32_t replica) const;
    bool is_offline() const { return leader < 0; }
    bool is_under_replicated() const;
    // Brokers never ask for more replicas in sync than a partition has.
    bool may_refuse_writes() const { return leader >= 0 && isr.size() < replicas.size(); }
    bool refuses_writes() const { return may_refuse_writes() && std::ssize(isr) < in_sync_min; }
    bool is_moving() const { return !adding.empty() || !removing.empty(); }
    bool has_bucket_problem() const { return !bucket_problems.empty(); }
    // The size of the smallest replica that is moving in.
    std::int64_t least_copied() const;
    void forget_offsets();
};

// Sums over partitions.
struct Totals {
    std::int64_t partitions = 0;
    std::int64_t under_replicated = 0;
    std::int64_t offline = 0;
    std::int64_t refusing = 0;
    std::int64_t moving = 0;
    std::int64_t tiered = 0;
    std::int64_t bucket_problems = 0;
    Sum<std::int64_t> records;
    Sum<std::int64_t> bytes;  // of the leaders' logs
    Sum<std::int64_t> remote_bytes;
    Sum<double> record_rate;
    Sum<double> byte_rate;

    void add(const std::vector<Partition>& more);
};

struct Topic {
    kafka::Uuid id;
    bool is_internal = false;
    std::vector<Partition> partitions;  // by their numbers
    Series record_rate;
    std::optional<std::string> cleanup_policy;
    std::optional<std::string> retention_ms;
    std::optional<std::string> retention_bytes;
    bool takes_dead_letters = false;
    std::optional<Instant> settings_read_at;

    Totals totals() const;
};

struct LogDirectory {
    std::string path;
    Trouble trouble;  // it is offline, or its broker does not report it
    bool is_offline = false;
    std::int64_t bytes = kUnknown;
    std::int64_t total_bytes = kUnknown;
    std::int64_t usable_bytes = kUnknown;
    std::int64_t reserve_bytes = kUnknown;
};

struct Broker {
    std::string host;  // empty if the broker has been down since the console started
    std::int32_t port = -1;
    std::optional<std::string> rack;
    bool is_live = false;
    bool is_slow = false;
    bool holds_retention = false;
    std::int64_t leaders = 0;
    std::int64_t replicas = 0;
    std::int64_t out_of_sync = 0;
    std::vector<LogDirectory> directories;
    kafka::BrokerLoad load;
    // Why the last request for each kind of data has failed.
    Trouble offsets_trouble;
    Trouble sizes_trouble;
    Trouble groups_trouble;
    Trouble settings_trouble;

    Sum<std::int64_t> stored() const;
    // Keeps only the paths of the directories.
    void forget_directories(const char* why);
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
    std::int64_t commit_time_ms = kUnknown;  // Apache Kafka does not tell it
    bool is_assigned = false;
    bool has_moved = false;             // since the console first saw it
    Instant seen_at{};                  // when `committed` was first seen
    std::int64_t first_end = kUnknown;  // the end of the log at that time
    std::int64_t log_start = kUnknown;  // when `committed` was last read
    Standstill standstill{};
};
using Positions = std::map<kafka::TopicPartition, Position>;

struct Group {
    std::string type;
    std::string protocol;
    std::string state;
    std::string assignor;
    std::int32_t coordinator = -1;
    int times_unlisted = 0;
    bool is_described = false;
    std::vector<Member> members;
    Positions positions;  // also of assigned partitions without an offset
    Instant positions_read_at;
    bool is_stale = false;
    Trouble members_trouble;
    Trouble offsets_trouble;
    Series lag;

    // Whether it has an offset or an assigned partition in the topic.
    bool reads(const std::string& topic) const;
    bool knows_offsets() const {
        return positions_read_at != Instant() && !offsets_trouble && !is_stale;
    }
    bool knows_members() const { return is_described && !members_trouble && !is_stale; }
};

struct History {
    Series time;
    Series record_rate;
    Series byte_rate;
    Series record_rate_partial;  // 1 where the rate leaves out partitions
    Series byte_rate_partial;
    Series under_replicated;
    Series offline;

    Series times_of(const Series& values) const {
        return {time.end() - std::ssize(values), time.end()};
    }
};

enum class OffsetKind { start, stable, end };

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
    ClusterLinks links;
    ClusterBackup backup;
    bool is_slow = false;  // the metadata is overdue
    bool knows_moves = false;
    Trouble moves_trouble;
    std::string unlisted_topic;  // one that has had a log without being in the metadata
    WallTime sampled_at;
    History history;

    void take(const kafka::MetadataResponse& response);
    void take(const kafka::admin::Reassignments& moves);
    void take(std::int32_t broker, const kafka::admin::LogDirectories& reported, Instant now);
    void take(std::int32_t broker, const kafka::admin::ListedGroups& listing);
    void take(std::int32_t broker, const kafka::admin::Configs& configs, Instant now);
    // `asked_at` is when the request was sent.
    void take_offsets(const kafka::admin::FoundOffsets& offsets, OffsetKind kind, Instant asked_at);
    // `next` has only the numbers that the coordinator has just reported.
    void take_positions(Group& group, Positions next, Instant now) const;
    // These two forget what a broker has reported before, because it has failed to report it again.
    void forget_offsets(std::int32_t broker);
    void forget_sizes(std::int32_t broker);
    // Marks the figures that were read before `stale` as out of date.
    void expire(Instant stale);
    // Adds a point to every series. A partial sum of one topic or group is an unknown point.
    void record(WallTime time, bool is_reachable = true);

    std::int32_t shown_controller() const { return is_kraft ? -1 : controller; }
    Partition* find(const std::string& topic, std::int32_t partition);
    const Partition* find(const kafka::TopicPartition& partition) const;
    Totals totals() const;

 private:
    void count_replicas();
};

}  // namespace millrace::console
