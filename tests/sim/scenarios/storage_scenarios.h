// Scenarios for the storage of brokers. Each adds its settings, faults and checks to an ordinary
// run with one coordinator and three brokers, and has the removal checks watch the disks.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "lib/base/config.h"
#include "tests/sim/checks/removal_checks.h"
#include "tests/sim/replica_checks.h"

namespace millrace::sim {

inline constexpr std::array kStorageBrokers{"broker-1", "broker-2", "broker-3"};

// The functions are called in this order. This base class leaves a run as it is and draws nothing.
class StorageScenario {
 public:
    // All of it outlives the scenario.
    struct Stage {
        World& world;
        KafkaWorkload& kafka;
        ReplicaChecks& replicas;
        RemovalChecks& removals;
    };

    virtual ~StorageScenario() = default;

    // replicas: what the command line asks for, or -1.
    virtual void choose_workload(int /*replicas*/) {}
    virtual void configure(ConfigSource& /*settings*/, MachineOptions& /*broker*/) {}
    // Before the first start of each server.
    virtual void prepare_disk(const std::string& /*server*/) {}
    virtual bool allows_reassignment() const { return true; }
    // False when brokers may forget a producer together with its records.
    virtual bool keeps_producer_state() const { return true; }
    // False when the coordinator may lose what it has acknowledged, so that it gets no clients.
    virtual bool keeps_znodes() const { return true; }
    // Plans what happens from now until the faults end.
    virtual void plan(Duration /*fault_time*/) {}
    // The faults end. Servers that are down are started afterwards.
    virtual void heal() {}
    // All servers have been started. The clients have to make progress afterwards.
    virtual void when_healed() {}
    // No client has written anything for more than 20 s. The final state is read afterwards.
    virtual void when_quiet() {}
    // The ordinary checks are done and their clients are down.
    virtual void finish() {}
};

std::vector<std::string> storage_scenario_names();
// An empty name gives the base class.
std::unique_ptr<StorageScenario> make_storage_scenario(const std::string& name,
                                                       StorageScenario::Stage stage);

}  // namespace millrace::sim
