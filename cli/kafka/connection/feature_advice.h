// Tells the user what to do when a cluster does not offer a protocol of Kafka 4.
#pragma once

#include <optional>
#include <string>

#include "cli/frame/event_runner.h"
#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/features.h"

namespace millrace::cli {

// Returns nothing if the broker, which is at `address`, has the feature switched on.
std::optional<std::string> feature_advice(const kafka::ApiVersionsResponse& versions,
                                          kafka::Feature feature, const std::string& address);

// Asks a broker first. Also returns nothing if no broker answers.
std::optional<std::string> feature_advice(EventRunner& runner, kafka::ClusterClient& cluster,
                                          kafka::Feature feature);

}  // namespace millrace::cli
