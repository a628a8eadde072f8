// Whether plans, reassignments and links fit on the disks.
#include "lib/rebalance/room.h"

#include "lib/kafka/admin/disk_survey.h"
#include "lib/rebalance/execution.h"
#include "lib/rebalance/upkeep.h"

namespace millrace::rebalance::room_test {
namespace {

const kafka::TopicPartition kLarge{"t", kafka::PartitionId(0)};
const kafka::TopicPartition kSmall{"t", kafka::PartitionId(1)};
const kafka::TopicPartition kTiered{"t", kafka::PartitionId(2)};

// Broker 1 has room for 700 bytes, broker 2 has plenty, and broker 3 does not tell.
kafka::DiskSurvey make_survey() {
    using kafka::admin::LogDirectory;
    kafka::DiskSurvey survey;
    survey.take(1, {{"/d", LogDirectory{2000, 1300, 400, {{kSmall, {.partition_size = 300}}}}}});
    const LogDirectory roomy{.usable_bytes = INT64_MAX,
                             .logs = {{kLarge, {.partition_size = 900}},
                                      {kTiered, {.partition_size = 900, .uses_bucket = true}}}};
    survey.take(2, {{"/d", roomy}, {"/e", roomy}});
    survey.take(3, {{"/d", LogDirectory{}}});
    return survey;
}

}  // namespace

TEST_CASE("a reassignment is refused only if it is known not to fit") {
    const auto check = [](const kafka::DiskSurvey::Assignments& proposed) {
        return make_survey().check_reassignment({{kLarge, {2}}, {kSmall, {1}}, {kTiered, {2}}},
                                                proposed);
    };
    const Status refused = check({{kLarge, {1, 2}}});
    REQUIRE_FALSE(refused);
    REQUIRE(refused.error().message.contains(
        "900 bytes of disk space on broker 1, which has room for 700"));
    REQUIRE(check({{kLarge, {1}}, {kSmall, {2}}}));
    REQUIRE(check({{kLarge, {3}}, {kTiered, {1}}}));
}

TEST_CASE("one large broker does not hold two replicas of a copy") {
    REQUIRE(make_survey().check_spread(BrokerIds{1, 2}, 900, 900));
    REQUIRE_FALSE(make_survey().check_spread(BrokerIds{1, 2}, 900, 1800));
    REQUIRE(make_survey().check_spread(BrokerIds{1, 2, 3}, 900, 1800));
}

TEST_CASE("a plan leaves the reserve that the broker has reported") {
    REQUIRE(room_in(Space{.free_bytes = 1000, .total_bytes = 1000, .reserve_bytes = 400}) == 400);
}

TEST_CASE("a log leaves a full directory, however small it is") {
    Snapshot snapshot;
    snapshot.brokers[0].directories = {
        {"/full", {.space = Space{100, 900, 1000}, .logs = {{kLarge, 900}}}},
        {"/new", {.space = Space{100'000, 0, 100'000}}}};
    REQUIRE(plan_directories(snapshot, {})->moves == std::vector<Move>{{kLarge, {0}, {0}, "/new"}});
    const std::vector<Move> moves = plan_directories(snapshot, {})->moves;
    REQUIRE_FALSE(lacks_room(snapshot, moves));
    snapshot.brokers[0].directories["/new"].space = Space{18'000, 82'000, 100'000};
    REQUIRE(lacks_room(snapshot, moves));
}

TEST_CASE("a full directory gets no logs in exchange for one that leaves it") {
    constexpr std::int64_t kGigabyte = 1'000'000'000;
    Directory full{.space = Space{10 * kGigabyte, 90 * kGigabyte, 100 * kGigabyte}};
    Directory other{.space = Space{56 * kGigabyte, 44 * kGigabyte, 100 * kGigabyte}};
    for (int i = 0; i < 25; ++i) {
        (i < 3 ? full : other).logs[{"t", kafka::PartitionId(i)}] = (i < 3 ? 30 : 2) * kGigabyte;
    }
    Snapshot snapshot;
    snapshot.brokers[0].directories = {{"/full", full}, {"/other", other}};
    const std::vector<Move> moves = plan_directories(snapshot, {})->moves;
    REQUIRE(moves.size() == 1);
    REQUIRE_FALSE(lacks_room(snapshot, moves));
}

}  // namespace millrace::rebalance::room_test
