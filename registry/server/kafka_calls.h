// How long the registry waits for Kafka, and how it words Kafka's refusals.
#pragma once

#include <string_view>

#include "lib/kafka/admin/call.h"

namespace millrace::registry {

namespace admin = kafka::admin;
using admin::ask;

// The client of a server, whose own callers wait: it gives up sooner than that of a tool.
kafka::ClusterClientOptions brisk(kafka::ClusterClientOptions options);

// Turns an error code into a message that begins with `action`.
Status check_code(kafka::ErrorCode code, std::string_view action);

}  // namespace millrace::registry
