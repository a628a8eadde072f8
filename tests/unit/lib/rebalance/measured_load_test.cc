// How the answers of brokers become the load of a snapshot.
#include <limits>

#include "lib/rebalance/traffic.h"

namespace millrace::rebalance::measured_load_test {
namespace {

const kafka::TopicPartition kId{"t", kafka::PartitionId(0)};

kafka::BrokerLoad answer(kafka::LoadRates rates = {}, std::int64_t age_ms = 60'000) {
    return {60'000, age_ms, age_ms, 0.5, 0.25, {{"t", 0, age_ms, rates, rates}}};
}

Snapshot measure(const kafka::BrokerLoad& first, const kafka::BrokerLoad& second,
                 const BrokerIds& replicas = {1, 2}) {
    Snapshot snapshot{.brokers = {{1, {}}, {2, {}}}, .partitions = {{kId, {.replicas = replicas}}}};
    add_measured_load({{1, first}, {2, second}}, snapshot);
    return snapshot;
}

TEST_CASE("Rates are summed over replicas, but reads from a follower stay with it") {
    const Snapshot snapshot = measure(answer({10, 20, 0, 1}), answer({30, 40, 50, 2}));
    const Partition& partition = snapshot.partitions.at(kId);
    REQUIRE(snapshot.is_measured);
    REQUIRE(snapshot.load_problem.empty());
    REQUIRE(snapshot.window == 60s);
    REQUIRE(partition.bytes_in == 40);
    REQUIRE(partition.bytes_out == 60);
    REQUIRE(partition.follower_bytes_out.at(2) == 50);
    REQUIRE(snapshot.brokers.at(2).load.bytes_out == 90);
}

TEST_CASE("The counts of a replica that has moved away are not lost") {
    REQUIRE(measure(answer(), answer({0, 40, 50}), {1}).partitions.at(kId).bytes_out == 90);
}

TEST_CASE("A young leader's rate is neither doubled nor diluted") {
    for (const double of_predecessor : {0, 75}) {
        const Snapshot snapshot = measure(answer({100}, 15'000), answer({of_predecessor}));
        REQUIRE(snapshot.partitions.at(kId).bytes_in == 100);
        REQUIRE(snapshot.load_problem.contains("since its start"));
    }
}

TEST_CASE("The load of a partition with an offline replica is not known") {
    REQUIRE(measure(answer(), answer(), {1, 3}).load_problem.contains("broker 3"));
}

TEST_CASE("A missing or absurd answer leaves the whole load unknown") {
    using Limits = std::numeric_limits<double>;
    for (const kafka::BrokerLoad& bad :
         {kafka::BrokerLoad(), answer({-1}), answer({1e15}), answer({0, Limits::quiet_NaN()}),
          answer({Limits::infinity()}), answer({}, -1), answer({}, 60'001),
          kafka::BrokerLoad{.window_ms = -1}, kafka::BrokerLoad{.window_ms = INT64_MAX},
          kafka::BrokerLoad{.window_ms = 60'000, .busy = 2}}) {
        const Snapshot snapshot = measure(answer({10}), bad);
        REQUIRE(!snapshot.is_measured);
        REQUIRE(snapshot.partitions.at(kId).bytes_in == 0);
        REQUIRE(snapshot.load_problem.contains("broker 2"));
    }
}

}  // namespace
}  // namespace millrace::rebalance::measured_load_test
