#include "broker/events/recent_events.h"

#include <algorithm>

namespace millrace::broker::events {

void RecentEvents::add(Summary summary) {
    summary.position = ++x_last_position;
    summary.items.shrink_to_fit();
    Share& share = x_shares[summary.kind.weight];
    OfKind& own = share.kinds[summary.kind.name];
    const std::size_t added = summary.bytes();
    own.positions.push_back(x_last_position);
    own.bytes += added;
    share.bytes += added;
    x_all.emplace(x_last_position, std::move(summary));
    while (share.bytes > kBytesPerWeight) {
        const auto bytes_of = [](const auto& kind) { return kind.second.bytes; };
        OfKind& largest = std::ranges::max_element(share.kinds, {}, bytes_of)->second;
        const std::int64_t oldest = largest.positions.front();
        const std::size_t removed = x_all.extract(oldest).mapped().bytes();
        largest.positions.pop_front();
        largest.bytes -= removed;
        share.bytes -= removed;
        x_highest_removed = std::max(x_highest_removed, oldest);
    }
}

}  // namespace millrace::broker::events
