// Promotion and failover under faults, and the way back.
#pragma once

#include <map>

#include "tests/sim/link/linked_sites.h"

namespace millrace::sim::link {

class CutOverStage {
 public:
    // The sites outlive it.
    CutOverStage(LinkedSites& sites, bool is_planned) : x_sites(sites), x_is_planned(is_planned) {}

    // Makes the copy the primary, lets its clients write under faults, and checks both sites.
    Status run();
    // Afterwards: swaps the roles, and makes the old primary a copy of the new one.
    Status reverse();

    std::size_t aborted_transactions() const;
    std::size_t batches_set_aside() const { return x_set_aside; }

 private:
    Status promote();
    Status fail_over();
    Status order(kafka::LinkAction action);
    Status await_state(std::string_view state, int kills);
    Status write_under_faults();
    Status check_all();
    Status check_partition(const Place& place, const CutOver& cut);
    Status check_lowered(const std::string& group);
    Status check_tail_needs_consent();
    Status set_late_tails_aside();
    Status check_tail_is_kept(const LogImage& old);

    LinkedSites& x_sites;
    bool x_is_planned;
    std::map<Place, CutOver> x_cuts;
    std::map<Place, LogImage> x_old_logs;  // of the old primary
    std::string x_late_value;
    std::size_t x_set_aside = 0;
};

}  // namespace millrace::sim::link
