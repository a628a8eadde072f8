// Calls about groups, their offsets, and transactions. They go to the coordinator of the first
// group or transaction that they name, which must also have the others.
#pragma once

#include "lib/kafka/admin/topics.h"

namespace millrace::kafka::admin {

using Names = std::vector<std::string>;

// The config_source of a setting that a group has of its own.
inline constexpr std::int8_t kGroupsOwnConfig = 8;

Target coordinator_of(const std::string& group);
Call<FindCoordinatorResponse> find_coordinator(const CoordinatorOf& wanted);

// The groups of one broker. An empty filter lets every group through.
using ListedGroups = std::vector<ListGroupsResponse::Group>;
Call<ListedGroups> list_groups(Target broker, const Names& states = {}, const Names& types = {});

struct GroupMemberView {
    std::string id;
    std::string instance;  // empty: not a static member
    std::string host;
    std::string client_id;
    Partitions partitions;  // sorted
    // These are not for members of a classic group.
    std::int32_t epoch = -1;
    Partitions target;
    std::optional<bool> is_upgraded;  // whether the member uses the consumer protocol
};

struct GroupView {
    std::string group;
    std::string state;  // as Kafka names it: "Stable", "Empty", "Dead" for one there is not
    std::string assignor;
    std::vector<GroupMemberView> members;
    std::int32_t epoch = -1;  // -1: a classic group
    std::int32_t assignment_epoch = -1;
};
using GroupViews = Each<std::string, GroupView>;
Call<GroupViews> describe_classic_groups(const Names& groups);
Call<GroupViews> describe_consumer_groups(const Names& groups);
Call<GroupViews> describe_share_groups(const Names& groups);
Call<Each<std::string>> delete_group(const std::string& group);

struct GroupOffset {
    std::int64_t offset = -1;  // the start offset in a share group; -1: there is none
    std::int32_t leader_epoch = -1;
    std::string metadata{};            // not in a share group
    std::int64_t lag = -1;             // only in a share group, and only if the broker tells it
    std::int64_t commit_time_ms = -1;  // only from fetch_offsets_of_many, and only from Millrace
};
using GroupOffsets = Each<TopicPartition, GroupOffset>;
using OffsetsByGroup = Each<std::string, GroupOffsets>;
// With `is_stable`, brokers since Kafka 2.5 refuse offsets that an open transaction may change.
Call<GroupOffsets> fetch_offsets(const std::string& group, bool is_stable = false);
inline constexpr std::int16_t kOffsetFetchOfMany = 8;  // the version that the next call needs
Call<OffsetsByGroup> fetch_offsets_of_many(const Names& groups);
Call<OffsetsByGroup> fetch_share_offsets(const Names& groups);

// These two are for a group without members.
using NewOffsets = std::map<TopicPartition, GroupOffset>;
Call<Each<TopicPartition>> commit_offsets(const std::string& group, const NewOffsets& offsets);
Call<Each<TopicPartition>> alter_share_offsets(const std::string& group, const NewOffsets& offsets);
Call<Each<TopicPartition>> delete_offsets(const std::string& group, const Partitions& partitions);
Call<Each<std::string>> delete_share_offsets(const std::string& group, const Names& topics);

using TransactionFilter = ListTransactionsRequest;
using ListedTransaction = ListTransactionsResponse::TransactionState;
Call<std::vector<ListedTransaction>> list_transactions(BrokerId broker, TransactionFilter filter);
using Transaction = DescribeTransactionsResponse::TransactionState;
Call<Each<std::string, Transaction>> describe_transactions(const Names& ids);

}  // namespace millrace::kafka::admin
