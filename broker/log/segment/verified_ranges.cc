#include "broker/log/segment/verified_ranges.h"

#include <algorithm>
#include <cstdlib>

namespace millrace::broker::log {

namespace {

constexpr std::size_t kVerifiedRangesMax = 32;
// A range expires as a whole, so it is extended only for this long.
constexpr std::int64_t kExtensionMillis = 1000;

// The clock may be set back, and a read may bring a time from before that of an earlier check.
bool is_within(const VerifiedRanges::Moment& then, const VerifiedRanges::Moment& now,
               std::int64_t millis) {
    return then.generation == now.generation && std::abs(now.millis - then.millis) < millis;
}

}  // namespace

void VerifiedRanges::add(std::uint64_t position, const Boundary& end, const Moment& now) {
    if (end.position <= position) {
        return;
    }
    for (Range& range : x_ranges) {
        if (range.end.position == position && is_within(range.checked, now, kExtensionMillis)) {
            range.end = end;
            return;
        }
    }
    if (x_ranges.size() == kVerifiedRangesMax) {
        x_ranges.erase(x_ranges.begin());
    }
    x_ranges.push_back({position, end, now});
}

VerifiedRanges::Boundary VerifiedRanges::trusted_end(Boundary start, std::uint64_t limit,
                                                     const Moment& now) const {
    while (start.position < limit) {
        const auto found = std::ranges::find_if(x_ranges, [&](const Range& range) {
            return range.position <= start.position && start.position < range.end.position &&
                   is_within(range.checked, now, kTrustMillis);
        });
        if (found == x_ranges.end()) {
            break;
        }
        start = found->end;
    }
    return start;
}

}  // namespace millrace::broker::log
