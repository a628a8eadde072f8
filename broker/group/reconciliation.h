// How one member of a consumer group moves from what it holds to its target assignment: it first
// gives up partitions, then enters the new epoch, and gets each new partition once that is free.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "broker/group/assignor.h"
#include "lib/kafka/groups.h"

namespace millrace::broker::group {

using PartitionKey = std::pair<kafka::Uuid, std::int32_t>;
// Each partition with the member epoch at which the member got it (KIP-1251).
using HeldPartitions = std::map<PartitionKey, std::int32_t>;
// The partitions that a member says it owns. Null means that it does not say, so it may own any.
using OwnedPartitions = std::optional<std::vector<kafka::TopicIdPartitions>>;

// The numbers are those of the records.
enum class MemberState : std::int8_t {
    stable = 0,
    unrevoked = 1,   // it must give up partitions before it may enter the next epoch
    unreleased = 2,  // it waits for partitions that other members still hold
    unknown = 127,   // a newer coordinator has written the record
};

struct CurrentAssignment {
    std::int32_t epoch = 0;
    std::int32_t previous_epoch = -1;
    MemberState state = MemberState::stable;
    HeldPartitions assigned = {};
    HeldPartitions revoking = {};

    bool is_reconciled_to(std::int32_t assignment_epoch) const {
        return state == MemberState::stable && epoch == assignment_epoch;
    }
    // What is assigned and what is being revoked.
    Assignment all_held() const;
    bool operator==(const CurrentAssignment&) const = default;
};

struct ReconciliationGoal {
    std::int32_t epoch = 0;
    const Assignment& target;
    const std::vector<kafka::Uuid>& topics;  // those that the member subscribes to, sorted
    const std::set<PartitionKey>& taken;     // all that any member holds, revoking or not
    const OwnedPartitions& owned;
    bool has_subscription_changed = false;
};

// The next state of the member, or nullopt if it stays as it is.
std::optional<CurrentAssignment> reconcile(const CurrentAssignment& current,
                                           const ReconciliationGoal& goal);

// Whether the member says that it owns nothing besides these partitions.
bool owns_only(const OwnedPartitions& owned, const HeldPartitions& held);
// The partitions by topic, without their epochs.
Assignment by_topic(const HeldPartitions& held);

}  // namespace millrace::broker::group
