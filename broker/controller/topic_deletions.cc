#include "broker/controller/topic_deletions.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/events/event.h"
#include "broker/metadata/zk_paths.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::controller {

namespace {

constexpr events::Kind kTopicDeleted{"topic_deleted", "controller", LogLevel::info,
                                     events::Weight::audit};
constexpr events::Kind kDeletionIgnored{"deletion_ignored", "controller", LogLevel::warning};

}  // namespace

void TopicDeletions::deletions_read(const std::set<std::string>& topics) {
    if (!x_context.is_controlling()) {
        return;
    }
    x_is_loaded = true;
    for (const std::string& name : topics) {
        // Lowering share.version deletes the state of share groups, whatever the setting is.
        if (!x_context.options.delete_topics && name != kafka::kShareTopic) {
            x_context.emit({kDeletionIgnored, events::of_topic(name), "the topic is not deleted",
                            "", "delete.topic.enable is false"});
            x_context.write(
                {x_context.epoch_check(), zk::DeleteOp{paths::delete_topic(name), zk::kAnyVersion}},
                PendingAny{});
        } else if (x_deletions.try_emplace(name).second) {
            x_context.dirty.insert(name);
        }
    }
}

void TopicDeletions::progress(const std::string& name) {
    const auto found = x_deletions.find(name);
    if (found == x_deletions.end()) {
        return;
    }
    Deletion& deletion = found->second;
    if (deletion.step == Deletion::Step::stopping && deletion.expected.empty()) {
        const bool may_be_tiered = x_context.required_levels.has(kafka::Feature::tier);
        deletion.step = may_be_tiered ? Deletion::Step::noting : Deletion::Step::removing_topic;
        may_be_tiered ? note_for_bucket(name, deletion.topic_id)
                      : delete_tree(paths::topic(name), name);
    }
    if (deletion.step != Deletion::Step::waiting || x_context.topic_reads.contains(name)) {
        return;
    }
    const TopicInfo* topic = x_context.state.topic(name);
    if (topic == nullptr) {
        // Gone already, or never there: the predecessor stopped between the topic and the request.
        deletion.step = Deletion::Step::removing_topic;
        delete_tree(paths::topic(name), name);
        return;
    }
    if (!deletion.topic_id.is_zero() && topic->record.id != deletion.topic_id) {
        // The topic has gone, and its name was taken again before the answer that said so could be
        // had.
        deletion.step = Deletion::Step::removing_request;
        delete_tree(paths::delete_topic(name), name);
        return;
    }
    // The replicas of dead brokers are expected too: the topic's nodes stay until they are back,
    // and nobody sees it meanwhile.
    const bool is_written = std::ranges::none_of(
        topic->partitions, [](const auto& entry) { return entry.second.writing.has_value(); });
    if (is_written && !topic->node_being_written) {
        start_deletion(name, *topic, deletion);
    }
}

bool TopicDeletions::is_deleted_where_live(const std::string& topic) const {
    const auto found = x_deletions.find(topic);
    return found != x_deletions.end() && found->second.step == Deletion::Step::stopping &&
           std::ranges::none_of(found->second.expected, [this](const auto& replica) {
               return x_context.live.contains(replica.second);
           });
}

std::set<std::int32_t> TopicDeletions::awaited_brokers(const std::string& topic) const {
    std::set<std::int32_t> brokers;
    if (const auto found = x_deletions.find(topic); found != x_deletions.end()) {
        for (const auto& [partition, id] : found->second.expected) {
            brokers.insert(id);
        }
    }
    return brokers;
}

void TopicDeletions::start_deletion(const std::string& name, const TopicInfo& topic,
                                    Deletion& deletion) {
    deletion.step = Deletion::Step::stopping;
    if (deletion.topic_id.is_zero()) {  // otherwise this is a repetition
        x_context.emit({kTopicDeleted, events::of_topic(name),
                        "the topic is deleted with all its records",
                        fmt::format("{} partitions, id {}", topic.partitions.size(),
                                    topic.record.id.to_string()),
                        "it is listed in /admin/delete_topics"});
    }
    deletion.topic_id = topic.record.id;
    for (const auto& [number, partition] : topic.partitions) {
        const kafka::TopicPartition at{name, kafka::PartitionId(number)};
        x_context.requests.announce_deletion(at);
        for (const std::int32_t id : partition.assignment.replicas) {
            x_context.requests.stop_replica(id, at, false);
            x_context.requests.stop_replica(id, at, true);
            deletion.expected.emplace(at, id);
        }
    }
    if (deletion.expected.empty()) {
        x_context.dirty.insert(name);  // there is no StopReplica response to wait for
    }
}

void TopicDeletions::stop_replica_answered(std::int32_t broker_id,
                                           const kafka::StopReplicaRequest& request,
                                           const kafka::StopReplicaResponse& response) {
    const auto sent_to = x_context.state.brokers.find(broker_id);
    const bool current = x_context.phase == Phase::active &&
                         sent_to != x_context.state.brokers.end() &&
                         sent_to->second.epoch == request.broker_epoch;
    if (!current) {
        return;
    }
    constexpr auto kOk = static_cast<std::int16_t>(kafka::ErrorCode::none);
    std::set<kafka::TopicPartition> failed;
    for (const auto& error : response.partition_errors) {
        if (error.error_code != kOk) {
            failed.insert({error.topic_name, kafka::PartitionId(error.partition_index)});
        }
    }
    for (const auto& topic : request.topic_states) {
        const auto deletion = x_deletions.find(topic.topic_name);
        if (deletion == x_deletions.end() || deletion->second.step != Deletion::Step::stopping) {
            continue;
        }
        for (const auto& partition : topic.partition_states) {
            const kafka::TopicPartition at{topic.topic_name,
                                           kafka::PartitionId(partition.partition_index)};
            if (!partition.delete_partition) {
                continue;
            }
            if (response.error_code != kOk || failed.contains(at)) {
                deletion->second.failed = true;
            } else {
                deletion->second.expected.erase({at, broker_id});
            }
        }
        if (deletion->second.expected.empty()) {
            x_context.dirty.insert(topic.topic_name);
        }
    }
}

// The note outlives the topic, so that its objects are deleted whenever the store is up.
void TopicDeletions::note_for_bucket(const std::string& name, const kafka::Uuid& id) {
    const std::string path =
        fmt::format("{}/{}{}", paths::kTier, id.to_string(), paths::kDeletedTopicSuffix);
    x_context.write(
        {x_context.epoch_check(), zk::CreateOp{path, to_bytes(name), x_context.options.acl}},
        PendingRemoval{name});
}

void TopicDeletions::delete_tree(const std::string& path, const std::string& topic) {
    // A read and a write for each node: the topic, its folder of partitions, two for a partition.
    const TopicInfo* info = x_context.state.topic(topic);
    const std::size_t nodes = info == nullptr ? 1 : 2 + 2 * info->partitions.size();
    const WriteTicket ticket = x_context.writes.add(PendingRemoval{topic}, 2 * nodes);
    x_context.effects.emplace_back(DeleteTree{ticket, path, x_context.epoch_check()});
}

void TopicDeletions::finished(const PendingRemoval& pending, zk::ErrorCode error) {
    const auto found = x_deletions.find(pending.topic);
    if (found == x_deletions.end()) {
        return;
    }
    Deletion& deletion = found->second;
    const bool absent = error == zk::ErrorCode::no_node;
    const bool is_noted =
        deletion.step == Deletion::Step::noting && error == zk::ErrorCode::node_exists;
    if (error != zk::ErrorCode::ok && !absent && !is_noted) {
        // Start again. Every step is safe to repeat.
        deletion.step = Deletion::Step::waiting;
        x_context.read_topic(pending.topic);
        return;
    }
    switch (deletion.step) {
        case Deletion::Step::waiting:
        case Deletion::Step::stopping:
            return;
        case Deletion::Step::noting:
            deletion.step = Deletion::Step::removing_topic;
            delete_tree(paths::topic(pending.topic), pending.topic);
            return;
        case Deletion::Step::removing_topic:
            x_context.state.erase(pending.topic);
            deletion.step = Deletion::Step::removing_config;
            delete_tree(paths::config(paths::topic_entity(pending.topic)), pending.topic);
            return;
        case Deletion::Step::removing_config:
            deletion.step = Deletion::Step::removing_request;
            delete_tree(paths::delete_topic(pending.topic), pending.topic);
            return;
        case Deletion::Step::removing_request:
            x_deletions.erase(found);
            // A topic of the same name may have been made meanwhile.
            x_context.read_topic(pending.topic);
            return;
    }
}

Deletion* TopicDeletions::find(const std::string& topic) {
    const auto found = x_deletions.find(topic);
    return found == x_deletions.end() ? nullptr : &found->second;
}

void TopicDeletions::resign() {
    x_is_loaded = false;
    x_deletions.clear();
}

}  // namespace millrace::broker::controller
