#include "broker/log/segment/recent_places.h"

#include <algorithm>

namespace millrace::broker::log {

std::optional<std::uint64_t> RecentPositions::find(std::int64_t segment_base,
                                                   std::int64_t offset) const {
    for (const Place& place : x_places) {
        if (place.offset == offset && place.segment_base == segment_base) {
            return place.position;
        }
    }
    return std::nullopt;
}

// This counts as a change of every place, so that repeat_changes clears too.
void RecentPositions::clear() {
    x_places = {};
    x_changes += kPlaces;
}

void RecentPositions::repeat_changes(const RecentPositions& copy, std::size_t since) {
    for (std::size_t back = std::min(copy.x_changes - since, kPlaces); back > 0; --back) {
        note(copy.x_places.at((copy.x_changes - back) % kPlaces));
    }
}

void FreshOffsets::note_append(std::int64_t first_offset, Instant now) {
    if (first_offset < x_newer.offset || now - x_newer.time >= kAgeMax / 2) {
        x_older = x_newer;
        x_newer = {first_offset, now};
    }
}

bool FreshOffsets::contains(std::int64_t offset, Instant now) const {
    const auto covers = [&](const Mark& mark) {
        return offset >= mark.offset && now - mark.time <= kAgeMax;
    };
    return covers(x_newer) || covers(x_older);
}

}  // namespace millrace::broker::log
