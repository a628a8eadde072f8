#include "broker/controller/log_elections.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace millrace::broker::controller {

namespace {

using Response = kafka::OffsetForLeaderEpochResponse;

constexpr events::Kind kElectionWaits{"election_waits", "controller", LogLevel::warning};
constexpr events::Kind kReplicaPassedOver{"replica_passed_over", "controller", LogLevel::warning};

// What a replica says of its log.
struct Told {
    std::optional<LogEnd> end;
    bool is_suspect = false;
};

// A replica whose disk has failed is left out: it is no candidate, like one that is silent.
std::map<kafka::TopicPartition, Told> ends_in(const Response& response) {
    std::map<kafka::TopicPartition, Told> ends;
    for (const auto& topic : response.topics) {
        for (const auto& answer : topic.partitions) {
            if (answer.error_code == kafka::to_wire(kafka::ErrorCode::kafka_storage_error)) {
                continue;
            }
            Told& told = ends[{topic.topic, kafka::PartitionId(answer.partition)}];
            told.is_suspect =
                answer.error_code == kafka::to_wire(kafka::ErrorCode::replica_not_available);
            if ((answer.error_code == 0 || told.is_suspect) && answer.end_offset >= 0) {
                told.end = {answer.leader_epoch, answer.end_offset};
            } else if (told.is_suspect) {
                told.end = LogEnd{};
            }
        }
    }
    return ends;
}

events::Event wait_for_replicas(const kafka::TopicPartition& at, const LogComparison& comparison) {
    const auto missing = fmt::format("{}", fmt::join(comparison.missing(), ", "));
    return {
        kElectionWaits, events::of_partition(at),
        comparison.lacks_epochs()
            ? fmt::format("the partition has no leader: the longest log, on brokers {}, is empty "
                          "and has no usable leader epoch, so the records of the other replicas "
                          "may be older or newer. An unclean election keeps those records, and the "
                          "offsets go back, so check the offsets of the consumer groups after it. "
                          "If those records have expired since, restart their brokers instead",
                          missing)
            : fmt::format("the partition has no leader: the running members of its ISR may have "
                          "lost records that brokers {} still have. Start or restart those "
                          "brokers as Millrace. To accept the loss instead, stop any that hang, "
                          "and run an unclean election",
                          missing),
        fmt::format("kafka-leader-election.sh --election-type unclean --topic {} --partition {}",
                    at.topic, at.partition.value())};
}

events::Event passed_over(const kafka::TopicPartition& at, std::int32_t id, std::int32_t leader) {
    return {kReplicaPassedOver, events::of_partition(at),
            fmt::format("broker {} is elected in place of broker {}, which came back with a "
                        "shorter log or does not answer",
                        leader, id)};
}

}  // namespace

std::optional<PartitionState> compare_logs(ControlContext& context, const kafka::TopicPartition& at,
                                           TopicInfo& topic, PartitionState next) {
    PartitionInfo& partition = topic.partitions.at(at.partition.value());
    const ElectionInput input = context.election_input(topic, partition);
    std::vector<std::int32_t> live;
    std::vector<std::int32_t> down;
    for (const std::int32_t id : partition.assignment.replicas) {
        (input.is_online(id) ? live : down).push_back(id);
    }
    const bool is_restored = context.state.is_restored(partition);
    const bool is_clean = partition.state && std::ranges::count(live, next.leader) > 0 &&
                          std::ranges::count(partition.state->isr, next.leader) > 0;
    if ((!is_clean && !is_restored) || partition.assignment.replicas.size() < 2) {
        return next;
    }
    // Replicas answer only in an epoch that they have been told, and none below the floor is told.
    if (context.state.is_below_floor(partition) &&
        (is_restored || partition.state->leader == kNoLeader)) {
        next.leader = kNoLeader;
        next.isr = partition.state->isr;
        return next;
    }
    if (partition.state->leader != kNoLeader) {
        // Logs are compared in a leader epoch without a leader. Members that are down may turn out
        // to be needed.
        if (context.state.has_restarted(next.leader, partition)) {
            next.leader = kNoLeader;
            next.isr = partition.state->isr;
        } else {
            // Members whose restart no controller saw leave, as they would have at their death: the
            // leader may be dead, too.
            std::erase_if(next.isr, [&](std::int32_t id) {
                return context.state.has_restarted(id, partition);
            });
        }
        return next;
    }
    const std::int32_t leader_epoch = partition.state->leader_epoch;
    if (!partition.comparison || partition.comparison->leader_epoch() != leader_epoch) {
        partition.comparison.emplace(leader_epoch, is_restored, context.options.copy_end(at),
                                     partition.state->last_unclean_epoch());
    }
    LogComparison& comparison = *partition.comparison;
    const std::vector<std::int32_t> missed = comparison.missing();
    LogComparison::Decision decision =
        comparison.decide(live, next.isr, down, input.unclean_allowed);
    for (const LogComparison::Query& query : decision.queries) {
        context.requests.log_end(at, leader_epoch, query);
    }
    if (decision.isr.empty()) {
        if (!comparison.missing().empty() && comparison.missing() != missed) {
            context.emit(wait_for_replicas(at, comparison));
        }
        return std::nullopt;
    }
    if (decision.isr.front() != next.leader && !is_restored) {
        events::Event event = passed_over(at, next.leader, decision.isr.front());
        if (std::ranges::count(partition.state->isr, decision.isr.front()) == 0) {
            event.kind.weight = events::Weight::loss;
            // The end of a crashed leader's log may be longer without being committed.
            event.what +=
                "; if that broker has lost data, the records that were committed after the new "
                "leader left the ISR are lost";
        }
        context.emit(std::move(event));
    }
    next.leader = decision.isr.front();
    next.isr = std::move(decision.isr);
    return next;
}

void record_log_ends(ControlContext& context, std::int32_t broker_id,
                     const kafka::OffsetForLeaderEpochRequest& request, const Response* response) {
    const auto ends = ends_in(response == nullptr ? Response{} : *response);
    for (const auto& topic : request.topics) {
        for (const auto& asked : topic.partitions) {
            const kafka::TopicPartition at{topic.topic, kafka::PartitionId(asked.partition)};
            LogComparison* comparison = context.state.comparison(at);
            if (comparison == nullptr || comparison->leader_epoch() != asked.current_leader_epoch) {
                continue;
            }
            const LogComparison::Query query{broker_id, asked.leader_epoch};
            if (!ends.contains(at)) {
                comparison->timed_out(query);
            } else {
                comparison->answered(query, ends.at(at).end, ends.at(at).is_suspect);
            }
            context.dirty.insert(at.topic);
        }
    }
}

}  // namespace millrace::broker::controller
