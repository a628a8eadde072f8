// Partitions that go to other brokers, step by step, and whatever may come between.
#include "broker/metadata/topic_creation.h"
#include "tests/unit/broker/controller/cluster.h"

namespace reassignment_test {

using namespace millrace;
using namespace millrace::broker::controller;

namespace {

using Ids = std::vector<std::int32_t>;

constexpr const char* kPair =
    R"({"version":3,"topic_id":"CbYPrXjGRc6cjM5MdPgbEA","partitions":{"0":[2,3],"1":[3,2]}})";

kafka::TopicPartition at(std::int32_t partition) {
    return {"t", kafka::PartitionId(partition)};
}

// Broker 1 controls; brokers 2 and 3 hold both partitions, 4 and 5 hold nothing.
struct World : Cluster {
    World() {
        start(1);
        run();
        for (const std::int32_t id : {2, 3, 4, 5}) {
            start(id);
        }
        create("t", kPair);
        run();
    }
    Host& one() { return *hosts.at(1); }
    PartitionState state(std::int32_t partition = 0) { return *zk.state("t", partition); }
    PartitionAssignment assignment(std::int32_t partition = 0) {
        return decode_topic(zk.nodes.at(paths::topic("t")).data)->partitions.at(partition);
    }
    // "" while there is no answer.
    std::string answer(std::uint64_t token) {
        const std::string start = fmt::format("answer {} partitions ", token);
        Host& host = *active();
        return host.sent(start) ? host.log[host.position(start)].substr(start.size()) : "";
    }
    std::uint64_t begin(const WantedReplicas& wanted, bool may_resize = true) {
        const ControlToken token(++tokens);
        Host& host = *active();
        host.take(host.controller.alter_reassignments(token, wanted, may_resize));
        return token.value();
    }
    std::string ask(const WantedReplicas& wanted, bool may_resize = true) {
        const std::uint64_t token = begin(wanted, may_resize);
        run();
        return answer(token);
    }
    void list(const ReplicaTargets& targets) {
        zk.put(std::string(paths::kReassignPartitions), encode_reassignments(targets));
        fire(Watched::reassignments);
    }
    bool is_listed() { return zk.nodes.contains(std::string(paths::kReassignPartitions)); }

    std::uint64_t tokens = 0;
};

}  // namespace

TEST_CASE("the replica that stays is asked again for its log after it has died") {
    World world;
    world.silent = {3};
    REQUIRE(world.ask({{at(0), Ids{3}}}) == "t-0:NONE");
    world.change_state("t", 0, [](PartitionState& state) { state.isr = {2}; });
    world.run();
    world.kill(3);
    world.run();
    world.silent.clear();
    world.start(3);
    world.run();
    world.join("t", 0, 3);
    world.run();
    REQUIRE(world.assignment() == PartitionAssignment{{3}, {}, {}});
}

TEST_CASE("replicas are added first, and the old ones go when the new ones are in sync") {
    World world;
    const std::int32_t epoch = world.state().leader_epoch;
    REQUIRE(world.ask({{at(0), Ids{4, 5}}}) == "t-0:NONE");
    REQUIRE(world.assignment() == PartitionAssignment{{4, 5, 2, 3}, {4, 5}, {2, 3}});
    REQUIRE(world.assignment(1) == PartitionAssignment{{3, 2}, {}, {}});
    REQUIRE(world.state().leader_epoch == epoch + 1);
    REQUIRE(world.state().leader == 2);
    REQUIRE(world.one().sent("send 4 LeaderAndIsr t-0 leader=2"));
    world.join("t", 0, 4);
    world.run();
    REQUIRE(is_reassigned(world.assignment()));
    world.one().log.clear();
    world.join("t", 0, 5);
    world.run();
    REQUIRE(world.assignment() == PartitionAssignment{{4, 5}, {}, {}});
    REQUIRE(world.state().leader == 4);
    REQUIRE(world.state().isr == Ids{4, 5});
    REQUIRE(world.one().sent("send 2 StopReplica t-0 epoch=2 delete"));
    REQUIRE(world.one().sent("send 3 StopReplica t-0 epoch=2 delete"));
    REQUIRE_FALSE(world.one().sent("send 2 LeaderAndIsr t-0 leader=4"));
    REQUIRE(world.one().position("send 4 LeaderAndIsr t-0 leader=4") <
            world.one().position("StopReplica"));
}

TEST_CASE("a leader that stays goes on leading, and another order is no move") {
    World world;
    REQUIRE(world.ask({{at(0), Ids{3, 2}}, {at(1), Ids{3, 2, 4}}}) == "t-0:NONE t-1:NONE");
    REQUIRE(world.assignment() == PartitionAssignment{{3, 2}, {}, {}});
    REQUIRE(world.state().leader == 2);
    world.join("t", 1, 4);
    world.run();
    REQUIRE(world.assignment(1) == PartitionAssignment{{3, 2, 4}, {}, {}});
    REQUIRE(world.state(1).leader == 3);
    REQUIRE(world.ask({{at(1), Ids{3}}}) == "t-1:NONE");
    REQUIRE(world.assignment(1) == PartitionAssignment{{3}, {}, {}});
    REQUIRE(world.state(1).isr == Ids{3});
}

TEST_CASE("what cannot be done is refused in the words of the protocol") {
    World world;
    REQUIRE(world.ask({{at(0), Ids{}}}) == "t-0:INVALID_REPLICA_ASSIGNMENT");
    REQUIRE(world.ask({{at(0), Ids{4, 4}}}) == "t-0:INVALID_REPLICA_ASSIGNMENT");
    REQUIRE(world.ask({{at(0), Ids{4, -1}}}) == "t-0:INVALID_REPLICA_ASSIGNMENT");
    REQUIRE(world.ask({{at(0), Ids{9}}}) == "t-0:INVALID_REPLICA_ASSIGNMENT");
    REQUIRE(world.ask({{at(7), Ids{4}}}) == "t-7:UNKNOWN_TOPIC_OR_PARTITION");
    REQUIRE(world.ask({{at(0), std::nullopt}}) == "t-0:NO_REASSIGNMENT_IN_PROGRESS");
    REQUIRE(world.assignment() == PartitionAssignment{{2, 3}, {}, {}});
}

TEST_CASE("a request can forbid another replication factor, also while a move is under way") {
    World world;
    REQUIRE(world.ask({{at(0), Ids{4}}, {at(1), Ids{4, 5}}}, false) ==
            "t-0:INVALID_REPLICATION_FACTOR t-1:NONE");
    REQUIRE(world.assignment() == PartitionAssignment{{2, 3}, {}, {}});
    REQUIRE(world.ask({{at(1), Ids{2, 3, 4, 5}}}, false) == "t-1:INVALID_REPLICATION_FACTOR");
    REQUIRE(world.ask({{at(1), Ids{2, 5}}}, false) == "t-1:NONE");
    REQUIRE(world.ask({{at(1), std::nullopt}}, false) == "t-1:NONE");
}

TEST_CASE("a move that is cancelled leaves the old replicas and takes the new ones away") {
    World world;
    REQUIRE(world.ask({{at(0), Ids{4, 3}}}) == "t-0:NONE");
    world.join("t", 0, 4);
    // The leader dies, and the new replica leads before the end of the way.
    world.change_state("t", 0, [](PartitionState& state) { state.isr = {2, 4}; });
    world.run();
    world.kill(2);
    world.run();
    REQUIRE(world.state().leader == 4);
    REQUIRE(world.ask({{at(0), std::nullopt}}) == "t-0:INVALID_REPLICA_ASSIGNMENT");
    REQUIRE(world.state().leader == 4);
    world.join("t", 0, 3);
    world.run();
    REQUIRE(world.assignment() == PartitionAssignment{{4, 3}, {}, {}});

    REQUIRE(world.ask({{at(1), Ids{5}}}) == "t-1:NONE");
    world.one().log.clear();
    REQUIRE(world.ask({{at(1), std::nullopt}}) == "t-1:NONE");
    REQUIRE(world.assignment(1) == PartitionAssignment{{3, 2}, {}, {}});
    REQUIRE(world.one().sent("send 5 StopReplica t-1"));
}

TEST_CASE("a new target over a move that is under way stops the replicas that it does not name") {
    World world;
    REQUIRE(world.ask({{at(0), Ids{4}}}) == "t-0:NONE");
    world.one().log.clear();
    REQUIRE(world.ask({{at(0), Ids{5, 3}}}) == "t-0:NONE");
    REQUIRE(world.assignment() == PartitionAssignment{{5, 3, 2}, {5}, {2}});
    REQUIRE(world.one().sent("send 4 StopReplica t-0"));
    world.join("t", 0, 5);
    world.run();
    REQUIRE(world.assignment() == PartitionAssignment{{5, 3}, {}, {}});
    REQUIRE(world.state().leader == 5);
}

TEST_CASE("a new replica that dies holds the move up until it is back") {
    World world;
    REQUIRE(world.ask({{at(0), Ids{4, 3}}}) == "t-0:NONE");
    world.kill(4);
    world.run();
    REQUIRE(is_reassigned(world.assignment()));
    REQUIRE(world.state().leader == 2);
    world.one().log.clear();
    world.start(4);
    world.run();
    REQUIRE(world.one().sent("send 4 LeaderAndIsr t-0 leader=2"));
    world.join("t", 0, 4);
    world.run();
    REQUIRE(world.assignment() == PartitionAssignment{{4, 3}, {}, {}});
}

TEST_CASE("a controller that dies at any step leaves a move that its successor ends") {
    std::size_t steps = 0;
    for (bool is_over = false; !is_over; ++steps) {
        INFO("killed after " << steps << " steps");
        World world;
        world.begin({{at(0), Ids{4, 5}}, {at(1), Ids{5, 2}}});
        Host& first = world.one();
        std::size_t done = 0;
        const auto go_on = [&] {
            while (done < steps && first.step()) {
                ++done;
            }
        };
        go_on();
        // What the new replicas do once they have been told.
        const bool is_begun = is_reassigned(world.assignment());
        if (is_begun) {
            for (const std::int32_t id : {4, 5}) {
                world.join("t", 0, id);
                world.join("t", 1, id);
            }
            go_on();
        }
        is_over = done < steps;
        world.kill(1);
        world.run();
        REQUIRE(world.active() != nullptr);
        if (!is_begun) {
            REQUIRE(world.assignment() == PartitionAssignment{{2, 3}, {}, {}});
            continue;
        }
        REQUIRE(world.assignment() == PartitionAssignment{{4, 5}, {}, {}});
        REQUIRE(world.assignment(1) == PartitionAssignment{{5, 2}, {}, {}});
        REQUIRE(world.state().isr == Ids{4, 5});
        REQUIRE(world.state().leader == 4);
        REQUIRE(world.state(1).leader != 3);
    }
    REQUIRE(steps > 5);
}

TEST_CASE("a controller that was deposed meanwhile moves nothing") {
    World world;
    const std::uint64_t token = world.begin({{at(0), Ids{4, 5}}});
    Host& deposed = world.one();
    ++world.zk.nodes.at("/controller_epoch").version;  // somebody else was elected
    world.run();
    REQUIRE(deposed.sent(fmt::format("answer {} partitions t-0:NOT_CONTROLLER", token)));
    REQUIRE(world.assignment() == PartitionAssignment{{2, 3}, {}, {}});
    REQUIRE(world.state().leader_epoch == 0);
    REQUIRE_FALSE(deposed.sent("send 4 LeaderAndIsr"));
}

TEST_CASE("a write whose answer is lost has happened all the same") {
    World world;
    world.loses_next_write = true;
    REQUIRE(world.ask({{at(0), Ids{4, 3}}}) == "t-0:NONE");
    REQUIRE(world.state().leader_epoch == 1);
    world.one().log.clear();
    world.loses_next_write = true;
    world.join("t", 0, 4);
    world.run();
    REQUIRE(world.assignment() == PartitionAssignment{{4, 3}, {}, {}});
    REQUIRE(world.one().sent("send 2 StopReplica t-0"));
}

TEST_CASE("a leader learns of the replicas that a controller of Kafka wrote and did not tell it") {
    World world;
    Node& node = world.zk.nodes.at(paths::topic("t"));
    TopicRecord record = *decode_topic(node.data);
    record.partitions[0] = {{4, 2, 3}, {4}, {2, 3}};
    node.data = encode(record);
    ++node.version;
    world.kill(1);
    world.run();
    REQUIRE(world.state().leader_epoch == 1);
    REQUIRE(world.state().leader == 2);
    world.join("t", 0, 4);
    world.run();
    REQUIRE(world.assignment() == PartitionAssignment{{4}, {}, {}});
}

TEST_CASE("replicas that count as in sync and are not assigned leave the ISR") {
    World world;
    world.change_state("t", 0, [](PartitionState& state) {
        state.leader = 5;
        state.isr = {5, 2, 3};
    });
    world.run();
    REQUIRE(world.state().leader == 2);
    REQUIRE(world.state().isr == Ids{2, 3});
}

TEST_CASE("replicas in sync keep their logs when somebody else rewrites the assignment") {
    World world;
    Node& node = world.zk.nodes.at(paths::topic("t"));
    TopicRecord record = *decode_topic(node.data);
    record.partitions[0] = {{4, 5}, {}, {}};
    node.data = encode(record);
    ++node.version;
    world.fire(Watched::topic, "t");
    world.run();
    REQUIRE_FALSE(world.one().sent("StopReplica t-0"));
    REQUIRE(world.state().leader == 2);
}

TEST_CASE("a partition whose state cannot be read is neither moved nor given a leader") {
    World world;
    world.zk.nodes.at(paths::partition_state("t", 0)).data = to_bytes("{");
    world.kill(1);
    world.run();
    Host& host = *world.active();
    REQUIRE(world.ask({{at(0), Ids{4}}}) == "t-0:UNKNOWN_SERVER_ERROR");
    REQUIRE_FALSE(host.sent("StopReplica t-0"));
    REQUIRE(world.assignment() == PartitionAssignment{{2, 3}, {}, {}});
}

TEST_CASE("a partition that never had a leader is moved while its broker comes back") {
    World world;
    world.create("u",
                 R"({"version":3,"topic_id":"DbYPrXjGRc6cjM5MdPgbEA","partitions":{"0":[6]}})");
    world.run();
    world.begin({{{"u", kafka::PartitionId(0)}, Ids{3}}});
    world.start(6);
    world.run();
    REQUIRE(world.zk.state("u", 0)->leader == 3);
}

TEST_CASE("a topic is deleted while its partitions are on their way") {
    World world;
    REQUIRE(world.ask({{at(0), Ids{4, 5}}}) == "t-0:NONE");
    world.request_deletion("t");
    world.run();
    REQUIRE_FALSE(world.zk.nodes.contains(paths::topic("t")));
    for (const std::int32_t id : {2, 3, 4, 5}) {
        REQUIRE(world.one().sent(fmt::format("send {} StopReplica t-0 epoch=-2", id)));
    }
}

TEST_CASE("targets of old tools stand in ZooKeeper until the last partition has arrived") {
    World world;
    world.list({{at(0), {4, 3}}, {at(1), {5, 2}}, {{"gone", kafka::PartitionId(0)}, {4}}});
    world.run();
    REQUIRE(is_reassigned(world.assignment(0)));
    REQUIRE(decode_reassignments(world.zk.nodes.at(std::string(paths::kReassignPartitions)).data)
                ->size() == 2);
    world.join("t", 0, 4);
    world.run();
    REQUIRE(world.is_listed());
    world.join("t", 1, 5);
    world.run();
    REQUIRE_FALSE(world.is_listed());
    REQUIRE(world.assignment(1) == PartitionAssignment{{5, 2}, {}, {}});
    world.list({{at(0), {4, 3}}});
    world.run();
    REQUIRE_FALSE(world.is_listed());
}

TEST_CASE(
    "targets in ZooKeeper that mean nothing are taken away, and those away for a while wait") {
    World world;
    world.list({{at(0), {}}, {at(1), {4, 4}}});
    world.run();
    REQUIRE_FALSE(world.is_listed());
    REQUIRE(world.assignment(0) == PartitionAssignment{{2, 3}, {}, {}});
    REQUIRE(world.assignment(1) == PartitionAssignment{{3, 2}, {}, {}});
    world.list({{at(0), {9, 3}}});
    world.run();
    REQUIRE(world.is_listed());
    REQUIRE(world.assignment().adding == Ids{9});
}

TEST_CASE("a topic whose node cannot be read is not moved until it can") {
    World world;
    world.one().take(world.one().controller.topic_unreadable("t"));
    REQUIRE(world.ask({{at(1), Ids{4, 5}}}) == "t-1:UNKNOWN_SERVER_ERROR");
    world.fire(Watched::topic, "t");
    world.run();
    REQUIRE(world.ask({{at(1), Ids{4, 5}}}) == "t-1:NONE");
}

TEST_CASE("a request over the API takes the place of one in ZooKeeper") {
    World world;
    world.list({{at(0), {4}}, {at(1), {4}}});
    world.run();
    REQUIRE(world.ask({{at(0), Ids{5}}}) == "t-0:NONE");
    REQUIRE(world.assignment().adding == Ids{5});
    const auto listed =
        decode_reassignments(world.zk.nodes.at(std::string(paths::kReassignPartitions)).data);
    REQUIRE(*listed == ReplicaTargets{{at(1), {4}}});
    REQUIRE(world.ask({{at(1), std::nullopt}}) == "t-1:NONE");
    REQUIRE_FALSE(world.is_listed());
    REQUIRE(world.assignment(1) == PartitionAssignment{{3, 2}, {}, {}});
}

TEST_CASE("partitions are not added to a topic while others are on their way") {
    TopicRecord record;
    record.partitions[0] = {{4, 2, 3}, {4}, {}};
    const BrokerRacks brokers{{2, ""}, {3, ""}, {4, ""}};
    const auto decision = plan_partitions({.topic = "t", .count = 2}, record, brokers);
    REQUIRE(decision.refusal.error == kafka::ErrorCode::reassignment_in_progress);
}

}  // namespace reassignment_test
