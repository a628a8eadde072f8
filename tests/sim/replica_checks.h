// What must hold between the brokers that hold the same partition: below the high watermark of any of them an offset has one value,
// now and later, and a leader epoch has one leader.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "broker/server/node.h"
#include "tests/sim/accidents/accidents.h"
#include "tests/sim/checks/removal_checks.h"
#include "tests/sim/checks/reported_losses.h"
#include "tests/sim/checks/tiered_starts.h"
#include "tests/sim/world.h"

namespace millrace::sim {

class ReplicaChecks {
 public:
    // The arguments outlive these checks. The workload is told the leaders, and the removal checks
    // are told what is committed.
    ReplicaChecks(World& world, KafkaWorkload& workload, RemovalChecks& removals)
        : x_world(world),
          x_workload(workload),
          x_removals(removals),
          x_tiered_starts(world),
          x_accidents(make_accidents(world)) {}

    // A life of the broker begins.
    void begins(const std::string& machine);
    // Looks at what has been committed since the last look.
    void look(const std::string& machine, broker::server::Node& node);
    // Called after every turn, so that the removal checks know a log start offset before clients do.
    void note_starts(const std::string& machine, broker::server::Node& node);
    // The observer is called then too.
    using Observer = std::function<void(const std::string& machine, broker::server::Node& node)>;
    void observe_turns(Observer observer) { x_observer = std::move(observer); }
    // How long the present process has been serving, which is when its periodic tasks began.
    Duration running_time(const std::string& machine) const;

    // The files of the machine are damaged on purpose: what was read once is not read again.
    void expect_damage(const std::string& machine) { x_damaged.insert(machine); }
    // Keys of the topic come again, so compaction changes its batches.
    void expect_compaction(const std::string& topic) { x_compacted.insert(topic); }
    // Committed records of the topic are cut on purpose, and their offsets are used again.
    void expect_rewind(const std::string& topic) { x_rewinding.insert(topic); }
    const std::set<std::string>& rewinding() const { return x_rewinding; }
    // All replicas agree again. What they have committed is learned anew.
    void end_rewinds();
    // The history of the cluster is set back, so leader epochs and offsets come again.
    void end() { x_has_ended = true; }

    // Those of this cluster, which have to know what its replicas hold.
    Accidents& accidents() const { return *x_accidents; }
    const World& world() const { return x_world; }
    const TieredStarts& tiered_starts() const { return x_tiered_starts; }
    std::size_t elections() const { return x_leaders.size(); }

 private:
    using Key = std::pair<std::string, std::int32_t>;  // topic id and partition
    struct Batch {
        std::int64_t last_offset = 0;
        std::uint32_t crc = 0;
        bool operator==(const Batch&) const = default;
    };

    void read(const std::string& machine, const Key& key, broker::replica::Partition& partition);
    void take(const Key& key, std::int64_t base_offset, const Batch& batch,
              const std::string& machine);

    World& x_world;
    KafkaWorkload& x_workload;
    RemovalChecks& x_removals;
    TieredStarts x_tiered_starts;
    ReportedLosses x_reported_losses{x_world};
    std::unique_ptr<Accidents> x_accidents;
    Observer x_observer;
    std::set<std::string> x_damaged;
    std::set<std::string> x_compacted;
    std::set<std::string> x_rewinding;
    std::map<std::string, Instant> x_running_since;
    bool x_has_ended = false;
    std::map<Key, std::map<std::int64_t, Batch>> x_committed;        // by base offset
    std::map<std::string, std::map<Key, std::int64_t>> x_seen;       // up to which offset
    std::map<std::pair<Key, std::int32_t>, std::int32_t> x_leaders;  // by leader epoch
};

}  // namespace millrace::sim
