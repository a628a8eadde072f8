#include "broker/group/reconciliation.h"

#include <algorithm>

namespace millrace::broker::group {
namespace {

bool may_own_any(const OwnedPartitions& owned, const HeldPartitions& held) {
    if (!owned) {
        return !held.empty();
    }
    for (const kafka::TopicIdPartitions& topic : *owned) {
        for (const std::int32_t partition : topic.partitions) {
            if (held.contains({topic.topic_id, partition})) {
                return true;
            }
        }
    }
    return false;
}

bool is_wanted(const PartitionKey& key, const ReconciliationGoal& goal) {
    const auto topic = goal.target.find(key.first);
    return topic != goal.target.end() && std::ranges::binary_search(topic->second, key.second) &&
           std::ranges::binary_search(goal.topics, key.first);
}

// A member gives up the topics that it has unsubscribed from without waiting for a new target.
CurrentAssignment drop_unsubscribed(const CurrentAssignment& current,
                                    const ReconciliationGoal& goal) {
    CurrentAssignment next{current.epoch, current.epoch, current.state, {}, current.revoking};
    for (const auto& held : current.assigned) {
        const bool is_kept = std::ranges::binary_search(goal.topics, held.first.first);
        (is_kept ? next.assigned : next.revoking).insert(held);
    }
    if (next.assigned.size() == current.assigned.size()) {
        return current;
    }
    if (may_own_any(goal.owned, next.revoking)) {
        next.state = MemberState::unrevoked;
    } else {
        next.revoking.clear();
    }
    return next;
}

CurrentAssignment move_toward_target(const CurrentAssignment& current,
                                     const ReconciliationGoal& goal) {
    CurrentAssignment next{current.epoch, current.epoch, MemberState::unrevoked};
    for (const auto& held : current.assigned) {
        (is_wanted(held.first, goal) ? next.assigned : next.revoking).insert(held);
    }
    if (may_own_any(goal.owned, next.revoking)) {
        return next;
    }
    next.revoking.clear();
    next.epoch = goal.epoch;
    next.state = MemberState::stable;
    for (const auto& [topic, partitions] : goal.target) {
        if (!std::ranges::binary_search(goal.topics, topic)) {
            continue;
        }
        for (const std::int32_t partition : partitions) {
            const PartitionKey key{topic, partition};
            if (next.assigned.contains(key)) {
                continue;
            }
            if (!goal.taken.contains(key) || current.revoking.contains(key)) {
                next.assigned.emplace(key, goal.epoch);
            } else {
                next.state = MemberState::unreleased;
            }
        }
    }
    return next;
}

}  // namespace

Assignment CurrentAssignment::all_held() const {
    HeldPartitions all = assigned;
    all.insert(revoking.begin(), revoking.end());
    return by_topic(all);
}

std::optional<CurrentAssignment> reconcile(const CurrentAssignment& current,
                                           const ReconciliationGoal& goal) {
    const bool is_revoking =
        current.state == MemberState::unrevoked && may_own_any(goal.owned, current.revoking);
    const bool stays = is_revoking || current.is_reconciled_to(goal.epoch);
    if (stays && !goal.has_subscription_changed) {
        return std::nullopt;
    }
    CurrentAssignment next =
        stays ? drop_unsubscribed(current, goal) : move_toward_target(current, goal);
    if (next == current) {
        return std::nullopt;
    }
    return next;
}

bool owns_only(const OwnedPartitions& owned, const HeldPartitions& held) {
    if (!owned) {
        return false;
    }
    for (const kafka::TopicIdPartitions& topic : *owned) {
        for (const std::int32_t partition : topic.partitions) {
            if (!held.contains({topic.topic_id, partition})) {
                return false;
            }
        }
    }
    return true;
}

Assignment by_topic(const HeldPartitions& held) {
    Assignment topics;
    for (const auto& [key, epoch] : held) {
        topics[key.first].push_back(key.second);
    }
    return topics;
}

}  // namespace millrace::broker::group
