#include "broker/controller/elections.h"

namespace millrace::broker::controller {
namespace {

std::vector<std::int32_t> without(const std::vector<std::int32_t>& ids, auto drop) {
    std::vector<std::int32_t> rest;
    std::ranges::copy_if(ids, std::back_inserter(rest), [&](std::int32_t id) { return !drop(id); });
    return rest;
}

PartitionState next_epoch(PartitionState state, const ElectionInput& input) {
    state.leader_epoch += 1;
    state.controller_epoch = input.controller_epoch;
    return state;
}

}  // namespace

std::optional<PartitionState> initial_state(const ElectionInput& input) {
    PartitionState state;
    state.isr =
        without(input.assignment.replicas, [&](std::int32_t id) { return !input.is_online(id); });
    if (state.isr.empty()) {
        return std::nullopt;
    }
    state.leader = state.isr.front();
    state.controller_epoch = input.controller_epoch;
    return state;
}

std::optional<PartitionState> repaired_state(const PartitionState& state,
                                             const ElectionInput& input) {
    PartitionState next = state;
    const auto dead = [&](std::int32_t id) { return !input.is_online(id); };
    const std::vector<std::int32_t> live_isr = without(state.isr, dead);
    if (!live_isr.empty()) {
        next.isr = live_isr;
    }
    if (dead(state.leader)) {
        next.leader = kNoLeader;
        for (const std::int32_t id : input.assignment.replicas) {
            if (contains(live_isr, id)) {
                next.leader = id;
                break;
            }
        }
        if (next.leader == kNoLeader && input.unclean_allowed) {
            const PartitionAssignment& assignment = input.assignment;
            std::vector<std::int32_t> candidates = without(assignment.replicas, [&](auto id) {
                return dead(id) || contains(assignment.adding, id);
            });
            if (candidates.empty() && input.is_requested) {
                candidates = without(assignment.replicas, dead);
            }
            if (!candidates.empty()) {
                next.leader = candidates.front();
                next.isr = {next.leader};
                next.recovery = LeaderRecoveryState::recovering;
            }
        }
    }
    if (next == state) {
        return std::nullopt;
    }
    return next_epoch(std::move(next), input);
}

PartitionState renewed_state(const PartitionState& state, const ElectionInput& input) {
    return next_epoch(state, input);
}

std::optional<PartitionState> state_without(std::int32_t leaving, const PartitionState& state,
                                            const ElectionInput& input) {
    const bool involved = state.leader == leaving || contains(state.isr, leaving);
    if (input.assignment.replicas.size() < 2 || !involved) {
        return std::nullopt;
    }
    PartitionState next = state;
    if (state.leader == leaving) {
        next.isr =
            without(state.isr, [&](std::int32_t id) { return input.shutting_down.contains(id); });
        const auto& replicas = input.assignment.replicas;
        const auto heir = std::ranges::find_if(replicas, [&](std::int32_t id) {
            return contains(next.isr, id) && input.is_online(id);
        });
        if (heir == replicas.end()) {
            return std::nullopt;
        }
        next.leader = *heir;
    } else {
        next.isr = without(state.isr, [&](std::int32_t id) { return id == leaving; });
        if (next.isr.empty()) {
            return std::nullopt;
        }
    }
    return next_epoch(std::move(next), input);
}

std::optional<PartitionState> preferred_state(const PartitionState& state,
                                              const ElectionInput& input) {
    // A partition without a leader gets one when the logs of its replicas have been compared.
    if (input.assignment.replicas.empty() || state.leader == kNoLeader) {
        return std::nullopt;
    }
    const std::int32_t head = input.assignment.replicas.front();
    if (state.leader == head || !input.is_online(head) || !contains(state.isr, head) ||
        input.shutting_down.contains(head)) {
        return std::nullopt;
    }
    PartitionState next = state;
    next.leader = head;
    return next_epoch(std::move(next), input);
}

}  // namespace millrace::broker::controller
