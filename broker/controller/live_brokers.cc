#include "broker/controller/live_brokers.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/controller/staying_replicas.h"
#include "broker/events/event.h"
#include "broker/metadata/zk_paths.h"

namespace millrace::broker::controller {

using kafka::ErrorCode;

namespace {

constexpr events::Kind kBrokerJoined{"broker_joined", "controller"};
constexpr events::Kind kBrokerStopped{"broker_stopped", "controller"};
constexpr events::Kind kBrokerDown{"broker_down", "controller", LogLevel::warning};
constexpr events::Kind kBrokerKeptOut{"broker_kept_out", "controller", LogLevel::warning};
constexpr events::Kind kReplicaOffline{"replica_offline", "controller", LogLevel::warning};
constexpr events::Kind kReplicaOnline{"replica_online", "controller"};

// Empty for a broker without this listener.
Endpoint endpoint_of(const LiveBroker& broker, const std::string& listener) {
    const auto& endpoints = broker.registration.endpoints;
    const auto found = std::ranges::find(endpoints, listener, &Endpoint::listener);
    return found == endpoints.end() ? Endpoint() : *found;
}

events::Event replica_event(const kafka::TopicPartition& at, std::int32_t id, bool is_online) {
    return {
        is_online ? kReplicaOnline : kReplicaOffline, events::of_partition(at),
        fmt::format("the replica on broker {} is {}", id, is_online ? "online again" : "offline"),
        "", is_online ? "" : "that broker has reported a storage error"};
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
        x_context.emit(
            {kBrokerKeptOut, events::of_cluster(),
             fmt::format("broker {} runs {}, which does not support {}; it gets no partitions; "
                         "run this release of Millrace on it, or lower the levels with "
                         "kafka-features.sh",
                         broker_id, broker.software(), x_context.required_levels.to_string())});
    }
    return false;
}

void LiveBrokers::report_departure(std::int32_t broker_id) {
    const ClusterState& state = x_context.state;
    const auto& hosted = state.partitions_on(broker_id);
    const auto led = std::ranges::count_if(hosted, [&](const kafka::TopicPartition& at) {
        const auto& stored = state.partition(at)->state;
        return stored && stored->leader == broker_id;
    });
    events::Event event{kBrokerDown, events::of_broker(broker_id), "it is down",
                        fmt::format("it still led {} of its {} partitions", led, hosted.size())};
    const auto registered = x_read_brokers->find(broker_id);
    if (state.shutting_down.contains(broker_id)) {
        event.kind = kBrokerStopped;
        event.what = "it has stopped after a controlled shutdown";
    } else if (registered != x_read_brokers->end() && !admits(broker_id, registered->second)) {
        event.why = "it does not support the feature levels";
    } else if (state.brokers.contains(broker_id)) {
        event.why =
            "its session with the coordinators has ended without a controlled shutdown, as "
            "after a crash, a long pause or a network failure";
    } else {
        event.why = "it had no session with the coordinators when this controller took over";
    }
    x_context.emit(std::move(event));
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
                }
                forget_whole_read(x_context, at);
                x_context.dirty.insert(at.topic);
            }
        }
    }
    for (const std::int32_t id : dead) {
        report_departure(id);
        x_context.effects.emplace_back(Disconnect{id});
        for (const kafka::TopicPartition& at : x_context.state.partitions_on(id)) {
            x_context.dirty.insert(x_context.dirty.end(), at.topic);
            if (LogComparison* comparison = x_context.state.comparison(at)) {
                comparison->forget(id);
            }
            forget_whole_read(x_context, at);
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
        const Endpoint address = endpoint_of(x_read_brokers->at(id), x_context.options.listener);
        x_context.emit({kBrokerJoined, events::of_broker(id), "it has joined the cluster",
                        fmt::format("at {}:{}, with {} partitions", address.host, address.port,
                                    x_context.state.partitions_on(id).size())});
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
                x_context.emit(replica_event(at, broker_id, error == ErrorCode::none));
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
    for (const auto& [id, hosted] : x_context.state.partitions_by_broker()) {
        if (!x_context.live.contains(id)) {
            report_departure(id);
        }
    }
}

}  // namespace millrace::broker::controller
