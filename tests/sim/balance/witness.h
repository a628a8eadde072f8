// Simple placements that prove how even a cluster can be. They share no code with the planner.
#pragma once

#include "tests/sim/balance/cluster.h"

namespace millrace::rebalance::weeks {

// The rates of the busiest brokers, as multiples of the means. A mean below mean_min counts as
// that much, with the same excess.
Rates busiest(const Cluster& cluster, double mean_min = 0);
// The fill of the fullest disk, as a multiple of the mean.
double fullest(const Cluster& cluster);

// Whether other leaders bring the bytes out of every broker within 10 % of the mean.
bool can_leaders_mend(Cluster cluster);
// Whether other replicas and leaders do that for both rates, within the racks and the disks' marks.
bool can_be_even(Cluster cluster);

}  // namespace millrace::rebalance::weeks
