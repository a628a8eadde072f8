// How the Kafka tools reach a cluster.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/frame/event_runner.h"
#include "cli/kafka/connection/client_properties.h"
#include "lib/base/result.h"
#include "lib/kafka/client/cluster_client.h"

namespace millrace::cli {

// The timestamps that ask ListOffsets for the end and for the start of a partition.
constexpr std::int64_t kLatestTimestamp = -1;
constexpr std::int64_t kEarliestTimestamp = -2;

// "host:port,host:port". Errors: invalid_argument.
Result<std::vector<runtime::Endpoint>> parse_bootstrap(std::string_view text);

// Times, client id and security of the properties; the stores of TLS are read. Errors: those of tls::Context::load.
Result<kafka::ClusterClientOptions> cluster_options(const Config& properties);

// The metadata of the topics, of all when names is empty. Errors of single topics stand in the answer.
Result<kafka::MetadataResponse> fetch_metadata(EventRunner& runner, kafka::ClusterClient& cluster,
                                               const std::vector<std::string>& names);

// The message of a response, or the sentence that belongs to the code.
std::string error_text(std::int16_t code, const std::optional<std::string>& message);

}  // namespace millrace::cli
