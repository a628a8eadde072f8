// Where a plan has put the replicas so far, what that gives each broker, and which changes the hard
// goals and the restrictions allow. Only the planner uses it.
#pragma once

#include <array>
#include <span>

#include "lib/rebalance/planner.h"
#include "lib/rebalance/room.h"

namespace millrace::rebalance::planning {

// The kinds of load. All but the first are rates.
enum Kind : std::uint8_t { disk, bytes_in, bytes_out, requests };
inline constexpr std::array kKinds{disk, bytes_in, bytes_out, requests};
inline constexpr std::array kRates{bytes_in, bytes_out, requests};

// A value for each kind. Sums are exact, so a change that is undone leaves no trace.
struct Amounts : std::array<double, kKinds.size()> {
    friend Amounts operator+(Amounts left, const Amounts& right) {
        std::ranges::transform(left, right, left.begin(), std::plus());
        return left;
    }
    friend Amounts operator-(Amounts left, const Amounts& right) {
        std::ranges::transform(left, right, left.begin(), std::minus());
        return left;
    }
};

// The range in which a broker counts as balanced.
struct Band {
    double low = 0;
    double high = 0;

    double penalty(double count) const {
        const double distance = count - std::clamp(count, low, high);
        return distance * distance;
    }
    // By how much the penalties fall when one item goes from one broker to another.
    double gain(double from, double to) const {
        return penalty(from) - penalty(from - 1) + penalty(to) - penalty(to + 1);
    }
    // A cheap condition without which there is no gain.
    bool may_gain(double from, double to) const { return from > to && (from > high || to < low); }
};

// A broker with what the plan has given it so far.
struct Host {
    std::int32_t id = -1;
    std::size_t index = 0;
    std::size_t rack = 0;            // index of the first host of the rack; without one, its own
    const Broker* broker = nullptr;  // null: it is not registered
    bool leaves = false;
    bool is_target = false;  // it may get replicas
    Room room{};             // Replicas that leave free none, because they may leave last
    double capacity = 0;     // bytes that its logs can have; 0 if that is unknown
    double overfill = 0;     // bytes that must leave to bring its disks down to their marks
    double extra_share = 0;  // bytes above the mean that it has when all disks are equally full
    Amounts load{};          // without extra_share, which makes disks of all sizes comparable
    Amounts first_load{};    // before the plan
    double penalty = 0;      // of its load
    double replicas = 0;
    double leaders = 0;

    bool stays() const { return broker != nullptr && !leaves; }
};

struct Topic {
    std::vector<std::int32_t> replicas;  // by index of the host
    double total = 0;
    Band band;
};

struct Placement;

struct Replica {
    Placement* of = nullptr;
    Host* host = nullptr;
    Amounts own{};              // what an election leaves with it
    std::size_t directory = 0;  // in which a copy has taken room
};

// A partition with the hosts that the plan has given it so far.
struct Placement {
    const kafka::TopicPartition* name = nullptr;
    const Partition* present = nullptr;
    Topic* topic = nullptr;
    double bytes = 0;
    Amounts led{};  // what moves with the leader
    std::vector<Replica> replicas;
    Replica* leader = nullptr;
    std::string pinned;  // why it cannot move; empty: it can
    bool is_excluded = false;
    bool rests = false;
    bool may_elect = false;

    Amounts load_of(const Replica& one) const { return &one == leader ? one.own + led : one.own; }
    bool is_on(const Host& host) const {
        return std::ranges::find(replicas, &host, &Replica::host) != replicas.end();
    }
    bool was_on(const Host& host) const { return contains(present->replicas, host.id); }
    // How many of the replicas that stay, beside this one, are in the rack of the host.
    std::ptrdiff_t rack_mates(const Replica& one, const Host& host) const {
        return std::ranges::count_if(replicas, [&](const Replica& other) {
            return &other != &one && !other.host->leaves && other.host->rack == host.rack;
        });
    }
    // What a move adds to the bytes that the plan copies.
    double cost(const Replica& one, const Host& to) const {
        return (was_on(to) ? 0 : bytes) - (was_on(*one.host) ? 0 : bytes);
    }
};

class Layout {
 public:
    Layout(const Snapshot& snapshot, Mode mode, const BrokerIds& named,
           const Restrictions& restrictions);

    std::span<Host> hosts() { return x_hosts; }
    std::span<Placement> placements() { return x_placements; }
    double copied() const { return x_copied; }
    bool affords(double bytes) const { return x_copied + bytes <= x_bytes_max; }
    const Band& replica_band() const { return x_replicas; }
    const Band& leader_band() const { return x_leaders; }
    // By how much all moves so far have lowered the penalties for numbers of replicas.
    double count_gains() const { return x_count_gains; }
    // How many changes were weighed. A limit on this, unlike one on time, keeps plans repeatable.
    std::int64_t effort() const { return x_effort; }
    BrokerFigures figures() const;

    // The sum of the amounts as shares of what a balanced broker may have.
    double weight(const Amounts& amounts) const;
    bool is_too_hot(const Amounts& amounts) const;
    // The lowest penalty of a broker whose load lies between these two. It is 0 within the bands.
    double penalty(const Amounts& least, const Amounts& most) const;
    // By how much the penalty of the host falls if it gets this load instead.
    double gain(const Host& host, const Amounts& load) const {
        return host.penalty - penalty(load, load);
    }
    double gain(const Host& from, const Host& to, const Amounts& moved) const {
        return gain(from, from.load - moved) + gain(to, to.load + moved);
    }
    // What a move gains for the numbers of all replicas, and for those of its topic.
    std::pair<double, double> count_gain(const Replica& replica, const Host& to) const;

    // Whether a soft goal may ask for this move.
    bool allows(const Replica& replica, const Host& to) const;
    // directory: the one that it had there, when a move is undone.
    void relocate(Replica& replica, Host& to, std::optional<std::size_t> directory = {});
    void elect(Replica& replica);

 private:
    void add_hosts(const Snapshot& snapshot, Mode mode, const BrokerIds& named);
    Placement& add_placement(const kafka::TopicPartition& name, const Partition& partition);
    void set_bands();
    void shift(Host& from, Host& to, const Amounts& moved) const;

    std::vector<Host> x_hosts;  // by id
    std::map<std::string_view, Topic> x_topics;
    std::vector<Placement> x_placements;
    std::array<Band, kKinds.size()> x_bands;
    Band x_replicas;
    Band x_leaders;
    double x_bytes_max;
    double x_copied = 0;
    double x_count_gains = 0;
    mutable std::int64_t x_effort = 0;
};

}  // namespace millrace::rebalance::planning
