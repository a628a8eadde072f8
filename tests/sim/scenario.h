// One run of a seed: a coordinator or an ensemble of them, brokers and their clients, faults for a while, then quiet, progress and
// the checks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/scenarios/situations.h"

namespace millrace::sim {

struct ScenarioOptions {
    std::uint64_t seed = 1;
    bool lying_disks = false;      // syncs make nothing durable: the checks must notice
    bool ensemble = false;         // several coordinators
    bool transactions = false;     // the clients of the brokers write in transactions
    bool transactions_v2 = false;  // mostly with version 2 of the protocol, and late requests
    bool late_requests = false;    // also with the old protocol: the checks must notice
    bool consumer_groups = false;  // the members use the consumer protocol
    bool queues = false;           // a share group consumes the records
    bool features = false;         // the feature levels are raised and lowered
    int brokers = -1;              // -1: drawn; none with an ensemble
    int replicas = -1;             // of each partition; -1: drawn
    std::string storage = {};      // the name of a storage scenario; empty: none
    std::string link = {};         // the name of a scenario with two clusters; empty: none
    std::string tier = {};         // the name of a scenario with a bucket; empty: none
    std::string backup = {};       // the name of a scenario with restores; empty: none
    std::string estate = {};       // the name of a scenario with all features; empty: none
    std::string situation = {};    // the name of a situation to provoke; empty: none
    int registry_failovers = 0;    // of the writer of a schema registry; 0: no registry
    bool verbose = false;
    std::vector<std::string> accidents = {};  // the names of those to draw from
};

struct Outcome {
    std::vector<std::string> violations;
    std::uint64_t trace_hash = 0;
    std::uint64_t events = 0;
    std::size_t coordinators = 0;
    std::size_t brokers = 0;
    std::size_t leaders = 0;    // of the ensemble, one after the other
    std::size_t elections = 0;  // of leaders of partitions
    std::size_t writes_acknowledged = 0;
    std::size_t records_acknowledged = 0;
    std::size_t records_consumed = 0;
    std::size_t commits_acknowledged = 0;
    std::size_t transactions_committed = 0;
    std::string details;  // what only some worlds count
    std::size_t topics_made = 0;
    std::size_t watch_events = 0;
    std::size_t sessions_expired = 0;
    std::size_t reconfigurations = 0;
    std::size_t removals = 0;  // acknowledged batches that were unlinked or cut, and checked
    std::size_t faults = 0;
    std::size_t power_losses = 0;  // of servers that ran
    std::size_t replays = 0;       // of journals with records that a segment lacked
    SituationCounts situations;
    double virtual_seconds = 0;
};

Outcome run_scenario(const ScenarioOptions& options);

}  // namespace millrace::sim
