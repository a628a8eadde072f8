// The server-side assignors of consumer groups (KIP-848) and share groups (KIP-932). Each returns
// one assignment for each member, in the order of the members.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "lib/kafka/uuid.h"

namespace millrace::broker::group {

// Partitions by topic id. They are ascending, and no topic has none.
using Assignment = std::map<kafka::Uuid, std::vector<std::int32_t>>;
using PartitionCounts = std::map<kafka::Uuid, std::int32_t>;

struct AssignorMember {
    std::string_view id;
    std::string_view instance_id;  // empty unless the member is static
    // Ascending. Members with equal subscriptions should share one list, which saves time.
    const std::vector<kafka::Uuid>* topics = nullptr;
    // Never null. It may name any partitions, also those of other members and of no topic.
    const Assignment* previous = nullptr;
};

// Gives each partition to one subscriber. No chain of moves could bring two members closer whose
// counts differ by more than one. With equal subscriptions, as few partitions as possible move.
std::vector<Assignment> assign_uniform(std::span<const AssignorMember> members,
                                       const PartitionCounts& counts);

// Gives the subscribers of each topic contiguous ranges, static members first and by instance id.
// With equal subscriptions and partition counts, a member gets the same numbers of every topic.
std::vector<Assignment> assign_range(std::span<const AssignorMember> members,
                                     const PartitionCounts& counts);

// For share groups. Every partition gets a subscriber and every subscriber a partition, so members
// share partitions when there are more members. With unequal subscriptions, that holds per topic.
std::vector<Assignment> assign_simple(std::span<const AssignorMember> members,
                                      const Assignment& assignable);

}  // namespace millrace::broker::group
