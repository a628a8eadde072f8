// What a rebalance reads from a cluster and asks of it, over the Kafka protocol (2.4 or later, KIP-455). The client outlives the calls.
#pragma once

#include <functional>

#include "lib/base/result.h"
#include "lib/rebalance/upkeep.h"

namespace millrace::kafka {
class ClusterClient;
}

namespace millrace::rebalance {

// Reassignments and metadata from the controller, log sizes from every broker. Errors: those of the client; conflict when a broker
// refuses, or the metadata is incomplete.
void observe(kafka::ClusterClient& client, std::function<void(Result<Snapshot>)> then,
             bool with_directories = false);

// Adds the load that the brokers have measured, with one request to each. If one of them does not
// tell it, the snapshot only gains a load_problem.
void observe_load(kafka::ClusterClient& client, Snapshot snapshot,
                  std::function<void(Snapshot)> then);

// The same, but falls back to an estimate (traffic.h), which takes many requests. When brokers do
// not answer those either, the snapshot comes back without traffic.
void observe_traffic(kafka::ClusterClient& client, Snapshot snapshot, WallTime now,
                     std::function<void(Snapshot)> then);

// Stops at the first failure; all changes may be repeated. Without changes, then runs before the call returns. Errors: those of the
// client; conflict when a broker refuses.
void apply(kafka::ClusterClient& client, const Changes& changes, std::function<void(Status)> then);

// The log directories of one broker (KIP-113). Errors: as for observe.
void observe_directories(kafka::ClusterClient& client, std::int32_t broker,
                         std::function<void(Result<Directories>)> then);

}  // namespace millrace::rebalance
