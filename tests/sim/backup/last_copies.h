// Counts the copies of records on the disks and in the bucket, without the brokers' code. A record may
// lose its last copy in an accident or on an order, but never between two of them.
#pragma once

#include <map>
#include <set>
#include <string>

#include "tests/sim/backup/cluster.h"

namespace millrace::sim::backup {

class LastCopies {
 public:
    // The bucket outlives it.
    explicit LastCopies(Bucket& bucket) : x_bucket(bucket) {}

    void allow_deletion(const Place& place, std::int64_t below);
    // The backup has what was committed before this time, and its window outlasts the run.
    void expect_in_backup(const Cluster& cluster, Instant time);
    // Replaces an object, or removes it.
    void damage(const std::string& key, const std::optional<std::string>& bytes);

    // The first is called right before an accident and at the end, and the second right after one.
    Status check(const Cluster& cluster);
    void excuse_losses(const Cluster& cluster);

    // The end of the last damaged segment of link::kLedger that some disk lacks, or 0.
    std::int64_t stranded_end(const Cluster& cluster) const;
    // A consumer gets every committed batch. One that is exchanged or skipped is a violation.
    Status read_back(Cluster& cluster, const Place& place);

 private:
    struct Damage {
        std::string before;
        std::optional<std::string> after;
    };
    // A description of each batch by its bytes, or of each cut by its key.
    using Items = std::map<std::string, std::string>;

    std::set<std::string> find_lost(const Cluster& cluster, bool counts_dropped = true);
    Items committed(const Cluster& cluster, const Place& place, Instant time);
    bool is_damaged(const std::string& key) const;

    Bucket& x_bucket;
    std::map<Place, std::int64_t> x_deletable_ends;
    std::map<std::string, Damage> x_damages;
    Items x_backed_up;
    std::set<std::string> x_excused;  // descriptions
};

}  // namespace millrace::sim::backup
