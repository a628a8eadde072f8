#include "console/cluster_state.h"

#include <fmt/format.h>

#include <algorithm>

#include "console/kafka_link.h"
#include "lib/base/text.h"

namespace millrace::console {
namespace {

// A group that changes its coordinator is missing from the lists for a moment.
constexpr int kTimesUnlistedMax = 2;
// Offsets and sizes are capped at what JavaScript counts exactly, and sums saturate there.
constexpr std::int64_t kExactMax = std::int64_t{1} << 53;

bool has_id(const Ids& ids, std::int32_t id) {
    return std::ranges::find(ids, id) != ids.end();
}

template <class Number>
void add_known(Number& sum, Number term) {
    constexpr auto kMost = static_cast<Number>(kExactMax);
    if (term >= 0) {
        sum = std::min(std::max<Number>(sum, 0) + std::min(term, kMost), kMost);
    }
}

void append(Series& series, double value, std::size_t points_max) {
    if (series.size() >= points_max) {
        series.erase(series.begin(), series.end() - static_cast<std::ptrdiff_t>(points_max - 1));
    }
    series.push_back(value);
}

void update(Topic& topic, const kafka::MetadataResponse::Topic& described) {
    if (topic.id != described.topic_id) {
        topic = {.id = described.topic_id};
    }
    topic.is_internal = described.is_internal;
    topic.partitions.resize(described.partitions.size());
    for (const auto& one : described.partitions) {
        const auto index = static_cast<std::size_t>(one.partition_index);
        if (index >= topic.partitions.size()) {
            continue;
        }
        Partition& partition = topic.partitions[index];
        if (partition.leader != one.leader_id) {
            partition.size = {};  // the log of another replica has another size
        }
        partition.leader = one.leader_id;
        partition.replicas = one.replica_nodes;
        partition.isr = one.isr_nodes;
        partition.offline = one.offline_replicas;
    }
}

// "3 partitions have no leader, among them orders-1."
std::string about_partitions(std::int64_t count, std::string_view what, const std::string& first) {
    return count == 1 ? fmt::format("The partition {} has {}.", first, what)
                      : fmt::format("{} partitions have {}, among them {}.", count, what, first);
}

void add_problems(std::int32_t id, const Broker& broker, std::vector<Problem>& found) {
    if (!broker.is_live) {
        found.push_back({false, "brokers", fmt::format("Broker {} is down.", id)});
        return;
    }
    if (broker.offsets_trouble) {
        found.push_back({false, "brokers", broker.offsets_trouble.message});
    }
    for (const LogDirectory& directory : broker.directories) {
        if (directory.trouble) {
            found.push_back(
                {false, "brokers",
                 fmt::format("The log directory {} of broker {} is offline.", directory.path, id)});
        }
    }
}

}  // namespace

void Gauge::read(std::int64_t next, Instant now) {
    next = std::clamp(next, kUnknown, kExactMax);
    const Duration passed = now - read_at;
    if (value >= 0 && passed < 200ms) {
        return;  // too short for a rate
    }
    // When retention shrinks a log, the growth in that interval is not known.
    if (value >= 0 && next >= value) {
        rate = static_cast<double>(next - value) / std::chrono::duration<double>(passed).count();
    }
    value = next;
    read_at = now;
}

bool Partition::is_out_of_sync(std::int32_t replica) const {
    return !has_id(isr, replica) && !has_id(adding, replica);
}

bool Partition::is_under_replicated() const {
    return leader >= 0 &&
           std::ranges::any_of(replicas, [this](std::int32_t id) { return is_out_of_sync(id); });
}

void Totals::add(const std::vector<Partition>& more) {
    for (const Partition& partition : more) {
        ++partitions;
        under_replicated += partition.is_under_replicated();
        offline += partition.leader < 0;
        moving += partition.is_moving();
        if (partition.start >= 0 && partition.end.value >= 0) {
            add_known(records, std::max<std::int64_t>(partition.end.value - partition.start, 0));
        }
        add_known(bytes, partition.size.value);
        add_known(record_rate, partition.end.rate);
        add_known(byte_rate, partition.size.rate);
    }
}

Totals Topic::totals() const {
    Totals sums;
    sums.add(partitions);
    return sums;
}

Totals ClusterState::totals() const {
    Totals sums;
    for (const auto& [name, topic] : topics) {
        sums.add(topic.partitions);
    }
    return sums;
}

Partition* ClusterState::find(const std::string& topic, std::int32_t partition) {
    const auto found = topics.find(topic);
    const auto index = static_cast<std::size_t>(partition);
    return found != topics.end() && index < found->second.partitions.size()
               ? &found->second.partitions[index]
               : nullptr;
}

void ClusterState::take(const kafka::MetadataResponse& response) {
    cluster_id = response.cluster_id;
    controller = response.controller_id;
    for (auto& [id, broker] : brokers) {
        broker.is_live = false;
    }
    for (const auto& live : response.brokers) {
        Broker& broker = brokers[live.node_id];
        broker.host = live.host;
        broker.port = live.port;
        broker.rack = live.rack;
        broker.is_live = true;
    }
    std::map<std::string, Topic> before = std::exchange(topics, {});
    for (const auto& described : response.topics) {
        if (described.name && !described.partitions.empty()) {
            topics.insert(before.extract(*described.name));
            update(topics[*described.name], described);
        }
    }
    count_replicas();
}

void ClusterState::count_replicas() {
    for (auto& [id, broker] : brokers) {
        broker.leaders = broker.replicas = broker.out_of_sync = 0;
    }
    for (const auto& [name, topic] : topics) {
        for (const Partition& partition : topic.partitions) {
            for (const std::int32_t id : partition.replicas) {
                Broker& broker = brokers[id];
                ++broker.replicas;
                broker.leaders += partition.leader == id;
                broker.out_of_sync += partition.is_out_of_sync(id);
            }
        }
    }
    std::erase_if(brokers,
                  [](const auto& one) { return !one.second.is_live && one.second.replicas == 0; });
}

void ClusterState::take(const kafka::ListPartitionReassignmentsResponse& response) {
    for (auto& [name, topic] : topics) {
        for (Partition& partition : topic.partitions) {
            partition.adding.clear();
            partition.removing.clear();
        }
    }
    for (const auto& topic : response.topics) {
        for (const auto& move : topic.partitions) {
            if (Partition* const partition = find(topic.name, move.partition_index)) {
                partition->adding = move.adding_replicas;
                partition->removing = move.removing_replicas;
            }
        }
    }
    count_replicas();
}

void ClusterState::take(std::int32_t broker, const kafka::DescribeLogDirsResponse& response,
                        Instant now) {
    std::vector<LogDirectory>& directories = brokers[broker].directories;
    directories.clear();
    for (const auto& described : response.results) {
        std::int64_t bytes = 0;
        for (const auto& topic : described.topics) {
            for (const auto& log : topic.partitions) {
                add_known(bytes, log.partition_size);
                Partition* const partition = find(topic.name, log.partition_index);
                if (partition != nullptr && partition->leader == broker && !log.is_future_key) {
                    partition->size.read(log.partition_size, now);
                }
            }
        }
        directories.push_back({described.log_dir, kafka_trouble(described.error_code), bytes,
                               described.total_bytes, described.usable_bytes});
    }
}

void ClusterState::take(std::int32_t broker, const kafka::ListGroupsResponse& response) {
    for (auto& [id, group] : groups) {
        group.times_unlisted += group.coordinator == broker;
    }
    for (const auto& listed : response.groups) {
        Group& group = groups[listed.group_id];
        group.type = listed.group_type.empty() ? "classic" : lower_case(listed.group_type);
        group.protocol = listed.protocol_type;
        group.state = listed.group_state.empty() ? group.state : listed.group_state;
        group.coordinator = broker;
        group.times_unlisted = 0;
    }
    std::erase_if(groups,
                  [](const auto& one) { return one.second.times_unlisted > kTimesUnlistedMax; });
}

void ClusterState::take_offsets(const kafka::ListOffsetsResponse& response, bool are_ends,
                                Instant now) {
    for (const auto& topic : response.topics) {
        for (const auto& found : topic.partitions) {
            Partition* const partition = find(topic.name, found.partition_index);
            if (partition == nullptr || found.error_code != 0) {
                continue;
            }
            if (are_ends) {
                partition->end.read(found.offset, now);
            } else {
                partition->start = found.offset;
            }
        }
    }
}

std::int64_t ClusterState::end_of(const kafka::TopicPartition& partition) const {
    const auto topic = topics.find(partition.topic);
    const auto index = static_cast<std::size_t>(partition.partition.value());
    return topic != topics.end() && index < topic->second.partitions.size()
               ? topic->second.partitions[index].end.value
               : kUnknown;
}

std::int64_t ClusterState::lag_of(const kafka::TopicPartition& partition,
                                  const Position& position) const {
    if (position.reported_lag >= 0) {
        return position.reported_lag;
    }
    // The end was read a moment before the committed offset, which may have passed it since.
    const std::int64_t end = end_of(partition);
    return end < 0 || position.committed < 0 ? kUnknown
                                             : std::max<std::int64_t>(end - position.committed, 0);
}

std::int64_t ClusterState::lag_of(const Group& group, const std::string& topic) const {
    std::int64_t lag = kUnknown;
    for (const auto& [partition, position] : group.positions) {
        if (topic.empty() || partition.topic == topic) {
            add_known(lag, lag_of(partition, position));
        }
    }
    return lag;
}

void ClusterState::record(WallTime time, Instant stale) {
    const std::size_t points = std::clamp<std::size_t>(
        kPointsMax / (topics.size() + groups.size() + 1), 2, kSeriesPointsMax);
    for (auto& [name, topic] : topics) {
        for (Partition& partition : topic.partitions) {
            for (Gauge* const gauge : {&partition.end, &partition.size}) {
                gauge->rate = gauge->read_at < stale ? kUnknown : gauge->rate;
            }
        }
        append(topic.record_rate, topic.totals().record_rate, points);
    }
    for (auto& [id, group] : groups) {
        const auto coordinator = brokers.find(group.coordinator);
        if (coordinator == brokers.end() || !coordinator->second.is_live) {
            group.state = "Unknown";
            group.offsets_trouble = {Trouble::unreachable, "The group's coordinator is down."};
        }
        append(group.lag, static_cast<double>(group.offsets_trouble ? kUnknown : lag_of(group)),
               points);
    }
    const Totals sums = totals();
    append(history.time, static_cast<double>(time.millis), kSeriesPointsMax);
    append(history.record_rate, sums.record_rate, kSeriesPointsMax);
    append(history.byte_rate, sums.byte_rate, kSeriesPointsMax);
    append(history.under_replicated, static_cast<double>(sums.under_replicated), kSeriesPointsMax);
    append(history.offline, static_cast<double>(sums.offline), kSeriesPointsMax);
}

std::vector<Problem> ClusterState::problems() const {
    std::string offline;
    std::string under_replicated;
    for (const auto& [name, topic] : topics) {
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            const Partition& partition = topic.partitions[i];
            std::string& example = partition.leader < 0 ? offline : under_replicated;
            // A topic of the user's is a better example than an internal one.
            if ((partition.leader < 0 || partition.is_under_replicated()) &&
                (example.empty() || (example.starts_with("__") && !topic.is_internal))) {
                example = fmt::format("{}-{}", name, i);
            }
        }
    }
    std::vector<Problem> found;
    const Totals sums = totals();
    if (sums.offline > 0) {
        found.push_back({true, "topics", about_partitions(sums.offline, "no leader", offline)});
    }
    if (controller < 0) {
        found.push_back({true, "brokers", "The cluster has no controller."});
    }
    for (const auto& [id, broker] : brokers) {
        add_problems(id, broker, found);
    }
    if (sums.under_replicated > 0) {
        found.push_back(
            {false, "topics",
             about_partitions(sums.under_replicated, "a replica out of sync", under_replicated)});
    }
    return found;
}

}  // namespace millrace::console
