// Compares a group's position in one partition on the two clusters of a link. Pure.
#pragma once

#include <cstdint>

namespace millrace::kafka {

enum class PositionStep : std::uint8_t { equal, follow, keep, conflict };

// What the cluster with the position `own` does about the `other` one. `linked` is the last position
// that both had, and -1 stands for none. If both have advanced from it, the higher one counts.
inline PositionStep compare_positions(std::int64_t own, std::int64_t linked, std::int64_t other) {
    using enum PositionStep;
    if (own == other) {
        return equal;
    }
    if (other < 0 || (other == linked && own >= 0)) {
        return keep;
    }
    if (own < 0 || own == linked) {
        return follow;
    }
    return own < linked || other < linked ? conflict : other > own ? follow : keep;
}

}  // namespace millrace::kafka
