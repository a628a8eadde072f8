// The API versions of every broker, for kafka-broker-api-versions.sh and kafka-cluster.sh.
#pragma once

#include "cli/kafka/connection/admin_session.h"

namespace millrace::cli {

// The release of Kafka whose tool is imitated. It decides how a broker is named, and which APIs are
// listed as unsupported.
enum class ToolRelease { kafka_3, kafka_4 };

Status print_api_versions(AdminSession& session, ToolRelease release);

}  // namespace millrace::cli
