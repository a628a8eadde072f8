// The load that the brokers have measured, by broker and by partition. Pure.
#pragma once

#include "console/call.h"
#include "console/cluster_state.h"

namespace millrace::console {

// Both show the recent means, or those of the whole window if there is a parameter `whole`.
void show_load(Call& call, const ClusterState& state);
void show_hot_partitions(Call& call, const ClusterState& state);

}  // namespace millrace::console
