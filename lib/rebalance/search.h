// The searches that even out disks and rates. Each returns whether it has changed the layout.
#pragma once

#include "lib/rebalance/layout.h"

namespace millrace::rebalance::planning {

class Search {
 public:
    // movable: the partitions that are not pinned.
    Search(Layout& layout, const std::vector<Placement*>& movable);

    // Changes single leaders, and then chains in which each broker hands a leadership to the next.
    bool change_leaders();
    // Makes the moves with the most gain for each copied byte.
    bool move_replicas();
    bool swap_replicas();
    // Tries the heaviest partitions in all places, for a much better balance or for fewer bytes.
    bool repack();

 private:
    struct Offer {
        double worth = 0;  // gain for each byte
        Replica* replica = nullptr;
        Host* to = nullptr;
        Replica* in_return = nullptr;
    };

    void take_samples(bool of_leaders);
    bool hand_over(Placement& placement, double gained);
    bool extend_chain(const Host& from, double gained, int links);
    double gain_min(const Amounts& moved) const;
    bool take_offers(auto&& replicas, Offer (Search::*best_for)(Replica&));
    Offer best_move(Replica& replica);
    Offer best_swap(Replica& replica);

    Layout& x_layout;
    std::vector<Placement*> x_heaviest_first;
    double x_move_bytes = 1;  // what a move costs beside its bytes, so that few large ones win
    std::vector<std::vector<Replica*>> x_samples;  // by host: the candidates for chains and swaps
    std::vector<int> x_visits_left;                // by host, in the search for one chain
};

}  // namespace millrace::rebalance::planning
