// What accidents add to the world of one cluster: every removal is checked, and in the end the
// victim leads, is read, and has to be whole again.
#pragma once

#include <memory>

#include "tests/sim/scenarios/storage_scenarios.h"

namespace millrace::sim {

// In a world without accidents, the result leaves the run as it is.
std::unique_ptr<StorageScenario> make_aftermath(StorageScenario::Stage stage);

}  // namespace millrace::sim
