// A site of three brokers with a bucket, and the steps that all stages of a run share.
#pragma once

#include <string>

#include "tests/sim/link/site_admin.h"
#include "tests/sim/tier/bucket_world.h"
#include "tests/sim/tier/reader.h"
#include "tests/sim/tier/tier_admin.h"

namespace millrace::sim::tier {

inline constexpr std::int32_t kBrokers = 3;
inline constexpr auto kLogDirectories = std::to_array({"/data/kafka", "/data/more"});

struct Shape {
    // Objects that arrive after their partition has left the bucket are never found. A world in
    // which one leaves needs a deletion delay that outlasts every fault.
    bool has_long_delay = false;
    bool has_two_disks = false;
    bool has_pages = false;  // one topic gets more segments than a manifest lists itself
};

class TieredCluster : public BucketWorld {
 public:
    TieredCluster(const ScenarioOptions& options, Shape shape);

    // Lets the clients work for a while.
    Status work(std::int64_t least_millis, std::int64_t most_millis);

    // Its only partition is tiered and watched.
    Status create_topic(const std::string& topic, std::int64_t segment_bytes);
    Status set(const std::string& topic, const std::string& name, const std::string& value);
    // Of all watched topics.
    Status set_all(const std::string& name, const std::string& value);
    Status write(const Place& place, std::int64_t batches, std::size_t value_bytes = 0);
    Status make_leader(const Source& source);
    Result<Source> leader_of(const std::shared_ptr<PartitionHistory>& partition);
    std::int32_t any_broker();

    void plan_faults(Duration within) { plan_faults_at(site, within); }
    // Ends all faults, and waits until all replicas are in sync.
    Status heal();
    void erase_disk(std::int32_t broker);

    Duration delete_delay() const { return x_delete_delay; }
    std::int64_t local_bytes() const { return x_local_bytes; }

    link::Site site{world, journals, "site", kBrokers};
    link::SiteAdmin admin{world, site};
    TierAdmin tier_admin{world, site};
    History history{world, bucket};
    Reader roamer{world, site, history, "roamer"};
    Reader auditor{world, site, history, "auditor"};
    bool is_tiered = true;

 private:
    void install_brokers();

    Shape x_shape;
    Duration x_delete_delay;
    std::int64_t x_local_bytes;
    std::uint64_t x_works_before_pages;
};

}  // namespace millrace::sim::tier
