// ShareGroupHeartbeat and ShareGroupDescribe (KIP-932).
#include <algorithm>

#include "broker/api/call/access.h"
#include "broker/api/call/distinct.h"
#include "broker/api/call/handlers.h"
#include "broker/api/call/refusals.h"
#include "broker/drivers/share_service.h"

namespace millrace::broker::api {
namespace {

using DescribedShareGroup = kafka::ShareGroupDescribeResponse::Group;

constexpr std::size_t kShareMemberIdMax = 36;

kafka::ShareGroupHeartbeatResponse check_share_heartbeat(
    const Services& services, const Access& access,
    const kafka::ShareGroupHeartbeatRequest& request) {
    if (!services.features.has(kafka::Feature::share)) {
        return {.error_code = wire_code(ErrorCode::unsupported_version)};
    }
    if (!access.may(AclOperation::read, ResourceType::group, request.group_id)) {
        return {.error_code = wire_code(ErrorCode::group_authorization_failed)};
    }
    if (request.member_id.empty() || group::utf16_length(request.member_id) > kShareMemberIdMax) {
        return {.error_code = wire_code(ErrorCode::invalid_request)};
    }
    if (request.subscribed_topic_names &&
        !std::ranges::all_of(*request.subscribed_topic_names, [&access](const std::string& topic) {
            return access.may_on_topic(AclOperation::describe, topic);
        })) {
        return {.error_code = wire_code(ErrorCode::topic_authorization_failed)};
    }
    if (const std::string_view wrong = group::check_share_request(request); !wrong.empty()) {
        return {.error_code = wire_code(ErrorCode::invalid_request),
                .error_message = std::string(wrong)};
    }
    return {};
}

DescribedShareGroup describe_share_group(Services& services, const Access& access,
                                         const std::string& id) {
    if (!services.features.has(kafka::Feature::share)) {
        return {.error_code = wire_code(ErrorCode::unsupported_version), .group_id = id};
    }
    if (!access.may(AclOperation::describe, ResourceType::group, id)) {
        return {.error_code = wire_code(ErrorCode::group_authorization_failed), .group_id = id};
    }
    if (id.empty()) {
        return {.error_code = wire_code(ErrorCode::invalid_group_id)};
    }
    const auto found = services.groups.core().find(id, group::GroupType::share);
    if (found.group == nullptr) {
        return {.error_code = wire_code(found.error),
                .error_message =
                    found.message.empty() ? std::string(message_of(found.error)) : found.message,
                .group_id = id};
    }
    DescribedShareGroup described = static_cast<const group::ShareGroup*>(found.group)->describe();
    for (auto& member : described.members) {
        auto& topics = member.assignment.topic_partitions;
        std::erase_if(topics, [&services](const auto& topic) {
            return services.metadata.topic_name(topic.topic_id) == nullptr;
        });
        for (auto& topic : topics) {
            topic.topic_name = *services.metadata.topic_name(topic.topic_id);
            if (!access.may_on_topic(AclOperation::describe, topic.topic_name)) {
                return {.error_code = wire_code(ErrorCode::topic_authorization_failed),
                        .error_message =
                            "The group has described topic(s) that the client is not "
                            "authorized to describe.",
                        .group_id = id};
            }
        }
    }
    return described;
}

}  // namespace

void handle_share_group_heartbeat(Services& services, kafka::ShareGroupHeartbeatRequest request,
                                  Call<kafka::ShareGroupHeartbeatRequest> call) {
    const events::Subject subject = events::of_group(request.group_id);
    if (auto refused = check_share_heartbeat(services, Access(services, call), request);
        refused.error_code != 0) {
        const ErrorCode error = kafka::error_from_wire(refused.error_code);
        const bool may_read =
            Access(services, call).has(AclOperation::read, ResourceType::group, subject.name);
        report_refusal(services.events, call, may_read ? subject : events::of_cluster(), error,
                       error == ErrorCode::unsupported_version
                           ? needs_level(kafka::Feature::share)
                           : refused.error_message.value_or(""));
        call.respond(refused);
        return;
    }
    services.share.heartbeat(
        request, call.client_id(), call.client_host(),
        [call, sink = services.events, subject](kafka::ShareGroupHeartbeatResponse response) {
            report_refusal(sink, call, subject, kafka::error_from_wire(response.error_code),
                           response.error_message.value_or(""));
            call.respond(response);
        });
}

void handle_share_group_describe(Services& services, kafka::ShareGroupDescribeRequest request,
                                 Call<kafka::ShareGroupDescribeRequest> call) {
    const Access access(services, call);
    kafka::ShareGroupDescribeResponse response;
    keep_distinct(request.group_ids);
    for (const std::string& id : request.group_ids) {
        auto& described = response.groups.emplace_back(describe_share_group(services, access, id));
        if (described.error_code == 0 && request.include_authorized_operations) {
            described.authorized_operations = access.operations(ResourceType::group, id);
        }
    }
    call.respond(response);
}

}  // namespace millrace::broker::api
