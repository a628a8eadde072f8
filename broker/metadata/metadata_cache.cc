#include "broker/metadata/metadata_cache.h"

#include <algorithm>

#include "lib/base/collections.h"

namespace millrace::broker::controller {

using kafka::ErrorCode;

namespace {

std::map<std::int32_t, CachedBroker> brokers_in(const kafka::UpdateMetadataRequest& request) {
    std::map<std::int32_t, CachedBroker> brokers;
    for (const auto& broker : request.live_brokers) {
        CachedBroker& entry = brokers[broker.id];
        entry.rack = broker.rack;
        for (const auto& endpoint : broker.endpoints) {
            entry.endpoints[endpoint.listener] =
                Endpoint{endpoint.listener, endpoint.host, endpoint.port,
                         static_cast<SecurityProtocol>(endpoint.security_protocol)};
        }
    }
    return brokers;
}

}  // namespace

MetadataCache::Change MetadataCache::apply(const kafka::UpdateMetadataRequest& request) {
    // A request that names no controller is a part of the cluster's topics, and more follow. A
    // broker that knows no brokers yet learns them with the last part: then it answers clients.
    const bool is_part = request.controller_id < 0;
    if (!is_part) {
        x_controller_id = request.controller_id;
        x_has_all_topics = true;
    }
    if (!is_part || !x_brokers.empty()) {
        x_brokers = brokers_in(request);
    }
    Change change;
    const auto merge = [&](const std::string& topic, const kafka::UpdateMetadataPartition& state) {
        if (state.leader == kLeaderDuringDelete) {
            remove(topic, state.partition_index, change);
        } else {
            put(topic, state);
        }
    };
    for (const auto& state : request.ungrouped_partition_states) {
        merge(state.topic_name, state);
    }
    for (const auto& topic : request.topic_states) {
        const CachedTopic* known = this->topic(topic.topic_name);
        if (known != nullptr && !known->id.is_zero() && !topic.topic_id.is_zero() &&
            known->id != topic.topic_id &&
            std::ranges::count(topic.partition_states, kLeaderDuringDelete,
                               &kafka::UpdateMetadataPartition::leader) == 0) {
            forget(topic.topic_name, known->id);
        }
        for (const auto& state : topic.partition_states) {
            merge(topic.topic_name, state);
        }
        // Only now: the name may have stood for another topic before.
        const auto entry = x_topics.find(topic.topic_name);
        if (entry != x_topics.end()) {
            set_id(entry->second, topic.topic_name, topic.topic_id);
        }
    }
    return change;
}

bool MetadataCache::forget(const std::string& name, const kafka::Uuid& id) {
    const auto entry = x_topics.find(name);
    if (entry == x_topics.end() || entry->second.id != id) {
        return false;
    }
    ++x_topics_version;
    x_names.erase(id);
    x_deleted_ids.insert(id);
    x_topics.erase(entry);
    return true;
}

void MetadataCache::put(const std::string& topic, const kafka::UpdateMetadataPartition& state) {
    // A controller that cannot read a partition's state does not take away the known leader.
    const CachedPartition* known = state.leader_epoch < 0 && state.leader == kNoLeader
                                       ? partition(topic, state.partition_index)
                                       : nullptr;
    if (known != nullptr && known->leader_epoch >= 0) {
        return;
    }
    const auto [entry, is_new] = x_topics[topic].partitions.try_emplace(state.partition_index);
    x_topics_version += is_new ? 1 : 0;
    entry->second = CachedPartition{
        state.leader,   state.leader_epoch, state.controller_epoch, state.zk_version,
        state.replicas, state.isr,          state.offline_replicas};
}

void MetadataCache::set_id(CachedTopic& topic, const std::string& name, const kafka::Uuid& id) {
    if (topic.id == id) {
        return;
    }
    ++x_topics_version;
    x_names.erase(topic.id);
    topic.id = id;
    if (!id.is_zero()) {
        x_names[id] = name;
    }
}

void MetadataCache::remove(const std::string& topic, std::int32_t partition, Change& change) {
    const auto entry = x_topics.find(topic);
    if (entry == x_topics.end() || entry->second.partitions.erase(partition) == 0) {
        return;
    }
    ++x_topics_version;
    change.removed.push_back({topic, kafka::PartitionId(partition)});
    if (entry->second.partitions.empty()) {
        x_names.erase(entry->second.id);
        x_deleted_ids.insert(entry->second.id);
        x_topics.erase(entry);
        change.removed_topics.insert(topic);
    }
}

std::optional<BrokerView> MetadataCache::broker(std::int32_t broker_id,
                                                const std::string& listener) const {
    const auto broker = x_brokers.find(broker_id);
    if (broker == x_brokers.end()) {
        return std::nullopt;
    }
    const auto endpoint = broker->second.endpoints.find(listener);
    if (endpoint == broker->second.endpoints.end()) {
        return std::nullopt;
    }
    return BrokerView{broker_id, endpoint->second.host, endpoint->second.port, broker->second.rack};
}

std::vector<BrokerView> MetadataCache::brokers(const std::string& listener) const {
    std::vector<BrokerView> views;
    for (const auto& [id, entry] : x_brokers) {
        if (std::optional<BrokerView> view = broker(id, listener)) {
            views.push_back(*std::move(view));
        }
    }
    return views;
}

const CachedTopic* MetadataCache::topic(std::string_view name) const {
    return find_value(x_topics, name);
}

const std::string* MetadataCache::topic_name(const kafka::Uuid& id) const {
    return find_value(x_names, id);
}

const CachedPartition* MetadataCache::partition(std::string_view topic_name,
                                                std::int32_t partition) const {
    const CachedTopic* entry = topic(topic_name);
    if (entry == nullptr) {
        return nullptr;
    }
    return find_value(entry->partitions, partition);
}

std::size_t MetadataCache::partition_count(std::string_view name) const {
    const CachedTopic* entry = topic(name);
    return entry == nullptr ? 0 : entry->partitions.size();
}

bool MetadataCache::reachable(std::int32_t broker_id, const std::string& listener) const {
    const auto broker = x_brokers.find(broker_id);
    return broker != x_brokers.end() && broker->second.endpoints.contains(listener);
}

std::vector<PartitionView> MetadataCache::view(const CachedTopic& topic,
                                               const ViewOptions& options) const {
    const auto known = [&](const std::vector<std::int32_t>& ids) {
        std::vector<std::int32_t> kept;
        std::ranges::copy_if(ids, std::back_inserter(kept), [&](std::int32_t id) {
            return !options.unavailable_endpoints_are_errors || reachable(id, options.listener);
        });
        return kept;
    };
    std::vector<PartitionView> views;
    views.reserve(std::min(topic.partitions.size(), options.partitions_max));
    for (auto at = topic.partitions.lower_bound(options.first_partition);
         at != topic.partitions.end() && views.size() < options.partitions_max; ++at) {
        const auto& [number, partition] = *at;
        PartitionView& entry = views.emplace_back();
        entry.partition = number;
        entry.leader_epoch = partition.leader_epoch;
        entry.replicas = known(partition.replicas);
        entry.isr = known(partition.isr);
        for (const std::int32_t id : partition.replicas) {
            const bool listed = std::ranges::find(partition.offline_replicas, id) !=
                                partition.offline_replicas.end();
            if (listed || !reachable(id, options.listener)) {
                entry.offline_replicas.push_back(id);
            }
        }
        if (!reachable(partition.leader, options.listener)) {
            const bool no_listener =
                options.missing_listener_is_error && x_brokers.contains(partition.leader);
            entry.error =
                no_listener ? ErrorCode::listener_not_found : ErrorCode::leader_not_available;
        } else {
            entry.leader = partition.leader;
            const bool short_list = entry.replicas.size() < partition.replicas.size() ||
                                    entry.isr.size() < partition.isr.size();
            entry.error = short_list ? ErrorCode::replica_not_available : ErrorCode::none;
        }
    }
    return views;
}

std::optional<std::string> MetadataCache::invariants() const {
    for (const auto& [id, name] : x_names) {
        const CachedTopic* entry = topic(name);
        if (entry == nullptr || entry->id != id) {
            return "a topic id points to another topic: " + name;
        }
    }
    for (const auto& [name, entry] : x_topics) {
        if (entry.partitions.empty()) {
            return "a topic without partitions is kept: " + name;
        }
        if (!entry.id.is_zero() && topic_name(entry.id) == nullptr) {
            return "a topic cannot be found by its id: " + name;
        }
    }
    return std::nullopt;
}

}  // namespace millrace::broker::controller
