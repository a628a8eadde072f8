// When runs start, volumes grow and pools scale. tests/sim/balance has whole weeks.
#include <cmath>

#include "lib/rebalance/growth.h"
#include "lib/rebalance/sizing.h"
#include "lib/rebalance/trigger.h"

namespace millrace::rebalance::policy_test {
namespace {

constexpr std::int64_t kGi = 1 << 30;

Space disk_of(std::int64_t used, std::int64_t total = 100) {
    return {(total - used) * kGi, used * kGi, total * kGi};
}

// An even cluster with twelve leaders on each broker.
struct Site {
    Snapshot snapshot{.has_traffic = true, .is_measured = true, .window = 900s};
    Policy policy;
    Obstacles obstacles;
    std::vector<Pool> pools{{.name = "a", .is_automatic = true}};
    BalanceMemory runs;
    SizeMemory sizes;
    Instant now;

    Site(int brokers, int factor, double busy = 0.1, int racks = 0) {
        for (int id = brokers - 1; id >= 0; --id) {
            snapshot.brokers[id] = {racks == 0 ? "" : std::to_string(id % racks),
                                    {disk_of(12L * factor, 200)}};
            pools.front().brokers.push_back(id);
        }
        for (int index = 0; index < 12 * brokers; ++index) {
            Partition& one = partition(index);
            one = {.leader = index % brokers, .bytes = kGi, .bytes_out = 1'000'000};
            for (int i = 0; i < factor; ++i) {
                one.replicas.push_back((index + i) % brokers);
            }
            one.isr = one.replicas;
        }
        set_busy(busy);
    }

    Partition& partition(int index) {
        return snapshot.partitions[{"t", kafka::PartitionId(index)}];
    }
    void set_busy(double busy) {
        for (auto& [id, broker] : snapshot.brokers) {
            broker.load.busy = broker.recent.busy = busy;
        }
    }
    void skew() {
        for (auto& [name, one] : snapshot.partitions) {
            one.bytes_out *= one.leader == 0 ? 3 : 1;
        }
    }
    // These decide every five minutes, and return the first change or the last decision.
    BalanceDecision balance(int minutes) {
        BalanceDecision last;
        for (; minutes > 0 && !last.run; minutes -= 5, now = now + 300s) {
            last = decide_balance(snapshot, policy, obstacles, now, runs);
        }
        return last;
    }
    SizeDecision size(int minutes, std::size_t pool = 0) {
        const std::int64_t present = std::ssize(pools.at(pool).brokers);
        SizeDecision last;
        for (; minutes > 0 && last.replicas.value_or(present) == present;
             minutes -= 5, now = now + 300s) {
            last = decide_sizes(snapshot, pools, policy, now, sizes).at(pool);
        }
        return last;
    }
};

GrowthDecision grow(const Volume& volume) {
    GrowthMemory memory;
    return decide_growth(volume, {}, {}, memory);
}

}  // namespace

TEST_CASE("a skew starts one run after ten minutes, unless something stands against it") {
    Site site(3, 3);
    REQUIRE(site.balance(20).verdict.reason == "Even");
    site.skew();
    REQUIRE(site.balance(10).verdict.reason == "Observing");
    SECTION("nothing does") {
        const BalanceDecision decision = site.balance(5);
        REQUIRE(decision.verdict.message == "broker 0 is 80 % above the mean in bytes out");
        REQUIRE(decision.run.value_or(Restrictions{}).bytes_max == 0);
        REQUIRE_FALSE(site.balance(5).run);
    }
    SECTION("the floor") {
        for (auto& [name, one] : site.snapshot.partitions) {
            one.bytes_out /= 20;
        }
        REQUIRE(site.balance(60).verdict.reason == "Even");
    }
    SECTION("an obstacle") {
        site.obstacles.to_routine = "the window";
        REQUIRE(site.balance(60).verdict.message.ends_with("waiting for the window"));
    }
    SECTION("an excluded topic") {
        site.policy.excluded_topics = {"t"};
        REQUIRE(site.balance(120).verdict.reason == "NoBetterPlan");
    }
    SECTION("an absurd measurement") {
        site.set_busy(GENERATE(-1.0, 7.0, std::nan("")));
        REQUIRE(site.balance(60).verdict.reason == "LoadUnknown");
    }
    SECTION("a disk of unknown size") {
        site.snapshot.brokers[1].spaces.clear();
        REQUIRE(site.balance(60).verdict.reason == "LoadUnknown");
    }
    SECTION("a load that never settles is judged later") {
        site.snapshot.brokers[0].load.bytes_out = 36'000'000;
        REQUIRE_FALSE(site.balance(20).run);
        REQUIRE(site.balance(5).run);
    }
}

TEST_CASE("copies wait for the rest and the budget that a lost memory may have held") {
    Site site(3, 1);
    site.skew();
    REQUIRE(site.balance(60).verdict.reason == "Resting");
    site.policy.bytes_per_day = 10 * kGi;
    REQUIRE(site.balance(23 * 60).verdict.reason == "BudgetSpent");
    note_run({{{"t", kafka::PartitionId(0)}, {1}, {0}}}, 4 * kGi, site.now, site.runs);
    const Restrictions allowed = site.balance(60).run.value_or(Restrictions{});
    REQUIRE(allowed.bytes_max == 6 * kGi);
    REQUIRE(allowed.resting.size() == 1);
}

TEST_CASE("a partition that is too hot is named, and gets neither a run nor a broker") {
    Site site(3, 3);
    site.partition(0).bytes_out = 2'000'000'000;
    site.snapshot.brokers[0].load.busy = site.snapshot.brokers[0].recent.busy = 0.9;
    const Verdict verdict = site.balance(120).verdict;
    REQUIRE(verdict.reason == "PartitionTooHot");
    REQUIRE(verdict.message.contains("t-0"));
    REQUIRE(site.size(60).verdict.reason == "MoreWouldNotHelp");
}

TEST_CASE("a full disk waits for a rollout, but not for a window, a budget or the load") {
    Site site(3, 1);
    site.snapshot.brokers[0].spaces = {disk_of(12, 14)};
    site.snapshot.load_problem = "a broker has restarted";
    site.policy.bytes_per_day = 0;
    site.obstacles = {"the rollout", "the window"};
    REQUIRE(site.balance(60).verdict.message.ends_with("waiting for the rollout"));
    site.obstacles.to_all.clear();
    REQUIRE(site.balance(5).run);
}

TEST_CASE("a full disk is not relieved onto a disk whose room is unknown") {
    Site site(2, 1);
    site.snapshot.brokers[0].spaces = {disk_of(12, 14)};
    site.snapshot.brokers[1].spaces = GENERATE(std::vector<Space>{}, std::vector{disk_of(-900)});
    const BalanceDecision decision = site.balance(60);
    REQUIRE_FALSE(decision.run);
    REQUIRE(decision.verdict.message.ends_with("waiting for broker 1 to report its disks"));
}

TEST_CASE("a volume grows by a quarter, once, and up to its limit") {
    REQUIRE_FALSE(grow({disk_of(74), 100 * kGi, 200 * kGi}).size);
    REQUIRE(grow({disk_of(75), 100 * kGi, 200 * kGi}).size == 125 * kGi);
    REQUIRE(grow({disk_of(75), 10 * kGi, 200 * kGi}).size == 125 * kGi);
    REQUIRE(grow({disk_of(75), 100 * kGi, 110 * kGi}).size == 110 * kGi);
    REQUIRE(grow({disk_of(99), 125 * kGi, 200 * kGi}).verdict.reason == "Resizing");
    REQUIRE(grow({disk_of(75), 100 * kGi, 100 * kGi}).verdict.reason == "LimitReached");
    REQUIRE(grow({disk_of(101), 100 * kGi, 200 * kGi}).verdict.reason == "SpaceUnknown");
}

TEST_CASE("a volume grows early for a steep trend, but not for a move") {
    const bool is_receiving = GENERATE(false, true);
    GrowthMemory memory;
    decide_growth({disk_of(10), 100 * kGi, 900 * kGi, is_receiving}, {}, {}, memory);
    const auto size = decide_growth({disk_of(50), 100 * kGi, 900 * kGi}, {}, {3600s}, memory).size;
    REQUIRE(size.value_or(0) == (is_receiving ? 0 : 200 * kGi));
    REQUIRE_FALSE(
        decide_growth({disk_of(50, 200), 200 * kGi, 900 * kGi}, {}, {3660s}, memory).size);
}

TEST_CASE("a pool takes its last step even if that is not enough") {
    Site site(10, 1, 0.95);
    site.pools[0].max = 11;
    REQUIRE(site.size(30).replicas == 11);
}

TEST_CASE("a busy loop makes a small skew start a run") {
    Site site(3, 3);
    site.partition(0).bytes_out = 4'000'000;
    REQUIRE(site.balance(30).verdict.reason == "Even");
    site.snapshot.brokers[0].load.busy = 0.73;
    REQUIRE(site.balance(30).run);
}

TEST_CASE("one full directory is reported, and is no reason to repair racks") {
    Site site(3, 2, 0.1, 2);
    site.snapshot.brokers[0].spaces = {disk_of(12, 13), disk_of(12, 187)};
    const BalanceDecision decision = site.balance(30);
    REQUIRE_FALSE(decision.run);
    REQUIRE(decision.verdict.message.ends_with("mode Disks"));
}

TEST_CASE("the rebuilding of a replica is not load, but lag is") {
    Site site(3, 3, 0.9);
    site.partition(0).isr = {0, 1};
    site.partition(0).log_bytes[2] = 0;
    REQUIRE(site.size(30).verdict.reason == "LoadUnknown");
    site.partition(0).log_bytes[2] = kGi - 1;
    REQUIRE(site.size(30).replicas == 4);
}

TEST_CASE("an overloaded pool gains one broker in each rack, up to its maximum") {
    Site site(3, 3, 0.9, 3);
    site.pools[0].max = 3;
    REQUIRE(site.size(30).verdict.reason == "AtMaximum");
    site.pools[0].max = 12;
    REQUIRE(site.size(10).verdict.reason == "Observing");
    REQUIRE(site.size(5).replicas == 6);
}

TEST_CASE("one pool changes at a time") {
    Site site(4, 1, 0.8);
    site.pools = {{"a", {0, 1}, 1, 9, true}, {"b", {2, 3}, 1, 9, true}, {"empty", {}, 0, 9, true}};
    REQUIRE(site.size(30, 1).verdict.reason == "Waiting");
    REQUIRE(site.size(5, 0).replicas == 3);
    REQUIRE(site.size(5, 2).replicas == 0);
}

TEST_CASE("volumes grow before brokers are added") {
    Site site(3, 1);
    for (auto& [id, broker] : site.snapshot.brokers) {
        broker.spaces = {disk_of(12, 14)};
    }
    REQUIRE(site.size(30).replicas == 4);
    site.pools[0].volume_limit = 30 * kGi;
    REQUIRE(site.size(30).verdict.reason == "NeedsBalancing");
}

TEST_CASE("a broker leaves only after a whole measured day with a low peak") {
    Site site(4, 3);
    REQUIRE(site.size(23 * 60).replicas == 4);
    SECTION("a peak that three brokers would not carry") {
        site.set_busy(0.45);
        REQUIRE(site.size(15).verdict.reason == "Sufficient");
        site.set_busy(0.1);
    }
    SECTION("missing data") {
        site.snapshot.brokers[1].load.busy.reset();
        REQUIRE_FALSE(site.size(120).replicas);
        site.set_busy(0.1);
    }
    SECTION("a partition that is idle because it has no leader") {
        site.partition(0).leader = -1;
        REQUIRE_FALSE(site.size(120).replicas);
        site.partition(0).leader = 0;
    }
    SECTION("a failed disk") {
        site.partition(0).offline = {1};
        REQUIRE_FALSE(site.size(120).replicas);
        site.partition(0).offline.clear();
    }
    SECTION("a jump of the clock") {
        site.now = site.now + GENERATE(7200s, -7200s);
    }
    SECTION("a lost memory") {
        site.sizes = {};
    }
    REQUIRE(site.size(24 * 60).replicas == 4);
    REQUIRE(site.size(70).replicas == 3);
}

TEST_CASE("a removal that had to wait is planned again before it begins") {
    Site site(4, 3);
    REQUIRE(site.size(25 * 60).replicas == 3);
    SECTION("a higher replication factor") {
        site.partition(0).replicas = site.partition(0).isr = {0, 1, 2, 3};
    }
    SECTION("more load") {
        site.set_busy(0.45);
    }
    REQUIRE(site.size(5).replicas == 4);
}

TEST_CASE("a pool keeps its replication factor, its racks and its minimum") {
    REQUIRE(Site(3, 3).size(25 * 60).replicas == 3);
    REQUIRE(Site(3, 1, 0.1, 3).size(25 * 60).replicas == 3);
    Site site(4, 1);
    site.pools[0].min = 4;
    REQUIRE(site.size(25 * 60).replicas == 4);
}

}  // namespace millrace::rebalance::policy_test
