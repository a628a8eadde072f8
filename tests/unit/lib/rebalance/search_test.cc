// Plans from measured load, and the throttle that follows it.
#include "lib/rebalance/execution.h"
#include "tests/support/skewed_cluster.h"

namespace millrace::rebalance::search_test {
namespace {

using testing::busiest_to_mean;
using testing::carried_out;
using testing::ClusterShape;
using testing::skewed_cluster;

constexpr std::int64_t kMB = 1'000'000;

kafka::TopicPartition at(std::int32_t number) {
    return {"t", kafka::PartitionId(number)};
}

// The figures are in MB.
struct Row {
    BrokerIds replicas;
    std::int64_t size = 0;
    std::int64_t in = 0;
    std::int64_t out = 0;
};

Snapshot cluster(std::int32_t brokers, const std::vector<Row>& rows) {
    Snapshot snapshot{.has_traffic = true, .is_measured = true};
    for (std::int32_t id = 0; id < brokers; ++id) {
        snapshot.brokers[id] = {};
    }
    std::int32_t number = 0;
    for (const Row& row : rows) {
        snapshot.partitions[at(number++)] = {.replicas = row.replicas,
                                             .isr = row.replicas,
                                             .leader = row.replicas.front(),
                                             .bytes = row.size * kMB,
                                             .bytes_in = row.in * kMB,
                                             .bytes_out = row.out * kMB};
    }
    return snapshot;
}

Plan planned(const Snapshot& snapshot, const Restrictions& restrictions = {}) {
    return plan(snapshot, Mode::full, {}, restrictions).value();
}

// Tries every assignment of a cluster with one topic, no racks and one or two replicas.
class Exhaustive {
 public:
    // all_goals: those for disks, rates and replicas. Otherwise only that no rate is too high.
    Exhaustive(const Snapshot& snapshot, bool all_goals) : x_loads(snapshot.brokers.size()) {
        Load mean;
        for (const auto& [name, partition] : snapshot.partitions) {
            x_partitions.push_back(&partition);
            for (const std::int32_t id : partition.replicas) {
                mean.add(partition, id == partition.leader,
                         1 / static_cast<double>(x_loads.size()));
            }
        }
        std::ranges::sort(x_partitions, std::greater(), &Partition::bytes_in);
        x_high = {HUGE_VAL, mean.in * 1.1, mean.out * 1.1, HUGE_VAL};
        if (all_goals) {
            x_low = {mean.disk * 0.95, mean.in * 0.9, mean.out * 0.9,
                     std::floor(mean.replicas + 1e-6)};
            x_high.disk = mean.disk * 1.05;
            x_high.replicas = std::ceil(mean.replicas - 1e-6);
        }
        place(0, 0);
    }

    bool is_possible() const { return x_fewest < INT64_MAX; }
    std::int64_t fewest_bytes() const { return x_fewest; }

 private:
    struct Load {
        double disk = 0;
        double in = 0;
        double out = 0;
        double replicas = 0;

        void add(const Partition& one, bool leads, double times) {
            const std::int64_t sent = one.bytes_out + one.bytes_in * (std::ssize(one.replicas) - 1);
            disk += times * static_cast<double>(one.bytes);
            in += times * static_cast<double>(one.bytes_in);
            out += leads ? times * static_cast<double>(sent) : 0;
            replicas += times;
        }
        bool is_within(const Load& most) const {
            return disk <= most.disk && in <= most.in && out <= most.out &&
                   replicas <= most.replicas;
        }
    };

    // Places the leader of a partition or, if that is given, its follower.
    void place(std::size_t next, std::int64_t copied, std::int32_t leader = -1) {
        if (next == x_partitions.size()) {
            if (std::ranges::all_of(x_loads,
                                    [&](const Load& one) { return x_low.is_within(one); })) {
                x_fewest = copied;
            }
            return;
        }
        const Partition& partition = *x_partitions[next];
        const bool is_last = leader >= 0 || partition.replicas.size() == 1;
        std::int32_t id = 0;
        for (Load& load : x_loads) {
            const std::int64_t bytes =
                copied + (contains(partition.replicas, id) ? 0 : partition.bytes);
            load.add(partition, leader < 0, 1);
            if (id != leader && bytes < x_fewest && load.is_within(x_high)) {
                is_last ? place(next + 1, bytes) : place(next, bytes, id);
            }
            load.add(partition, leader < 0, -1);
            ++id;
        }
    }

    std::vector<const Partition*> x_partitions;
    std::vector<Load> x_loads;
    Load x_low;
    Load x_high;
    std::int64_t x_fewest = INT64_MAX;
};

// Returns whether all goals can be met, so that there were bytes to compare.
bool compare_with_exhaustive(const Snapshot& snapshot) {
    const Plan made = planned(snapshot);
    const Plan second = planned(carried_out(snapshot, made));
    REQUIRE(second.moves.empty());
    REQUIRE((busiest_to_mean(second.brokers_before) <= 1.1 ||
             !Exhaustive(snapshot, false).is_possible()));
    const Exhaustive best(snapshot, true);
    REQUIRE(made.bytes * 2 / 3 <= best.fewest_bytes());
    return best.is_possible();
}

void require_settled(const Snapshot& snapshot) {
    const Plan made = planned(snapshot);
    const Plan second = planned(carried_out(snapshot, made));
    REQUIRE(busiest_to_mean(second.brokers_before) <= 1.1);
    REQUIRE(second.before == made.after);
    REQUIRE(second.moves.empty());
    REQUIRE(made.bytes == next_step(snapshot, made.moves, {}, 0).bytes_left);
}

// The bytes that each broker receives. No move may be of a resting partition or into a used rack.
std::map<std::int32_t, std::int64_t> arrivals(const Snapshot& snapshot, const Plan& made,
                                              const Restrictions& restrictions) {
    std::map<std::int32_t, std::int64_t> bytes;
    for (const Move& move : made.moves) {
        REQUIRE(move.to.at(0) % 3 != move.to.at(1) % 3);
        REQUIRE((!restrictions.resting.contains(move.partition) ||
                 std::ranges::is_permutation(move.from, move.to)));
        for (const std::int32_t id : move.to) {
            bytes[id] += contains(move.from, id) ? 0 : snapshot.partitions.at(move.partition).bytes;
        }
    }
    return bytes;
}

}  // namespace

TEST_CASE("small plans copy at most 1.5 times the bytes of an exhaustive search") {
    int compared = 0;
    for (const auto& [shape, seeds] : {std::pair(ClusterShape{2, 9, 1}, 200U),
                                       {{3, 10, 1}, 200U},
                                       {{3, 7, 2}, 200U},
                                       {{4, 6, 2, 0, 12, 3}, 30U}}) {
        for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
            CAPTURE(shape.brokers, shape.partitions, seed);
            compared += compare_with_exhaustive(skewed_cluster(shape, seed)) ? 1 : 0;
        }
    }
    REQUIRE(compared > 200);
}

TEST_CASE("the busiest broker ends within a tenth of the mean, and a second plan is empty") {
    for (const ClusterShape& shape :
         {ClusterShape{3, 12, 3}, {6, 24, 3, 3}, {5, 30, 2}, {12, 300, 3, 3, 12, 1000}}) {
        for (std::uint64_t seed = 1; seed <= 20; ++seed) {
            CAPTURE(shape.brokers, seed);
            require_settled(skewed_cluster(shape, seed));
        }
    }
}

TEST_CASE("every search keeps to racks, marks, resting partitions and the budget") {
    for (std::uint64_t seed = 1; seed <= 30; ++seed) {
        Snapshot snapshot = skewed_cluster({6, 20, 2, 3}, seed);
        snapshot.brokers[5].spaces = {{.free_bytes = 10'000 * kMB, .log_bytes = 20'000 * kMB}};
        Restrictions restrictions{.bytes_max = 15'000 * kMB};
        for (std::int32_t i = 0; i < 6; ++i) {
            restrictions.resting.insert({"topic-0", kafka::PartitionId(i)});
        }
        const Plan made = planned(snapshot, restrictions);
        REQUIRE(arrivals(snapshot, made, restrictions)[5] <= 4000 * kMB);
        REQUIRE(next_step(snapshot, made.moves, {}, 0).bytes_left <= 15'000 * kMB);
    }
}

TEST_CASE("a resting partition still leaves a broker that is removed") {
    REQUIRE(plan(cluster(2, {{{0}, 5}}), Mode::remove, {0}, {.resting = {at(0)}})->bytes ==
            5 * kMB);
}

TEST_CASE("a chain of leaders carries load to a distant broker without a copy") {
    // The brokers form a ring. Each leads four partitions, but 12 leads five and 17 three.
    std::vector<Row> rows;
    for (std::int32_t i = 0; i < 80; ++i) {
        const BrokerIds pair{i % 20, (i + 1) % 20};
        rows.push_back({i > 12 && i <= 17 ? BrokerIds{i - 1, i} : pair, 1, 0, 10});
    }
    const Plan made = plan(cluster(20, rows), Mode::leaders, {}).value();
    REQUIRE(made.before.ends_with("out 30.0 MB/s to 50.0 MB/s"));
    REQUIRE(made.after.ends_with("out 40.0 MB/s to 40.0 MB/s"));
    REQUIRE(made.moves.size() == 5);
}

TEST_CASE("requests move with the leader, and reads from a follower do not") {
    Snapshot snapshot = cluster(2, {{{0, 1}, 100, 0, 10}, {{1, 0}, 100, 0, 10}});
    snapshot.partitions[at(0)].follower_bytes_out[1] = 20 * kMB;
    REQUIRE(planned(snapshot).moves == std::vector<Move>{{at(1), {1, 0}, {0, 1}}});
    snapshot = cluster(2, {{{0, 1}}, {{0, 1}}, {{1, 0}}, {{1, 0}}});
    snapshot.partitions[at(0)].requests = snapshot.partitions[at(1)].requests = 5000;
    REQUIRE(planned(snapshot).brokers_after.at(1).requests == 5000);
}

TEST_CASE("of equally busy partitions, the one with the fewest local bytes moves") {
    REQUIRE(planned(cluster(2, {{{0}, 9000, 10}, {{0}, 5, 10}, {{1}, 9000}})).moves ==
            std::vector<Move>{{at(1), {0}, {1}}});
}

TEST_CASE("a partition that is too hot is named and stays, but two of them are parted") {
    const Plan made = planned(cluster(3, {{{0}, 1, 90}, {{0}, 9, 5}, {{1}, 9, 5}, {{2}, 9, 1}}));
    REQUIRE(made.too_hot == std::vector{at(0)});
    REQUIRE(made.moves == std::vector<Move>{{at(1), {0}, {2}}});
    REQUIRE(planned(cluster(3, {{{0}, 1, 90}, {{0}, 1, 90}})).moves.size() == 1);
}

TEST_CASE("loop shares and fills are predicted for more and for fewer brokers") {
    Snapshot snapshot = cluster(2, {{{0}, 300, 10}, {{0}, 300, 10}});
    REQUIRE_FALSE(figures_of(snapshot).at(0).busy);
    REQUIRE_FALSE(figures_of(snapshot).at(0).fill);
    snapshot.brokers[0] = {.spaces = {{400 * kMB, 600 * kMB}}, .load = {.busy = 0.8}};
    snapshot.brokers[1].spaces = {{1000 * kMB}};
    const Figures added = plan(snapshot, Mode::add, {1})->brokers_after.at(1);
    REQUIRE(added.busy.value_or(0) == Approx(0.4));
    REQUIRE(added.fill.value_or(0) == Approx(0.3));
    const BrokerFigures left = plan(snapshot, Mode::remove, {0})->brokers_after;
    REQUIRE(left.size() == 1);
    REQUIRE(left.at(1).busy.value_or(0) == Approx(0.8));
}

TEST_CASE("the load lies with the present leader until a plan elects the preferred one") {
    Snapshot snapshot = cluster(2, {{{0, 1}, 1, 0, 10}, {{1, 0}, 1, 0, 10}});
    snapshot.partitions[at(1)].leader = 0;
    snapshot.brokers[0].load.busy = 0.8;
    REQUIRE(figures_of(snapshot).at(0).bytes_out == 20 * kMB);
    const Plan made = planned(snapshot);
    REQUIRE(made.moves == std::vector<Move>{{at(1), {1, 0}, {1, 0}}});
    REQUIRE(made.brokers_after.at(0).busy.value_or(0) == Approx(0.4));
    const Plan excluded = planned(snapshot, {{"t"}});
    REQUIRE(excluded.moves.empty());
    REQUIRE(excluded.after == excluded.before);
}

TEST_CASE("a cordoned broker is filled only if it is named") {
    Snapshot snapshot = cluster(2, {{{0}, 100}, {{0}, 100}});
    snapshot.brokers[1].is_cordoned = true;
    REQUIRE(figures_of(snapshot).size() == 1);
    REQUIRE(planned(snapshot).moves.empty());
    REQUIRE(plan(snapshot, Mode::add, {1})->moves.size() == 1);
}

TEST_CASE("a plan says where its load comes from") {
    REQUIRE(planned(cluster(1, {})).load == "measured");
    REQUIRE(planned({.has_traffic = true}).load == "estimated from offsets");
    REQUIRE(planned({.load_problem = "no answer"}).load == "unknown: no answer");
}

TEST_CASE("a default throttle stays above the inflow, and gives way to replicas that are behind") {
    Snapshot snapshot = cluster(3, {{{0}, 1000, 30}, {{0, 2}}});
    const auto rate_after = [&](std::int64_t set) {
        const Step step = next_step(snapshot, {{at(0), {0}, {1}}},
                                    {.throttle = 100 * kMB, .adapts = true}, set * kMB);
        return step.changes.throttle ? step.changes.throttle->rate / kMB : set;
    };
    REQUIRE(rate_after(0) == 100);
    snapshot.partitions[at(0)].bytes_in = 150 * kMB;
    REQUIRE(rate_after(100) == 400);
    snapshot.partitions[at(0)].bytes_in = 130 * kMB;
    REQUIRE(rate_after(400) == 400);
    snapshot.partitions[at(0)].bytes_in = 20 * kMB;
    snapshot.partitions[at(1)].isr = {0};
    REQUIRE(rate_after(400) == 50);
    snapshot.partitions[at(1)].offline = {2};
    REQUIRE(rate_after(50) == 100);
    snapshot.partitions[at(1)].offline.clear();
    snapshot.partitions[at(1)].leader = -1;
    REQUIRE(rate_after(50) == 100);
    snapshot.partitions[at(1)].leader = 0;
    snapshot.brokers.erase(2);
    REQUIRE(rate_after(50) == 100);
    snapshot.has_traffic = false;
    REQUIRE(rate_after(400) == 400);
}

TEST_CASE("a user's throttle stays as it is, with a warning if it is below the inflow") {
    const Step step = next_step(cluster(2, {{{0}, 1000, 30}}), {{at(0), {0}, {1}}},
                                {.throttle = 20 * kMB}, 20 * kMB);
    REQUIRE_FALSE(step.changes.throttle);
    REQUIRE(progress_text(step, 1).contains("take 30.0 MB/s of a throttle of 20.0 MB/s"));
}

}  // namespace millrace::rebalance::search_test
