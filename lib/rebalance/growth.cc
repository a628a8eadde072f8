#include "lib/rebalance/growth.h"

#include <fmt/format.h>

#include <cmath>

namespace millrace::rebalance {

GrowthDecision decide_growth(const Volume& volume, const Policy& policy, Instant now,
                             GrowthMemory& memory) {
    constexpr double kGrowthMark = 0.75;
    constexpr double kStep = 1.25;
    constexpr double kResized = 1.01;  // the size of some file systems varies a little
    constexpr double kHoursAhead = 6;
    constexpr double kFormattedShare = 0.85;  // a file system has at least so much of its volume
    constexpr double kMebibyte = 1 << 20;
    constexpr double kGibibyte = 1 << 30;
    if (!is_valid_space(volume.space) || volume.size <= 0) {
        return {{"SpaceUnknown", "its size or its free space is not known"}};
    }
    const auto total = static_cast<double>(volume.space.total_bytes);
    const double used = total - static_cast<double>(volume.space.free_bytes);
    if (volume.is_receiving) {
        memory = {};
    } else if (!memory.sampled || total > memory.total * kResized) {
        memory = {now, total, used};
    } else if (const Duration passed = now - *memory.sampled; passed >= policy.hour()) {
        memory = {now, total, used, (used - memory.used) * (1.0 * policy.hour() / passed)};
    }
    // A provider may have given more than the claim asks for.
    const double size = std::max(total, static_cast<double>(volume.size));
    if (total < kFormattedShare * size) {
        return {{"Resizing", "its file system has not yet grown to " + bytes_text(volume.size)}};
    }
    const double expected = std::min(used, memory.used) + kHoursAhead * memory.trend;
    const bool is_filled = used >= kGrowthMark * total;
    if (!is_filled && expected < total) {
        return {{"Sufficient", "it has enough room"}};
    }
    const std::string why = fmt::format("it is {:.0f} % full{}", 100 * used / total,
                                        is_filled ? "" : " and fills quickly");
    const auto limit = static_cast<double>(volume.limit);
    if (size >= limit) {
        return {{"LimitReached",
                 fmt::format("{}; raise its limit of {}", why, bytes_text(volume.limit))}};
    }
    // Providers allow few changes a day, so a step has to last. It cannot be undone, so it is bounded.
    const double unit = size < 4 * kGibibyte ? kMebibyte : kGibibyte;
    const double wanted =
        unit * std::ceil(std::clamp(expected / kFormattedShare, kStep * size, 2 * size) / unit);
    return {{"Growing", why}, wanted < limit ? std::llround(wanted) : volume.limit};
}

}  // namespace millrace::rebalance
