// ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848).
#include <algorithm>

#include "broker/api/access.h"
#include "broker/api/distinct.h"
#include "broker/api/group_service.h"
#include "broker/api/handlers.h"

namespace millrace::broker::api {
namespace {

using kafka::ErrorCode;
using DescribedConsumerGroup = kafka::ConsumerGroupDescribeResponse::Group;

std::optional<std::string> message_or_null(std::string message) {
    return message.empty() ? std::nullopt : std::optional(std::move(message));
}

ErrorCode check_heartbeat_rights(const Access& access,
                                 const kafka::ConsumerGroupHeartbeatRequest& request) {
    if (!access.may(AclOperation::read, ResourceType::group, request.group_id)) {
        return ErrorCode::group_authorization_failed;
    }
    const bool may_describe =
        !request.subscribed_topic_names ||
        std::ranges::all_of(*request.subscribed_topic_names, [&](const std::string& topic) {
            return access.may_on_topic(AclOperation::describe, topic);
        });
    return may_describe ? ErrorCode::none : ErrorCode::topic_authorization_failed;
}

bool may_see_assignments(const Access& access, const DescribedConsumerGroup& group) {
    std::set<std::string_view> seen;
    for (const auto& member : group.members) {
        for (const auto* assignment : {&member.assignment, &member.target_assignment}) {
            for (const auto& topic : assignment->topic_partitions) {
                if (seen.insert(topic.topic_name).second &&
                    !access.may_on_topic(AclOperation::describe, topic.topic_name)) {
                    return false;
                }
            }
        }
    }
    return true;
}

DescribedConsumerGroup describe_consumer_group(Services& services, const Access& access,
                                               const std::string& id, bool with_operations) {
    const auto refusal = [&](ErrorCode error, std::string message) {
        return DescribedConsumerGroup{.error_code = wire_code(error),
                                      .error_message = message_or_null(std::move(message)),
                                      .group_id = id};
    };
    if (!services.groups.has_consumer_groups()) {
        return refusal(ErrorCode::unsupported_version, "");
    }
    if (!access.may(AclOperation::describe, ResourceType::group, id)) {
        return refusal(ErrorCode::group_authorization_failed, "");
    }
    const group::Coordinator::Found found =
        services.groups.core().find(id, group::GroupType::consumer);
    if (found.group == nullptr) {
        return refusal(found.error, found.message);
    }
    DescribedConsumerGroup described =
        static_cast<const group::ConsumerGroup*>(found.group)->describe(services.groups);
    if (access.is_checked() && !may_see_assignments(access, described)) {
        return refusal(ErrorCode::topic_authorization_failed,
                       "The group has described topic(s) that the client is not authorized to "
                       "describe.");
    }
    if (with_operations) {
        described.authorized_operations = access.operations(ResourceType::group, id);
    }
    return described;
}

}  // namespace

void handle_consumer_group_heartbeat(Services& services,
                                     kafka::ConsumerGroupHeartbeatRequest request,
                                     Call<kafka::ConsumerGroupHeartbeatRequest> call) {
    GroupService& groups = services.groups;
    if (!groups.has_consumer_groups()) {
        call.respond({.error_code = wire_code(ErrorCode::unsupported_version)});
        return;
    }
    if (const ErrorCode denied = check_heartbeat_rights(Access(services, call), request);
        denied != ErrorCode::none) {
        call.respond({.error_code = wire_code(denied)});
        return;
    }
    const group::Token token = groups.expect([call](const group::Response& response) {
        const auto& answer = std::get<group::ConsumerHeartbeatResponse>(response);
        call.respond({.error_code = wire_code(answer.error),
                      .error_message = message_or_null(answer.message),
                      .member_id = answer.member_id,
                      .member_epoch = answer.member_epoch,
                      .heartbeat_interval_ms =
                          static_cast<std::int32_t>(to_millis(answer.heartbeat_interval)),
                      .assignment = answer.assignment});
    });
    group::Coordinator::HeartbeatOutcome outcome = groups.core().consumer_heartbeat(
        token, {std::move(request), call.version() >= 1, call.client_id(), call.client_host()},
        groups.moment());
    if (outcome.regex_job) {
        groups.regex_resolver().resolve(services, std::move(*outcome.regex_job), call.principal(),
                                        call.client_host());
    }
    groups.perform(std::move(outcome.effects));
}

void handle_consumer_group_describe(Services& services, kafka::ConsumerGroupDescribeRequest request,
                                    Call<kafka::ConsumerGroupDescribeRequest> call) {
    keep_distinct(request.group_ids);
    const Access access(services, call);
    kafka::ConsumerGroupDescribeResponse response;
    for (const std::string& id : request.group_ids) {
        response.groups.push_back(
            describe_consumer_group(services, access, id, request.include_authorized_operations));
    }
    call.respond(response);
}

}  // namespace millrace::broker::api
