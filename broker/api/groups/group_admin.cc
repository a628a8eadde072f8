#include "broker/api/call/access.h"
#include "broker/api/call/distinct.h"
#include "broker/api/call/handlers.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/share_service.h"

namespace millrace::broker::api {

void handle_describe_groups(Services& services, kafka::DescribeGroupsRequest request,
                            Call<kafka::DescribeGroupsRequest> call) {
    constexpr std::int16_t kUnknownGroupIsErrorFrom = 6;
    constexpr std::int16_t kAlwaysAssignmentsFrom = 6;
    kafka::DescribeGroupsResponse response;
    keep_distinct(request.groups);
    const Access access(services, call);
    for (const std::string& group_id : request.groups) {
        if (!access.may(AclOperation::describe, ResourceType::group, group_id)) {
            response.groups.push_back(
                {.error_code = wire_code(kafka::ErrorCode::group_authorization_failed),
                 .group_id = group_id});
            continue;
        }
        const group::DescribeResponse found = services.groups.core().describe(group_id);
        auto& answer = response.groups.emplace_back();
        answer.error_code = wire_code(found.error);
        if (call.version() >= kUnknownGroupIsErrorFrom && !found.not_found.empty()) {
            answer.error_code = wire_code(kafka::ErrorCode::group_id_not_found);
            answer.error_message = found.not_found;
        }
        answer.group_id = group_id;
        answer.group_state = found.state;
        answer.protocol_type = found.protocol_type;
        answer.protocol_data = found.protocol_name;
        if (request.include_authorized_operations && answer.error_code == 0) {
            answer.authorized_operations = access.operations(ResourceType::group, group_id);
        }
        // Kafka 3.9 hides the assignments of a group that is rebalancing, and Kafka 4 shows them.
        const bool shows_assignments =
            (call.version() >= kAlwaysAssignmentsFrom && services.groups.has_consumer_groups()) ||
            found.state == name_of(group::GroupState::stable);
        for (const group::DescribedMember& member : found.members) {
            answer.members.push_back(
                {.member_id = member.member_id,
                 .group_instance_id = member.group_instance_id,
                 .client_id = member.client_id,
                 .client_host = member.client_host,
                 .member_metadata = member.metadata,
                 .member_assignment = shows_assignments ? member.assignment : Bytes()});
        }
    }
    call.respond(response);
}

void handle_list_groups(Services& services, kafka::ListGroupsRequest request,
                        Call<kafka::ListGroupsRequest> call) {
    const group::ListResponse found =
        services.groups.core().list({request.states_filter.begin(), request.states_filter.end()},
                                    {request.types_filter.begin(), request.types_filter.end()});
    kafka::ListGroupsResponse response;
    response.error_code = wire_code(found.error);
    const Access access(services, call);
    const bool sees_all = access.has_on_cluster(AclOperation::describe);
    for (const group::ListedGroup& group : found.groups) {
        if (sees_all || access.has(AclOperation::describe, ResourceType::group, group.group_id)) {
            response.groups.push_back({group.group_id, group.protocol_type, group.state,
                                       std::string(name_of(group.type))});
        }
    }
    call.respond(response);
}

void handle_delete_groups(Services& services, kafka::DeleteGroupsRequest request,
                          Call<kafka::DeleteGroupsRequest> call) {
    auto pending = std::make_shared<Gathered<kafka::DeleteGroupsRequest>>(call);
    keep_distinct(request.groups_names);
    GroupService& groups = services.groups;
    const Access access(services, call);
    for (const std::string& group_id : request.groups_names) {
        const std::size_t at = pending->response.results.size();
        pending->response.results.push_back(
            {.group_id = group_id,
             .error_code = wire_code(kafka::ErrorCode::group_authorization_failed)});
        if (!access.may(AclOperation::remove, ResourceType::group, group_id)) {
            continue;
        }
        ++pending->open;
        const auto reply = [pending, at](const group::Response& response) {
            pending->response.results[at].error_code =
                wire_code(std::get<group::DeleteGroupResponse>(response).error);
            pending->finish_one();
        };
        if (groups.core().find(group_id, group::GroupType::share).group != nullptr) {
            services.share.delete_group(group_id, call.asker(), reply);
        } else {
            groups.perform(groups.core().delete_group(groups.expect(reply), group_id,
                                                      groups.moment(), call.asker()));
        }
    }
    pending->finish_one();
}

}  // namespace millrace::broker::api
