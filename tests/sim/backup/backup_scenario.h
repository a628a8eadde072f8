// One run of a seed in the world of a cluster with a backup, and of those that it is restored into.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/scenario.h"

namespace millrace::sim::backup {

inline constexpr const char* kAccidentScenario = "accidents";

std::vector<std::string> scenario_names();

// options.backup is one of those names.
Outcome run_backups(const ScenarioOptions& options);

}  // namespace millrace::sim::backup
