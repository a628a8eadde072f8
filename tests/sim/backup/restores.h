// The clusters of a world with a backup, and the restores into them with their checks.
#pragma once

#include <deque>

#include "tests/sim/backup/restore_checks.h"

namespace millrace::sim::backup {

// Part of the problem of a restore that a full disk has refused.
inline constexpr std::string_view kLackOfSpace = "bytes of disk space";

class Restores {
 public:
    using Meanwhile = std::function<Status()>;  // runs once the order has been accepted

    // The world outlives it.
    explicit Restores(BucketWorld& shared) : x_shared(shared) {}

    Cluster& add_cluster(const std::string& name, const Role& role);
    // It has a random size, and all its brokers are up.
    Result<Cluster*> add_empty_cluster(Duration interval = {});

    // Gives the order and waits until the result is served, sometimes under faults. Errors:
    // invalid_argument if the order is refused.
    Result<RestoreStatus> restore(Cluster& target, const Command& order,
                                  const Meanwhile& meanwhile = {});
    Result<RestoreStatus> restore_without_faults(Cluster& target, const Command& order);
    // For a cluster that has been restored and not yet confirmed.
    Status check(const Cluster& origin, const Cut& cut, Cluster& restored);
    Status restore_cut(const Cluster& origin, const Cut& cut, Cluster& target,
                       const Meanwhile& meanwhile = {});
    // Each whole cut goes into a cluster of its own. The origin has to be destroyed.
    Status restore_every_cut(const Cluster& origin);
    // Restores a topic into the cluster whose backup has it. The order may name a cut.
    Result<Finding> restore_topic(Cluster& cluster, const std::string& topic, Command order);

    std::deque<Cluster>& clusters() { return x_clusters; }
    std::size_t checked() const { return x_checked; }
    std::size_t partial_cuts() const { return x_partial_cuts; }

 private:
    Result<RestoreStatus> await_restore(Cluster& target, std::int64_t id, bool has_faults);

    BucketWorld& x_shared;
    std::deque<Cluster> x_clusters;  // events of the world refer to the destroyed ones too
    std::size_t x_checked = 0;
    std::size_t x_partial_cuts = 0;
};

// The violations, and the counts of all clusters.
Outcome outcome_of(BucketWorld& shared, Restores& restores);
// Ends the hold on retention and compaction.
Status confirm(Cluster& restored);

}  // namespace millrace::sim::backup
