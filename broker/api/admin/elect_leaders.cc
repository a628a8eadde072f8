#include <map>

#include "broker/api/call/handlers.h"

namespace millrace::broker::api {
namespace {

using controller::ElectionKind;
using controller::PartitionOutcome;
using kafka::ElectLeadersRequest;
using kafka::ElectLeadersResponse;

using Partitions = std::set<kafka::TopicPartition>;

Partitions asked_partitions(const Services& services, const ElectLeadersRequest& request) {
    Partitions partitions;
    if (request.topic_partitions) {
        for (const auto& topic : *request.topic_partitions) {
            for (const std::int32_t index : topic.partitions) {
                partitions.insert({topic.topic, kafka::PartitionId(index)});
            }
        }
        return partitions;
    }
    for (const auto& [name, topic] : services.metadata.topics()) {
        for (const auto& [index, partition] : topic.partitions) {
            partitions.insert({name, kafka::PartitionId(index)});
        }
    }
    return partitions;
}

ElectLeadersResponse election_response(const std::vector<PartitionOutcome>& outcomes,
                                       bool asked_for_all) {
    std::map<std::string, ElectLeadersResponse::Topic> topics;
    for (const PartitionOutcome& outcome : outcomes) {
        // Who asks for all partitions hears of those only that have no leader to be content with.
        if (asked_for_all && outcome.error == ErrorCode::election_not_needed) {
            continue;
        }
        ElectLeadersResponse::Topic& topic = topics[outcome.partition.topic];
        topic.topic = outcome.partition.topic;
        topic.partition_result.push_back(
            {outcome.partition.partition.value(), wire_code(outcome.error),
             outcome.message.empty() ? std::nullopt : std::optional(outcome.message)});
    }
    ElectLeadersResponse response;
    for (auto& [name, topic] : topics) {
        response.replica_election_results.push_back(std::move(topic));
    }
    return response;
}

}  // namespace

void handle_elect_leaders(Services& services, ElectLeadersRequest request,
                          Call<ElectLeadersRequest> call) {
    constexpr std::int8_t kPreferred = 0;
    constexpr std::int8_t kUnclean = 1;
    const std::int8_t type = call.version() == 0 ? kPreferred : request.election_type;
    if (type != kPreferred && type != kUnclean) {
        call.refuse({Errc::invalid_argument, "ElectLeaders with an unknown type of election"});
        return;
    }
    services.cluster.elect_leaders(
        type == kUnclean ? ElectionKind::unclean : ElectionKind::preferred,
        asked_partitions(services, request), request.timeout_ms,
        [call,
         asked_for_all = !request.topic_partitions](const std::vector<PartitionOutcome>& outcomes) {
            call.respond(election_response(outcomes, asked_for_all));
        },
        call.asker());
}

}  // namespace millrace::broker::api
