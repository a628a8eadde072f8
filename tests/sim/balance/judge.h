// The checks of a simulated week. They see the cluster and what is done to it, but no memory of the
// decisions.
#pragma once

#include <array>

#include "tests/sim/balance/cluster.h"

namespace millrace::rebalance::weeks {

enum class Check {
    leaders,
    steady,
    burst,
    mark,
    racks,
    wave,
    aim,
    lasting,
    rest,
    budget,
    blind,
    removal,
    addition,
    enough,
    idle,
    growth
};
inline constexpr std::array kCheckTexts{
    "leaders mend a skew within two windows, and nothing is copied",
    "a steady load causes no move after the first plan",
    "a burst of a minute causes no move",
    "no move takes a disk above its mark",
    "a move keeps three replicas, in three racks if there are any",
    "a daily wave changes the number of brokers at most twice",
    "a run ends with the busiest broker within 10 % of the mean",
    "no broker stays 20 % above the mean",
    "a copied partition rests for an hour",
    "a day keeps its budget",
    "missing or absurd load starts nothing",
    "brokers leave only after a measured day with a low peak",
    "brokers come only for a busy loop or a disk that cannot grow",
    "a pool has enough brokers for its daily peak",
    "a pool that has been idle for a measured day shrinks",
    "a volume grows by a quarter or more, in time and up to its limit",
};

struct Count {
    int applied = 0;
    int failed = 0;
};
using Counts = std::array<Count, kCheckTexts.size()>;

// What a seed draws beside its cluster.
struct Setting {
    std::uint64_t seed = 0;
    bool is_calm = false;  // bursts are the only surges, and no broker is lost
    bool scales = false;
    bool data_grows = false;
    std::int64_t volume_limit = 0;
    std::optional<std::int64_t> budget{};
};
inline constexpr std::int64_t kBrokersMax = 9;

enum class Cause { skew, full_disk, brokers };

class Judge {
 public:
    Judge(const Cluster& cluster, const Setting& setting, Counts& counts)
        : x_cluster(cluster), x_setting(setting), x_counts(counts) {}

    void expect(Check check, bool holds);

    void tick(bool is_blind);
    void memory_lost() { x_forgot = x_cluster.now; }
    void run_begins(Cause cause, const std::vector<Move>& moves);
    void copies_begun(const Changes& changes);
    void run_ended();
    void scales_to(std::int64_t brokers);

 private:
    void check_surge();
    void check_day();
    void check_idleness();
    bool is_steady_since(int minute) const;

    const Cluster& x_cluster;
    const Setting& x_setting;
    Counts& x_counts;
    int x_forgot = 0;
    int x_seen = 0;
    int x_gap_ended = 0;
    int x_run_began = -kDay;
    int x_even_at = 0;
    int x_needed_at = 0;  // the last time at which the pool was not clearly too large
    int x_mended_at = 0;  // the end of the last run that met the aim for bytes out
    int x_copied_at = -kDay;
    int x_scalings = 0;         // today
    double x_lasting_peak = 0;  // of today's work, without bursts, for which no broker is added
    // The last run was for a skew, and neither rest nor a budget has held it back.
    bool x_was_free = false;
    bool x_could_be_even = false;
    bool x_leaders_suffice = false;
    bool x_was_even = false;  // before the surge
    Cluster x_before_run = x_cluster;
    std::map<kafka::TopicPartition, int> x_moved;
    std::map<int, std::int64_t> x_spent;
    std::array<double, kDay / kTick> x_work{};  // the sum of the loops' busy shares in the last day
};

}  // namespace millrace::rebalance::weeks
