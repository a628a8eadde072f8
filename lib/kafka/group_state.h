// The states of a group that clients tell apart, in the words of DescribeGroups and its relatives.
#pragma once

#include <cstdint>

#include "lib/base/enum_names.h"

namespace millrace::kafka {

// The steps of a rebalance differ between the protocols, and all count as unknown.
enum class GroupState : std::uint8_t { empty, stable, dead, unknown };

constexpr GroupState group_state_of(std::string_view word) {
    constexpr std::string_view kNames[] = {"Empty", "Stable", "Dead"};
    return enum_named<GroupState>(kNames, word);
}

}  // namespace millrace::kafka
