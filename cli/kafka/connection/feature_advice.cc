#include "cli/kafka/connection/feature_advice.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/kafka/connection/kafka_connection.h"
#include "lib/kafka/admin/cluster.h"

namespace millrace::cli {

std::optional<std::string> feature_advice(const kafka::ApiVersionsResponse& versions,
                                          kafka::Feature feature, const std::string& address) {
    const kafka::FeatureInfo& info = kafka::info_of(feature);
    const auto is_raised = [&info](const auto& row) {
        return row.name == info.name && row.max_version_level >= info.protocol_level;
    };
    const auto is_supported = [&info](const auto& row) {
        return row.name == info.name && row.max_version >= info.protocol_level;
    };
    if (std::ranges::any_of(versions.finalized_features, is_raised)) {
        return std::nullopt;
    }
    const std::string_view what = feature == kafka::Feature::share   ? "share groups"
                                  : feature == kafka::Feature::group ? "the consumer group protocol"
                                                                     : "version 2 of transactions";
    const std::string command =
        fmt::format("kafka-features.sh --bootstrap-server {} upgrade --feature {}={}", address,
                    info.name, info.protocol_level);
    if (std::ranges::any_of(versions.supported_features, is_supported)) {
        return fmt::format("The cluster has not switched on {}. To do so, run: {}", what, command);
    }
    return fmt::format(
        "The brokers do not support {}; Apache Kafka 3.9 and earlier releases of Millrace do not. "
        "Upgrade every broker to this release of Millrace, and then run: {}",
        what, command);
}

std::optional<std::string> feature_advice(EventRunner& runner, kafka::ClusterClient& cluster,
                                          kafka::Feature feature) {
    const auto refreshed = runner.await<Status>(
        [&cluster](auto then) { cluster.refresh(std::vector<std::string>{}, std::move(then)); });
    if (!refreshed || cluster.view().brokers().empty()) {
        return std::nullopt;
    }
    const auto [broker, address] = *cluster.view().brokers().begin();
    const auto versions = await_call(runner, cluster, admin::api_versions(broker));
    return versions ? feature_advice(*versions, feature, address.to_string()) : std::nullopt;
}

}  // namespace millrace::cli
