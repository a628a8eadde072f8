#include "broker/controller/isr_requests.h"

#include <algorithm>

namespace millrace::broker::controller {

using kafka::ErrorCode;

namespace {

bool are_same(std::vector<std::int32_t> left, std::vector<std::int32_t> right) {
    std::ranges::sort(left);
    std::ranges::sort(right);
    return left == right;
}

}  // namespace

void IsrRequests::alter_partition(ControlToken token, const kafka::AlterPartitionRequest& request) {
    kafka::AlterPartitionResponse refusal;
    const auto broker = x_context.state.brokers.find(request.broker_id);
    if (x_context.phase != Phase::active) {
        refusal.error_code = kafka::to_wire(ErrorCode::not_controller);
    } else if (broker == x_context.state.brokers.end() ||
               broker->second.epoch != request.broker_epoch) {
        refusal.error_code = kafka::to_wire(ErrorCode::stale_broker_epoch);
    } else if (x_isr_requests.size() >= x_context.options.waiting_max) {
        refusal.error_code = kafka::to_wire(ErrorCode::request_timed_out);
    }
    if (refusal.error_code != 0) {
        x_context.effects.emplace_back(Answer{token, std::move(refusal)});
        return;
    }
    std::set<std::pair<std::string, std::int32_t>> seen;
    IsrRequest& taken = x_isr_requests.emplace_back();
    taken.token = token;
    taken.broker_id = request.broker_id;
    for (const auto& topic : request.topics) {
        auto& answers = taken.response.topics.emplace_back();
        answers.topic_id = topic.topic_id;
        answers.topic_name = topic.topic_name;
        const std::string* by_id = x_context.state.topic_name(topic.topic_id);
        const std::string& topic_name = by_id == nullptr ? topic.topic_name : *by_id;
        x_context.dirty.insert(topic_name);
        for (const auto& asked : topic.partitions) {
            answers.partitions.emplace_back().partition_index = asked.partition_index;
            if (!seen.emplace(topic_name, asked.partition_index).second) {
                answers.partitions.back().error_code = kafka::to_wire(ErrorCode::invalid_request);
                continue;
            }
            IsrChange& change = taken.open[topic_name].emplace_back();
            change.place = {taken.response.topics.size() - 1, answers.partitions.size() - 1};
            change.partition = asked.partition_index;
            change.leader_epoch = asked.leader_epoch;
            change.partition_epoch = asked.partition_epoch;
            change.isr = asked.new_isr;
            for (const auto& member : asked.new_isr_with_epochs) {
                change.isr.push_back(member.broker_id);
            }
        }
    }
}

// Compares the requested ISR with the stored one. Returns nullopt while a write is needed or under
// way; after the write the two are equal.
std::optional<ErrorCode> IsrRequests::change_isr(std::int32_t broker_id, const std::string& name,
                                                 const IsrChange& change,
                                                 NextStates& writes) const {
    const TopicInfo* topic = x_context.state.topic(name);
    const auto found = topic == nullptr ? decltype(topic->partitions.end()){}
                                        : topic->partitions.find(change.partition);
    if (topic == nullptr || found == topic->partitions.end() || !found->second.state ||
        x_deletions.contains(name)) {
        return ErrorCode::unknown_topic_or_partition;
    }
    const PartitionInfo& partition = found->second;
    if (partition.writing || x_context.topic_reads.contains(name)) {
        return std::nullopt;
    }
    const PartitionState& state = *partition.state;
    if (change.leader_epoch > state.leader_epoch ||
        change.partition_epoch > state.partition_epoch) {
        return ErrorCode::not_controller;
    }
    if (change.leader_epoch < state.leader_epoch) {
        return ErrorCode::fenced_leader_epoch;
    }
    // A follower has committed records that the leader lacks. In an epoch without a leader the logs
    // are compared. Other controllers refuse this request for its partition epoch.
    if (change.isr.empty() && change.partition_epoch < 0 && state.leader != kNoLeader &&
        state.leader != broker_id && contains(partition.assignment.replicas, broker_id)) {
        PartitionState next = renewed_state(state, x_context.election_input(*topic, partition));
        next.leader = kNoLeader;
        writes.emplace_back(change.partition, std::move(next));
        return std::nullopt;
    }
    if (are_same(change.isr, state.isr)) {
        return ErrorCode::none;
    }
    if (change.partition_epoch < state.partition_epoch) {
        return ErrorCode::invalid_update_version;
    }
    const std::set<std::int32_t> members(change.isr.begin(), change.isr.end());
    if (state.leader != broker_id || !members.contains(broker_id) ||
        members.size() != change.isr.size()) {
        return ErrorCode::invalid_request;
    }
    for (const std::int32_t id : change.isr) {
        if (!contains(partition.assignment.replicas, id)) {
            return ErrorCode::invalid_request;
        }
        const bool may_serve = x_context.election_input(*topic, partition).is_online(id) &&
                               !x_context.state.shutting_down.contains(id);
        if (!may_serve && !contains(state.isr, id)) {
            return ErrorCode::ineligible_replica;
        }
    }
    PartitionState next = state;
    next.isr = change.isr;
    next.controller_epoch = x_context.epoch;
    next.recovery = LeaderRecoveryState::recovered;
    writes.emplace_back(change.partition, std::move(next));
    return std::nullopt;
}

void IsrRequests::progress(const std::string& name) {
    for (IsrRequest& request : x_isr_requests) {
        const auto changes = request.open.find(name);
        if (changes == request.open.end()) {
            continue;
        }
        NextStates writes;
        std::erase_if(changes->second, [&](const IsrChange& change) {
            const std::optional<ErrorCode> outcome =
                change_isr(request.broker_id, name, change, writes);
            if (!outcome) {
                return false;
            }
            auto& answer =
                request.response.topics[change.place.first].partitions[change.place.second];
            answer.error_code = kafka::to_wire(*outcome);
            if (*outcome == ErrorCode::none) {
                const PartitionState& state =
                    *x_context.state.partition({name, kafka::PartitionId(change.partition)})->state;
                answer.leader_id = state.leader;
                answer.leader_epoch = state.leader_epoch;
                answer.isr = state.isr;
                answer.partition_epoch = state.partition_epoch;
                answer.leader_recovery_state = static_cast<std::int8_t>(state.recovery);
            }
            return true;
        });
        x_partitions.write_states(name, writes);
        if (changes->second.empty()) {
            request.open.erase(changes);
        }
    }
}

void IsrRequests::answer_finished() {
    std::erase_if(x_isr_requests, [this](IsrRequest& request) {
        if (!request.open.empty()) {
            return false;
        }
        x_context.effects.emplace_back(Answer{request.token, std::move(request.response)});
        return true;
    });
}

void IsrRequests::resign() {
    for (const IsrRequest& request : std::exchange(x_isr_requests, {})) {
        kafka::AlterPartitionResponse refusal;
        refusal.error_code = kafka::to_wire(ErrorCode::not_controller);
        x_context.effects.emplace_back(Answer{request.token, std::move(refusal)});
    }
}

}  // namespace millrace::broker::controller
