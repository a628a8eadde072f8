#include "lib/base/condemnation.h"

#include <algorithm>

namespace millrace {

std::optional<std::int64_t> Condemnation::renew(std::optional<std::int64_t> bound, Instant now,
                                                Duration delay) {
    constexpr int kStepsPerDelay = 16;  // bounds the memory
    if (!bound) {
        x_steps.clear();
        return std::nullopt;
    }
    const auto reached = std::ranges::lower_bound(x_steps, *bound, {}, &Step::bound);
    if (reached != x_steps.end()) {
        reached->bound = *bound;
        x_steps.erase(reached + 1, x_steps.end());
    } else if (x_steps.empty() || now - x_steps.back().since >= delay / kStepsPerDelay) {
        x_steps.push_back({*bound, now});
    }
    const auto waiting =
        std::ranges::find_if(x_steps, [&](const Step& step) { return now - step.since < delay; });
    if (waiting == x_steps.begin()) {
        return std::nullopt;
    }
    x_steps.erase(x_steps.begin(), waiting - 1);
    return x_steps.front().bound;
}

}  // namespace millrace
