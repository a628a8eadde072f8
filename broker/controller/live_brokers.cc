#include "broker/controller/live_brokers.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/metadata/zk_paths.h"

namespace millrace::broker::controller {

using kafka::ErrorCode;

namespace {

// Empty for a broker without this listener.
Endpoint endpoint_of(const LiveBroker& broker, const std::string& listener) {
    const auto& endpoints = broker.registration.endpoints;
    const auto found = std::ranges::find(endpoints, listener, &Endpoint::listener);
    return found == endpoints.end() ? Endpoint() : *found;
}

}  // namespace

void LiveBrokers::brokers_read(std::map<std::int32_t, LiveBroker> brokers) {
    if (x_context.is_controlling()) {
        x_read_brokers = std::move(brokers);
    }
}

void LiveBrokers::connect(std::int32_t broker_id) {
    const LiveBroker& broker = x_context.state.brokers.at(broker_id);
    x_context.effects.emplace_back(
        Connect{broker_id, broker.epoch, endpoint_of(broker, x_context.options.listener)});
}

bool LiveBrokers::admits(std::int32_t broker_id, const LiveBroker& broker) {
    if (broker.supports(x_context.required_levels)) {
        return true;
    }
    if (std::exchange(x_kept_out[broker_id], broker.epoch) != broker.epoch) {
        x_context.effects.emplace_back(
            KeptOut{broker_id, broker.software(), x_context.required_levels});
    }
    return false;
}

// A broker that has registered again under a new epoch counts as dead first.
void LiveBrokers::remove_dead_brokers() {
    std::vector<std::int32_t> dead;
    bool renamed = false;
    for (auto& [id, broker] : x_context.state.brokers) {
        const auto now = x_read_brokers->find(id);
        if (now == x_read_brokers->end() || now->second.epoch != broker.epoch ||
            !admits(id, now->second)) {
            dead.push_back(id);
        } else if (now->second != broker) {
            const LiveBroker before = std::exchange(broker, now->second);
            renamed = true;
            if (endpoint_of(before, x_context.options.listener) ==
                endpoint_of(broker, x_context.options.listener)) {
                continue;
            }
            connect(id);
            // Queries about its logs were lost with the former channel.
            for (const kafka::TopicPartition& at : x_context.state.partitions_on(id)) {
                if (LogComparison* interrupted = x_context.state.comparison(at)) {
                    interrupted->forget(id);
                    x_partitions.tell_leader(id, at);
                    x_context.dirty.insert(at.topic);
                }
            }
        }
    }
    for (const std::int32_t id : dead) {
        x_context.effects.emplace_back(Disconnect{id});
        for (const kafka::TopicPartition& at : x_context.state.partitions_on(id)) {
            x_context.dirty.insert(x_context.dirty.end(), at.topic);
            if (LogComparison* comparison = x_context.state.comparison(at)) {
                comparison->forget(id);
            }
        }
        x_context.state.brokers.erase(id);
        x_context.state.forget_offline(id);
        x_context.state.shutting_down.erase(id);
        x_context.live.erase(id);
        x_shutdowns.broker_died(id);
    }
    if (renamed || !dead.empty()) {
        x_context.requests.update_brokers();
    }
}

// After a write that failed or got no answer, a read of the topic decides whether it is repeated.
bool LiveBrokers::has_unsettled_partitions(std::int32_t broker_id) const {
    const std::set<kafka::TopicPartition>& hosted = x_context.state.partitions_on(broker_id);
    return x_context.state.is_writing_for(broker_id) ||
           std::ranges::any_of(x_context.topic_reads, [&](const std::string& topic) {
               const auto first = hosted.lower_bound({topic, kafka::PartitionId(0)});
               return first != hosted.end() && first->topic == topic &&
                      x_context.state.topic(topic)->refused_writes < kRefusedWritesMax;
           });
}

// A restarted broker's failure is written first, or its leader epochs would not rise.
void LiveBrokers::add_fresh_brokers() {
    if (!x_context.dirty.empty()) {
        return;
    }
    std::set<std::int32_t> fresh;
    for (const auto& [id, broker] : *x_read_brokers) {
        if (!x_context.state.brokers.contains(id) && !has_unsettled_partitions(id) &&
            admits(id, broker)) {
            fresh.insert(id);
        }
    }
    if (fresh.empty()) {
        return;
    }
    // Requests that the failures caused are sent before the new brokers are added.
    x_context.flush_requests();
    x_context.requests.update_brokers();
    for (const std::int32_t id : fresh) {
        x_context.state.brokers.emplace(id, x_read_brokers->at(id));
        x_context.live.insert(id);
        connect(id);
    }
    x_briefings.add({.brokers = std::move(fresh)});
}

void LiveBrokers::log_dir_events_read(const LogDirEvents& events) {
    if (!x_context.is_controlling()) {
        return;
    }
    std::set<std::int32_t> brokers;
    for (const auto& [name, broker_id] : events) {
        x_context.write({x_context.epoch_check(),
                         zk::DeleteOp{fmt::format("{}/{}", paths::kLogDirEvents, name)}},
                        PendingAny{});
        // Any other broker is sent all its partitions when it becomes live.
        if (x_context.live.contains(broker_id)) {
            brokers.insert(broker_id);
        }
    }
    if (!brokers.empty()) {
        x_briefings.add({.brokers = std::move(brokers),
                         .stage = Briefing::Stage::replicas,
                         .are_newcomers = false});
    }
}

bool LiveBrokers::leader_and_isr_answered(std::int32_t broker_id,
                                          const kafka::LeaderAndIsrResponse& response) {
    if (!x_context.live.contains(broker_id)) {
        return false;
    }
    bool has_news = false;
    for (const auto& topic : response.topics) {
        const std::string* name = x_context.state.topic_name(topic.topic_id);
        if (name == nullptr || x_deletions.contains(*name)) {
            continue;
        }
        for (const auto& answer : topic.partition_errors) {
            const kafka::TopicPartition at{*name, kafka::PartitionId(answer.partition_index)};
            const ErrorCode error = kafka::error_from_wire(answer.error_code);
            // As in Kafka, an answer without an error brings a replica back online.
            if (error == ErrorCode::kafka_storage_error
                    ? x_context.state.set_offline(at, broker_id)
                    : error == ErrorCode::none && x_context.state.set_online(at, broker_id)) {
                x_context.dirty.insert(*name);
                x_context.requests.update_metadata(at);
                has_news = true;
            }
        }
    }
    return has_news;
}

void LiveBrokers::activate() {
    x_context.state.brokers = *x_read_brokers;
    std::erase_if(x_context.state.brokers,
                  [this](const auto& entry) { return !admits(entry.first, entry.second); });
    x_context.live = x_context.state.live_ids();
    for (const std::int32_t id : x_context.live) {
        connect(id);
    }
}

}  // namespace millrace::broker::controller
