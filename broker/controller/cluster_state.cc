#include "broker/controller/cluster_state.h"

#include <algorithm>
#include <ranges>

#include "lib/base/collections.h"

namespace millrace::broker::controller {

TopicInfo* ClusterState::topic(std::string_view name) {
    return find_value(x_topics, name);
}

const TopicInfo* ClusterState::topic(std::string_view name) const {
    return find_value(x_topics, name);
}

const PartitionInfo* ClusterState::partition(const kafka::TopicPartition& at) const {
    const TopicInfo* info = topic(at.topic);
    if (info == nullptr) {
        return nullptr;
    }
    return find_value(info->partitions, at.partition.value());
}

std::set<std::int32_t> ClusterState::live_ids() const {
    return key_set(brokers);
}

const std::string* ClusterState::topic_name(const kafka::Uuid& id) const {
    return find_value(x_names, id);
}

const std::set<kafka::TopicPartition>& ClusterState::partitions_on(std::int32_t broker_id) const {
    static const std::set<kafka::TopicPartition> kNone;
    const auto found = x_hosted.find(broker_id);
    return found == x_hosted.end() ? kNone : found->second;
}

void ClusterState::count_writes(const PartitionInfo& partition, int change) {
    for (const std::int32_t id : partition.assignment.replicas) {
        if ((x_writes[id] += change) == 0) {
            x_writes.erase(id);
        }
    }
}

void ClusterState::add(const kafka::TopicPartition& at, const PartitionInfo& partition) {
    for (const std::int32_t id : partition.assignment.replicas) {
        x_hosted[id].insert(at);
    }
    if (partition.writing) {
        count_writes(partition, 1);
    }
}

void ClusterState::remove(const kafka::TopicPartition& at, const PartitionInfo& partition) {
    for (const std::int32_t id : partition.assignment.replicas) {
        const auto hosted = x_hosted.find(id);
        // An assignment that names a broker twice has been seen here before.
        if (hosted != x_hosted.end() && hosted->second.erase(at) > 0 && hosted->second.empty()) {
            x_hosted.erase(hosted);
        }
    }
    if (partition.writing) {
        count_writes(partition, -1);
    }
}

// A topic node that was copied by hand has the id of another topic.
void ClusterState::forget_id(const std::string& name, const kafka::Uuid& id) {
    if (const auto found = x_names.find(id); found != x_names.end() && found->second == name) {
        x_names.erase(found);
    }
}

void ClusterState::set_id(const std::string& topic, const kafka::Uuid& id) {
    forget_id(topic, std::exchange(x_topics.at(topic).record.id, id));
    if (!id.is_zero()) {
        x_names.emplace(id, topic);
    }
}

void ClusterState::erase(const std::string& name) {
    const auto found = x_topics.find(name);
    if (found == x_topics.end()) {
        return;
    }
    for (const auto& [number, partition] : found->second.partitions) {
        remove({name, kafka::PartitionId(number)}, partition);
    }
    forget_id(name, found->second.record.id);
    x_topics.erase(found);
}

ClusterState::Difference ClusterState::compare(const std::set<std::string>& listed) const {
    Difference difference;
    const auto known = std::views::keys(x_topics);
    std::ranges::set_difference(listed, known, std::back_inserter(difference.unknown));
    std::ranges::set_difference(known, listed, std::back_inserter(difference.gone));
    return difference;
}

void ClusterState::begin_write(const std::string& topic, std::int32_t partition,
                               PartitionState state) {
    PartitionInfo& info = x_topics.at(topic).partitions.at(partition);
    if (!info.writing) {
        count_writes(info, 1);
    }
    state.partition_epoch = info.state ? info.state->partition_epoch : -1;  // the write expects it
    info.writing = std::move(state);
}

std::optional<PartitionState> ClusterState::end_write(const std::string& name,
                                                      std::int32_t partition) {
    TopicInfo* info = topic(name);
    if (info == nullptr) {
        return std::nullopt;
    }
    const auto found = info->partitions.find(partition);
    if (found == info->partitions.end() || !found->second.writing) {
        return std::nullopt;
    }
    count_writes(found->second, -1);
    return std::exchange(found->second.writing, std::nullopt);
}

bool ClusterState::has_restarted_leader(const PartitionInfo& partition) const {
    return partition.state && (has_backup || partition.assignment.replicas.size() > 1) &&
           has_restarted(partition.state->leader, partition);
}

// A controller that ignores the floors may have served the partition since, in a low epoch.
bool ClusterState::is_restored(const PartitionInfo& partition) const {
    if (!partition.state || floors.waiting_epoch == 0 || partition.assignment.replicas.size() < 2) {
        return false;
    }
    const PartitionState& state = *partition.state;
    const bool is_waiting = state.leader == kNoLeader && state.leader_epoch >= floors.waiting_epoch;
    return state.leader_epoch < floors.waiting_epoch + kWaitingEpochs &&
           (is_waiting || state.controller_epoch < floors.controller_epoch);
}

bool ClusterState::is_below_floor(const PartitionInfo& partition) const {
    if (!partition.state) {
        return false;
    }
    const bool waits = is_restored(partition) && partition.state->leader == kNoLeader;
    return partition.state->leader_epoch <
           std::max(waits ? floors.waiting_epoch : floors.leader_epoch, partition.epoch_floor);
}

bool ClusterState::is_withheld(const PartitionInfo& partition) const {
    return has_restarted_leader(partition) || is_below_floor(partition);
}

// The logs of a restored partition are compared in an epoch above all that its replicas know.
PartitionState ClusterState::lifted(const PartitionInfo& partition, PartitionState next) const {
    const bool waits =
        is_restored(partition) && (next.leader == kNoLeader || is_below_floor(partition));
    if (waits) {
        next.leader = kNoLeader;
    }
    next.leader_epoch = std::max({next.leader_epoch, partition.epoch_floor,
                                  waits ? floors.waiting_epoch : floors.leader_epoch});
    if (partition.state) {
        // A link raises the topic's floor before it gives records up on an order.
        const bool gives_up =
            partition.is_unclean(next) || partition.state->leader_epoch < partition.epoch_floor;
        next.unclean_epoch = gives_up ? next.leader_epoch : partition.state->last_unclean_epoch();
    }
    return next;
}

bool ClusterState::has_restarted(std::int32_t broker_id, const PartitionInfo& partition) const {
    const auto broker = brokers.find(broker_id);
    return broker != brokers.end() && partition.written_at < broker->second.epoch;
}

std::vector<std::int32_t> PartitionInfo::missing_replicas() const {
    return is_compared() ? comparison->missing() : std::vector<std::int32_t>{};
}

bool PartitionInfo::is_unclean(const PartitionState& next) const {
    return state && next.leader != kNoLeader &&
           (!missing_replicas().empty() || (next.recovery == LeaderRecoveryState::recovering &&
                                            std::ranges::count(state->isr, next.leader) == 0));
}

LogComparison* ClusterState::comparison(const kafka::TopicPartition& at) {
    if (partition(at) == nullptr) {
        return nullptr;
    }
    auto& comparison = topic(at.topic)->partitions.at(at.partition.value()).comparison;
    return comparison ? &*comparison : nullptr;
}

bool ClusterState::set_offline(const kafka::TopicPartition& at, std::int32_t broker_id) {
    if (!partitions_on(broker_id).contains(at)) {
        return false;
    }
    auto& offline = x_topics.at(at.topic).partitions.at(at.partition.value()).offline;
    const bool is_news = std::ranges::find(offline, broker_id) == offline.end();
    if (is_news) {
        offline.push_back(broker_id);
    }
    return is_news;
}

bool ClusterState::set_online(const kafka::TopicPartition& at, std::int32_t broker_id) {
    return partition(at) != nullptr &&
           std::erase(x_topics.at(at.topic).partitions.at(at.partition.value()).offline,
                      broker_id) > 0;
}

void ClusterState::forget_offline(std::int32_t broker_id) {
    for (const kafka::TopicPartition& at : partitions_on(broker_id)) {
        std::erase(x_topics.at(at.topic).partitions.at(at.partition.value()).offline, broker_id);
    }
}

std::vector<std::int32_t> ClusterState::set_assignment(const kafka::TopicPartition& at,
                                                       PartitionInfo& partition,
                                                       const PartitionAssignment& assignment) {
    std::vector<std::int32_t> left;
    std::ranges::copy_if(
        partition.assignment.replicas, std::back_inserter(left), [&](std::int32_t id) {
            return std::ranges::find(assignment.replicas, id) == assignment.replicas.end();
        });
    for (const std::int32_t id : left) {
        std::erase(partition.offline, id);
    }
    remove(at, partition);
    partition.assignment = assignment;
    add(at, partition);
    return left;
}

std::vector<std::int32_t> ClusterState::assign(const std::string& topic, std::int32_t partition,
                                               const PartitionAssignment& assignment) {
    TopicInfo& info = x_topics.at(topic);
    info.record.partitions[partition] = assignment;
    return set_assignment({topic, kafka::PartitionId(partition)}, info.partitions.at(partition),
                          assignment);
}

ClusterState::Taken ClusterState::take(const std::string& name, const TopicView& view) {
    Taken taken;
    const TopicInfo* known = topic(name);
    // Another id under the same name: the topic was deleted and made again behind our back.
    if (known != nullptr && !known->record.id.is_zero() && !view.record.id.is_zero() &&
        known->record.id != view.record.id) {
        erase(name);
    }
    TopicInfo& info = x_topics[name];
    // A read that was begun before this controller's last write tells of an assignment that is over.
    const bool is_older = !view.record.id.is_zero() && info.record.id == view.record.id &&
                          view.node_version < info.node_version;
    if (!is_older) {
        info.lacks_id = view.record.id.is_zero();
        const kafka::Uuid id = info.lacks_id ? info.record.id : view.record.id;
        info.record = view.record;
        set_id(name, id);
        info.node_version = view.node_version;
    }
    info.is_unreadable = false;
    info.partitions_node_exists = view.partitions_node_exists;
    info.unclean_election = view.unclean_election;
    info.epoch_floor = view.epoch_floor;
    for (const auto& [number, assignment] : info.record.partitions) {
        const kafka::TopicPartition at{name, kafka::PartitionId(number)};
        info.has_untold_partitions |= !info.partitions.contains(number);
        PartitionInfo& partition = info.partitions[number];
        if (!partition.assignment.replicas.empty() && partition.assignment != assignment) {
            taken.reassigned.emplace(number, partition.assignment);
        }
        if (auto left = set_assignment(at, partition, assignment); !left.empty()) {
            taken.left.emplace(number, std::move(left));
        }
        partition.epoch_floor = view.epoch_floor;
        partition.node_exists = view.partition_nodes.contains(number);
        partition.is_unreadable = view.unreadable_states.contains(number);
        const auto state = view.states.find(number);
        const bool later =
            state != view.states.end() &&
            (!partition.state || partition.state->partition_epoch < state->second.partition_epoch);
        if (later) {
            taken.changed.emplace(number, std::exchange(partition.state, state->second));
            const auto written_at = view.written_at.find(number);
            partition.written_at =
                written_at == view.written_at.end() ? INT64_MAX : written_at->second;
        }
    }
    return taken;
}

std::optional<std::string> ClusterState::invariants() const {
    ClusterState fresh;
    for (const auto& [name, info] : x_topics) {
        for (const auto& [number, partition] : info.partitions) {
            fresh.add({name, kafka::PartitionId(number)}, partition);
        }
    }
    if (fresh.x_hosted != x_hosted || fresh.x_writes != x_writes) {
        return "the index of partitions by broker does not fit the topics";
    }
    return std::nullopt;
}

}  // namespace millrace::broker::controller
