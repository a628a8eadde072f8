// Accidents at the source. Each must stop a partition, whose copy stays whole through further faults
// until the remedy is ordered. The copy equals the source before and after each of these calls.
#pragma once

#include "tests/sim/link/linked_sites.h"

namespace millrace::sim::link {

// The source needs at least two brokers.
Status elect_unclean_leader(LinkedSites& sites);
Status create_topic_again(LinkedSites& sites);
Status delete_beyond_copy(LinkedSites& sites);
Status remove_unseen_tombstone(LinkedSites& sites);

}  // namespace millrace::sim::link
