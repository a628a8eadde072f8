#include "lib/rebalance/search.h"

#include <cmath>
#include <ranges>

namespace millrace::rebalance::planning {
namespace {

constexpr double kRoundingError = 1e-9;
constexpr double kChainGainMin = 1e-3;
// The least gain for which a broker's whole share of the bytes is copied, or of a rate is shifted.
constexpr double kCopyGainMin = 0.2;
constexpr double kShiftGainMin = 0.02;
constexpr double kMoveShare = 0.1;  // of the mean size of a partition
constexpr std::size_t kSampleSize = 24;
constexpr int kChainLinksMax = 8;
constexpr int kVisitsMax = 48;
constexpr std::size_t kRepackedMax = 12;
constexpr std::int64_t kSearchEffort = 1'000'000;
constexpr std::int64_t kShortEffort = 10'000;
// A repacking may copy more if it lowers the penalties by this share, and by this much beyond that.
constexpr double kRepackShare = 0.1;
constexpr double kRepackGainMin = 0.05;

double total_penalty(Layout& layout) {
    double sum = 0;
    for (const Host& host : layout.hosts()) {
        sum += host.stays() ? host.penalty : 0;
    }
    return sum;
}

// A search by branch and bound for places of a few partitions that meet an aim.
class Repacking {
 public:
    struct Aim {
        double penalty_max = 0;
        double copied_max = HUGE_VAL;
        double count_gains_min = -HUGE_VAL;
    };

    Repacking(Layout& layout, std::span<Placement*> chosen, Aim aim, std::int64_t effort)
        : x_layout(layout), x_chosen(chosen), x_aim(aim), x_end(layout.effort() + effort) {
        x_open.resize(chosen.size() + 1, {.on_host = std::vector<Amounts>(layout.hosts().size())});
        for (std::size_t i = chosen.size(); i-- > 0;) {
            Open& open = x_open[i] = x_open[i + 1];
            open.reach = open.reach + chosen[i]->load_of(*chosen[i]->leader);
            for (const Replica& replica : chosen[i]->replicas) {
                Amounts& load = open.on_host[replica.host->index];
                load = load + chosen[i]->load_of(replica);
                open.copied += chosen[i]->was_on(*replica.host) ? 0 : chosen[i]->bytes;
            }
        }
    }

    // Places the partitions from this one on. If that fails, the layout is as it was.
    bool place(std::size_t next = 0) {
        const Open& open = x_open[next];
        double penalty = 0;
        for (const Host& host : x_layout.hosts()) {
            const Amounts least = host.load - open.on_host[host.index];
            penalty += host.stays() ? x_layout.penalty(least, least + open.reach) : 0;
        }
        if (penalty > x_aim.penalty_max || x_layout.copied() - open.copied > x_aim.copied_max) {
            return false;
        }
        return next < x_chosen.size() ? place_replica(next, 0)
                                      : x_layout.count_gains() >= x_aim.count_gains_min;
    }

 private:
    // What the partitions from one on have while they are not placed yet.
    struct Open {
        std::vector<Amounts> on_host;
        Amounts reach{};  // what they could give to one host
        double copied = 0;
    };

    bool place_replica(std::size_t next, std::size_t number) {
        if (number == x_chosen[next]->replicas.size()) {
            return place_leader(next);
        }
        if (place_replica(next, number + 1)) {
            return true;
        }
        Replica& replica = x_chosen[next]->replicas[number];
        Host& from = *replica.host;
        for (Host& to : x_layout.hosts()) {
            if (x_layout.effort() < x_end && x_layout.allows(replica, to)) {
                const std::size_t directory = replica.directory;
                x_layout.relocate(replica, to);
                if (place_replica(next, number + 1)) {
                    return true;
                }
                x_layout.relocate(replica, from, directory);
            }
        }
        return false;
    }

    bool place_leader(std::size_t next) {
        Placement& placement = *x_chosen[next];
        Replica& first = *placement.leader;
        if (place(next + 1)) {
            return true;
        }
        for (Replica& replica : placement.replicas) {
            if (x_layout.effort() < x_end && &replica != &first && placement.led != Amounts{}) {
                x_layout.elect(replica);
                if (place(next + 1)) {
                    return true;
                }
                x_layout.elect(first);
            }
        }
        return false;
    }

    Layout& x_layout;
    std::span<Placement*> x_chosen;
    Aim x_aim;
    std::vector<Open> x_open;
    std::int64_t x_end;
};

}  // namespace

Search::Search(Layout& layout, const std::vector<Placement*>& movable) : x_layout(layout) {
    std::vector<std::pair<double, Placement*>> weighed;
    for (Placement* one : movable) {
        const Amounts copy{{one->bytes, one->leader->own[bytes_in]}};
        weighed.emplace_back(-layout.weight(copy + one->led), one);
        x_move_bytes += kMoveShare * one->bytes / static_cast<double>(movable.size());
    }
    std::ranges::sort(weighed);
    std::ranges::copy(weighed | std::views::values, std::back_inserter(x_heaviest_first));
}

double Search::gain_min(const Amounts& moved) const {
    return kRoundingError + kShiftGainMin * x_layout.weight(moved) +
           kCopyGainMin * x_layout.weight({{moved[disk]}});
}

// Takes the heaviest replicas of each host, and about as many from all the rest.
void Search::take_samples(bool of_leaders) {
    x_samples.assign(x_layout.hosts().size(), {});
    std::vector<std::size_t> seen(x_samples.size());
    for (Placement* placement : x_heaviest_first) {
        for (Replica& replica : placement->replicas) {
            if (of_leaders && (&replica != placement->leader || placement->led == Amounts{})) {
                continue;
            }
            const Host& host = *replica.host;
            const auto all = static_cast<std::size_t>(of_leaders ? host.leaders : host.replicas);
            const std::size_t rank = seen[host.index]++;
            if (rank < kSampleSize || rank % (all / kSampleSize) == 0) {
                x_samples[host.index].push_back(&replica);
            }
        }
    }
}

// Elects the best other replica, if that pays together with what a chain has gained so far.
bool Search::hand_over(Placement& placement, double gained) {
    Offer best{.worth = gain_min(placement.led) - gained};
    for (Replica& replica : placement.replicas) {
        if (placement.may_elect && &replica != placement.leader && !replica.host->leaves) {
            const double gain =
                x_layout.gain(*placement.leader->host, *replica.host, placement.led);
            best = gain > best.worth ? Offer{gain, &replica} : best;
        }
    }
    if (best.replica != nullptr) {
        x_layout.elect(*best.replica);
    }
    return best.replica != nullptr;
}

// A chain goes on only while the hosts that it has left behind have lost nothing together.
bool Search::extend_chain(const Host& from, double gained, int links) {
    const auto leads = [](const Replica* one) {
        return one == one->of->leader && one->of->may_elect;
    };
    const std::vector<Replica*>& sample = x_samples[from.index];
    if (std::ranges::any_of(sample, [&](Replica* one) {
            return leads(one) && hand_over(*one->of, gained - kChainGainMin);
        })) {
        return true;
    }
    for (Replica* leader : sample) {
        const Amounts& led = leader->of->led;
        if (links == 1 || !leads(leader) || gained + x_layout.gain(from, from.load - led) < 0) {
            continue;
        }
        for (Replica& next : leader->of->replicas) {
            if (&next == leader || next.host->leaves || x_visits_left[next.host->index]-- <= 0) {
                continue;
            }
            const double gain = x_layout.gain(from, *next.host, led);
            x_layout.elect(next);
            if (extend_chain(*next.host, gained + gain, links - 1)) {
                return true;
            }
            x_layout.elect(*leader);
        }
    }
    return false;
}

bool Search::change_leaders() {
    bool has_changed = false;
    for (Placement* placement : x_heaviest_first) {
        has_changed |= hand_over(*placement, 0);
    }
    // Without an uneven rate that leaders can change, no chain gains anything.
    if (has_changed || std::ranges::none_of(x_layout.hosts(), [this](const Host& host) {
            const Amounts any{{HUGE_VAL, HUGE_VAL}};
            return host.stays() &&
                   x_layout.penalty(host.load - any, host.load + any) > kChainGainMin;
        })) {
        return has_changed;
    }
    take_samples(true);
    for (int links = 2; links <= kChainLinksMax && !has_changed; links *= 2) {
        const std::int64_t end = x_layout.effort() + kSearchEffort;
        for (const Host& host : x_layout.hosts()) {
            x_visits_left.assign(x_samples.size(), links == 2 ? kVisitsMax : 2);
            has_changed |= x_layout.effort() < end && extend_chain(host, 0, links);
        }
    }
    return has_changed;
}

Search::Offer Search::best_move(Replica& replica) {
    const Host& from = *replica.host;
    const Amounts moved = replica.of->load_of(replica);
    const double relief = x_layout.gain(from, from.load - moved);
    const std::ptrdiff_t mates = replica.of->rack_mates(replica, from);
    const double least = gain_min(moved);
    Offer best;
    for (Host& to : x_layout.hosts()) {
        if (relief + to.penalty <= least || replica.of->rack_mates(replica, to) > mates) {
            continue;
        }
        const double gain = relief + x_layout.gain(to, to.load + moved);
        double worth = gain / (replica.of->bytes + x_move_bytes);
        if (gain > least && worth > best.worth && x_layout.allows(replica, to)) {
            // A move that makes the numbers of replicas uneven is likely to need a second one.
            const auto [of_all, of_topic] = x_layout.count_gain(replica, to);
            worth /= of_all < 0 || of_topic < 0 ? 2 : 1;
            best = worth > best.worth ? Offer{worth, &replica, &to} : best;
        }
    }
    return best;
}

bool Search::take_offers(auto&& replicas, Offer (Search::*best_for)(Replica&)) {
    // Each move changes what the others are worth. An offer is weighed again when its turn comes,
    // and goes back into the heap if it has fallen below this share.
    constexpr double kKeptShare = 0.7;
    std::vector<Offer> heap;
    const auto offer = [&heap](const Offer& one) {
        if (one.to != nullptr) {
            heap.push_back(one);
            std::ranges::push_heap(heap, {}, &Offer::worth);
        }
    };
    for (Replica* replica : replicas) {
        offer((this->*best_for)(*replica));
    }
    const bool has_offers = !heap.empty();
    while (!heap.empty()) {
        std::ranges::pop_heap(heap, {}, &Offer::worth);
        const Offer now = (this->*best_for)(*heap.back().replica);
        const bool holds = now.to != nullptr && now.worth >= kKeptShare * heap.back().worth;
        heap.pop_back();
        if (holds && now.in_return != nullptr) {
            x_layout.relocate(*now.in_return, *now.replica->host);
        }
        holds ? x_layout.relocate(*now.replica, *now.to) : offer(now);
    }
    return has_offers;
}

Search::Offer Search::best_swap(Replica& replica) {
    const Host& from = *replica.host;
    const Amounts given = replica.of->load_of(replica);
    Offer best;
    for (Host& to : x_layout.hosts()) {
        if (from.penalty == 0 || !x_layout.allows(replica, to)) {
            continue;
        }
        for (Replica* other : x_samples[to.index]) {
            const Amounts taken = other->of->load_of(*other);
            const double gain = x_layout.gain(from, to, given - taken);
            const double worth = gain / (given[disk] + taken[disk] + x_move_bytes);
            if (worth > best.worth && other->host == &to && gain > gain_min(given + taken) &&
                x_layout.allows(*other, from) &&
                x_layout.affords(replica.of->cost(replica, to) + other->of->cost(*other, from))) {
                best = {worth, &replica, &to, other};
            }
        }
    }
    return best;
}

bool Search::move_replicas() {
    std::vector<Replica*> all;
    for (Placement* placement : x_heaviest_first) {
        for (Replica& replica : placement->replicas | std::views::reverse) {
            all.push_back(&replica);
        }
    }
    return total_penalty(x_layout) > 0 && take_offers(all, &Search::best_move);
}

bool Search::swap_replicas() {
    take_samples(false);
    return take_offers(x_samples | std::views::join, &Search::best_swap);
}

bool Search::repack() {
    const auto reaches = [this](Repacking::Aim aim) {
        const std::size_t count = std::min(kRepackedMax, x_heaviest_first.size());
        // Beside lighter partitions, the other searches come close, and a short look is enough.
        const std::int64_t effort = count == x_heaviest_first.size() ? kSearchEffort : kShortEffort;
        return Repacking(x_layout, {x_heaviest_first.data(), count}, aim, effort).place();
    };
    const double penalty = total_penalty(x_layout);
    return reaches({(1 - kRepackShare) * penalty - kRepackGainMin}) ||
           reaches({penalty, x_layout.copied() - x_move_bytes, x_layout.count_gains()});
}

}  // namespace millrace::rebalance::planning
