// ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848).
#include <algorithm>

#include "broker/api/call/access.h"
#include "broker/api/call/distinct.h"
#include "broker/api/call/handlers.h"
#include "broker/api/call/refusals.h"
#include "broker/drivers/group_service.h"
#include "broker/group/consumer_checks.h"
#include "lib/java/re2_pattern.h"

namespace millrace::broker::api {
namespace {

using DescribedConsumerGroup = kafka::ConsumerGroupDescribeResponse::Group;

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

void apply_heartbeat(Services& services, const group::ConsumerHeartbeat& heartbeat,
                     const Call<kafka::ConsumerGroupHeartbeatRequest>& call) {
    GroupService& groups = services.groups;
    // The feature may have been lowered while the regular expression was compiled.
    if (!groups.has_consumer_groups()) {
        call.respond({.error_code = wire_code(ErrorCode::unsupported_version)});
        return;
    }
    const group::Token token = groups.expect(
        [call, sink = services.events,
         subject = events::of_group(heartbeat.request.group_id)](const group::Response& response) {
            const auto& answer = std::get<group::ConsumerHeartbeatResponse>(response);
            report_refusal(sink, call, subject, answer.error, answer.message);
            call.respond({.error_code = wire_code(answer.error),
                          .error_message = message_or_null(answer.message),
                          .member_id = answer.member_id,
                          .member_epoch = answer.member_epoch,
                          .heartbeat_interval_ms =
                              static_cast<std::int32_t>(to_millis(answer.heartbeat_interval)),
                          .assignment = answer.assignment});
        });
    group::Coordinator::HeartbeatOutcome outcome =
        groups.core().consumer_heartbeat(token, heartbeat, groups.moment());
    if (outcome.regex_job) {
        const auto may_describe = [&services, principal = call.principal(),
                                   host = call.client_host()](const std::string& topic) {
            return Access(services, principal, host, kafka::ApiKey::consumer_group_heartbeat)
                .has(AclOperation::describe, ResourceType::topic, topic);
        };
        groups.regex_resolver().resolve(services.offload, std::move(*outcome.regex_job),
                                        may_describe);
    }
    groups.perform(std::move(outcome.effects));
}

}  // namespace

void handle_consumer_group_heartbeat(Services& services,
                                     kafka::ConsumerGroupHeartbeatRequest request,
                                     Call<kafka::ConsumerGroupHeartbeatRequest> call) {
    GroupService& groups = services.groups;
    if (const ErrorCode denied = groups.has_consumer_groups()
                                     ? check_heartbeat_rights(Access(services, call), request)
                                     : ErrorCode::unsupported_version;
        denied != ErrorCode::none) {
        const bool may_read =
            Access(services, call).has(AclOperation::read, ResourceType::group, request.group_id);
        report_refusal(services.events, call,
                       may_read ? events::of_group(request.group_id) : events::of_cluster(), denied,
                       needs_level(kafka::Feature::group));
        call.respond({.error_code = wire_code(denied)});
        return;
    }
    const std::string regex = request.subscribed_topic_regex.value_or("");
    const bool is_quick =
        kafka::Re2Pattern::is_simple(regex) || groups.uses_regex(request.group_id, regex);
    group::ConsumerHeartbeat heartbeat{std::move(request), call.version() >= 1, call.client_id(),
                                       call.client_host()};
    if (is_quick) {
        apply_heartbeat(services, heartbeat, call);
        return;
    }
    const auto waiting = std::make_shared<group::ConsumerHeartbeat>(std::move(heartbeat));
    const auto go_on = [&services, waiting, call] {
        apply_heartbeat(services, *waiting, call);
        call.hold_requests(false);
    };
    if (services.offload.run_pattern([=] { waiting->regex_check = group::check_regex(regex); },
                                     go_on)) {
        call.hold_requests(true);
    } else {
        call.respond({.error_code = wire_code(ErrorCode::coordinator_load_in_progress)});
    }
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
