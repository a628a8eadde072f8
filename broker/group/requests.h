// What the group coordinator is asked and what it answers. The API layer maps the versions of each Kafka API to these structs.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/events/event.h"
#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/base/strong_id.h"
#include "lib/base/time.h"
#include "lib/kafka/error_code.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::group {

using kafka::ErrorCode;
using kafka::TopicPartition;

// The driver's name of one waiting request. Each token is answered exactly once.
using Token = StrongId<struct TokenTag, std::uint64_t>;
// The coordinator's name of one append to __consumer_offsets.
using Ticket = StrongId<struct TicketTag, std::uint64_t>;

enum class GroupType : std::uint8_t { classic, consumer, share };

// "classic", "consumer" or "share".
std::string_view name_of(GroupType type);

// Both clocks of one step: deadlines follow the first, timestamps in records the second.
struct Moment {
    Instant now;
    WallTime wall;
};

// One assignment strategy a member knows, with its opaque subscription.
struct Protocol {
    std::string name;
    Bytes metadata;

    bool operator==(const Protocol&) const = default;
};

struct JoinRequest {
    std::string group_id;
    std::string member_id;  // empty: not known yet
    std::optional<std::string> group_instance_id;
    bool require_known_member_id = false;       // JoinGroup v4 and later, dynamic members only
    bool supports_skipping_assignment = false;  // JoinGroup v9 and later
    std::string client_id;
    std::string client_host;  // "/10.0.0.1", as Java prints an address
    Duration rebalance_timeout{};
    Duration session_timeout{};
    std::string protocol_type;
    std::vector<Protocol> protocols;  // in order of preference
    std::string reason = {};
};

struct JoinedMember {
    std::string member_id;
    std::optional<std::string> group_instance_id;
    Bytes metadata;
};

struct JoinResponse {
    ErrorCode error = ErrorCode::none;
    std::int32_t generation = -1;
    std::optional<std::string> protocol_type;
    std::optional<std::string> protocol_name;
    std::string leader;
    bool skip_assignment = false;
    std::string member_id;
    std::vector<JoinedMember> members;  // only for the leader
};

struct SyncRequest {
    std::string group_id;
    std::int32_t generation = -1;
    std::string member_id;
    std::optional<std::string> group_instance_id;
    std::optional<std::string> protocol_type;
    std::optional<std::string> protocol_name;
    std::map<std::string, Bytes> assignments;  // by member id; only from the leader
};

struct SyncResponse {
    ErrorCode error = ErrorCode::none;
    std::optional<std::string> protocol_type{};
    std::optional<std::string> protocol_name{};
    Bytes assignment{};
};

struct HeartbeatRequest {
    std::string group_id;
    std::int32_t generation = -1;
    std::string member_id;
    std::optional<std::string> group_instance_id;
};

struct LeavingMember {
    std::string member_id;  // empty: the static member of the instance id, whoever it is
    std::optional<std::string> group_instance_id;
    std::string reason = {};
};

struct LeaveRequest {
    std::string group_id;
    std::vector<LeavingMember> members;
    events::Asker by = {};
};

struct LeaveResponse {
    ErrorCode error = ErrorCode::none;
    std::vector<ErrorCode> members;  // same order as asked; empty when error is set
};

// ConsumerGroupHeartbeat. A null field of the request means that it has not changed.
struct ConsumerHeartbeat {
    kafka::ConsumerGroupHeartbeatRequest request;
    bool needs_member_id = true;  // in version 0 the coordinator makes the id of a new member
    std::string client_id = {};
    std::string client_host = {};
    // Whether the regular expression compiles, if the caller has found that out already.
    std::optional<Status> regex_check = {};
};

struct ConsumerHeartbeatResponse {
    ErrorCode error = ErrorCode::none;
    std::string message = {};
    std::optional<std::string> member_id = {};
    std::int32_t member_epoch = 0;
    Duration heartbeat_interval{};
    std::optional<kafka::HeartbeatAssignment> assignment = {};
};

// The outcome of a change of a share group.
struct StoredResponse {
    ErrorCode error = ErrorCode::none;
    std::string message = {};
};

struct OffsetCommit {
    TopicPartition at;
    std::int64_t offset = -1;
    std::int32_t leader_epoch = -1;
    std::string metadata;
    std::optional<std::int64_t> commit_timestamp;  // v1 only, in ms; else the coordinator's clock
    std::optional<std::int64_t> linked = {};       // only from a cluster link
};

struct CommitRequest {
    std::string group_id;
    std::int32_t generation = -1;
    std::string member_id;
    std::optional<std::string> group_instance_id;
    std::optional<std::int64_t> retention_ms;  // v2 to v4, -1 is nullopt
    std::vector<OffsetCommit> offsets;
    // OffsetCommit v9 and TxnOffsetCommit v6 and later: the client knows the errors of KIP-848.
    bool knows_member_epochs = false;
    events::Asker by = {};  // only of a commit from outside the group, which may be a reset
    bool is_from_tool = false;
    bool overrides_members = false;  // the records that they have read are gone
};

// A commit inside a transaction: invisible until the transaction's marker arrives.
struct TransactionalCommitRequest {
    CommitRequest commit;
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
};

struct CommitResponse {
    std::vector<ErrorCode> offsets;  // same order as asked
};

struct FetchedOffset {
    TopicPartition at;
    std::int64_t offset = -1;  // -1: nothing committed
    std::int32_t leader_epoch = -1;
    std::string metadata;
    ErrorCode error = ErrorCode::none;
    kafka::Uuid topic_id = {};  // at the time of the commit; zero if it was not stored
    std::int64_t linked = -1;
    std::int64_t commit_timestamp = -1;
};

struct FetchRequest {
    std::string group_id;
    std::optional<std::vector<TopicPartition>> partitions;  // nullopt: all
    bool require_stable = false;
    std::optional<std::string> member_id = {};  // OffsetFetch v9 and later
    std::int32_t member_epoch = -1;
};

struct FetchResponse {
    ErrorCode error = ErrorCode::none;
    std::vector<FetchedOffset> offsets;
};

struct DescribedMember {
    std::string member_id;
    std::optional<std::string> group_instance_id;
    std::string client_id;
    std::string client_host;
    Bytes metadata;    // only while Stable
    Bytes assignment;  // the last one, which a rebalance may have cleared
};

struct DescribeResponse {
    ErrorCode error = ErrorCode::none;
    std::string state;  // "Stable", …; empty with an error
    std::string protocol_type;
    std::string protocol_name;  // only while Stable
    std::vector<DescribedMember> members;
    std::string not_found = {};  // why the state is "Dead"
};

struct ListedGroup {
    std::string group_id;
    std::string protocol_type;
    std::string state;
    GroupType type = GroupType::classic;
};

struct ListResponse {
    ErrorCode error = ErrorCode::none;
    std::vector<ListedGroup> groups;
};

struct DeleteGroupResponse {
    ErrorCode error = ErrorCode::none;
};

struct DeleteOffsetsRequest {
    std::string group_id;
    std::vector<TopicPartition> partitions;
    events::Asker by = {};
};

struct DeleteOffsetsResponse {
    ErrorCode error = ErrorCode::none;
    std::vector<ErrorCode> partitions;  // same order as asked; empty when error is set
};

}  // namespace millrace::broker::group
