// What the coordinators of a cluster know of its groups.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/kafka/connection/admin_session.h"
#include "lib/kafka/admin/groups.h"

namespace millrace::cli {

using admin::GroupMemberView;
using admin::GroupView;
using CommittedOffsets = std::map<kafka::TopicPartition, std::int64_t>;

struct GroupListing {
    std::string group;
    std::string state;
    std::string type;  // "Classic", "Consumer", "Share"; empty from brokers before Kafka 3.8
    std::string protocol;

    bool is_of_consumers() const { return protocol.empty() || protocol == "consumer"; }
};

// Sorted by name. Filters that are empty let every group through.
Result<std::vector<GroupListing>> list_groups(AdminSession& session,
                                              const std::vector<std::string>& states = {},
                                              const std::vector<std::string>& types = {});
// A consumer group with either protocol. Errors: invalid_argument, also for a group of another type.
Result<GroupView> describe_group(AdminSession& session, const std::string& group);
// A group of another type counts as Dead. `why_missing` gets what the coordinator says of it.
Result<GroupView> describe_share_group(AdminSession& session, const std::string& group,
                                       std::string* why_missing = nullptr);
// Returns the coordinator's answer.
Result<kafka::ErrorCode> delete_group(AdminSession& session, const std::string& group);
// Errors: the first partition's.
Result<CommittedOffsets> committed_offsets(AdminSession& session, const std::string& group);
admin::NewOffsets new_offsets(const CommittedOffsets& offsets);
// For a group without members. Errors: the first partition's.
Status commit_offsets(AdminSession& session, const std::string& group,
                      const CommittedOffsets& offsets);

// "topic" or "topic:0,1" of --topic, several of them. Errors: invalid_argument, not_found.
Result<std::vector<kafka::TopicPartition>> parse_topic_scope(
    AdminSession& session, const std::vector<std::string>& topics);

}  // namespace millrace::cli
