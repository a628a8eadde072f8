// Which ensembles and clusters may restart serving nodes now. A change that reaches all of them at once, such as a new image, is carried
// out on a few at a time, and on brokers only after their coordinators. Pure; begins empty with each operator process.
#pragma once

#include <map>
#include <string>

#include "operator/api/coordinator_ensemble.h"
#include "operator/server/work_key.h"

namespace millrace::kube_operator::server {

class RollSlots {
 public:
    // Rolls under way at once. One that is stalled keeps its slot in its own namespace: what stalls it may stall the next one too. Others
    // cannot mend it, and do not wait for it.
    static constexpr std::size_t kRollsMax = 4;

    // What the resource waits for before it may restart a node that serves; empty: nothing.
    std::string blocker(const WorkKey& who) const;
    // The same for a cluster with its ensemble, which goes first.
    std::string blocker(const WorkKey& who, const api::CoordinatorEnsemble& ensemble) const;

    // After each decision about a resource: the phase of its roll; empty when it is paused.
    void update(const WorkKey& who, const std::string& phase);
    void forget(const WorkKey& who) { x_rolls.erase(who); }

 private:
    struct Roll {
        bool under_way = false;
        bool has_slot = false;  // since it restarted its first node, until it is deferred
        bool is_stalled = false;
    };
    std::map<WorkKey, Roll> x_rolls;
};

}  // namespace millrace::kube_operator::server
