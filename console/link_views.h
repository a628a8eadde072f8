// The answers about cluster links, made from the sampled state. Pure.
#pragma once

#include "console/call.h"
#include "console/cluster_state.h"

namespace millrace::console {

// Says nothing about a cluster that is not known to have links.
void warn_of_links(Call& call, const ClusterState& state);

void show_links(Call& call, const ClusterState& state);
// One link, with a page of its topics.
void show_link(Call& call, const ClusterState& state);
// The partitions of one link that have a problem, with the stopped ones first.
void show_link_partitions(Call& call, const ClusterState& state);

}  // namespace millrace::console
