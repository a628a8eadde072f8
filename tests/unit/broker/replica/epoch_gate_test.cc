#include "broker/replica/epoch_gate.h"

#include <catch2/catch.hpp>

namespace millrace::broker::replica::epoch_gate_test {

using enum EpochGate::Verdict;

TEST_CASE("after a crash a broker does not lead in the first epoch that it is offered") {
    EpochGate gate;
    // The log may have lost the entry of that epoch too.
    const EpochGate::Offer offer{
        .leader_epoch = 5, .log_epoch = GENERATE(4, 5), .leads_after_crash = true};
    REQUIRE(gate.judge({"t", kafka::PartitionId(0)}, offer) == spent);
    REQUIRE(gate.judge({"t", kafka::PartitionId(0)}, offer) == spent);
    REQUIRE(gate.judge({"t", kafka::PartitionId(0)},
                       {.leader_epoch = 6, .leads_after_crash = true}) == admitted);
    REQUIRE(gate.judge({"t", kafka::PartitionId(1)}, {.leader_epoch = 5, .log_epoch = 5}) ==
            admitted);
}

TEST_CASE("a log with a later epoch waits until a controller has had the chance to raise it") {
    EpochGate gate;
    EpochGate::Offer offer{.leader_epoch = 2, .controller_epoch = 3, .log_epoch = 9};
    REQUIRE(gate.judge({"t", kafka::PartitionId(0)}, offer) == behind);
    gate.floor_raised(10'009, 10'003);
    REQUIRE(gate.judge({"t", kafka::PartitionId(0)}, offer) == behind);
    offer.controller_epoch = 10'004;
    REQUIRE(gate.judge({"t", kafka::PartitionId(0)}, offer) == admitted_behind);
    offer.log_epoch = 20'000;
    REQUIRE(gate.judge({"t", kafka::PartitionId(1)}, offer) == behind);
}

}  // namespace millrace::broker::replica::epoch_gate_test
