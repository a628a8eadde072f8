#include "broker/controller/staying_replicas.h"

#include <algorithm>
#include <set>

namespace millrace::broker::controller {

namespace {

std::set<kafka::TopicPartition> unfinished_reads(
    const kafka::OffsetForLeaderEpochResponse& response) {
    std::set<kafka::TopicPartition> unfinished;
    for (const auto& topic : response.topics) {
        for (const auto& answer : topic.partitions) {
            if (answer.error_code == kafka::to_wire(kafka::ErrorCode::reassignment_in_progress)) {
                unfinished.insert({topic.topic, kafka::PartitionId(answer.partition)});
            }
        }
    }
    return unfinished;
}

}  // namespace

bool may_remove_replicas(ControlContext& context, const kafka::TopicPartition& at,
                         PartitionInfo& partition, std::int32_t next_leader) {
    const std::int32_t epoch = partition.state->leader_epoch;
    const auto is_in_sync = [&](std::int32_t id) { return contains(partition.state->isr, id); };
    if (!partition.assignment.adding.empty() || partition.read_in_epoch == epoch ||
        std::ranges::none_of(partition.assignment.removing, is_in_sync)) {
        return true;
    }
    if (std::exchange(partition.read_asked_in_epoch, epoch) != epoch) {
        context.requests.log_end(at, epoch, {next_leader, kWholeReadEpoch});
    }
    return false;
}

void forget_whole_read(ControlContext& context, const kafka::TopicPartition& at) {
    context.state.topic(at.topic)->partitions.at(at.partition.value()).read_asked_in_epoch = -1;
}

bool has_unfinished_reads(const kafka::OffsetForLeaderEpochResponse& response) {
    return !unfinished_reads(response).empty();
}

void record_whole_reads(ControlContext& context, const kafka::OffsetForLeaderEpochRequest& request,
                        const kafka::OffsetForLeaderEpochResponse& response) {
    const auto unfinished = unfinished_reads(response);
    for (const auto& topic : request.topics) {
        for (const auto& asked : topic.partitions) {
            const kafka::TopicPartition at{topic.topic, kafka::PartitionId(asked.partition)};
            if (asked.leader_epoch != kWholeReadEpoch || context.state.partition(at) == nullptr) {
                continue;
            }
            PartitionInfo& partition =
                context.state.topic(at.topic)->partitions.at(asked.partition);
            if (partition.read_asked_in_epoch == asked.current_leader_epoch) {
                partition.read_asked_in_epoch = -1;
                partition.read_in_epoch = unfinished.contains(at) ? -1 : asked.current_leader_epoch;
                context.dirty.insert(at.topic);
            }
        }
    }
}

}  // namespace millrace::broker::controller
