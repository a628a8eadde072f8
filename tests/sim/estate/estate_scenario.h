// One run of a seed in the world with links, tiering, backups, queues and transactions.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/scenario.h"

namespace millrace::sim::estate {

std::vector<std::string> scenario_names();
// Those of disks and those of a bucket.
std::vector<std::string> possible_accidents();
// The steps, orders, stopped states and accidents that a long series has to reach.
std::vector<std::string> mark_names();
// options.estate is one of the names of scenarios.
Outcome run_estate(const ScenarioOptions& options);

}  // namespace millrace::sim::estate
