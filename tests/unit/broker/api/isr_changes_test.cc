// What a leader does with the controller's answers to its proposals.
#include "broker/replica/isr_changes.h"

#include <catch2/catch.hpp>

#include "tests/support/fake_brokers.h"
#include "tests/support/lone_broker.h"

namespace isr_changes_test {

using namespace millrace;
using namespace millrace::broker;
using broker::testing::kLoneBrokerId;
using broker::testing::LoneBroker;

namespace {

// Creates t-0 with broker 2 outside the ISR. Broker 2 catches up, so the leader proposes to add it.
replica::Partition& lead_and_propose(LoneBroker& broker, std::uint8_t topic_id) {
    kafka::Uuid id;
    id.bytes[0] = std::byte{topic_id};
    replica::Partition& partition =
        **broker.replicas->obtain({"t", kafka::PartitionId(0)}, id, true);
    REQUIRE(partition.apply({.leader = kLoneBrokerId,
                             .leader_epoch = 0,
                             .partition_epoch = 0,
                             .controller_epoch = 1,
                             .isr = {kLoneBrokerId},
                             .replicas = {kLoneBrokerId, 2}}));
    partition.fetched(2, 0, 0, 0);
    return partition;
}

}  // namespace

TEST_CASE("the answer to a proposal is not applied to a new topic of the same name") {
    const bool is_created_again = GENERATE(false, true);
    LoneBroker broker;
    millrace::testing::FakeBrokers controller{broker.loop};
    replica::IsrChanges changes(
        {broker.loop, controller, broker.files, broker.disk}, *broker.replicas,
        {.broker_id = kLoneBrokerId,
         .broker_epoch = [] { return std::int64_t{5}; },
         .controller = [] { return runtime::Endpoint{"controller", 9092}; }});
    int answers = 0;
    controller.on<kafka::AlterPartitionRequest>(
        [&](const kafka::AlterPartitionRequest& request,
            const auto& /*from*/) -> std::optional<kafka::AlterPartitionResponse> {
            if (is_created_again) {
                REQUIRE(broker.replicas->stop({"t", kafka::PartitionId(0)}, true));
                lead_and_propose(broker, 2);
            }
            kafka::AlterPartitionResponse response;
            response.topics.emplace_back().topic_id = request.topics.at(0).topic_id;
            auto& changed = response.topics.back().partitions.emplace_back();
            changed.partition_epoch = 1;
            changed.isr = {kLoneBrokerId, 2};
            ++answers;
            return response;
        });
    changes.propose(lead_and_propose(broker, 1), {0, 0, {kLoneBrokerId, 2}});
    broker.loop.advance(1ms);
    broker.disk.run_until_idle();
    REQUIRE(answers == 1);
    REQUIRE(broker.replicas->find("t", 0)->leadership().partition_epoch ==
            (is_created_again ? 0 : 1));
}

}  // namespace isr_changes_test
