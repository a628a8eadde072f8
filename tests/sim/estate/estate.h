// Two sites with tiered storage, a backup, queues and transactions. The applications work at the
// primary, and the standby has the link. A site outlives its cluster, which a restore replaces.
#pragma once

#include <array>
#include <functional>
#include <string>
#include <vector>

#include "tests/sim/backup/restores.h"
#include "tests/sim/estate/holdings.h"

namespace millrace::sim::estate {

using backup::Cluster;
using backup::Logs;

inline constexpr const char* kDoomed = "doomed";  // a key and its value, whose tombstone expires

struct Location {
    std::string name;
    Cluster* cluster = nullptr;
    std::set<std::string> addresses = {};  // those that lead to the present cluster
    Holdings holdings = {};
    Logs logs = {};                      // as of the last audit
    std::vector<backup::Cut> cuts = {};  // whole ones, from `sound_since` on
    Instant sound_since = backup::kNever;

    // After an accident, no cut is restored until the backup has been seen to be whole again.
    void distrust_cuts() {
        cuts.clear();
        sound_since = backup::kNever;
    }

    Cluster* operator->() const { return cluster; }
};

class Estate {
 public:
    explicit Estate(const ScenarioOptions& options);

    Location& primary() { return sites[x_primary]; }
    Location& standby() { return sites[1 - x_primary]; }
    Location& other_than(const Location& site) { return sites[&site == sites.data() ? 1 : 0]; }
    void swap_roles() { x_primary = 1 - x_primary; }
    Cluster& add_cluster(const Location& site, const backup::Role& role);
    std::vector<Place> places() const;
    std::string any_topic();

    // Adds a line to the story, which the report of a failure tells.
    void tell(const std::string& what);
    // The same, and counts the mark, which has to be a constant.
    void reach(std::string_view mark, const std::string& detail = "");
    const std::string& story() const { return x_story; }
    Status eventually(std::string_view goal, const std::function<Status()>& attempt) {
        return shared.eventually(goal, attempt);
    }
    void run_between(std::int64_t least_millis, std::int64_t most_millis);

    // After this time all faults end, and `undo` runs.
    void end_trouble_after(Duration length, const std::function<void()>& undo = {});
    bool has_trouble() const { return x_troubles > 0; }
    // Waits for that, and until all replicas are in sync.
    Status calm_down();
    void set_separated(bool is_separated);

    // For a topic that is no mirror, and is about to be written. It is created if it is missing.
    Status open_topic(Location& site, const std::string& topic);
    // Opens all topics of the primary, and starts its producers anew.
    Status start_applications();
    Status switch_tiering_on(Location& site);
    // The producers go on while the caller does.
    void write_for(Duration length);
    Status write(Location& site, const Place& place, std::int64_t count);
    // Stops the site's producers, reads all its logs, and compares them with its holdings.
    Status audit(Location& site);
    // The standby's logs of the last audit have all that the primary holds of the topic.
    Status check_arrived(const std::string& topic);

    tier::BucketWorld shared;
    World& world = shared.world;
    Random& random = world.random();
    backup::Restores restores{shared};
    std::map<std::string, std::int32_t> partition_counts;
    std::array<Location, 2> sites{{{"east"}, {"west"}}};
    Values deleted;  // by DeleteRecords, which a link repeats at its own site
    // Only the link knows that tombstones have expired, because their retention was raised since.
    bool has_hidden_gaps = false;

 private:
    Status read_logs(Location& site);

    std::size_t x_primary = 0;
    int x_troubles = 0;
    std::string x_story;
    std::string x_last_told;
};

}  // namespace millrace::sim::estate
