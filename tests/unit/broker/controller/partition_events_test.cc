// The events of the controller.
#include "tests/unit/broker/controller/cluster.h"

namespace partition_events_test {

using namespace millrace;
using namespace millrace::broker::controller;

namespace {

// Broker 1 is the controller, and broker 2 leads t-0.
struct World : Cluster {
    World() {
        for (const std::int32_t id : {1, 2, 3}) {
            start(id);
            run();
        }
        create("t", R"({"version":1,"partitions":{"0":[2,3]}})");
        run();
    }
    void expect(const std::string& text) {
        run();
        CAPTURE(text, active()->event_lines);
        REQUIRE(active()->reported(text) == 1);
    }

    const kafka::TopicPartition at{"t", kafka::PartitionId(0)};
    const broker::events::Asker alice{"User:alice", "10.0.0.1"};
};

}  // namespace

TEST_CASE_METHOD(World, "An outage is reported from the first death to the unclean election") {
    expect("t-0: the partition is created (leader 2, ISR 2,3)");
    kill(2);
    expect("broker 2: it is down (it still led 1 of its 1 partitions), because its session");
    expect("away from broker 2 (leader 3, ISR 3), because broker 2 is down");
    kill(3);
    expect(
        "t-0: the partition has no leader and is offline (last ISR 3), because broker 3 is down");
    start(2);
    run();
    loses_next_write = GENERATE(false, true);
    active()->take(
        active()->controller.elect_leaders(ControlToken(1), ElectionKind::unclean, {at}, alice));
    // The controller may die before it hears of its write.
    REQUIRE(active()->reported("t-0: unclean election of broker 2") == 1);
    expect(
        "(the ISR was 3; records that only brokers 3 have are lost), because an unclean "
        "election was ordered; requested by User:alice from 10.0.0.1");
    expect("t-0: the partition has a leader again (leader 2, ISR 2)");
}

TEST_CASE_METHOD(World, "A broker that stops in order is not reported as down") {
    active()->take(active()->controller.controlled_shutdown(ControlToken(1), 3, -1));
    expect("broker 3 has left the ISR (leader 2, ISR 2), because broker 3 is stopping");
    kill(3);
    expect("broker 3: it has stopped");
    REQUIRE(active()->reported("is down") == 0);
}

TEST_CASE_METHOD(World, "A new controller reports the brokers that died before it took over") {
    kill(1);
    kill(2);
    expect("broker 3: this broker is the controller, epoch 2 (in place of broker 1)");
    expect("broker 2: it is down (it still led 1 of its 1 partitions)");
}

TEST_CASE_METHOD(World, "A reassignment is reported when it starts and when it ends") {
    Host& host = *active();
    host.take(host.controller.alter_reassignments(ControlToken(1), {{at, std::vector{2, 1}}}, true,
                                                  alice));
    expect("t-0: a reassignment has started (from brokers 2,3 to 2,1); requested by User:alice");
    SECTION("complete") {
        join("t", 0, 1);
        expect("t-0: broker 1 has joined the ISR");
        expect("t-0: the reassignment is complete (from brokers 2,3 to 2,1)");
    }
    SECTION("cancelled") {
        host.take(host.controller.alter_reassignments(ControlToken(2), {{at, std::nullopt}}));
        expect("t-0: the reassignment is cancelled (from brokers 2,3 to 2,1)");
    }
}

TEST_CASE_METHOD(World, "A topic that is deleted through a znode is reported") {
    request_deletion("t");
    expect("topic t: the topic is deleted with all its records");
    REQUIRE(active()->reported("has deleted its znode") == 0);
}

}  // namespace partition_events_test
