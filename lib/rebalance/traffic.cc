#include "lib/rebalance/traffic.h"

namespace millrace::rebalance {

void estimate_traffic(const Offsets& offsets, Partition& partition) {
    if (offsets.start < 0 || offsets.recent < offsets.start || offsets.end <= offsets.recent) {
        return;
    }
    const auto rate_up_to = [&](std::int64_t offset) {
        const std::int64_t records =
            std::clamp(offset, offsets.recent, offsets.end) - offsets.recent;
        const double share =
            static_cast<double>(records) / static_cast<double>(offsets.end - offsets.start);
        return static_cast<std::int64_t>(share * static_cast<double>(partition.bytes)) /
               kTrafficSeconds;
    };
    partition.bytes_in = rate_up_to(offsets.end);
    partition.bytes_out = 0;
    for (const std::int64_t offset : offsets.committed) {
        partition.bytes_out += rate_up_to(offset);
    }
}

}  // namespace millrace::rebalance
