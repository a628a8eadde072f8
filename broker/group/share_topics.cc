#include "broker/group/share_topics.h"

#include <algorithm>
#include <utility>

#include "lib/base/collections.h"
#include "lib/kafka/share.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::group {

Bytes ShareTopics::encode() const {
    kafka::ShareGroupStatePartitionMetadataValue value;
    for (const auto& [id, topic] : x_topics) {
        if (!topic.initializing.empty()) {
            value.initializing_topics.push_back(
                {id, topic.name, {topic.initializing.begin(), topic.initializing.end()}, {}});
        }
        if (!topic.initialized.empty()) {
            value.initialized_topics.push_back(
                {id, topic.name, {topic.initialized.begin(), topic.initialized.end()}, {}});
            for (const auto& [partition, offset] : topic.linked) {
                value.initialized_topics.back().linked.push_back({partition, offset});
            }
        }
        if (topic.is_deleting()) {
            value.deleting_topics.push_back({id, topic.name});
        }
    }
    return kafka::encode_versioned(value, 0);
}

Result<ShareTopics> ShareTopics::decode(BytesView value) {
    const auto read =
        TRY(kafka::decode_versioned<kafka::ShareGroupStatePartitionMetadataValue>(value));
    ShareTopics result;
    for (const auto& stored : read.deleting_topics) {
        result.x_topics[stored.topic_id].name = stored.topic_name;
    }
    for (const auto* list : {&read.initializing_topics, &read.initialized_topics}) {
        for (const auto& stored : *list) {
            Topic& topic = result.x_topics[stored.topic_id];
            topic.name = stored.topic_name;
            (list == &read.initialized_topics ? topic.initialized : topic.initializing)
                .insert(stored.partitions.begin(), stored.partitions.end());
            for (const auto& linked : stored.linked) {
                topic.linked[linked.partition] = linked.offset;
            }
        }
    }
    return result;
}

std::set<kafka::Uuid> ShareTopics::ids() const {
    return key_set(x_topics);
}

std::size_t ShareTopics::partition_count() const {
    std::size_t count = 0;
    for (const auto& [id, topic] : x_topics) {
        count += topic.initializing.size() + topic.initialized.size();
    }
    return count;
}

std::size_t ShareTopics::count_new(const Partitions& partitions) const {
    return static_cast<std::size_t>(std::ranges::count_if(partitions, [this](const auto& item) {
        const auto topic = x_topics.find(item.topic_id);
        return topic == x_topics.end() || (!topic->second.initializing.contains(item.partition) &&
                                           !topic->second.initialized.contains(item.partition));
    }));
}

Assignment ShareTopics::initialized() const {
    Assignment all;
    for (const auto& [id, topic] : x_topics) {
        if (!topic.initialized.empty()) {
            all[id].assign(topic.initialized.begin(), topic.initialized.end());
        }
    }
    return all;
}

std::int64_t ShareTopics::linked(const kafka::Uuid& topic_id, std::int32_t partition) const {
    return value_or(x_topics.at(topic_id).linked, partition, -1);
}

ShareTopics::Partitions ShareTopics::missing(const PartitionCounts& counts) const {
    Partitions result;
    for (const auto& [id, count] : counts) {
        const auto topic = x_topics.find(id);
        const bool has_started = topic != x_topics.end() && !topic->second.initialized.empty();
        for (std::int32_t partition = 0; partition < count; ++partition) {
            if (!has_started || !topic->second.initialized.contains(partition)) {
                result.push_back({id, partition, has_started ? 0 : -1});
            }
        }
    }
    return result;
}

ShareTopics::Partitions ShareTopics::that_fit(const Partitions& partitions,
                                              std::size_t room) const {
    std::map<std::pair<bool, kafka::Uuid>, Partitions> by_topic;
    for (const ShareStateChange::Partition& item : partitions) {
        by_topic[{!contains(item.topic_id), item.topic_id}].push_back(item);
    }
    Partitions result;
    for (const auto& [rank, of_topic] : by_topic) {
        if (const std::size_t needed = count_new(of_topic); needed <= room) {
            room -= needed;
            result.insert(result.end(), of_topic.begin(), of_topic.end());
        }
    }
    return result;
}

ShareTopics::Partitions ShareTopics::all_of(const std::set<kafka::Uuid>& topic_ids,
                                            const ClusterView& cluster) const {
    Partitions result;
    for (const kafka::Uuid& id : topic_ids) {
        const Topic& topic = x_topics.at(id);
        std::set<std::int32_t> numbers = topic.initialized;
        numbers.insert(topic.initializing.begin(), topic.initializing.end());
        // The record has no partitions for a topic whose deletion was interrupted.
        numbers.insert(0);
        const std::optional<TopicFacts> facts = cluster.topic(topic.name);
        for (std::int32_t i = 1; facts && facts->id == id && i < facts->partitions; ++i) {
            numbers.insert(i);
        }
        for (const std::int32_t number : numbers) {
            result.push_back({id, number});
        }
    }
    return result;
}

bool ShareTopics::begin(const ShareStateChange& change, const ClusterView& cluster) {
    bool has_changed = false;
    for (const ShareStateChange::Partition& item : change.partitions) {
        Topic& topic = x_topics[item.topic_id];
        if (const std::string* name = cluster.topic_name(item.topic_id)) {
            topic.name = *name;
        }
        if (change.kind == ShareStateChange::Kind::remove) {
            has_changed |= !topic.is_deleting();
            topic.initializing.clear();
            topic.initialized.clear();
        } else if (!topic.initialized.contains(item.partition)) {
            has_changed |= topic.initializing.insert(item.partition).second;
        }
    }
    return has_changed;
}

bool ShareTopics::finish(const ShareStateChange& change) {
    using Kind = ShareStateChange::Kind;
    auto complete = to_set<kafka::Uuid>(change.partitions, &ShareStateChange::Partition::topic_id);
    for (const ShareStateChange::Partition& item : change.partitions) {
        // State with a higher epoch was left by an earlier group of this name, and it can be used.
        if (item.error != ErrorCode::none && item.error != ErrorCode::fenced_state_epoch) {
            complete.erase(item.topic_id);
        }
    }
    if (change.kind == Kind::remove) {
        return forget(complete);
    }
    bool has_changed = false;
    for (const ShareStateChange::Partition& item : change.partitions) {
        // A topic starts as a whole, or its other partitions would count as added later.
        const bool is_done = complete.contains(item.topic_id) ||
                             (change.kind == Kind::alter && item.error == ErrorCode::none);
        const auto topic = x_topics.find(item.topic_id);
        if (is_done && topic != x_topics.end() &&
            topic->second.initializing.erase(item.partition) > 0) {
            topic->second.initialized.insert(item.partition);
            has_changed = true;
        }
        if (item.linked >= 0 && item.error == ErrorCode::none && topic != x_topics.end()) {
            topic->second.linked[item.partition] = item.linked;
            has_changed = true;
        }
    }
    return has_changed;
}

bool ShareTopics::forget(const std::set<kafka::Uuid>& topic_ids) {
    return std::erase_if(x_topics, [&](const auto& one) { return topic_ids.contains(one.first); }) >
           0;
}

bool ShareTopics::abandon_initialization() {
    bool has_changed = false;
    for (auto topic = x_topics.begin(); topic != x_topics.end();) {
        const bool is_affected = !std::exchange(topic->second.initializing, {}).empty();
        has_changed |= is_affected;
        topic =
            is_affected && topic->second.is_deleting() ? x_topics.erase(topic) : std::next(topic);
    }
    return has_changed;
}

}  // namespace millrace::broker::group
