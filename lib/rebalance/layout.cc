#include "lib/rebalance/layout.h"

#include <fmt/format.h>

#include <cmath>

#include "lib/base/collections.h"

namespace millrace::rebalance::planning {
namespace {

constexpr double kCountTolerance = 0.05;  // of the mean: replicas, leaders
constexpr double kTopicTolerance = 0.25;
constexpr Amounts kSlacks{
    {kDiskSlackBytes, kTrafficSlackBytes, kTrafficSlackBytes, kSlackRequests}};
// A rate above its band weighs more than an idle broker or an uneven disk, however small the excess.
constexpr double kOverloadWeight = 64;
constexpr double kOverloadMin = 2;
// A request is taken to cost the loop as much as this many bytes.
constexpr double kRequestBytes = 20e3;

Band band_of_counts(double mean, double tolerance) {
    return {std::min(std::floor(mean), std::ceil(mean * (1 - tolerance))),
            std::max(std::ceil(mean), std::floor(mean * (1 + tolerance)))};
}

// Rounds to a binary fraction, of which sums are exact.
double summable(double value) {
    constexpr double kSteps = 1024;
    return std::round(value * kSteps) / kSteps;
}

double loop_work(const Amounts& load) {
    return load[bytes_in] + load[bytes_out] + kRequestBytes * load[requests];
}

}  // namespace

Layout::Layout(const Snapshot& snapshot, Mode mode, const BrokerIds& named,
               const Restrictions& restrictions)
    : x_bytes_max(static_cast<double>(restrictions.bytes_max.value_or(INT64_MAX))) {
    add_hosts(snapshot, mode, named);
    x_placements.reserve(snapshot.partitions.size());
    for (const auto& [name, partition] : snapshot.partitions) {
        if (partition.replicas.empty()) {
            continue;
        }
        Placement& placement = add_placement(name, partition);
        placement.rests = restrictions.resting.contains(name);
        placement.is_excluded = restrictions.excludes(name.topic);
        if (placement.is_excluded) {
            placement.pinned = "its topic is excluded";
        } else if (partition.leader < 0) {
            placement.pinned = "it has no leader to copy from";
        }
        placement.may_elect =
            placement.pinned.empty() && (mode == Mode::full || mode == Mode::leaders);
    }
    set_bands();
}

void Layout::add_hosts(const Snapshot& snapshot, Mode mode, const BrokerIds& named) {
    std::set<std::int32_t> ids;
    for (const auto& [name, partition] : snapshot.partitions) {
        ids.insert(partition.replicas.begin(), partition.replicas.end());
    }
    // A cordoned broker gets nothing unless it is named, and does not count once it is empty.
    for (const auto& [id, broker] : snapshot.brokers) {
        if (!broker.is_cordoned || contains(named, id)) {
            ids.insert(id);
        }
    }
    std::map<std::string, std::size_t> racks;
    for (const std::int32_t id : ids) {
        const std::size_t index = x_hosts.size();
        Host& host = x_hosts.emplace_back(id, index, index, find_value(snapshot.brokers, id));
        host.leaves = mode == Mode::remove && contains(named, id);
        if (host.broker == nullptr) {
            continue;
        }
        host.is_target = mode == Mode::add
                             ? contains(named, id)
                             : mode != Mode::leaders && !host.leaves && !host.broker->is_cordoned;
        if (!host.broker->rack.empty()) {
            host.rack = racks.emplace(host.broker->rack, index).first->second;
        }
        host.room = Room(host.broker->spaces);
        for (const Space& space : host.broker->spaces) {
            host.capacity += space.capacity();
            host.overfill -= room_in(space);
        }
    }
}

Placement& Layout::add_placement(const kafka::TopicPartition& name, const Partition& partition) {
    Topic& topic = x_topics[name.topic];
    topic.replicas.resize(x_hosts.size());
    const auto in = static_cast<double>(partition.bytes_in);
    const auto out = static_cast<double>(partition.bytes_out);
    const auto followers = static_cast<double>(partition.replicas.size() - 1);
    Placement& placement = x_placements.emplace_back(
        &name, &partition, &topic, static_cast<double>(partition.bytes),
        Amounts{{0, 0, out + in * followers, summable(partition.requests)}});
    placement.replicas.reserve(partition.replicas.size());
    for (const std::int32_t id : partition.replicas) {
        Host& host = *std::ranges::lower_bound(x_hosts, id, {}, &Host::id);
        const std::int64_t* read = find_value(partition.follower_bytes_out, id);
        const Amounts own{{placement.bytes, in, read == nullptr ? 0 : static_cast<double>(*read)}};
        placement.replicas.push_back({&placement, &host, own});
        host.load = host.load + own;
        ++host.replicas;
        ++topic.replicas[host.index];
        ++topic.total;
        if ((host.broker == nullptr || contains(partition.offline, id)) && !host.leaves) {
            placement.pinned = fmt::format("its replica on broker {} is offline", id);
        }
    }
    const auto leader = std::ranges::find(placement.replicas, partition.leader,
                                          [](const Replica& one) { return one.host->id; });
    placement.leader = leader == placement.replicas.end() ? placement.replicas.data() : &*leader;
    Host& host = *placement.leader->host;
    host.load = host.load + placement.led;
    ++host.leaders;
    return placement;
}

void Layout::set_bands() {
    const double staying =
        std::max(static_cast<double>(std::ranges::count_if(x_hosts, &Host::stays)), 1.0);
    double replicas = 0;
    double capacity = 0;
    bool has_sizes = true;  // Otherwise all disks count as equally large.
    Amounts total{};
    for (const Host& host : x_hosts) {
        replicas += host.replicas;
        total = total + host.load;
        capacity += host.stays() ? host.capacity : 0;
        has_sizes = has_sizes && (host.capacity > 0 || !host.stays());
    }
    for (const Kind kind : kKinds) {
        const double mean = total[kind] / staying;
        const double slack =
            std::max(kSlacks[kind], mean * (kind == disk ? kDiskTolerance : kTrafficTolerance));
        x_bands[kind] = {mean - slack, mean + slack};
    }
    x_replicas = band_of_counts(replicas / staying, kCountTolerance);
    x_leaders = band_of_counts(static_cast<double>(x_placements.size()) / staying, kCountTolerance);
    for (auto& [name, topic] : x_topics) {
        topic.band = band_of_counts(topic.total / staying, kTopicTolerance);
    }
    for (Host& host : x_hosts) {
        const double share = host.capacity / std::max(capacity, 1.0) - 1 / staying;
        host.extra_share = has_sizes ? std::round(total[disk] * share) : 0;
        host.load[disk] -= host.extra_share;
        host.first_load = host.load;
        host.penalty = penalty(host.load, host.load);
    }
}

// Work that moves costs the loop of its new broker what work costs in the cluster on average.
BrokerFigures Layout::figures() const {
    std::optional<double> busy;
    double work = 1;
    for (const Host& host : x_hosts) {
        if (host.broker != nullptr && host.broker->load.busy) {
            busy = busy.value_or(0) + host.broker->load.busy.value_or(0);
            work += loop_work(host.first_load);
        }
    }
    BrokerFigures all;
    for (const Host& host : x_hosts) {
        if (host.leaves && host.replicas == 0) {
            continue;
        }
        Figures& one = all[host.id];
        one = {std::llround(host.replicas),
               std::llround(host.leaders),
               std::llround(host.load[disk] + host.extra_share),
               std::llround(host.load[bytes_in]),
               std::llround(host.load[bytes_out]),
               std::llround(host.load[requests])};
        if (host.broker == nullptr) {
            continue;
        }
        const Amounts added = host.load - host.first_load;
        const std::optional<double>& measured = host.broker->load.busy;
        one.fill = fill_with(host.broker->spaces, added[disk]);
        if (busy && (measured || loop_work(host.first_load) == 0)) {
            one.busy = std::max(0.0, measured.value_or(0) + loop_work(added) * *busy / work);
        }
    }
    return all;
}

double Layout::weight(const Amounts& amounts) const {
    double sum = 0;
    for (const Kind kind : kKinds) {
        sum += amounts[kind] / x_bands[kind].high;
    }
    return sum;
}

bool Layout::is_too_hot(const Amounts& amounts) const {
    return std::ranges::any_of(kRates,
                               [&](Kind kind) { return amounts[kind] > x_bands[kind].high; });
}

double Layout::penalty(const Amounts& least, const Amounts& most) const {
    ++x_effort;
    double sum = 0;
    for (const Kind kind : kKinds) {
        const Band& band = x_bands[kind];
        const double distance = std::max(least[kind] - band.high, band.low - most[kind]);
        if (distance > 0) {
            const double share = distance / band.high;
            const double plain = share + share * share;
            const bool is_overload = kind != disk && least[kind] > band.high;
            sum += is_overload ? kOverloadMin + kOverloadWeight * plain : plain;
        }
    }
    return sum;
}

std::pair<double, double> Layout::count_gain(const Replica& replica, const Host& to) const {
    ++x_effort;
    const Topic& topic = *replica.of->topic;
    return {x_replicas.gain(replica.host->replicas, to.replicas),
            topic.band.gain(topic.replicas[replica.host->index], topic.replicas[to.index])};
}

bool Layout::allows(const Replica& replica, const Host& to) const {
    const Placement& placement = *replica.of;
    if (placement.rests || placement.is_on(to) ||
        placement.rack_mates(replica, to) > placement.rack_mates(replica, *replica.host)) {
        return false;
    }
    if (placement.was_on(to)) {
        return !to.leaves && (to.capacity == 0 || to.overfill + placement.bytes <= 0);
    }
    // A replica that overloads any broker stays, unless its broker is overloaded without it too.
    return to.is_target && affords(placement.cost(replica, to)) && to.room.fits(placement.bytes) &&
           (!is_too_hot(placement.load_of(replica)) ||
            is_too_hot(replica.host->load - placement.load_of(replica)));
}

void Layout::shift(Host& from, Host& to, const Amounts& moved) const {
    from.load = from.load - moved;
    to.load = to.load + moved;
    from.penalty = penalty(from.load, from.load);
    to.penalty = penalty(to.load, to.load);
}

void Layout::relocate(Replica& replica, Host& to, std::optional<std::size_t> directory) {
    Placement& placement = *replica.of;
    Host& from = *replica.host;
    const auto [of_all, of_topic] = count_gain(replica, to);
    x_count_gains += of_all + of_topic;
    x_copied += placement.cost(replica, to);
    if (placement.was_on(from)) {
        from.overfill -= placement.bytes;
    } else {
        from.room.give_back(replica.directory, placement.bytes);
    }
    if (placement.was_on(to)) {
        to.overfill += placement.bytes;
    } else {
        replica.directory = to.room.take(placement.bytes, directory);
    }
    for (const auto& [host, sign] : {std::pair(&from, -1), std::pair(&to, 1)}) {
        host->replicas += sign;
        host->leaders += &replica == placement.leader ? sign : 0;
        placement.topic->replicas[host->index] += sign;
    }
    shift(from, to, placement.load_of(replica));
    replica.host = &to;
    placement.may_elect = true;
}

void Layout::elect(Replica& replica) {
    Host& from = *std::exchange(replica.of->leader, &replica)->host;
    --from.leaders;
    ++replica.host->leaders;
    shift(from, *replica.host, replica.of->led);
}

}  // namespace millrace::rebalance::planning
