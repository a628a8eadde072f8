// What must hold of a running broker at every moment, looked at again and again while it runs.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "broker/replica/partition.h"
#include "broker/server/node.h"
#include "tests/sim/replica_checks.h"

namespace millrace::sim {

class BrokerChecks {
 public:
    // The node outlives the checks; both belong to one life of the broker.
    explicit BrokerChecks(broker::server::Node& node) : x_node(node) {}

    // Both end the process with a message when something does not hold: of the cores after each turn of the loop, and of what has
    // happened since the last look. The offsets of the topics that `replicas` names as rewinding may fall.
    void check_cores() const;
    void look(const std::string& machine, const ReplicaChecks& replicas);

 private:
    struct Seen {
        broker::replica::Leadership leadership;
        std::int64_t log_start_offset = 0;
        std::int64_t high_watermark = 0;
        std::int64_t log_end_offset = 0;
        int judged_falls = 0;  // of the log start, by TieredStarts
    };
    void compare(const broker::replica::Partition& partition, const Seen& before, const Seen& now,
                 bool may_rewind) const;

    broker::server::Node& x_node;
    std::int32_t x_controller_epoch = 0;
    std::int64_t x_features_epoch = -1;
    kafka::FeatureLevels x_levels;
    // By topic id and partition: a topic that is made again begins anew.
    std::map<std::pair<std::string, std::int32_t>, Seen> x_seen;
};

}  // namespace millrace::sim
