// A follower that begins from the bucket drops its log and takes its leader's start, as in Kafka.
// That start is lower if the follower raised its own as a deposed leader. An empty mirror whose
// start lies inside the first batch that it copies begins with that whole batch. This class reports
// every other fall of a log start on a running broker, if the log is a mirror or has a bucket.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/replica/replica_set.h"
#include "tests/sim/world.h"

namespace millrace::sim {

class TieredStarts {
 public:
    // The world outlives it.
    explicit TieredStarts(World& world) : x_world(world) {}

    // A process of the broker starts, and a crash may have lowered its log starts.
    void forget(const std::string& machine) { x_replicas.erase(machine); }
    // Called after every turn of the broker. The starts of the topics in `rewinding` may fall.
    void look(const std::string& machine, broker::replica::ReplicaSet& held,
              const std::set<std::string>& rewinding);
    // How many falls of this replica's start it has judged.
    int falls(const std::string& machine, const broker::replica::Partition& partition) const;

 private:
    using Key = std::pair<kafka::Uuid, std::int32_t>;  // topic id and partition
    struct Replica {
        std::int32_t leader_epoch = 0;
        std::int64_t start = 0;
        std::int64_t high_watermark = 0;
        std::int64_t end = 0;
        std::int32_t start_epoch =
            -1;  // the leader epoch in which the start last changed, if known
    };

    bool has_begun_inside_batch(const std::string& machine, const Key& key, const Replica& before,
                                broker::replica::Partition& partition) const;
    // Whether the leader of this epoch has had a start as low as that of the replica.
    bool had_leader_start(const Key& key, const broker::replica::Partition& partition) const;
    // Says what is wrong with the fall of the start, or nothing.
    std::string_view fault_of_fall(const Key& key, const Replica& before,
                                   const broker::replica::Partition& partition) const;

    World& x_world;
    std::map<std::string, std::map<Key, Replica>> x_replicas;              // by machine
    std::map<std::pair<Key, std::int32_t>, std::int64_t> x_lowest_starts;  // of each epoch's leader
    std::map<std::pair<Key, std::string>, int> x_falls;                    // by machine
};

}  // namespace millrace::sim
