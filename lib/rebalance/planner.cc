#include "lib/rebalance/planner.h"

#include <fmt/format.h>

#include <array>
#include <cmath>
#include <ranges>

#include "lib/rebalance/search.h"

namespace millrace::rebalance {
namespace planning {
namespace {

constexpr double kTopicWeight = 0.05;
constexpr std::int64_t kEffortMax = 45'000'000;
constexpr std::int64_t kStepEffort = 1'500'000;

std::string load_text(const Snapshot& snapshot) {
    const char* source = snapshot.has_traffic ? "estimated from offsets" : "unknown";
    const char* measured = snapshot.load_problem.empty() ? "measured" : "measured only in part";
    return fmt::format("{}{}{}", snapshot.is_measured ? measured : source,
                       snapshot.load_problem.empty() ? "" : ": ", snapshot.load_problem);
}

std::string spread(const BrokerFigures& brokers, bool has_traffic) {
    const auto range = [&brokers](std::int64_t Figures::* figure, const auto& text) {
        std::int64_t least = INT64_MAX;
        std::int64_t most = 0;
        for (const auto& [id, figures] : brokers) {
            least = std::min(least, figures.*figure);
            most = std::max(most, figures.*figure);
        }
        return fmt::format("{} to {}", text(std::min(least, most)), text(most));
    };
    const auto rate = [](std::int64_t bytes) { return bytes_text(bytes) + "/s"; };
    const std::string traffic = fmt::format(", in {}, out {}", range(&Figures::bytes_in, rate),
                                            range(&Figures::bytes_out, rate));
    return fmt::format("replicas {}, leaders {}, disk {}{}",
                       range(&Figures::replicas, std::identity()),
                       range(&Figures::leaders, std::identity()),
                       range(&Figures::bytes, bytes_text), has_traffic ? traffic : "");
}

// Replicas that stay keep their positions, but for the leader, which comes first.
BrokerIds assignment_of(const Placement& placement) {
    BrokerIds ids;
    for (const Replica& replica : placement.replicas) {
        ids.push_back(replica.host->id);
    }
    for (std::size_t i = 0; i < ids.size(); ++i) {
        if (contains(ids, placement.present->replicas[i])) {
            std::swap(ids[i], *std::ranges::find(ids, placement.present->replicas[i]));
        }
    }
    if (placement.may_elect) {
        std::swap(ids.front(), *std::ranges::find(ids, placement.leader->host->id));
    }
    return ids;
}

// Meets the hard goals, has the load evened out, and then evens out the counts.
class Planner {
 public:
    Planner(const Snapshot& snapshot, Mode mode, const BrokerIds& named,
            const Restrictions& restrictions)
        : x_snapshot(snapshot), x_mode(mode), x_layout(snapshot, mode, named, restrictions) {
        for (Placement& placement : x_layout.placements()) {
            x_largest_first.push_back(&placement);
        }
        std::ranges::sort(x_largest_first, {},
                          [](const Placement* one) { return std::pair(-one->bytes, one); });
    }

    Plan run() {
        Plan result{.brokers_before = x_layout.figures(), .load = load_text(x_snapshot)};
        for (Placement* placement : x_largest_first) {
            if (placement->pinned.empty()) {
                x_layout.elect(placement->replicas.front());
            }
        }
        for (Placement* placement : x_largest_first) {
            if (const std::string why = meet_hard_goals(*placement); !why.empty()) {
                result.blocked.push_back(fmt::format("{}: {}", placement->name->to_string(), why));
            }
        }
        std::erase_if(x_largest_first, [](const Placement* one) { return !one->pinned.empty(); });
        if (moves_freely()) {
            sweep(x_largest_first, [this](Replica& one) { return relieve_disk(one); });
        }
        balance();
        for (const Placement& placement : x_layout.placements()) {
            const Partition& present = *placement.present;
            BrokerIds to = assignment_of(placement);
            const bool needs_election = placement.may_elect && present.leader != to.front() &&
                                        contains(present.isr, to.front());
            if (to != present.replicas || needs_election) {
                result.moves.push_back({*placement.name, present.replicas, std::move(to)});
            }
            if (std::ranges::any_of(placement.replicas, [&](const Replica& one) {
                    return x_layout.is_too_hot(placement.load_of(one));
                })) {
                result.too_hot.push_back(*placement.name);
            }
        }
        result.bytes = std::llround(x_layout.copied());
        result.brokers_after = x_layout.figures();
        result.before = spread(result.brokers_before, x_snapshot.has_traffic);
        result.after = spread(result.brokers_after, x_snapshot.has_traffic);
        return result;
    }

 private:
    bool moves_freely() const { return x_mode == Mode::full || x_mode == Mode::add; }

    // Offers each replica to `change`, followers first. Returns whether one was changed.
    static bool sweep(const auto& placements, const auto& change) {
        bool has_changed = false;
        for (Placement* placement : placements) {
            for (Replica& replica : placement->replicas | std::views::reverse) {
                has_changed |= change(replica);
            }
        }
        return has_changed;
    }

    // Goes on until no step finds anything, so that a second plan finds nothing either, or until
    // the effort is spent.
    void balance() {
        Search search(x_layout, x_largest_first);
        const auto by_name =
            x_layout.placements() | std::views::transform([](Placement& one) { return &one; });
        for (bool goes_on = true; goes_on && x_layout.effort() < kEffortMax;) {
            goes_on = repeat([&] { return search.change_leaders(); });
            if (moves_freely()) {
                goes_on |= repeat([&] { return search.move_replicas(); });
                goes_on |=
                    repeat([&] { return search.change_leaders() || search.swap_replicas(); });
            }
            if (x_mode == Mode::full || x_mode == Mode::leaders) {
                goes_on |= repeat([&] { return search.repack(); });
            }
            goes_on |= moves_freely() && (even_out_replicas(false) || even_out_replicas(true));
            goes_on |= repeat([&] {
                return sweep(by_name, [this](Replica& one) { return even_out_leaders(one); });
            });
        }
    }

    // Repeats a step while it changes something, and leaves effort for the others.
    bool repeat(const auto& step) {
        const std::int64_t end = x_layout.effort() + kStepEffort;
        bool has_changed = false;
        while (x_layout.effort() < end && step()) {
            has_changed = true;
        }
        return has_changed;
    }

    // How full a host is for a replica of the partition, over all soft goals.
    double fullness(const Placement& placement, const Host& host) const {
        return x_layout.weight(host.load) + host.replicas / x_layout.replica_band().high +
               kTopicWeight * placement.topic->replicas[host.index] / placement.topic->band.high;
    }

    // The best other host for a replica: by racks, then by room, then by load. Null when every target has the partition.
    Host* best_target(const Replica& replica) {
        const Placement& placement = *replica.of;
        Host* best = nullptr;
        std::tuple<std::ptrdiff_t, bool, double> best_rank;
        for (Host& to : x_layout.hosts()) {
            const std::tuple rank(placement.rack_mates(replica, to), !to.room.fits(placement.bytes),
                                  fullness(placement, to));
            if (to.is_target && !placement.is_on(to) && (best == nullptr || rank < best_rank)) {
                best = &to;
                best_rank = rank;
            }
        }
        return best;
    }

    // Moves replicas off brokers that leave, and out of racks that have too many. Returns why that is not possible.
    std::string meet_hard_goals(Placement& placement) {
        const bool repairs_racks = moves_freely() && !placement.is_excluded;
        for (Replica& replica : placement.replicas | std::views::reverse) {
            const bool leaves = replica.host->leaves;
            const std::ptrdiff_t mates = placement.rack_mates(replica, *replica.host);
            if (!leaves && (!repairs_racks || mates == 0 || !x_layout.affords(placement.bytes))) {
                continue;
            }
            Host* to = best_target(replica);
            if (!leaves && (to == nullptr || placement.rack_mates(replica, *to) >= mates)) {
                continue;
            }
            if (!placement.pinned.empty()) {
                return placement.pinned;
            }
            const auto targets = std::ranges::count_if(x_layout.hosts(), [&](const Host& host) {
                return host.is_target || (host.stays() && placement.is_on(host));
            });
            if (to == nullptr || (leaves && std::ssize(placement.replicas) > targets)) {
                return fmt::format("it has {} replicas and {} brokers would remain",
                                   placement.replicas.size(), targets);
            }
            if (!to->room.fits(placement.bytes)) {
                return fmt::format("no broker that the racks allow has room for its {}",
                                   bytes_text(placement.present->bytes));
            }
            x_layout.relocate(replica, *to);
        }
        return "";
    }

    // Moves a replica off a broker whose disks are above their marks, whatever the soft goals say.
    bool relieve_disk(Replica& replica) {
        const Placement& of = *replica.of;
        const bool is_due =
            replica.host->overfill > 0 && of.bytes > 0 && x_layout.affords(of.bytes);
        Host* to = is_due ? best_target(replica) : nullptr;
        if (to == nullptr || !to->room.fits(of.bytes) ||
            of.rack_mates(replica, *to) > of.rack_mates(replica, *replica.host)) {
            return false;
        }
        x_layout.relocate(replica, *to);
        return true;
    }

    // The smallest replicas move, which takes the fewest bytes. Load is never traded for counts.
    // may_trade: one of the two counts may get worse if the other gains more.
    bool even_out_replicas(bool may_trade) {
        std::vector<Host*> all;
        std::vector<Host*> lacking;
        for (Host& host : x_layout.hosts() | std::views::filter(&Host::is_target)) {
            all.push_back(&host);
            if (host.replicas < x_layout.replica_band().low) {
                lacking.push_back(&host);
            }
        }
        return sweep(x_largest_first | std::views::reverse, [&](Replica& one) {
            const Topic& topic = *one.of->topic;
            const double fewest = topic.band.low > 0 ? std::ranges::min(topic.replicas) : 0;
            const bool is_surplus = one.host->replicas > x_layout.replica_band().high ||
                                    topic.band.may_gain(topic.replicas[one.host->index], fewest);
            return move_for_counts(one, is_surplus ? all : lacking, may_trade);
        });
    }

    bool move_for_counts(Replica& replica, const std::vector<Host*>& targets, bool may_trade) {
        const Amounts moved = replica.of->load_of(replica);
        Host* best = nullptr;
        std::pair best_rank(0.0, 0.0);
        for (Host* to : targets) {
            const auto [of_all, of_topic] = x_layout.count_gain(replica, *to);
            if (of_all + of_topic <= 0 || (!may_trade && std::min(of_all, of_topic) < 0)) {
                continue;
            }
            const std::pair rank(of_all + of_topic, -fullness(*replica.of, *to));
            if (rank > best_rank && x_layout.allows(replica, *to) &&
                x_layout.gain(*replica.host, *to, moved) >= 0) {
                best = to;
                best_rank = rank;
            }
        }
        if (best != nullptr) {
            x_layout.relocate(replica, *best);
        }
        return best != nullptr;
    }

    // The present preferred leader also gets its place back where that harms nothing.
    bool even_out_leaders(Replica& replica) {
        const Placement& placement = *replica.of;
        const Host& from = *placement.leader->host;
        const Host& to = *replica.host;
        const double gain = x_layout.leader_band().gain(from.leaders, to.leaders);
        const bool pays = gain > 0 || (gain == 0 && to.id == placement.present->replicas.front());
        if (!pays || !placement.may_elect || &to == &from || to.leaves ||
            x_layout.gain(from, to, placement.led) < 0) {
            return false;
        }
        x_layout.elect(replica);
        return true;
    }

    const Snapshot& x_snapshot;
    Mode x_mode;
    Layout x_layout;
    std::vector<Placement*> x_largest_first;
};

}  // namespace
}  // namespace planning

bool Restrictions::excludes(std::string_view topic) const {
    return std::ranges::any_of(excluded_topics, [topic](std::string_view name) {
        // Users of Cruise Control write a prefix as a regular expression.
        const std::size_t wildcard = name.ends_with(".*") ? 2 : 1;
        return name.ends_with('*') ? topic.starts_with(name.substr(0, name.size() - wildcard))
                                   : topic == name;
    });
}

Result<Plan> plan(const Snapshot& snapshot, Mode mode, const BrokerIds& brokers,
                  const Restrictions& restrictions) {
    for (const auto& [name, partition] : snapshot.partitions) {
        if (partition.is_reassigning) {
            return fail(
                Errc::busy,
                fmt::format(
                    "{} is being reassigned; a plan needs all reassignments finished or cancelled",
                    name.to_string()));
        }
    }
    for (const std::int32_t id : brokers) {
        if (mode == Mode::add && !snapshot.brokers.contains(id)) {
            return fail(Errc::not_found, fmt::format("broker {} is not registered", id));
        }
    }
    return planning::Planner(snapshot, mode, brokers, restrictions).run();
}

BrokerFigures figures_of(const Snapshot& snapshot) {
    return planning::Layout(snapshot, Mode::leaders, {}, {}).figures();
}

std::string bytes_text(std::int64_t bytes) {
    constexpr std::array kUnits{"B", "kB", "MB", "GB", "TB", "PB", "EB"};
    constexpr double kStep = 1000;
    auto value = static_cast<double>(bytes);
    std::size_t unit = 0;
    for (; value >= kStep; ++unit) {
        value /= kStep;
    }
    return fmt::format("{:.{}f} {}", value, unit == 0 ? 0 : 1, kUnits.at(unit));
}

}  // namespace millrace::rebalance
