// The leader epochs that mark the cut-overs of links.
#pragma once

#include <cstdint>

namespace millrace::kafka {

// The cut-over of a link raises the leader epoch to a multiple of a million, and the producers before
// it are another cluster's. Returns which multiple the epoch belongs to, or 0. A restore adds 10,000
// or more, so its epochs belong to none, and neither does a low one with a flipped bit.
inline constexpr std::int32_t kCutOverStep = 1'000'000;
constexpr std::int32_t cut_over_of(std::int32_t leader_epoch) {
    return leader_epoch % kCutOverStep < 10'000 ? leader_epoch / kCutOverStep : 0;
}
constexpr std::int32_t next_cut_over_epoch(std::int32_t leader_epoch) {
    return (leader_epoch / kCutOverStep + 1) * kCutOverStep;
}

}  // namespace millrace::kafka
