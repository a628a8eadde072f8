#include "cli/kafka/admin/group_admin.h"

#include <algorithm>
#include <cctype>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/java_values.h"
#include "lib/kafka/group_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::cli {
namespace {

constexpr std::int16_t kVersionOfStates = 4;
constexpr std::int16_t kVersionOfTypes = 5;
// Version 6 tells a group of another type from one that does not exist.
constexpr kafka::VersionRange kDescribeGroupsVersions{0, 6};
// Later versions of OffsetFetch ask for several groups.
constexpr kafka::VersionRange kOffsetFetchVersions{2, 7};

GroupMemberView view_of(const kafka::DescribeGroupsResponseGroupMember& member) {
    GroupMemberView view{.id = member.member_id,
                         .instance = member.group_instance_id.value_or(""),
                         .host = member.client_host,
                         .client_id = member.client_id};
    // The assignment may be empty during a rebalance.
    const auto assignment =
        kafka::decode_newest_known<kafka::ConsumerProtocolAssignment>(member.member_assignment);
    if (assignment) {
        for (const auto& topic : assignment->assigned_partitions) {
            for (const std::int32_t partition : topic.partitions) {
                view.partitions.push_back({topic.topic, kafka::PartitionId(partition)});
            }
        }
    }
    std::ranges::sort(view.partitions);
    return view;
}

std::vector<kafka::TopicPartition> partitions_of(const kafka::ConsumerGroupAssignment& assignment) {
    std::vector<kafka::TopicPartition> partitions;
    for (const auto& topic : assignment.topic_partitions) {
        for (const std::int32_t partition : topic.partitions) {
            partitions.push_back({topic.topic_name, kafka::PartitionId(partition)});
        }
    }
    std::ranges::sort(partitions);
    return partitions;
}

// For a group of ConsumerGroupDescribe or ShareGroupDescribe.
template <class Described>
GroupView view_with_epochs(const Described& described) {
    GroupView view{.group = described.group_id,
                   .state = described.group_state,
                   .assignor = described.assignor_name,
                   .epoch = described.group_epoch,
                   .assignment_epoch = described.assignment_epoch};
    for (const auto& member : described.members) {
        GroupMemberView& shown = view.members.emplace_back(
            GroupMemberView{.id = member.member_id,
                            .host = member.client_host,
                            .client_id = member.client_id,
                            .partitions = partitions_of(member.assignment),
                            .epoch = member.member_epoch});
        if constexpr (requires { member.target_assignment; }) {
            shown.instance = member.instance_id.value_or("");
            shown.target = partitions_of(member.target_assignment);
            if (member.member_type >= 0) {
                shown.is_upgraded = member.member_type == 1;
            }
        }
    }
    std::ranges::sort(view.members, {}, &GroupMemberView::id);
    return view;
}

// Returns nothing if the group is no group of the consumer protocol, or the broker has none.
Result<std::optional<GroupView>> describe_by_consumer_protocol(AdminSession& session,
                                                               const std::string& group) {
    auto answer = session.ask(coordinator_of(group),
                              kafka::ConsumerGroupDescribeRequest{.group_ids = {group}},
                              {.versions = {0, 1}, .error_of = first_group_error});
    if (!answer && answer.error().code == Errc::unsupported) {
        return std::nullopt;
    }
    const auto response = TRY(std::move(answer));
    const kafka::ErrorCode code = first_group_error(response);
    if (code == kafka::ErrorCode::unsupported_version ||
        code == kafka::ErrorCode::group_id_not_found) {
        return std::nullopt;
    }
    TRY(check_code(std::to_underlying(code)));
    return view_with_epochs(response.groups.front());
}

}  // namespace

kafka::Target coordinator_of(const std::string& group) {
    return kafka::CoordinatorOf{kafka::CoordinatorType::group, group};
}

Result<std::vector<GroupListing>> list_groups(AdminSession& session,
                                              const std::vector<std::string>& states,
                                              const std::vector<std::string>& types) {
    std::vector<GroupListing> groups;
    const kafka::ListGroupsRequest request{.states_filter = states, .types_filter = types};
    const std::int16_t version = !types.empty()   ? kVersionOfTypes
                                 : states.empty() ? 0
                                                  : kVersionOfStates;
    for (const auto& [broker, endpoint] : TRY(session.brokers())) {
        const auto response = TRY(session.ask_since(version, broker, request));
        TRY(check_code(response.error_code));
        for (const auto& group : response.groups) {
            std::string type = group.group_type;
            if (!type.empty()) {
                type[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(type[0])));
            }
            groups.push_back({group.group_id,
                              group.group_state.empty() ? "Unknown" : group.group_state, type,
                              group.protocol_type});
        }
    }
    std::ranges::sort(groups, {}, &GroupListing::group);
    return groups;
}

Result<GroupView> describe_group(AdminSession& session, const std::string& group) {
    if (auto view = TRY(describe_by_consumer_protocol(session, group))) {
        return std::move(*view);
    }
    const auto response =
        TRY(session.ask(coordinator_of(group), kafka::DescribeGroupsRequest{.groups = {group}},
                        {.versions = kDescribeGroupsVersions, .error_of = first_group_error}));
    const kafka::ErrorCode code = first_group_error(response);
    if (code == kafka::ErrorCode::group_id_not_found) {
        if (response.groups.front().error_message.value_or("").ends_with(
                "is not a classic group.")) {
            return invalid(
                "Group {} is not a consumer group. kafka-groups.sh --list shows its type.", group);
        }
        return GroupView{.group = group, .state = "Dead"};
    }
    if (code != kafka::ErrorCode::none) {
        return invalid(kafka::message_of(code));
    }
    const auto& described = response.groups.front();
    GroupView view{
        .group = group, .state = described.group_state, .assignor = described.protocol_data};
    for (const auto& member : described.members) {
        view.members.push_back(view_of(member));
    }
    return view;
}

Result<GroupView> describe_share_group(AdminSession& session, const std::string& group) {
    const auto response = TRY(session.ask(coordinator_of(group),
                                          kafka::ShareGroupDescribeRequest{.group_ids = {group}},
                                          {.error_of = first_group_error}));
    const kafka::ErrorCode code = first_group_error(response);
    if (code == kafka::ErrorCode::group_id_not_found) {
        const auto& missing = response.groups.front();
        return GroupView{.group = group,
                         .state = "Dead",
                         .why_missing = error_text(missing.error_code, missing.error_message)};
    }
    TRY(check_code(std::to_underlying(code)));
    return view_with_epochs(response.groups.front());
}

Result<kafka::ErrorCode> delete_group(AdminSession& session, const std::string& group) {
    const auto error_of = [](const kafka::DeleteGroupsResponse& response) {
        return response.results.empty() ? kafka::ErrorCode::unknown_server_error
                                        : kafka::top_error(response.results.front());
    };
    return error_of(TRY(session.ask(coordinator_of(group), kafka::DeleteGroupsRequest{{group}},
                                    {.error_of = error_of})));
}

Result<CommittedOffsets> committed_offsets(AdminSession& session, const std::string& group,
                                           CommittedOffsets* epochs) {
    // Without topics, the request is for all that have an offset.
    const kafka::OffsetFetchRequest request{.group_id = group, .topics = std::nullopt};
    const auto response =
        TRY(session.ask(coordinator_of(group), request, {.versions = kOffsetFetchVersions}));
    TRY(check_code(response.error_code));
    CommittedOffsets offsets;
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            const kafka::TopicPartition at{topic.name,
                                           kafka::PartitionId(partition.partition_index)};
            if (partition.committed_offset >= 0) {
                offsets[at] = partition.committed_offset;
            }
            if (epochs != nullptr) {
                (*epochs)[at] = partition.committed_leader_epoch;
            }
        }
    }
    return offsets;
}

Status commit_offsets(AdminSession& session, const std::string& group,
                      const CommittedOffsets& offsets) {
    kafka::OffsetCommitRequest request{.group_id = group};
    for (const auto& [partition, offset] : offsets) {
        if (request.topics.empty() || request.topics.back().name != partition.topic) {
            request.topics.emplace_back().name = partition.topic;
        }
        auto& item = request.topics.back().partitions.emplace_back();
        item.partition_index = partition.partition.value();
        item.committed_offset = offset;
        item.committed_metadata = "";
    }
    const auto response = TRY(session.ask_since(2, coordinator_of(group), std::move(request)));
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.error_code != 0) {
                return invalid("{}-{}: {}", topic.name, partition.partition_index,
                               error_text(partition.error_code, std::nullopt));
            }
        }
    }
    return {};
}

Result<std::vector<kafka::TopicPartition>> parse_topic_scope(
    AdminSession& session, const std::vector<std::string>& topics) {
    std::vector<kafka::TopicPartition> partitions;
    std::vector<std::string> whole;
    for (const std::string& text : topics) {
        const std::size_t colon = text.find(':');
        if (colon == std::string::npos) {
            whole.push_back(text);
            continue;
        }
        if (colon + 1 == text.size() || text.find(':', colon + 1) != std::string::npos) {
            return invalid("Invalid topic arg '{}', expected topic name and partitions", text);
        }
        for (const std::string_view word :
             java::parse_list(std::string_view(text).substr(colon + 1))) {
            const auto number = java::parse_int32(word);
            if (!number) {
                return invalid("Invalid partition '{}' specified in topic arg '{}''", word, text);
            }
            partitions.push_back({text.substr(0, colon), kafka::PartitionId(*number)});
        }
    }
    for (kafka::TopicPartition& partition : TRY(session.partitions_of(whole))) {
        partitions.push_back(std::move(partition));
    }
    std::ranges::sort(partitions);
    const auto again = std::ranges::unique(partitions);
    partitions.erase(again.begin(), again.end());
    return partitions;
}

}  // namespace millrace::cli
