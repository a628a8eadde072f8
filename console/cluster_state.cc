#include "console/cluster_state.h"

#include <algorithm>
#include <utility>

#include "console/kafka_client.h"
#include "console/lag.h"
#include "console/settings.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::console {
namespace {

// A group that changes its coordinator is missing from the lists for a moment.
constexpr int kTimesUnlistedMax = 2;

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
            partition.remote_size = kUnknown;
            partition.in_sync_min = kUnknown;
        }
        partition.leader = one.leader_id;
        partition.replicas = one.replica_nodes;
        partition.isr = one.isr_nodes;
        partition.offline = one.offline_replicas;
        std::erase_if(partition.bucket_problems, [&one](const auto& problem) {
            return std::ranges::count(one.replica_nodes, problem.first) == 0 ||
                   std::ranges::count(one.offline_replicas, problem.first) > 0;
        });
        if (partition.is_offline()) {
            partition.forget_offsets();
        }
        if (!partition.may_refuse_writes()) {
            partition.in_sync_min = kUnknown;
        }
    }
}

std::optional<std::string> value_of(const std::vector<Setting>& settings, std::string_view name) {
    const auto found = std::ranges::find(settings, name, &Setting::name);
    return found == settings.end() ? std::nullopt : found->value;
}

void take_settings(Topic& topic, std::int32_t broker, const std::vector<Setting>& settings) {
    topic.cleanup_policy = value_of(settings, "cleanup.policy");
    topic.retention_ms = value_of(settings, "retention.ms");
    topic.retention_bytes = value_of(settings, "retention.bytes");
    topic.takes_dead_letters = value_of(settings, "errors.deadletterqueue.group.enable") == "true";
    const auto least = java::parse_int32(value_of(settings, "min.insync.replicas").value_or(""));
    for (Partition& partition : topic.partitions) {
        if (partition.leader == broker && partition.may_refuse_writes()) {
            partition.in_sync_min = least.value_or(kUnknown);
        }
    }
}

void take_remote_part(Partition& partition, std::int32_t broker,
                      const admin::LogDirectory::Log& log) {
    if (partition.leader == broker) {
        partition.uses_bucket = log.uses_bucket;
        partition.remote_size = std::clamp<std::int64_t>(log.remote_size, kUnknown, kExactMax);
    }
    if (log.bucket_problem.empty()) {
        partition.bucket_problems.erase(broker);
    } else {
        partition.bucket_problems[broker] = log.bucket_problem;
    }
}

void take_size(Partition& partition, std::int32_t broker, std::int64_t size, Instant now) {
    if (partition.leader == broker) {
        partition.size.read(size, now);
    }
    if (std::ranges::count(partition.adding, broker) > 0) {
        partition.copied[broker] = size;
    } else {
        partition.copied.erase(broker);
    }
}

void take_offset(Partition& partition, OffsetKind kind, std::int64_t offset, Instant asked_at) {
    if (kind == OffsetKind::start) {
        partition.start = offset;
    } else if (kind == OffsetKind::stable) {
        partition.stable = offset;
    } else {
        partition.end.read(offset, asked_at);
        if (partition.stable >= 0) {
            partition.open_transaction.observe(
                partition.stable < offset ? partition.stable : kUnknown, asked_at);
        }
    }
}

}  // namespace

bool Partition::is_out_of_sync(std::int32_t replica) const {
    return std::ranges::count(isr, replica) == 0 && std::ranges::count(adding, replica) == 0;
}

bool Partition::is_under_replicated() const {
    return leader >= 0 &&
           std::ranges::any_of(replicas, [this](std::int32_t id) { return is_out_of_sync(id); });
}

std::int64_t Partition::least_copied() const {
    std::int64_t least = adding.empty() ? kUnknown : kExactMax;
    for (const std::int32_t id : adding) {
        const auto found = copied.find(id);
        least = std::min(least, found == copied.end() ? kUnknown : found->second);
    }
    return least;
}

void Partition::forget_offsets() {
    start = stable = kUnknown;
    end = {};
}

Sum<std::int64_t> Broker::stored() const {
    Sum<std::int64_t> sum;
    for (const LogDirectory& directory : directories) {
        sum.add(directory.bytes, is_slow);
    }
    return sum;
}

void Broker::forget_directories(const char* why) {
    for (LogDirectory& directory : directories) {
        directory = {directory.path, {Trouble::unreachable, why}};
    }
}

void Totals::add(const std::vector<Partition>& more) {
    for (const Partition& partition : more) {
        ++partitions;
        under_replicated += partition.is_under_replicated();
        offline += partition.is_offline();
        refusing += partition.refuses_writes();
        moving += partition.is_moving();
        const Gauge& end = partition.end;
        records.add(partition.start >= 0 && end.value >= 0
                        ? std::max<std::int64_t>(end.value - partition.start, 0)
                        : kUnknown,
                    end.is_stale);
        bytes.add(partition.size.value, partition.size.is_stale);
        if (partition.uses_bucket) {
            ++tiered;
            remote_bytes.add(partition.remote_size, partition.size.is_stale);
        } else if (partition.size.value < 0) {
            remote_bytes.add(kUnknown);  // no leader has said whether it has a remote part
        }
        bucket_problems += partition.has_bucket_problem();
        record_rate.add(end.rate);
        byte_rate.add(partition.size.rate);
    }
}

bool Group::reads(const std::string& topic) const {
    const auto first = positions.lower_bound({topic, kafka::PartitionId(0)});
    return first != positions.end() && first->first.topic == topic;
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

const Partition* ClusterState::find(const kafka::TopicPartition& partition) const {
    const auto topic = topics.find(partition.topic);
    const auto index = static_cast<std::size_t>(partition.partition.value());
    return topic != topics.end() && index < topic->second.partitions.size()
               ? &topic->second.partitions[index]
               : nullptr;
}

void ClusterState::take(const kafka::MetadataResponse& response) {
    cluster_id = response.cluster_id;
    controller = response.controller_id;
    knows_moves &= controller >= 0;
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
    for (auto& [id, broker] : brokers) {
        if (!broker.is_live) {
            broker.forget_directories("The broker is down.");
            broker.load = {};
        }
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

void ClusterState::take(const admin::Reassignments& moves) {
    knows_moves = true;
    for (auto& [name, topic] : topics) {
        for (Partition& partition : topic.partitions) {
            partition.adding.clear();
            partition.removing.clear();
        }
    }
    for (const auto& [at, move] : moves) {
        if (Partition* const partition = find(at.topic, at.partition.value())) {
            partition->adding = move.adding_replicas;
            partition->removing = move.removing_replicas;
        }
    }
    count_replicas();
}

void ClusterState::take(std::int32_t broker, const admin::LogDirectories& reported, Instant now) {
    if (!brokers[broker].is_live) {
        return;  // the answer was overtaken by the news that the broker is down
    }
    std::vector<LogDirectory>& directories = brokers[broker].directories;
    directories.clear();
    for (const auto& [path, described] : reported) {
        if (!described) {
            directories.push_back({path, kafka_trouble(described), true});
            continue;
        }
        Sum<std::int64_t> bytes{0};
        for (const auto& [at, log] : described->logs) {
            bytes.add(log.partition_size);
            Partition* const partition = find(at.topic, at.partition.value());
            if (partition == nullptr) {
                unlisted_topic = at.topic.starts_with("__") ? unlisted_topic : at.topic;
            } else if (!log.is_future_key) {
                take_size(*partition, broker, log.partition_size, now);
                take_remote_part(*partition, broker, log);
            }
        }
        directories.push_back({path,
                               {},
                               false,
                               bytes.value,
                               described->total_bytes,
                               described->usable_bytes,
                               described->reserve_bytes});
    }
}

void ClusterState::take(std::int32_t broker, const admin::Configs& configs, Instant now) {
    Broker& asked = brokers[broker];
    for (const auto& [owner, described] : configs) {
        const auto settings = described.value_or(std::vector<Setting>());  // refused: all unknown
        if (owner.type == SettingsOwner::broker) {
            asked.settings_trouble =
                needing("DescribeConfigs on the cluster", kafka_trouble(described));
            asked.holds_retention =
                java::parse_boolean(value_of(settings, kRetentionHold).value_or(""))
                    .value_or(false);
        } else if (const auto topic = topics.find(owner.name); topic != topics.end()) {
            take_settings(topic->second, broker, settings);
            topic->second.settings_read_at = now;
        }
    }
}

void ClusterState::take(std::int32_t broker, const admin::ListedGroups& listing) {
    for (auto& [id, group] : groups) {
        group.times_unlisted += group.coordinator == broker;
    }
    for (const auto& listed : listing) {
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

void ClusterState::take_offsets(const admin::FoundOffsets& offsets, OffsetKind kind,
                                Instant asked_at) {
    for (const auto& [at, found] : offsets) {
        Partition* const partition = find(at.topic, at.partition.value());
        if (partition == nullptr) {
            continue;
        }
        if (!found || partition->is_offline()) {
            partition->forget_offsets();
        } else {
            take_offset(*partition, kind, found->offset, asked_at);
        }
    }
}

void ClusterState::take_positions(Group& group, Positions next, Instant now) const {
    for (const Member& member : group.members) {
        for (const auto& [topic, partitions] : member.assignment) {
            for (const std::int32_t number : partitions) {
                next[{topic, kafka::PartitionId(number)}].is_assigned = true;
            }
        }
    }
    const Partition absent;
    for (auto& [at, position] : next) {
        const Partition* const found = find(at);
        const Partition& log = found != nullptr ? *found : absent;
        position.seen_at = now;
        position.log_start = log.start;
        if (const auto old = group.positions.find(at); old != group.positions.end()) {
            const Position& before = old->second;
            position.has_moved = true;
            position.first_end = kUnknown;
            position.standstill = before.standstill;
            if (before.committed == position.committed) {
                position.has_moved = before.has_moved;
                position.seen_at = before.seen_at;
                position.first_end = before.first_end;
            }
        }
        position.first_end = position.first_end < 0 ? log.end.value : position.first_end;
        // A lag of 1 can be a transaction marker.
        const bool has_work = position.committed < log.end.value - 1;
        if (log.end.value >= 0 && position.committed >= 0) {
            position.standstill.observe(has_work ? position.committed : kUnknown, now);
        }
    }
    group.positions = std::move(next);
    group.positions_read_at = now;
    group.is_stale = false;
}

void ClusterState::forget_offsets(std::int32_t broker) {
    for (auto& [name, topic] : topics) {
        for (Partition& partition : topic.partitions) {
            if (partition.leader == broker) {
                partition.forget_offsets();
            }
        }
    }
}

void ClusterState::forget_sizes(std::int32_t broker) {
    brokers[broker].forget_directories("The broker does not report its log directories.");
    for (auto& [name, topic] : topics) {
        for (Partition& partition : topic.partitions) {
            if (partition.leader == broker) {
                partition.size = {};
                partition.remote_size = kUnknown;
            }
            partition.bucket_problems.erase(broker);
            partition.copied.erase(broker);
        }
    }
}

void ClusterState::expire(Instant stale) {
    for (auto& [name, topic] : topics) {
        for (Partition& partition : topic.partitions) {
            partition.end.expire(stale);
            partition.size.expire(stale);
        }
    }
    for (auto& [id, group] : groups) {
        group.is_stale = group.positions_read_at < stale;
        const auto coordinator = brokers.find(group.coordinator);
        const bool is_down = coordinator == brokers.end() || !coordinator->second.is_live;
        if (is_down || group.times_unlisted > 0) {
            group.state = "Unknown";
            group.members_trouble = group.offsets_trouble = {
                Trouble::unreachable, is_down ? "The group's coordinator is down."
                                              : "The group's coordinator no longer lists it."};
        }
    }
}

void ClusterState::record(WallTime time, bool is_reachable) {
    sampled_at = time;
    const auto add = [is_reachable](Series& series, auto value,
                                    std::size_t points = kSeriesPointsMax) {
        append(series, is_reachable ? static_cast<double>(value) : kUnknown, points);
    };
    const std::size_t points = std::clamp<std::size_t>(
        kPointsMax / (topics.size() + groups.size() + 1), 2, kSeriesPointsMax);
    for (auto& [name, topic] : topics) {
        add(topic.record_rate, topic.totals().record_rate.if_complete(), points);
    }
    for (auto& [id, group] : groups) {
        add(group.lag, lag_of(*this, group).lag.if_complete(), points);
    }
    const Totals sums = totals();
    append(history.time, static_cast<double>(time.millis), kSeriesPointsMax);
    add(history.record_rate, sums.record_rate.value);
    add(history.byte_rate, sums.byte_rate.value);
    add(history.record_rate_partial, sums.record_rate.is_partial());
    add(history.byte_rate_partial, sums.byte_rate.is_partial());
    add(history.under_replicated, sums.under_replicated);
    add(history.offline, sums.offline);
}

}  // namespace millrace::console
