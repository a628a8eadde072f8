#include "lib/rebalance/planner.h"

#include <fmt/format.h>

#include <array>
#include <cmath>
#include <ranges>

#include "lib/base/collections.h"
#include "lib/rebalance/room.h"

namespace millrace::rebalance {
namespace {

constexpr double kTolerance = 0.05;  // of the mean: replicas, leaders
constexpr double kTopicTolerance = 0.25;
constexpr double kTrafficTolerance = 0.1;
constexpr double kTrafficSlackBytes = 1e6;  // a second
constexpr int kLeaderSweeps = 4;

// The range in which a broker counts as balanced. Outside, the penalty is the square of the distance.
struct Band {
    double low = 0;
    double high = 0;

    static Band of_counts(double mean, double tolerance) {
        return {std::min(std::floor(mean), std::ceil(mean * (1 - tolerance))),
                std::max(std::ceil(mean), std::floor(mean * (1 + tolerance)))};
    }
    static Band of_bytes(double mean, double tolerance, double slack_min) {
        const double slack = std::max(slack_min, tolerance * mean);
        return {mean - slack, mean + slack};
    }
    double penalty(double value) const {
        const double distance = value - std::clamp(value, low, high);
        return distance * distance;
    }
    // By how much the penalties fall when an amount goes from one broker to another.
    double gain(double from, double to, double amount = 1) const {
        return (penalty(from) - penalty(from - amount)) + (penalty(to) - penalty(to + amount));
    }
    // A cheap condition without which there is no gain.
    bool may_gain(double from, double to) const { return from > to && (from > high || to < low); }
    // The same for bytes. An amount nearly as large as the difference would only turn it round.
    bool may_gain(double from, double to, double amount) const {
        return may_gain(from, to) && 3 * amount <= 2 * (from - to);
    }
    // A gain as a share of the band, so that those of different goals can be added.
    double relative_gain(double from, double to, double amount) const {
        return amount == 0 ? 0 : gain(from, to, amount) / (high * high);
    }
};

// A broker with what the plan has given it so far.
struct Host {
    std::int32_t id = -1;
    std::size_t index = 0;
    std::size_t rack = 0;  // index of the first host of the rack; without one, its own
    bool is_live = false;
    bool leaves = false;
    Room room{};             // What leaves frees none: it may leave last
    double capacity = 0;     // bytes that its logs can have; 0 if that is unknown
    double overfill = 0;     // bytes that must leave to bring its disks down to their marks
    double extra_share = 0;  // bytes above the mean that it has when all disks are equally full
    double bytes = 0;
    double replicas = 0;
    double leaders = 0;
    double bytes_in = 0;   // a second, as leader or follower
    double bytes_out = 0;  // a second, as leader

    // Its bytes, made comparable between disks of different sizes.
    double disk() const { return bytes - extra_share; }
};

struct Topic {
    std::vector<std::int32_t> replicas;  // by index of the host
    double total = 0;
    Band band;
};

// A partition with the hosts that the plan has given it so far.
struct Placement {
    const kafka::TopicPartition* name = nullptr;
    const Partition* present = nullptr;
    Topic* topic = nullptr;
    double bytes = 0;
    double bytes_in = 0;   // at each replica
    double bytes_out = 0;  // at the leader: to consumers and followers
    std::vector<Host*> hosts;
    std::string pinned;  // why it cannot move; empty: it can
    bool is_excluded = false;
    bool has_moved = false;

    bool is_on(const Host* host) const { return std::ranges::find(hosts, host) != hosts.end(); }
    // How many of the replicas that stay, beside the one on `from`, are in the rack of `host`.
    std::ptrdiff_t rack_mates(const Host* from, const Host* host) const {
        return std::ranges::count_if(hosts, [=](const Host* other) {
            return other != from && !other->leaves && other->rack == host->rack;
        });
    }
};

class Planner {
 public:
    Planner(const Snapshot& snapshot, Mode mode, const BrokerIds& named,
            const Restrictions& restrictions)
        : x_mode(mode),
          x_has_traffic(snapshot.has_traffic),
          x_budget(restrictions.bytes_max ? static_cast<double>(*restrictions.bytes_max)
                                          : HUGE_VAL) {
        add_hosts(snapshot, named);
        x_placements.reserve(snapshot.partitions.size());
        for (const auto& [name, partition] : snapshot.partitions) {
            if (!partition.replicas.empty()) {
                add_placement(name, partition, restrictions.excludes(name.topic));
            }
        }
        std::ranges::sort(x_largest_first, {},
                          [](const Placement* one) { return std::pair(-one->bytes, one); });
        set_bands();
    }

    Plan run() {
        Plan result{.before = spread()};
        for (Placement* placement : x_largest_first) {
            if (const std::string why = meet_hard_goals(*placement); !why.empty()) {
                result.blocked.push_back(fmt::format("{}: {}", placement->name->to_string(), why));
            }
        }
        std::erase_if(x_largest_first, [](const Placement* one) { return !one->pinned.empty(); });
        std::ranges::copy_if(
            x_largest_first, std::back_inserter(x_busiest_first),
            [](const Placement* one) { return one->bytes_in + one->bytes_out > 0; });
        std::ranges::sort(x_busiest_first, {},
                          [](const Placement* one) { return std::pair(-one->bytes_in, one); });
        if (x_mode == Mode::full || x_mode == Mode::add) {
            for (Placement* placement : x_largest_first) {
                relieve_disks(*placement);
            }
            balance_replicas();
        }
        for (int sweep = 0; sweep < kLeaderSweeps; ++sweep) {
            for (Placement* placement : x_busiest_first) {
                balance_bytes_out(*placement);
            }
            for (Placement* placement : x_largest_first) {
                balance_leader(*placement);
            }
        }
        result.moves = moves();
        result.after = spread();
        return result;
    }

 private:
    enum class Goal { disk, bytes_in, counts };

    void add_hosts(const Snapshot& snapshot, const BrokerIds& named) {
        for (const auto& [name, partition] : snapshot.partitions) {
            for (const std::int32_t id : partition.replicas) {
                x_hosts[id].id = id;
            }
        }
        for (const auto& [id, broker] : snapshot.brokers) {
            x_hosts[id] = {.id = id, .is_live = true};
        }
        std::map<std::string, std::size_t> racks;
        std::size_t index = 0;
        for (auto& [id, host] : x_hosts) {
            const Broker broker = host.is_live ? snapshot.brokers.at(id) : Broker{};
            host.index = index++;
            host.rack = broker.rack.empty() ? host.index
                                            : racks.emplace(broker.rack, host.index).first->second;
            host.leaves = x_mode == Mode::remove && contains(named, id);
            host.room = Room(broker.spaces);
            for (const Space& space : broker.spaces) {
                host.capacity += space.capacity();
                host.overfill -= room_in(space);
            }
            if (host.is_live && !host.leaves && (x_mode != Mode::add || contains(named, id))) {
                x_targets.push_back(&host);
            }
        }
    }

    void add_placement(const kafka::TopicPartition& name, const Partition& partition,
                       bool is_excluded) {
        Topic& topic = x_topics[name.topic];
        topic.replicas.resize(x_hosts.size());
        Placement& placement = x_placements.emplace_back();
        placement = {.name = &name,
                     .present = &partition,
                     .topic = &topic,
                     .bytes = static_cast<double>(partition.bytes),
                     .bytes_in = static_cast<double>(partition.bytes_in),
                     .bytes_out = static_cast<double>(partition.bytes_out) +
                                  static_cast<double>(partition.bytes_in) *
                                      static_cast<double>(partition.replicas.size() - 1),
                     .is_excluded = is_excluded};
        for (const std::int32_t id : partition.replicas) {
            Host& host = x_hosts.at(id);
            placement.hosts.push_back(&host);
            count(placement, host, 1);
            if (!host.is_live && !host.leaves) {
                placement.pinned = fmt::format("its replica on broker {} is offline", id);
            }
        }
        if (partition.leader < 0) {
            placement.pinned = "it has no leader to copy from";
        }
        if (is_excluded) {
            placement.pinned = "its topic is excluded";
        }
        x_largest_first.push_back(&placement);
    }

    void set_bands() {
        double staying = 0;
        double replicas = 0;
        double bytes = 0;
        double bytes_in = 0;
        double bytes_out = 0;
        for (const auto& [id, host] : x_hosts) {
            staying += host.is_live && !host.leaves ? 1 : 0;
            replicas += host.replicas;
            bytes += host.bytes;
            bytes_in += host.bytes_in;
            bytes_out += host.bytes_out;
        }
        staying = std::max(staying, 1.0);
        x_disk = Band::of_bytes(bytes / staying, kDiskTolerance, kDiskSlackBytes);
        set_shares(bytes, bytes / staying);
        x_bytes_in = Band::of_bytes(bytes_in / staying, kTrafficTolerance, kTrafficSlackBytes);
        x_bytes_out = Band::of_bytes(bytes_out / staying, kTrafficTolerance, kTrafficSlackBytes);
        x_replicas = Band::of_counts(replicas / staying, kTolerance);
        x_leaders = Band::of_counts(static_cast<double>(x_placements.size()) / staying, kTolerance);
        for (auto& [name, topic] : x_topics) {
            topic.band = Band::of_counts(topic.total / staying, kTopicTolerance);
        }
    }

    // If one broker does not report its space, all disks count as equally large.
    void set_shares(double bytes, double mean) {
        double capacity = 0;
        for (const auto& [id, host] : x_hosts) {
            if (host.is_live && !host.leaves) {
                if (host.capacity == 0) {
                    return;
                }
                capacity += host.capacity;
            }
        }
        for (auto& [id, host] : x_hosts) {
            host.extra_share = bytes * host.capacity / std::max(capacity, 1.0) - mean;
        }
    }

    // Adds a replica to the figures (sign 1), or takes it out (-1).
    static void count(const Placement& placement, Host& host, int sign) {
        host.bytes += sign * placement.bytes;
        host.replicas += sign;
        host.bytes_in += sign * placement.bytes_in;
        if (placement.hosts.front() == &host) {
            host.leaders += sign;
            host.bytes_out += sign * placement.bytes_out;
        }
        placement.topic->replicas[host.index] += sign;
        placement.topic->total += sign;
    }

    // replica: an element of placement.hosts.
    void relocate(Placement& placement, Host*& replica, Host* to) {
        count(placement, *replica, -1);
        replica->overfill -= placement.bytes;
        replica = to;
        count(placement, *to, 1);
        to->room.take(placement.bytes);
        x_budget -= placement.bytes;
        placement.has_moved = true;
    }

    // How full a host is for a replica of the partition, over all soft goals.
    double load(const Placement& placement, const Host& host) const {
        return host.disk() / x_disk.high + host.bytes_in / x_bytes_in.high +
               host.replicas / x_replicas.high +
               kTolerance * placement.topic->replicas[host.index] / placement.topic->band.high;
    }

    // The best other host for a replica: by racks, then by room, then by load. Null when every target has the partition.
    Host* best_target(const Placement& placement, const Host* from) const {
        Host* best = nullptr;
        std::tuple<std::ptrdiff_t, bool, double> best_rank;
        for (Host* to : x_targets) {
            const std::tuple rank(placement.rack_mates(from, to), !to->room.fits(placement.bytes),
                                  load(placement, *to));
            if (!placement.is_on(to) && (best == nullptr || rank < best_rank)) {
                best = to;
                best_rank = rank;
            }
        }
        return best;
    }

    // Moves replicas off brokers that leave, and out of racks that have too many. Returns why that is not possible.
    std::string meet_hard_goals(Placement& placement) {
        const bool repairs_racks =
            (x_mode == Mode::full || x_mode == Mode::add) && !placement.is_excluded;
        for (Host*& from : placement.hosts | std::views::reverse) {
            const std::ptrdiff_t mates = placement.rack_mates(from, from);
            if (!from->leaves && (!repairs_racks || mates == 0 || placement.bytes > x_budget)) {
                continue;
            }
            Host* to = best_target(placement, from);
            if (!from->leaves && (to == nullptr || placement.rack_mates(from, to) >= mates)) {
                continue;
            }
            if (!placement.pinned.empty()) {
                return placement.pinned;
            }
            if (to == nullptr || (from->leaves && placement.hosts.size() > x_targets.size())) {
                return fmt::format("it has {} replicas and {} brokers would remain",
                                   placement.hosts.size(), x_targets.size());
            }
            if (!to->room.fits(placement.bytes)) {
                return fmt::format("no broker that the racks allow has room for its {}",
                                   bytes_text(placement.present->bytes));
            }
            relocate(placement, from, to);
        }
        return "";
    }

    // Moves replicas off brokers whose disks are above their marks, whatever the soft goals say.
    void relieve_disks(Placement& placement) {
        for (Host*& from : placement.hosts) {
            if (from->overfill <= 0 || placement.bytes == 0 || placement.bytes > x_budget) {
                continue;
            }
            Host* to = best_target(placement, from);
            if (to != nullptr && to->room.fits(placement.bytes) &&
                placement.rack_mates(from, to) <= placement.rack_mates(from, from)) {
                relocate(placement, from, to);
            }
        }
    }

    // Disks are evened out with the largest replicas, which takes the fewest moves; counts with the smallest, which takes the fewest
    // bytes. Moves that harm no other goal come first.
    void balance_replicas() {
        for (const bool may_trade : {false, true}) {
            for (Placement* placement : x_busiest_first) {
                improve(*placement, Goal::bytes_in, may_trade);
            }
            for (Placement* placement : x_largest_first) {
                improve(*placement, Goal::disk, may_trade);
            }
            for (Placement* placement : x_largest_first | std::views::reverse) {
                improve(*placement, Goal::counts, may_trade);
            }
        }
    }

    // What a move gains for a goal; 0 or less when it is not to be made. Disk and bytes in are traded for each other only
    // where their sum gains, so no later plan undoes it; neither is traded for counts.
    double gain(const Placement& placement, const Host& from, const Host& to, Goal goal,
                bool may_trade) const {
        const Topic& topic = *placement.topic;
        const double topic_from = topic.replicas[from.index];
        const double topic_to = topic.replicas[to.index];
        const bool may_gain =
            goal == Goal::disk ? x_disk.may_gain(from.disk(), to.disk(), placement.bytes)
            : goal == Goal::bytes_in
                ? x_bytes_in.may_gain(from.bytes_in, to.bytes_in, placement.bytes_in)
                : x_replicas.may_gain(from.replicas, to.replicas) ||
                      topic.band.may_gain(topic_from, topic_to);
        if (!may_gain) {
            return 0;
        }
        const double disk = x_disk.relative_gain(from.disk(), to.disk(), placement.bytes);
        const double in = x_bytes_in.relative_gain(from.bytes_in, to.bytes_in, placement.bytes_in);
        if ((disk < 0 || in < 0) && (!may_trade || goal == Goal::counts)) {
            return 0;
        }
        const double replicas = x_replicas.gain(from.replicas, to.replicas);
        const double of_topic = topic.band.gain(topic_from, topic_to);
        if (!may_trade && (replicas < 0 || of_topic < 0)) {
            return 0;
        }
        return goal == Goal::counts ? replicas + of_topic : disk + in;
    }

    void improve(Placement& placement, Goal goal, bool may_trade) {
        for (Host*& from : placement.hosts | std::views::reverse) {
            if (placement.bytes > x_budget) {
                return;
            }
            Host* best = nullptr;
            double best_gain = 0;
            for (Host* to : x_targets) {
                const double gained = gain(placement, *from, *to, goal, may_trade);
                const bool is_better =
                    gained > best_gain || (best != nullptr && gained == best_gain &&
                                           load(placement, *to) < load(placement, *best));
                if (is_better && to->room.fits(placement.bytes) && !placement.is_on(to) &&
                    placement.rack_mates(from, to) <= placement.rack_mates(from, from)) {
                    best = to;
                    best_gain = gained;
                }
            }
            if (best != nullptr) {
                relocate(placement, from, best);
            }
        }
    }

    bool may_change_leader(const Placement& placement) const {
        return placement.pinned.empty() &&
               (x_mode == Mode::full || x_mode == Mode::leaders || placement.has_moved);
    }

    // replica: an element of placement.hosts.
    static void make_leader(Placement& placement, Host*& replica) {
        Host*& first = placement.hosts.front();
        --first->leaders;
        first->bytes_out -= placement.bytes_out;
        ++replica->leaders;
        replica->bytes_out += placement.bytes_out;
        std::swap(first, replica);
    }

    void balance_bytes_out(Placement& placement) const {
        const double from = placement.hosts.front()->bytes_out;
        Host*& least = *std::ranges::min_element(placement.hosts, {}, &Host::bytes_out);
        if (may_change_leader(placement) && !least->leaves &&
            x_bytes_out.may_gain(from, least->bytes_out, placement.bytes_out) &&
            x_bytes_out.gain(from, least->bytes_out, placement.bytes_out) > 0) {
            make_leader(placement, least);
        }
    }

    // Bytes out are never traded for the number of leaders.
    void balance_leader(Placement& placement) const {
        const Host* first = placement.hosts.front();
        Host*& least = *std::ranges::min_element(placement.hosts, {}, &Host::leaders);
        if (may_change_leader(placement) && !least->leaves &&
            x_leaders.gain(first->leaders, least->leaders) > 0 &&
            x_bytes_out.gain(first->bytes_out, least->bytes_out, placement.bytes_out) >= 0) {
            make_leader(placement, least);
        }
    }

    std::vector<Move> moves() const {
        std::vector<Move> all;
        for (const Placement& placement : x_placements) {
            const Partition& present = *placement.present;
            auto to = to_vector<std::int32_t>(placement.hosts, &Host::id);
            const bool needs_election = may_change_leader(placement) &&
                                        present.leader != to.front() &&
                                        contains(present.isr, to.front());
            if (to != present.replicas || needs_election) {
                all.push_back({*placement.name, present.replicas, std::move(to)});
            }
        }
        return all;
    }

    // Brokers that leave count until they are empty.
    std::string spread() const {
        const auto range = [this](double Host::* figure) {
            std::int64_t least = INT64_MAX;
            std::int64_t most = 0;
            for (const auto& [id, host] : x_hosts) {
                if (!host.leaves || host.replicas > 0) {
                    least = std::min<std::int64_t>(least, std::llround(host.*figure));
                    most = std::max<std::int64_t>(most, std::llround(host.*figure));
                }
            }
            return std::pair(std::min(least, most), most);
        };
        const auto replicas = range(&Host::replicas);
        const auto leaders = range(&Host::leaders);
        const auto bytes = range(&Host::bytes);
        const auto in = range(&Host::bytes_in);
        const auto out = range(&Host::bytes_out);
        const std::string traffic =
            x_has_traffic
                ? fmt::format(", in {}/s to {}/s, out {}/s to {}/s", bytes_text(in.first),
                              bytes_text(in.second), bytes_text(out.first), bytes_text(out.second))
                : "";
        return fmt::format("replicas {} to {}, leaders {} to {}, disk {} to {}{}", replicas.first,
                           replicas.second, leaders.first, leaders.second, bytes_text(bytes.first),
                           bytes_text(bytes.second), traffic);
    }

    Mode x_mode;
    bool x_has_traffic;
    double x_budget;  // bytes that may still be copied
    std::map<std::int32_t, Host> x_hosts;
    std::vector<Host*> x_targets;  // those that may get replicas
    std::map<std::string_view, Topic> x_topics;
    std::vector<Placement> x_placements;
    std::vector<Placement*> x_largest_first;
    std::vector<Placement*> x_busiest_first;  // those that have traffic and may move
    Band x_disk;
    Band x_bytes_in;
    Band x_bytes_out;
    Band x_replicas;
    Band x_leaders;
};

}  // namespace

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
    return Planner(snapshot, mode, brokers, restrictions).run();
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
