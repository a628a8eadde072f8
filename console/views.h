// The answers that come from the sampled state alone. Pure.
#pragma once

#include <vector>

#include "console/call.h"
#include "console/cluster_state.h"

namespace millrace::console {

void show_overview(Call& call, const ClusterState& state, const std::vector<Problem>& problems);
void show_brokers(Call& call, const ClusterState& state);
void show_broker(Call& call, const ClusterState& state);
void show_partitions(Call& call, const ClusterState& state);
void show_topics(Call& call, const ClusterState& state);
void show_topic(Call& call, const ClusterState& state);
void show_groups(Call& call, const ClusterState& state);
void show_group(Call& call, const ClusterState& state);
void show_members(Call& call, const ClusterState& state);

}  // namespace millrace::console
