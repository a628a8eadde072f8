// One run of a seed in the world of two clusters and a link between them.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/scenario.h"

namespace millrace::sim::link {

std::vector<std::string> scenario_names();
// options.link is one of those names.
Outcome run_linked_sites(const ScenarioOptions& options);

}  // namespace millrace::sim::link
