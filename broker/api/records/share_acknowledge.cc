#include "broker/api/records/share_acknowledge.h"

#include <algorithm>

namespace millrace::broker::api {
namespace {

constexpr std::int64_t kShareMemberIdLengthMax = 36;

// Java counts UTF-16 code units.
bool is_share_member_id(std::string_view id) {
    std::int64_t units = 0;
    for (const char c : id) {
        const auto byte = static_cast<unsigned char>(c);
        units += static_cast<int>((byte & 0xC0) != 0x80) + static_cast<int>(byte >= 0xF0);
    }
    return !id.empty() && units <= kShareMemberIdLengthMax &&
           std::ssize(id) <= 3 * kShareMemberIdLengthMax;
}

// Returns the refusal of one partition's acknowledgements before its queue has seen them.
queue::Refusal check_acknowledgements(Services& services, const Access& access,
                                      const queue::PartitionId& id,
                                      std::span<const queue::Acknowledgement> acknowledgements,
                                      bool is_renew_request) {
    const std::string* topic = services.metadata.topic_name(id.topic_id);
    if (topic == nullptr) {
        return {ErrorCode::unknown_topic_id};
    }
    if (const queue::Refusal refusal = queue::check_form(acknowledgements, is_renew_request)) {
        return refusal;
    }
    if (!access.may_on_topic(AclOperation::read, *topic)) {
        return {ErrorCode::topic_authorization_failed};
    }
    const ErrorCode error = find_led(services, id).error;
    const bool matters =
        !acknowledgements.empty() || error == ErrorCode::unknown_topic_or_partition;
    return {matters ? error : ErrorCode::none};
}

struct ShareAcknowledge {
    void respond(const Services& services) const {
        kafka::ShareAcknowledgeResponse response;
        response.acquisition_lock_timeout_ms = lock_timeout_ms;
        for (const auto& [id, refusal] : acknowledgements.outcomes()) {
            if (response.responses.empty() || response.responses.back().topic_id != id.topic_id) {
                response.responses.emplace_back().topic_id = id.topic_id;
            }
            auto& answer = response.responses.back().partitions.emplace_back();
            answer.partition_index = id.index;
            put_refusal(refusal, answer.error_code, answer.error_message);
            answer.current_leader = leader_hint(services, call.listener(), id, answer.error_code,
                                                response.node_endpoints);
        }
        call.respond(response);
    }

    Call<kafka::ShareAcknowledgeRequest> call;
    std::int32_t lock_timeout_ms = 0;
    ShareAcknowledgements acknowledgements = {};
};

}  // namespace

queue::Refusal check_share_request(const Services& services, const Access& access,
                                   const std::optional<std::string>& group,
                                   const std::optional<std::string>& member) {
    if (!services.features.has(kafka::Feature::share)) {
        return {ErrorCode::unsupported_version,
                "Share groups are switched off; raise share.version with kafka-features.sh."};
    }
    if (!group) {
        return {ErrorCode::invalid_request, "The request has no group id."};
    }
    if (!access.may(AclOperation::read, ResourceType::group, *group)) {
        return {ErrorCode::group_authorization_failed};
    }
    if (!member || !is_share_member_id(*member)) {
        return {ErrorCode::invalid_request, "The member id must have 1 to 36 characters."};
    }
    return {};
}

// The metadata can still name a deleted topic when the replica already belongs to its successor.
ServedPartition find_led(Services& services, const queue::PartitionId& id) {
    const std::string* topic = services.metadata.topic_name(id.topic_id);
    if (topic == nullptr) {
        return {nullptr, ErrorCode::unknown_topic_id};
    }
    const ServedPartition served = find_led(services, *topic, id.index, -1);
    if (served.partition != nullptr &&
        served.partition->log().topic_id().value_or(id.topic_id) != id.topic_id) {
        return {nullptr, ErrorCode::unknown_topic_id};
    }
    return served;
}

void put_refusal(const queue::Refusal& refusal, std::int16_t& code,
                 std::optional<std::string>& message) {
    code = wire_code(refusal.error);
    if (!refusal.message.empty()) {
        message = refusal.message;
    }
}

kafka::ShareLeader leader_hint(const Services& services, const std::string& listener,
                               const queue::PartitionId& id, std::int16_t error_code,
                               std::vector<kafka::ShareNodeEndpoint>& endpoints) {
    if (error_code != wire_code(ErrorCode::not_leader_or_follower)) {
        return {};
    }
    const std::string* topic = services.metadata.topic_name(id.topic_id);
    const auto* known = topic == nullptr ? nullptr : services.metadata.partition(*topic, id.index);
    if (known == nullptr) {
        return {-1, -1};
    }
    if (std::ranges::count(endpoints, known->leader, &kafka::ShareNodeEndpoint::node_id) == 0) {
        if (const auto broker = services.metadata.broker(known->leader, listener)) {
            endpoints.push_back({broker->id, broker->host, broker->port, broker->rack});
        }
    }
    return {known->leader, known->leader_epoch};
}

void ShareAcknowledgements::add_partitions(const std::vector<kafka::ShareRequestTopic>& topics) {
    for (const kafka::ShareRequestTopic& topic : topics) {
        for (const auto& partition : topic.partitions) {
            const auto [outcome, is_new] =
                x_outcomes.try_emplace({topic.topic_id, partition.partition_index});
            if (!is_new) {
                outcome->second = {ErrorCode::invalid_request, "The partition is named twice."};
            }
        }
    }
}

void ShareAcknowledgements::apply(Services& services, const Access& access, const Source& source,
                                  const std::function<void()>& on_written) {
    add_partitions(source.topics);
    std::vector<queue::Acknowledgement> batches;
    for (const kafka::ShareRequestTopic& topic : source.topics) {
        for (const auto& partition : topic.partitions) {
            const queue::PartitionId id{topic.topic_id, partition.partition_index};
            queue::Refusal& outcome = x_outcomes[id];
            batches.clear();
            for (const kafka::AcknowledgementBatch& batch : partition.acknowledgement_batches) {
                batches.push_back({batch.first_offset, batch.last_offset, batch.acknowledge_types});
            }
            if (!outcome) {
                outcome =
                    check_acknowledgements(services, access, id, batches, source.is_renew_request);
            }
            if (outcome || batches.empty()) {
                continue;
            }
            queue::Queue* held = services.queues.find(*source.session.group, id);
            if (held == nullptr) {
                outcome = {ErrorCode::unknown_topic_or_partition,
                           "The group has acquired no records of the partition on this broker."};
                continue;
            }
            const auto known =
                held->acknowledge(*source.session.member, batches,
                                  [this, &outcome, on_written](queue::Refusal written) {
                                      outcome = written;
                                      if (--x_unwritten == 0) {
                                          on_written();
                                      }
                                  });
            outcome = known.value_or(queue::Refusal{});
            x_unwritten += known ? 0U : 1U;
        }
    }
}

void handle_share_acknowledge(Services& services, kafka::ShareAcknowledgeRequest request,
                              Call<kafka::ShareAcknowledgeRequest> call) {
    const Access access(services, call);
    queue::ShareSessions::Found found{
        .refusal = check_share_request(services, access, request.group_id, request.member_id)};
    if (!found.refusal) {
        found = services.queues.sessions().resume(*request.group_id, *request.member_id,
                                                  request.share_session_epoch);
    }
    if (found.refusal) {
        kafka::ShareAcknowledgeResponse response;
        put_refusal(found.refusal, response.error_code, response.error_message);
        call.respond(response);
        return;
    }
    const Duration lock = services.config.groups().of(*request.group_id).share_record_lock_duration;
    const auto pending = std::make_shared<ShareAcknowledge>(
        ShareAcknowledge{call, static_cast<std::int32_t>(to_millis(lock))});
    pending->acknowledgements.apply(services, access,
                                    {*found.session, request.topics, request.is_renew_ack},
                                    [pending, &services] { pending->respond(services); });
    if (request.share_session_epoch == queue::ShareSessions::kClosingEpoch) {
        services.queues.close(*found.session);
    }
    if (pending->acknowledgements.is_complete()) {
        pending->respond(services);
    }
}

}  // namespace millrace::broker::api
