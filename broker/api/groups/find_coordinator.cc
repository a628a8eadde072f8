#include <algorithm>

#include "broker/api/call/access.h"
#include "broker/api/call/backups.h"
#include "broker/api/call/handlers.h"
#include "broker/drivers/share_service.h"
#include "broker/drivers/transaction_service.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {
namespace {

using kafka::FindCoordinatorRequest;

constexpr std::int8_t kGroup = 0;
constexpr std::int8_t kTransaction = 1;
constexpr std::int8_t kShare = 2;
constexpr std::int16_t kShareFrom = 6;
constexpr Duration kRefusalPause = 60s;  // between two log lines about one cause

using Answer = kafka::FindCoordinatorResponse::Coordinator;

Answer unavailable(const std::string& key, ErrorCode error, std::string message) {
    return {.key = key,
            .node_id = -1,
            .host = "",
            .port = -1,
            .error_code = wire_code(error),
            .error_message = std::move(message)};
}

// The topic of one kind of coordinators.
struct InternalTopic {
    controller::TopicSpec spec;
    std::string_view needed_by;
    std::string_view replication_setting;
};

InternalTopic group_topic(const settings::BrokerSettings& settings) {
    return {
        {.name = std::string(kafka::kGroupTopic),
         .partitions = settings.groups.offsets_topic_partitions,
         .replication_factor = static_cast<std::int16_t>(settings.offsets_topic_replication_factor),
         .configs = {{"cleanup.policy", "compact"},
                     {"compression.type", "producer"},
                     {"segment.bytes", std::to_string(settings.offsets_topic_segment_bytes)}}},
        "consumer groups",
        "offsets.topic.replication.factor"};
}

InternalTopic transaction_topic(const settings::BrokerSettings& settings) {
    return {
        {.name = std::string(kafka::kTransactionTopic),
         .partitions = settings.transaction_topic_partitions,
         .replication_factor = settings.transaction_topic_replication_factor,
         .configs = {{"cleanup.policy", "compact"},
                     {"compression.type", "uncompressed"},
                     {"min.insync.replicas",
                      std::to_string(settings.transaction_topic_in_sync_min)},
                     {"segment.bytes", std::to_string(settings.transaction_topic_segment_bytes)},
                     {"unclean.leader.election.enable", "false"}}},
        "transactions",
        "transaction.state.log.replication.factor"};
}

// Unless they are set, the replicas of this topic follow those of the other internal topics, so that
// a small cluster needs no further setting for queues.
InternalTopic share_topic(const settings::BrokerConfig& config) {
    const settings::BrokerSettings& settings = config.values();
    constexpr std::string_view kFactor = "share.coordinator.state.topic.replication.factor";
    const std::int32_t factor = config.in_force().is_set(kFactor)
                                    ? settings.share_topic_replication_factor
                                    : settings.offsets_topic_replication_factor;
    const std::int32_t in_sync_min =
        config.in_force().is_set("share.coordinator.state.topic.min.isr")
            ? settings.share_topic_in_sync_min
            : std::min(settings.transaction_topic_in_sync_min, factor);
    return {{.name = std::string(kafka::kShareTopic),
             .partitions = settings.share_topic_partitions,
             .replication_factor = static_cast<std::int16_t>(factor),
             .configs = {{"cleanup.policy", "delete"},
                         {"compression.type", "producer"},
                         {"min.insync.replicas", std::to_string(in_sync_min)},
                         // Only the coordinator knows which records it still needs.
                         {"retention.bytes", "-1"},
                         {"retention.ms", "-1"},
                         {"segment.bytes", std::to_string(settings.share_topic_segment_bytes)}}},
            "share groups",
            kFactor};
}

// While the topic cannot be created, clients are only told to try again. So the log says why.
void report_refusal(Services& services, const InternalTopic& topic,
                    const std::vector<TopicOutcome>& outcomes) {
    const auto refused = std::ranges::find_if(outcomes, [](const TopicOutcome& outcome) {
        return outcome.error != ErrorCode::none && outcome.error != ErrorCode::topic_already_exists;
    });
    if (refused == outcomes.end() ||
        (services.backups != nullptr && services.backups->is_closed())) {
        return;
    }
    const Instant now = services.loop.now();
    const auto [last, is_first] = services.internal_topic_refused_at.emplace(topic.spec.name, now);
    if (!is_first && now < last->second + kRefusalPause) {
        return;
    }
    last->second = now;
    log_error(
        "broker",
        "{} do not work: {} cannot be created: {} Start more brokers, or lower {}, which is {}",
        topic.needed_by, topic.spec.name, refused->message, topic.replication_setting,
        topic.spec.replication_factor);
}

void create_internal_topic(Services& services, const InternalTopic& topic) {
    services.cluster.create_topics({topic.spec}, {.timeout_ms = 0, .automatic = true},
                                   [&services, topic](const std::vector<TopicOutcome>& outcomes) {
                                       report_refusal(services, topic, outcomes);
                                   });
}

ErrorCode authorize(const Access& access, std::int16_t version, std::int8_t type,
                    const std::string& key) {
    if (type == kGroup && !access.may(AclOperation::describe, ResourceType::group, key)) {
        return ErrorCode::group_authorization_failed;
    }
    if (type == kTransaction &&
        !access.may(AclOperation::describe, ResourceType::transactional_id, key)) {
        return ErrorCode::transactional_id_authorization_failed;
    }
    if (type == kShare && version >= kShareFrom &&
        !access.may_on_cluster(AclOperation::cluster_action)) {
        return ErrorCode::cluster_authorization_failed;
    }
    return ErrorCode::none;
}

Answer locate_coordinator(Services& services, const Call<FindCoordinatorRequest>& call,
                          std::int8_t type, const std::string& key) {
    if (const ErrorCode error = authorize(Access(services, call), call.version(), type, key);
        error != ErrorCode::none) {
        return unavailable(key, error, std::string(message_of(error)));
    }
    const bool is_share = type == kShare && call.version() >= kShareFrom;
    if (!is_share && type != kGroup && type != kTransaction) {
        return unavailable(key, ErrorCode::invalid_request, "this version has no such key type");
    }
    if (is_share && !services.features.has(kafka::Feature::share)) {
        return unavailable(key, ErrorCode::coordinator_not_available, "share.version is 0");
    }
    const auto share_key = is_share ? share_state::Key::parse(key) : std::nullopt;
    if (is_share && !share_key) {
        return unavailable(key, ErrorCode::invalid_request,
                           "the key is not groupId:topicId:partition");
    }
    if (services.metadata.all_brokers().empty()) {
        return unavailable(key, ErrorCode::coordinator_not_available,
                           "this broker has not heard from the controller yet");
    }
    constexpr std::array kTopics{kafka::kGroupTopic, kafka::kTransactionTopic, kafka::kShareTopic};
    const std::string_view topic = kTopics.at(static_cast<std::size_t>(type));
    const bool is_group = type == kGroup;
    if (services.metadata.topic(topic) == nullptr) {
        const settings::BrokerSettings& settings = services.config.values();
        create_internal_topic(services, is_share   ? share_topic(services.config)
                                        : is_group ? group_topic(settings)
                                                   : transaction_topic(settings));
        return unavailable(key, ErrorCode::coordinator_not_available,
                           fmt::format("{} is being created", topic));
    }
    const std::int32_t partition = is_share ? services.share.coordinator().partition_of(*share_key)
                                   : is_group ? services.groups.core().partition_of(key)
                                              : services.transactions.core().partition_of(key);
    const controller::CachedPartition* known = services.metadata.partition(topic, partition);
    const auto broker =
        known == nullptr ? std::nullopt : services.metadata.broker(known->leader, call.listener());
    if (!broker) {
        return unavailable(key, ErrorCode::coordinator_not_available,
                           "the partition of the key has no leader");
    }
    return {.key = key,
            .node_id = broker->id,
            .host = broker->host,
            .port = broker->port,
            .error_code = 0,
            .error_message = std::nullopt};
}

}  // namespace

void create_group_topic(Services& services) {
    create_internal_topic(services, group_topic(services.config.values()));
}

void create_share_topic(Services& services) {
    if (services.features.has(kafka::Feature::share)) {
        create_internal_topic(services, share_topic(services.config));
    }
}

void handle_find_coordinator(Services& services, FindCoordinatorRequest request,
                             Call<FindCoordinatorRequest> call) {
    kafka::FindCoordinatorResponse response;
    if (call.version() >= 4) {
        for (const std::string& key : request.coordinator_keys) {
            response.coordinators.push_back(
                locate_coordinator(services, call, request.key_type, key));
        }
    } else {
        const Answer answer = locate_coordinator(services, call, request.key_type, request.key);
        response.error_code = answer.error_code;
        response.error_message = answer.error_message;
        response.node_id = answer.node_id;
        response.host = answer.host;
        response.port = answer.port;
    }
    call.respond(response);
}

}  // namespace millrace::broker::api
