#include "lib/kafka/admin/groups.h"

#include <algorithm>

#include "lib/kafka/admin/make_call.h"
#include "lib/kafka/group_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::kafka::admin {
namespace {

constexpr auto kGroupId = [](const auto& row) { return row.group_id; };

Partitions assigned_in(const auto& topics) {
    Partitions partitions;
    for (const auto& topic : topics) {
        for (const std::int32_t partition : topic.partitions) {
            partitions.push_back({topic_name_in(topic), PartitionId(partition)});
        }
    }
    std::ranges::sort(partitions);
    return partitions;
}

GroupView view_of(const DescribeGroupsResponse::Group& group) {
    GroupView view{group.group_id, group.group_state, group.protocol_data, {}};
    for (const auto& member : group.members) {
        // The assignment may be empty during a rebalance.
        const auto got = decode_newest_known<ConsumerProtocolAssignment>(member.member_assignment);
        view.members.push_back(
            {.id = member.member_id,
             .instance = member.group_instance_id.value_or(""),
             .host = member.client_host,
             .client_id = member.client_id,
             .partitions = got ? assigned_in(got->assigned_partitions) : Partitions()});
    }
    return view;
}

// For a group of ConsumerGroupDescribe or ShareGroupDescribe.
GroupView view_of(const auto& group) {
    GroupView view{group.group_id,    group.group_state,     group.assignor_name, {},
                   group.group_epoch, group.assignment_epoch};
    for (const auto& member : group.members) {
        view.members.push_back({.id = member.member_id,
                                .host = member.client_host,
                                .client_id = member.client_id,
                                .partitions = assigned_in(member.assignment.topic_partitions),
                                .epoch = member.member_epoch});
        if constexpr (requires { member.target_assignment; }) {
            view.members.back().instance = member.instance_id.value_or("");
            view.members.back().target = assigned_in(member.target_assignment.topic_partitions);
            if (member.member_type >= 0) {
                view.members.back().is_upgraded = member.member_type == 1;
            }
        }
    }
    std::ranges::sort(view.members, {}, &GroupMemberView::id);
    return view;
}

Call<GroupViews> describe_by(const auto& request, const Names& groups) {
    return make_each<GroupView>(coordinator_of(groups.at(0)), request, groups, [](auto& got) {
        return each_row<GroupView>(got.groups, kGroupId, [](auto&& row) { return view_of(row); });
    });
}

constexpr auto kOffsetsOfGroup = [](auto&& group) {
    return each_partition<GroupOffset>(group.topics, [](const auto& row) -> GroupOffset {
        if constexpr (requires { row.lag; }) {
            return {row.start_offset, row.leader_epoch, "", row.lag};
        } else if constexpr (requires { row.commit_time_ms; }) {
            return {row.committed_offset, row.committed_leader_epoch, row.metadata.value_or(""), -1,
                    row.commit_time_ms};
        } else {
            return {row.committed_offset, row.committed_leader_epoch, row.metadata.value_or("")};
        }
    });
};

// Without topics, a request is for all that have an offset.
Call<OffsetsByGroup> fetch_by(auto request, const Names& groups) {
    for (const std::string& group : groups) {
        request.groups.push_back({.group_id = group, .topics = std::nullopt});
    }
    return make_each<GroupOffsets>(
        coordinator_of(groups.at(0)), std::move(request), groups,
        [](auto& got) { return each_row<GroupOffsets>(got.groups, kGroupId, kOffsetsOfGroup); });
}

}  // namespace

Target coordinator_of(const std::string& group) {
    return CoordinatorOf{CoordinatorType::group, group};
}

// Version 1 brought the types of coordinators, and version 4 takes a batch of keys.
Call<FindCoordinatorResponse> find_coordinator(const CoordinatorOf& wanted) {
    const FindCoordinatorRequest request{wanted.key, std::to_underlying(wanted.type), {}};
    return make_call<FindCoordinatorResponse>(AnyBroker{}, request, std::identity())
        .versions({1, 3});
}

Call<ListedGroups> list_groups(Target broker, const Names& states, const Names& types) {
    const ListGroupsRequest request{states, types};
    const int least = std::max(states.empty() ? 0 : 4, types.empty() ? 0 : 5);
    return make_call<ListedGroups>(std::move(broker), request, &ListGroupsResponse::groups)
        .since(static_cast<std::int16_t>(least));
}

Call<GroupViews> describe_classic_groups(const Names& groups) {
    return describe_by(DescribeGroupsRequest{.groups = groups}, groups);
}

Call<GroupViews> describe_consumer_groups(const Names& groups) {
    return describe_by(ConsumerGroupDescribeRequest{.group_ids = groups}, groups);
}

Call<GroupViews> describe_share_groups(const Names& groups) {
    return describe_by(ShareGroupDescribeRequest{.group_ids = groups}, groups);
}

Call<Each<std::string>> delete_group(const std::string& group) {
    return make_each(coordinator_of(group), DeleteGroupsRequest{{group}}, Names{group},
                     [](auto& got) { return each_row(got.results, kGroupId); });
}

// Version 2 is the first that can ask for all topics.
Call<GroupOffsets> fetch_offsets(const std::string& group, bool is_stable) {
    const OffsetFetchRequest request{
        .group_id = group, .topics = std::nullopt, .require_stable = is_stable};
    return make_call<GroupOffsets>(coordinator_of(group), request, kOffsetsOfGroup)
        .versions({2, kOffsetFetchOfMany - 1});
}

Call<OffsetsByGroup> fetch_offsets_of_many(const Names& groups) {
    return fetch_by(OffsetFetchRequest{.with_times = true}, groups).since(kOffsetFetchOfMany);
}

Call<OffsetsByGroup> fetch_share_offsets(const Names& groups) {
    return fetch_by(DescribeShareGroupOffsetsRequest{}, groups);
}

Call<Each<TopicPartition>> commit_offsets(const std::string& group, const NewOffsets& offsets) {
    OffsetCommitRequest request{.group_id = group};
    for (const auto& [at, next] : offsets) {
        partitions_for(request.topics, at)
            .push_back({at.partition.value(), next.offset, next.leader_epoch, kNoTimestamp,
                        next.metadata});
    }
    const auto read = [](auto& got) { return each_partition(got.topics); };
    return make_each(coordinator_of(group), std::move(request), key_vector(offsets), read).since(2);
}

Call<Each<TopicPartition>> alter_share_offsets(const std::string& group,
                                               const NewOffsets& offsets) {
    AlterShareGroupOffsetsRequest request{.group_id = group};
    for (const auto& [at, next] : offsets) {
        partitions_for(request.topics, at).push_back({at.partition.value(), next.offset});
    }
    return make_each(coordinator_of(group), std::move(request), key_vector(offsets),
                     [](auto& got) { return each_partition(got.responses); });
}

Call<Each<TopicPartition>> delete_offsets(const std::string& group, const Partitions& partitions) {
    OffsetDeleteRequest request{.group_id = group};
    for (const TopicPartition& at : partitions) {
        partitions_for(request.topics, at).push_back({at.partition.value()});
    }
    return make_each(coordinator_of(group), std::move(request), partitions,
                     [](auto& got) { return each_partition(got.topics); });
}

Call<Each<std::string>> delete_share_offsets(const std::string& group, const Names& topics) {
    DeleteShareGroupOffsetsRequest request{.group_id = group};
    for (const std::string& topic : topics) {
        request.topics.push_back({topic});
    }
    return make_each(coordinator_of(group), std::move(request), topics, [](auto& got) {
        return each_row(got.responses, &DeleteShareGroupOffsetsResponse::Topic::topic_name);
    });
}

Call<std::vector<ListedTransaction>> list_transactions(BrokerId broker, TransactionFilter filter) {
    const int least = filter.transactional_id_pattern ? 2 : filter.duration_filter >= 0 ? 1 : 0;
    return make_call<std::vector<ListedTransaction>>(broker, std::move(filter),
                                                     &ListTransactionsResponse::transaction_states)
        .versions({static_cast<std::int16_t>(least), 2});
}

Call<Each<std::string, Transaction>> describe_transactions(const Names& ids) {
    const CoordinatorOf whom{CoordinatorType::transaction, ids.at(0)};
    return make_each<Transaction>(whom, DescribeTransactionsRequest{ids}, ids, [](auto& got) {
        return each_row<Transaction>(got.transaction_states, &Transaction::transactional_id);
    });
}

}  // namespace millrace::kafka::admin
