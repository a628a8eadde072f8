#include "broker/controller/briefings.h"

#include <algorithm>

namespace millrace::broker::controller {

namespace {

// Metadata costs a fraction of a decision, so a step holds this many times the partitions.
constexpr std::size_t kMetadataFactor = 4;

bool needs_whole_requests(const Briefing& briefing, const ClusterState& state) {
    return briefing.are_newcomers && std::ranges::any_of(briefing.brokers, [&](std::int32_t id) {
               const auto broker = state.brokers.find(id);
               return broker != state.brokers.end() && broker->second.needs_whole_requests();
           });
}

void send_metadata(ControlContext& context, const Briefing& briefing, bool is_complete) {
    for (const std::int32_t id : briefing.brokers) {
        context.requests.update_brokers(id);
    }
    context.send(
        context.requests.flush_metadata(context.state, context.sender(),
                                        is_complete ? std::set<std::int32_t>() : briefing.brokers));
}

}  // namespace

// Brokers must know each other's addresses before a LeaderAndIsr names a leader, so only metadata
// is sent during the first stage.
void Briefings::progress(std::size_t& budget) {
    while (budget > 0 && !x_briefings.empty()) {
        Briefing& briefing = x_briefings.front();
        const bool is_metadata = briefing.stage == Briefing::Stage::metadata;
        const std::size_t factor = is_metadata ? kMetadataFactor : 1;
        const ClusterState::Topics& topics = x_context.state.topics();
        auto next = topics.lower_bound(briefing.next_topic);
        std::size_t partitions = 0;
        for (; next != topics.end() && partitions < budget * factor; ++next) {
            if (is_metadata) {
                brief_metadata(briefing, next->first);
            } else {
                brief_replicas(briefing, next->first);
            }
            partitions += std::max<std::size_t>(next->second.partitions.size(), 1);
        }
        budget -= std::min(budget, partitions / factor);
        const bool is_complete = next == topics.end();
        briefing.next_topic = is_complete ? std::string() : next->first;
        if (!is_complete && needs_whole_requests(briefing, x_context.state)) {
            continue;  // the requests are collected until the stage is complete
        }
        if (!is_metadata) {
            x_context.flush_requests();
            if (is_complete) {
                x_briefings.pop_front();
            }
            continue;
        }
        send_metadata(x_context, briefing, is_complete);
        if (is_complete) {
            briefing.stage = Briefing::Stage::replicas;
        }
    }
}

void Briefings::brief_metadata(const Briefing& briefing, const std::string& name) {
    TopicInfo& topic = *x_context.state.topic(name);
    Deletion* const deletion = x_deletions.find(name);
    for (const auto& [number, partition] : topic.partitions) {
        const kafka::TopicPartition at{name, kafka::PartitionId(number)};
        if (deletion == nullptr) {
            for (const std::int32_t id : briefing.brokers) {
                x_context.requests.update_metadata(id, at);
            }
        } else if (deletion->step != Deletion::Step::waiting &&
                   deletion->topic_id == topic.record.id) {
            // A newcomer may remember the topic from its last session.
            x_context.requests.announce_deletion(at);
        }
    }
    if (deletion == nullptr && briefing.brokers == x_context.live) {
        topic.has_untold_partitions = false;
    }
}

void Briefings::brief_replicas(const Briefing& briefing, const std::string& name) {
    Deletion* const deletion = x_deletions.find(name);
    bool is_concerned = false;
    for (const auto& [number, partition] : x_context.state.topic(name)->partitions) {
        const kafka::TopicPartition at{name, kafka::PartitionId(number)};
        for (const std::int32_t id : partition.assignment.replicas) {
            if (!briefing.brokers.contains(id)) {
                continue;
            }
            is_concerned = true;
            if (deletion == nullptr) {
                if (partition.state && !x_context.state.is_withheld(partition)) {
                    x_partitions.tell_leader(id, at);
                }
            } else if (briefing.are_newcomers && deletion->expected.contains({at, id})) {
                x_context.requests.announce_deletion(at);
                x_context.requests.stop_replica(id, at, false);
                x_context.requests.stop_replica(id, at, true);
            }
        }
    }
    if (is_concerned && briefing.are_newcomers) {
        x_context.dirty.insert(name);
        if (deletion != nullptr && std::exchange(deletion->failed, false) &&
            deletion->step == Deletion::Step::stopping) {
            deletion->step = Deletion::Step::waiting;
            deletion->expected.clear();
        }
    }
}

}  // namespace millrace::broker::controller
