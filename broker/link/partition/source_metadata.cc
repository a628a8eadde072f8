#include "broker/link/partition/source_metadata.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include "lib/kafka/client/metadata_request.h"

namespace millrace::broker::mirror {

std::int32_t SourceMetadata::Topic::highest_epoch() const {
    std::int32_t highest = 0;
    for (const Partition& partition : partitions | std::views::values) {
        highest = std::max(highest, partition.epoch);
    }
    return highest;
}

SourceMetadata SourceMetadata::of(const kafka::MetadataResponse& response) {
    SourceMetadata metadata{.cluster_id = response.cluster_id.value_or("")};
    for (const auto& broker : response.brokers) {
        metadata.brokers[broker.node_id] = {broker.host, static_cast<std::uint16_t>(broker.port)};
    }
    for (const auto& told : response.topics) {
        Topic& topic = metadata.topics[told.name.value_or("")] = {
            kafka::error_from_wire(told.error_code), told.topic_id, told.is_internal};
        // A partition that is being reassigned has more replicas for a while.
        topic.replicas = told.partitions.empty() ? 0 : SIZE_MAX;
        for (const auto& partition : told.partitions) {
            topic.partitions[partition.partition_index] = {partition.leader_id,
                                                           partition.leader_epoch};
            topic.replicas = std::min(topic.replicas, partition.replica_nodes.size());
        }
    }
    return metadata;
}

const SourceMetadata::Topic* SourceMetadata::topic(std::string_view name,
                                                   const kafka::Uuid& id) const {
    const auto found = topics.find(name);
    const bool is_same = found != topics.end() && found->second.error == kafka::ErrorCode::none &&
                         (id.is_zero() || found->second.id == id);
    return is_same ? &found->second : nullptr;
}

SourceLeader SourceMetadata::leader_of(const kafka::TopicPartition& partition,
                                       const kafka::Uuid& topic_id) const {
    const auto named = topics.find(partition.topic);
    if (named == topics.end()) {
        return {.problem = "the source has not been asked for the topic yet"};
    }
    const Topic& topic = named->second;
    if (topic.error == kafka::ErrorCode::unknown_topic_or_partition) {
        return {.stop = StopCause::topic_deleted};
    }
    if (topic.error == kafka::ErrorCode::topic_authorization_failed) {
        return {.problem =
                    "the source refuses to describe the topic; give the link's user Read on it"};
    }
    if (topic.error != kafka::ErrorCode::none) {
        return {.problem = fmt::format("the source answers {}", name_of(topic.error))};
    }
    if (!topic_id.is_zero() && topic.id != topic_id) {
        return {.stop = StopCause::topic_replaced};
    }
    const auto found = topic.partitions.find(partition.partition.value());
    const auto broker = brokers.find(found == topic.partitions.end() ? -1 : found->second.leader);
    if (broker == brokers.end()) {
        return {.problem = "the partition has no leader at the source"};
    }
    return {broker->second, broker->first, found->second.epoch};
}

SourceClient::SourceClient(const runtime::Runtime& runtime,
                           std::vector<runtime::Endpoint> bootstrap,
                           const kafka::ClientOptions& options)
    : x_client(runtime.loop, runtime.network, std::move(bootstrap),
               {.connection = options, .call_timeout = options.request_timeout}) {}

void SourceClient::ask_metadata(std::optional<std::vector<std::string>> topics,
                                const std::function<void(const Result<SourceMetadata>&)>& then) {
    kafka::MetadataRequest request = kafka::metadata_request(std::move(topics));
    const auto take = [this, then](const Result<kafka::MetadataResponse>& response) {
        if (!response || response->brokers.empty()) {
            then(response ? fail(Errc::busy, "the source's broker knows no brokers yet")
                          : fail(response.error()));
            return;
        }
        const SourceMetadata metadata = SourceMetadata::of(*response);
        const auto ids = metadata.brokers | std::views::keys;
        x_brokers.assign(ids.begin(), ids.end());
        // Calls go to the addresses in the client's own view.
        if (std::ranges::any_of(metadata.brokers, [this](const auto& broker) {
                const auto known = x_client.view().endpoint(kafka::BrokerId(broker.first));
                return known && *known != broker.second;
            })) {
            x_client.refresh(std::vector<std::string>(), [](const auto&) {});
        }
        then(metadata);
    };
    if (x_brokers.empty()) {
        x_client.call(kafka::AnyBroker{}, std::move(request), take,
                      {.versions = kafka::kWithoutCreation, .retries_most = kRetriesMax});
        return;
    }
    const kafka::BrokerId next(x_brokers[x_turn++ % x_brokers.size()]);
    x_client.call(next, request,
                  [this, next, request, take](const Result<kafka::MetadataResponse>& response) {
                      if (response && !response->brokers.empty()) {
                          x_informed = next;
                          take(response);
                      } else {
                          x_informed = kafka::AnyBroker{};
                          x_client.call(
                              kafka::AnyBroker{}, request, take,
                              {.versions = kafka::kWithoutCreation, .retries_most = kRetriesMax});
                      }
                  },
                  {.versions = kafka::kWithoutCreation, .retries_most = 0});
}

}  // namespace millrace::broker::mirror
