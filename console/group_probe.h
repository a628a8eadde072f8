// Reads the groups that one broker coordinates into the state: their members and their offsets.
#pragma once

#include <functional>

#include "console/cluster_state.h"
#include "console/kafka_client.h"

namespace millrace::console {

// The link and the state outlive the requests.
void probe_groups(runtime::Loop& loop, KafkaClient& link, ClusterState& state, std::int32_t broker,
                  std::function<void()> done);

}  // namespace millrace::console
