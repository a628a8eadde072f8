// The coordinator's disk goes back to a snapshot again and again while the clients work, and nobody
// tells the brokers. All ordinary checks of records, transactions, groups and epochs must hold.
#pragma once

#include <memory>

#include "tests/sim/scenarios/storage_scenarios.h"

namespace millrace::sim {

std::unique_ptr<StorageScenario> make_rollback_scenario(StorageScenario::Stage stage);

// A copy of the coordinator's data, as a snapshot of its volume has it.
SimDisk::InodePtr back_up_coordinator(World& world);
// Cuts the power of the coordinator, and puts a copy of the backup in place of its data.
void restore_coordinator(World& world, const SimDisk::Inode& backup);

}  // namespace millrace::sim
