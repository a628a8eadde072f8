// Calls about topics, the places of their replicas, and the offsets of their partitions.
#pragma once

#include <map>

#include "lib/kafka/admin/call.h"

namespace millrace::kafka::admin {

// The partitions of one topic follow each other.
using Partitions = std::vector<TopicPartition>;

// The next seven go to the controller, which answers within `timeout_ms`.
using NewTopic = CreateTopicsRequest::Topic;
using CreatedTopic = CreateTopicsResponse::Topic;
Call<Each<std::string, CreatedTopic>> create_topics(std::vector<NewTopic> topics,
                                                    std::int32_t timeout_ms,
                                                    bool is_dry_run = false);
using MorePartitions = CreatePartitionsRequest::Topic;
Call<Each<std::string>> create_partitions(std::vector<MorePartitions> topics,
                                          std::int32_t timeout_ms);
Call<Each<std::string>> delete_topics(const std::vector<std::string>& names,
                                      std::int32_t timeout_ms);
// Unless the ID is zero, the controller spares a topic that was created again in the meantime.
Call<Each<std::string>> delete_topic(const std::string& name, Uuid id, std::int32_t timeout_ms);

using Reassignments =
    std::map<TopicPartition, ListPartitionReassignmentsResponse::Topic::Partition>;
Call<Reassignments> list_reassignments();
// A partition without replicas goes back to where it came from.
using NewReplicas = std::map<TopicPartition, std::optional<std::vector<std::int32_t>>>;
Call<Each<TopicPartition>> reassign(const NewReplicas& wanted, std::int32_t timeout_ms,
                                    bool may_change_factor = true);
// Without a list, the election is for all partitions.
Call<Each<TopicPartition>> elect_leaders(const std::optional<Partitions>& partitions,
                                         std::int32_t timeout_ms, bool is_unclean = false);

struct LogDirectory {
    using Log = DescribeLogDirsResponse::LogDir::Topic::Partition;

    std::int64_t total_bytes = -1;  // -1: the broker does not tell
    std::int64_t usable_bytes = -1;
    std::int64_t reserve_bytes = -1;
    std::vector<std::pair<TopicPartition, Log>> logs;
    bool is_cordoned = false;  // known only with `with_bucket`
};
// By path. A directory that is offline is a refusal.
using LogDirectories = Each<std::string, LogDirectory>;
// Without a list, it describes all logs. `with_bucket` asks Millrace about buckets and reserves.
Call<LogDirectories> describe_log_dirs(BrokerId broker,
                                       const std::optional<Partitions>& partitions = {},
                                       bool with_bucket = false);
// Its window is 0 if the broker measures nothing.
Call<BrokerLoad> describe_load(BrokerId broker);
Call<Each<TopicPartition>> move_logs(BrokerId broker,
                                     const std::map<TopicPartition, std::string>& paths);

// The timestamps that ask for the end and for the start of a partition.
inline constexpr std::int64_t kLatestTimestamp = -1;
inline constexpr std::int64_t kEarliestTimestamp = -2;

struct OffsetQuery {
    std::int64_t timestamp = kLatestTimestamp;
    bool is_committed = false;                      // the end is the last stable offset
    std::map<TopicPartition, std::int32_t> epochs;  // those that the leaders must have
};
// Its offset is -1 if no record is at or after the timestamp.
using FoundOffset = ListOffsetsResponse::Topic::Partition;
using FoundOffsets = Each<TopicPartition, FoundOffset>;
Call<FoundOffsets> list_offsets(Target leader, Partitions partitions, const OffsetQuery& query);
// It follows the leader of the partition.
Call<FoundOffsets> list_offset(const TopicPartition& at, const OffsetQuery& query);

}  // namespace millrace::kafka::admin
