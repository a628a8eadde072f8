#include "tests/sim/checks/ownership_history.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::sim {

OwnershipHistory::Id OwnershipHistory::granted(const std::string& member, std::int32_t partition,
                                               Instant now) {
    x_periods.push_back({member, partition, now, now});
    return x_periods.size() - 1;
}

void OwnershipHistory::confirmed(Id id, Instant sent) {
    Period& own = x_periods[id];
    own.until = sent;
    for (const Period& other : x_periods) {
        const Instant from = std::max(own.from, other.from);
        const Instant until = std::min(own.until, other.until);
        if (&other != &own && other.partition == own.partition && from < until) {
            x_report(fmt::format("partition {} belonged to both {} and {} from {} to {} ms",
                                 own.partition, other.member, own.member,
                                 to_millis(from.since_start), to_millis(until.since_start)));
        }
    }
}

std::size_t OwnershipHistory::confirmed_count() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        x_periods, [](const Period& period) { return period.from < period.until; }));
}

}  // namespace millrace::sim
