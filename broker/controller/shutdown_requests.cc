#include "broker/controller/shutdown_requests.h"

#include <algorithm>
#include <utility>

namespace millrace::broker::controller {

using kafka::ErrorCode;

namespace {

constexpr events::Kind kBrokerStopping{"broker_stopping", "controller"};

}  // namespace

bool ShutdownRequests::broker_is_current(std::int32_t broker_id, std::int64_t broker_epoch,
                                         ErrorCode& error) const {
    const auto broker = x_context.state.brokers.find(broker_id);
    if (x_context.phase != Phase::active) {
        error = ErrorCode::not_controller;
    } else if (broker == x_context.state.brokers.end()) {
        error = ErrorCode::broker_not_available;
    } else if (broker_epoch != -1 && broker_epoch < broker->second.epoch) {
        error = ErrorCode::stale_broker_epoch;
    }
    return error == ErrorCode::none;
}

void ShutdownRequests::controlled_shutdown(ControlToken token, std::int32_t broker_id,
                                           std::int64_t broker_epoch) {
    ShutdownAnswer refusal;
    if (!broker_is_current(broker_id, broker_epoch, refusal.error)) {
        x_context.effects.emplace_back(Answer{token, std::move(refusal)});
        return;
    }
    if (x_context.state.shutting_down.insert(broker_id).second) {
        x_context.emit({kBrokerStopping, events::of_broker(broker_id),
                        "it has asked for a controlled shutdown"});
    }
    Shutdown& shutdown = x_shutdowns.emplace_back(token, broker_id);
    for (const kafka::TopicPartition& at : x_context.state.partitions_on(broker_id)) {
        shutdown.open.insert(shutdown.open.end(), at.topic);
        x_context.dirty.insert(x_context.dirty.end(), at.topic);
    }
}

void ShutdownRequests::progress(const std::string& name) {
    const TopicInfo* topic = x_context.state.topic(name);
    for (Shutdown& shutdown : x_shutdowns) {
        if (shutdown.open.erase(name) == 0 || topic == nullptr || x_deletions.contains(name)) {
            continue;
        }
        NextStates moves;
        for (const auto& [number, partition] : topic->partitions) {
            const std::vector<std::int32_t>& replicas = partition.assignment.replicas;
            if (std::ranges::count(replicas, shutdown.broker_id) == 0) {
                continue;
            }
            if (partition.writing) {
                shutdown.open.insert(name);  // the outcome of the write marks the topic again
                continue;
            }
            if (!partition.state) {
                continue;
            }
            const ElectionInput input = x_context.election_input(*topic, partition);
            if (auto next = state_without(shutdown.broker_id, *partition.state, input)) {
                moves.emplace_back(number, *std::move(next));
            }
            if (partition.state->leader != shutdown.broker_id && replicas.size() > 1) {
                x_context.requests.stop_replica(shutdown.broker_id,
                                                {name, kafka::PartitionId(number)}, false);
            }
        }
        x_partitions.write_states(name, moves);
    }
}

// A shutdown is answered when nothing of the broker is on its way any more, with what could not be
// moved. Partitions with one replica are not counted: nobody can take them, and the broker must not
// wait for that.
void ShutdownRequests::answer_finished() {
    std::erase_if(x_shutdowns, [this](const Shutdown& shutdown) {
        if (!shutdown.open.empty() || x_context.state.is_writing_for(shutdown.broker_id)) {
            return false;
        }
        ShutdownAnswer answer;
        for (const kafka::TopicPartition& at : x_context.state.partitions_on(shutdown.broker_id)) {
            const PartitionInfo& partition = *x_context.state.partition(at);
            const bool leads = partition.state && partition.state->leader == shutdown.broker_id;
            if (leads && partition.assignment.replicas.size() > 1 &&
                !x_deletions.contains(at.topic)) {
                answer.remaining.push_back(at);
            }
        }
        x_context.effects.emplace_back(Answer{shutdown.token, std::move(answer)});
        return true;
    });
}

void ShutdownRequests::broker_died(std::int32_t id) {
    std::erase_if(x_shutdowns, [&](const Shutdown& shutdown) {
        if (shutdown.broker_id == id) {
            x_context.effects.emplace_back(
                Answer{shutdown.token, ShutdownAnswer{kafka::ErrorCode::broker_not_available, {}}});
        }
        return shutdown.broker_id == id;
    });
}

void ShutdownRequests::resign() {
    for (const Shutdown& request : std::exchange(x_shutdowns, {})) {
        x_context.effects.emplace_back(
            Answer{request.token, ShutdownAnswer{ErrorCode::not_controller, {}}});
    }
}

}  // namespace millrace::broker::controller
