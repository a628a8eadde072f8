#include "lib/kafka/client/cluster_view.h"

#include <algorithm>

#include "lib/base/collections.h"

namespace millrace::kafka {

namespace {

std::vector<BrokerId> broker_ids(const std::vector<std::int32_t>& numbers) {
    return to_vector<BrokerId>(numbers);
}

ClusterView::Topic read_topic(const MetadataResponse::Topic& from) {
    ClusterView::Topic topic;
    topic.error = error_from_wire(from.error_code);
    topic.id = from.topic_id;
    for (const auto& partition : from.partitions) {
        topic.partitions[PartitionId(partition.partition_index)] = {
            BrokerId(partition.leader_id), LeaderEpoch(partition.leader_epoch),
            broker_ids(partition.replica_nodes), broker_ids(partition.isr_nodes)};
    }
    return topic;
}

void keep_newest_leaders(const ClusterView::Topic& before, ClusterView::Topic& topic) {
    // Without ids, a lower epoch may belong to a topic that was created again.
    if (topic.id.is_zero() || topic.id != before.id) {
        return;
    }
    for (auto& [number, partition] : topic.partitions) {
        const auto known = before.partitions.find(number);
        if (known != before.partitions.end() && partition.leader_epoch != kNoLeaderEpoch &&
            known->second.newest_epoch > partition.leader_epoch) {
            partition.newest_leader = known->second.newest_leader;
            partition.newest_epoch = known->second.newest_epoch;
        }
    }
}

}  // namespace

void ClusterView::merge(const MetadataResponse& response) {
    x_brokers.clear();
    for (const auto& broker : response.brokers) {
        x_brokers[BrokerId(broker.node_id)] = {broker.host,
                                               static_cast<std::uint16_t>(broker.port)};
    }
    x_controller = BrokerId(response.controller_id);
    if (x_topics.size() + response.topics.size() > kTopicsMax) {
        x_topics.clear();
    }
    for (const auto& topic : response.topics) {
        if (topic.name) {
            Topic& known = x_topics[*topic.name];
            Topic told = read_topic(topic);
            keep_newest_leaders(known, told);
            known = std::move(told);
        }
    }
}

void ClusterView::forget_topic(const std::string& topic) {
    if (const auto found = x_topics.find(topic); found != x_topics.end()) {
        found->second.is_forgotten = true;
    }
}

const ClusterView::Topic* ClusterView::topic(const std::string& name) const {
    const auto found = x_topics.find(name);
    return found == x_topics.end() || found->second.is_forgotten ? nullptr : &found->second;
}

const std::string* ClusterView::name_of(const Uuid& topic_id) const {
    for (const auto& [name, known] : x_topics) {
        if (known.id == topic_id && !known.is_forgotten) {
            return &name;
        }
    }
    return nullptr;
}

BrokerId ClusterView::leader(const TopicPartition& of) const {
    const Topic* const known = topic(of.topic);
    if (known == nullptr) {
        return kNoBroker;
    }
    const auto found = known->partitions.find(of.partition);
    return found == known->partitions.end() ? kNoBroker : found->second.newest_leader;
}

std::vector<ClusterView::KeptEpoch> ClusterView::kept_against(
    const MetadataResponse& response) const {
    const auto is_listed = [this](BrokerId broker) { return x_brokers.contains(broker); };
    std::vector<KeptEpoch> kept;
    for (const auto& told : response.topics) {
        const auto known = told.name ? x_topics.find(*told.name) : x_topics.end();
        if (known == x_topics.end()) {
            continue;
        }
        for (const auto& [number, partition] : known->second.partitions) {
            // A broker that is cut off may not list the newer leader, which then cannot be asked.
            // If the newer epoch has no leader, any of the replicas may have become one.
            const bool can_be_asked = partition.newest_leader == kNoBroker
                                          ? std::ranges::all_of(partition.replicas, is_listed)
                                          : is_listed(partition.newest_leader);
            if (partition.newest_epoch > partition.leader_epoch && can_be_asked) {
                kept.push_back({{known->first, number}, known->second.id, partition.newest_epoch});
            }
        }
    }
    return kept;
}

bool ClusterView::is_behind(const KeptEpoch& kept) const {
    const Topic* const known = topic(kept.of.topic);
    if (known == nullptr || known->id != kept.topic_id) {
        return false;
    }
    const auto found = known->partitions.find(kept.of.partition);
    return found != known->partitions.end() && found->second.leader_epoch != kNoLeaderEpoch &&
           found->second.leader_epoch < kept.epoch;
}

void ClusterView::give_up(const KeptEpoch& kept) {
    const auto known = x_topics.find(kept.of.topic);
    if (known == x_topics.end() || known->second.id != kept.topic_id) {
        return;
    }
    const auto found = known->second.partitions.find(kept.of.partition);
    if (found != known->second.partitions.end() && found->second.newest_epoch == kept.epoch) {
        found->second.newest_leader = found->second.leader;
        found->second.newest_epoch = found->second.leader_epoch;
    }
}

std::optional<runtime::Endpoint> ClusterView::endpoint(BrokerId broker) const {
    const auto found = x_brokers.find(broker);
    if (found == x_brokers.end()) {
        return std::nullopt;
    }
    return found->second;
}

}  // namespace millrace::kafka
