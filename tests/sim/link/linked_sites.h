// Two sites, of which one copies from the other, with the faults and the waits that all stages of a
// run share.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>

#include "tests/sim/faults.h"
#include "tests/sim/link/site_admin.h"
#include "tests/sim/scenario.h"

namespace millrace::sim::link {

struct ManagedSite {
    ManagedSite(World& world, JournalChecks& journals, std::string name, std::int16_t brokers)
        : site(world, journals, std::move(name), brokers), admin(world, site) {}
    SiteWorkload& workload() { return site.workload(); }

    Site site;
    SiteAdmin admin;
};

enum class FaultScope { both_sites, copy_only };

class LinkedSites {
 public:
    // The world outlives it. The source has at least so many brokers.
    LinkedSites(World& world, std::int16_t source_brokers_least);

    World& world() { return x_world; }
    ManagedSite& source() { return *x_source; }
    ManagedSite& copy() { return *x_copy; }
    void swap_roles() { std::swap(x_source, x_copy); }

    // Repeats the attempt while the world runs. After a time that outlasts all faults and
    // recoveries it returns the last error, with the status of the link.
    Status eventually(std::string_view goal, const std::function<Status()>& attempt,
                      Duration pause = 500ms);
    void run_between(std::int64_t least_millis, std::int64_t most_millis);

    // The faults begin within this time from now, and each ends by itself.
    void plan_faults(Duration within, FaultScope scope = FaultScope::both_sites);
    // Kills the controller or any broker of the copy, and starts it again later.
    void kill_at_copy();
    // What the sites have sent to each other meanwhile is lost when they are joined again.
    void separate();
    void join();
    // Ends all faults, and waits until all replicas of both sites are in sync.
    Status heal();
    // The same, and waits until the last pauses and resets are over.
    Status calm_down();

    // A reversed link may set tails aside.
    kafka::AlterLinkRequest creation(bool is_reverse);
    Status create_link(bool is_reverse) { return order(creation(is_reverse)); }
    kafka::AlterLinkRequest order_of(kafka::LinkAction action) const;
    Status order(const kafka::AlterLinkRequest& request);
    // Waits until the clients have finished what they had begun.
    Status stop_writing(ManagedSite& at);
    // Stops the source's clients, and waits until the copy equals the source and the status says so.
    Status catch_up();
    // The source's group has the same offsets in the copy, lowered to these ends.
    Status check_offsets(const std::map<Place, std::int64_t>& ends);
    // The offsets below this one may be missing on either side.
    void allow_deletion(const Place& place, std::int64_t below);
    std::int64_t deletable_end(const Place& place) const;
    Status check_start(const LogImage& log) const;

    // The violations and the counts of both sites.
    Outcome outcome();

 private:
    void for_each_route(const std::function<void(const std::string&, const std::string&)>& visit);
    Status check_equal();
    Status check_epochs(const LogImage& copied);

    World& x_world;
    JournalChecks x_journals;
    std::unique_ptr<ManagedSite> x_source;
    std::unique_ptr<ManagedSite> x_copy;
    // Events of the world refer to the schedules, so the healed ones are kept too.
    std::deque<Faults> x_schedules;
    std::size_t x_healed = 0;
    std::size_t x_fault_count = 0;
    std::map<Place, std::int64_t> x_deletable_ends;
};

}  // namespace millrace::sim::link
