// The servers under test as programs of a simulated machine.
#pragma once

#include "coordinator/database/options.h"
#include "lib/base/config.h"
#include "tests/sim/checks/journal_checks.h"
#include "tests/sim/ensemble_checks.h"
#include "tests/sim/replica_checks.h"
#include "tests/sim/world.h"

namespace millrace::sim {

inline constexpr std::uint16_t kZkPort = 2181;
inline constexpr std::uint16_t kKafkaPort = 9092;

// Small limits drawn from the world, so that rolling, snapshots and purging happen within a run.
coordinator::server::ServerOptions draw_coordinator_options(Random& random);
MakeProgram coordinator_program(coordinator::server::ServerOptions options);
// The servers of an ensemble, by the names of their machines. Some are observers.
std::map<std::string, coordinator::server::ServerOptions> draw_ensemble(Random& random);
MakeProgram member_program(coordinator::server::ServerOptions options, std::string name,
                           EnsembleChecks& checks);

// What the brokers of a world have in common; each still needs its own id and address. coordinators: a connect string.
// replicas: of each internal topic.
ConfigSource draw_broker_settings(Random& random, const std::string& coordinators, int replicas);
void replace_settings(ConfigSource& settings, const std::map<std::string, std::string>& own);
// Switches all features on, with short times for the groups of the new protocols.
void add_feature_settings(ConfigSource& settings, Random& random, int replicas);
// name: that of the broker's machine. Each start draws other settings for the journal.
// first_epoch: that of new transactional producer ids.
MakeProgram broker_program(ConfigSource settings, std::int32_t id, std::string name,
                           ReplicaChecks& replicas, JournalChecks& journals, Situations& situations,
                           std::int16_t first_epoch);
// A broker may end when it finds no coordinators, or another session under its id, for too long.
bool broker_may_end(const std::string& why);

}  // namespace millrace::sim
