// A world with an S3 server, and the faults and the waits of the sites that use it.
#pragma once

#include <deque>
#include <string>

#include "tests/sim/bucket/bucket_server.h"
#include "tests/sim/faults.h"
#include "tests/sim/link/site.h"
#include "tests/sim/scenario.h"

namespace millrace::sim::tier {

template <class T>
T draw_from(Random& random, std::initializer_list<T> values) {
    return values.begin()[random.below(values.size())];
}

class BucketWorld {
 public:
    explicit BucketWorld(const ScenarioOptions& options) : world(options.seed, options.accidents) {
        world.trace().set_verbose(options.verbose);
    }

    void start_store(std::size_t page_size);

    // Repeats the attempt while the world runs, and returns its last error when the time is over.
    // The usual limit outlasts all faults and recoveries.
    Status eventually(std::string_view goal, const std::function<Status()>& attempt,
                      Duration limit = 120s);

    // The faults of the site and the store begin within this time from now, and each ends by itself.
    void plan_faults_at(const link::Site& site, Duration within);
    // These last until end_faults.
    void draw_store_faults();
    void take_store_down();
    // Starts all servers of the site, and corrects their clocks.
    void end_faults(const link::Site& site);

    bool has_planned_faults() const { return x_healed < x_schedules.size(); }
    std::size_t faults() const { return x_fault_count; }
    std::uint64_t faults_of_store() const;

    Bucket bucket;
    BucketFaults store_faults;
    World world;
    JournalChecks journals{world};

 protected:
    std::vector<std::string> servers_with(const link::Site& site) const;

 private:
    // Events of the world refer to the schedules, so the healed ones are kept too.
    std::deque<Faults> x_schedules;
    std::size_t x_healed = 0;
    std::size_t x_fault_count = 0;
};

}  // namespace millrace::sim::tier
