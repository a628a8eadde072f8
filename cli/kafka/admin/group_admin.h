// What the coordinators of a cluster know of its groups.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/kafka/connection/admin_session.h"
#include "lib/kafka/groups.h"

namespace millrace::cli {

struct GroupMemberView {
    std::string id;
    std::string instance;  // empty: not a static member
    std::string host;
    std::string client_id;
    std::vector<kafka::TopicPartition> partitions;
    // These are not for members of a classic group.
    std::int32_t epoch = -1;
    std::vector<kafka::TopicPartition> target;
    std::optional<bool> is_upgraded;  // whether the member uses the consumer protocol
};

struct GroupView {
    std::string group;
    std::string state;  // as Kafka names it: "Stable", "Empty", "Dead" for one there is not
    std::string assignor;
    std::vector<GroupMemberView> members;
    std::int32_t epoch = -1;  // -1: a classic group
    std::int32_t assignment_epoch = -1;
    std::string why_missing;  // what the coordinator says of a group that is Dead
};

using CommittedOffsets = std::map<kafka::TopicPartition, std::int64_t>;

struct GroupListing {
    std::string group;
    std::string state;
    std::string type;  // "Classic", "Consumer", "Share"; empty from brokers before Kafka 3.8
    std::string protocol;

    bool is_of_consumers() const { return protocol.empty() || protocol == "consumer"; }
};

// The error of a response about one group.
template <class Response>
kafka::ErrorCode first_group_error(const Response& response) {
    return response.groups.empty() ? kafka::ErrorCode::unknown_server_error
                                   : kafka::top_error(response.groups.front());
}

// Sorted by name. Filters that are empty let every group through.
Result<std::vector<GroupListing>> list_groups(AdminSession& session,
                                              const std::vector<std::string>& states = {},
                                              const std::vector<std::string>& types = {});
// A consumer group with either protocol. Errors: invalid_argument, also for a group of another type.
Result<GroupView> describe_group(AdminSession& session, const std::string& group);
// A group of another type counts as Dead.
Result<GroupView> describe_share_group(AdminSession& session, const std::string& group);
// Returns the coordinator's answer.
Result<kafka::ErrorCode> delete_group(AdminSession& session, const std::string& group);
// If `epochs` is given, it gets the leader epoch of each offset.
Result<CommittedOffsets> committed_offsets(AdminSession& session, const std::string& group,
                                           CommittedOffsets* epochs = nullptr);
// For a group without members. Errors: the first partition's.
Status commit_offsets(AdminSession& session, const std::string& group,
                      const CommittedOffsets& offsets);
kafka::Target coordinator_of(const std::string& group);

// "topic" or "topic:0,1" of --topic, several of them. Errors: invalid_argument, not_found.
Result<std::vector<kafka::TopicPartition>> parse_topic_scope(
    AdminSession& session, const std::vector<std::string>& topics);

}  // namespace millrace::cli
