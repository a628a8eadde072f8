// The answers about the cluster, its brokers and its topics, made from the sampled state. Pure.
#pragma once

#include <vector>

#include "console/call.h"
#include "console/cluster_state.h"
#include "console/verdict.h"

namespace millrace::console {

void show_overview(Call& call, const ClusterState& state, const std::vector<Problem>& problems);
void show_brokers(Call& call, const ClusterState& state);
void show_broker(Call& call, const ClusterState& state);
void show_partitions(Call& call, const ClusterState& state);
void show_topics(Call& call, const ClusterState& state);
void show_topic(Call& call, const ClusterState& state);

}  // namespace millrace::console
