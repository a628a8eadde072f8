// A partition whose replicas are all restarted, for the tests of the comparison of logs.
#pragma once

#include <catch2/catch.hpp>

#include "tests/unit/broker/controller/cluster.h"

namespace millrace::broker::controller {

using Ids = std::vector<std::int32_t>;

// Broker 9 controls; 1, 2 and 3 hold the partition, which is in leader epoch 5 under broker 1.
struct Outage : Cluster {
    explicit Outage(const Ids& isr) {
        start(9);
        run();
        start_replicas();
        create("t",
               R"({"version":3,"topic_id":"CbYPrXjGRc6cjM5MdPgbEA","partitions":{"0":[1,2,3]}})");
        run();
        change_state("t", 0, [&](PartitionState& changed) {
            changed.isr = isr;
            changed.leader_epoch = 5;
        });
        run();
    }
    void start_replicas() {
        for (const std::int32_t id : {1, 2, 3}) {
            start(id);
        }
    }
    void restart_replicas() {
        for (const std::int32_t id : {1, 2, 3}) {
            kill(id);
        }
        run();
        start_replicas();
    }
    // The brokers have recognized a restore, and raised the floors.
    void raise_floors(const EpochFloors& floors) {
        for (const std::int32_t id : {1, 2, 3, 9}) {
            kill(id);
        }
        zk.put("/controller_epoch", encode_controller_epoch(60));
        zk.put(std::string(paths::kHistory), encode(HistoryRecord{.floors = floors}));
        start(9);
    }
    // The ISR when all has come to rest; its first member leads.
    Ids elected() {
        run();
        const PartitionState state = *zk.state("t", 0);
        REQUIRE(state.leader == state.isr.front());
        return state.isr;
    }
};

}  // namespace millrace::broker::controller
