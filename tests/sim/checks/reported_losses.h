// No record of a cluster disappears without an event that names its partition and the reason.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "broker/server/node.h"
#include "tests/sim/world.h"

namespace millrace::sim {

class ReportedLosses {
 public:
    explicit ReportedLosses(World& world) : x_world(world) {}

    // A life of the broker begins.
    void forget(const std::string& machine) { x_brokers.erase(machine); }
    // Called after every turn of a broker that has its replicas.
    void look(const std::string& machine, broker::server::Node& node);

 private:
    // Of a partition, over all its replicas.
    struct Bounds {
        std::int64_t start = 0;
        std::int64_t committed = 0;
        std::int32_t leader_epoch = -1;
        // The leader's log has ended here, below committed records. They may still come back.
        std::optional<std::int64_t> short_end;
    };
    struct Replica {
        Bounds* bounds = nullptr;
        kafka::Uuid topic_id;
        std::int64_t start = 0;
        std::int64_t end = 0;
        std::uint64_t turn = 0;  // in which it was last seen
    };
    // A truncation is reported in a later turn, which a pause of the process may delay.
    struct Truncation {
        Replica before;
        int turns_left = 500;
    };
    struct Broker {
        std::int64_t position = 0;  // of the last event that was read
        std::map<kafka::TopicPartition, Replica> replicas;
        std::map<kafka::TopicPartition, Truncation> truncations;  // without an event so far
    };

    // Returns the partitions for which the new events give a reason to remove records.
    std::set<kafka::TopicPartition> read_events(Broker& known, const broker::server::Node& node);
    void look_at_leader(const broker::replica::Partition& partition, Bounds& bounds);

    World& x_world;
    std::uint64_t x_turn = 0;
    std::map<std::string, Broker> x_brokers;
    std::map<kafka::TopicIdPartition, Bounds> x_bounds;
    std::map<kafka::TopicPartition, Instant> x_last_loss;
};

}  // namespace millrace::sim
