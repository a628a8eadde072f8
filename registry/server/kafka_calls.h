// How long the registry waits for Kafka, and how it words Kafka's refusals.
#pragma once

#include <string_view>

#include "lib/kafka/admin/call.h"

namespace millrace::registry {

namespace admin = kafka::admin;
using admin::ask;

inline constexpr std::int32_t kFetchBytes = 1 << 20;

// The client of a server, whose own callers wait: it gives up sooner than that of a tool.
kafka::ClusterClientOptions brisk(kafka::ClusterClientOptions options);

// Fresh metadata, or nothing if the topic does not exist.
using FoundTopic = std::optional<kafka::ClusterView::Topic>;
jobs::Job<FoundTopic> find_topic(kafka::ClusterClient& cluster, std::string name);

// Turns an error code into a message that begins with `action`.
Status check_code(kafka::ErrorCode code, std::string_view action);

}  // namespace millrace::registry
