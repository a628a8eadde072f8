#include "lib/rebalance/room.h"

#include <cmath>

#include "lib/kafka/disk_reserve.h"

namespace millrace::rebalance {
namespace {

constexpr double kKeptFreeShare = 0.2;
// The files of other programs count towards the mark only up to this size. Otherwise nothing could
// move on a shared disk that is mostly full and still has many free gigabytes.
constexpr double kOtherBytesMax = 10e9;

std::int64_t paused_at(const Space& space) {
    return kafka::disk_bulk_mark(kafka::disk_reserve(space.reserve_bytes, space.total_bytes));
}

// A broker puts a new replica into the directory with the fewest logs that is not short of space.
auto& chosen_by_broker(auto& spaces) {
    return *std::ranges::min_element(spaces, {}, [](const Space& space) {
        return std::pair(space.free_bytes < paused_at(space), space.log_count);
    });
}

}  // namespace

double room_in(const Space& space) {
    const double other_bytes =
        std::clamp(static_cast<double>(space.total_bytes) - space.capacity(), 0.0, kOtherBytesMax);
    return static_cast<double>(space.free_bytes) -
           std::max(kKeptFreeShare * (space.capacity() + other_bytes),
                    static_cast<double>(paused_at(space)));
}

double room_in(const Directory& directory) {
    return directory.space ? room_in(*directory.space) : HUGE_VAL;
}

bool Room::fits(double bytes) const {
    double all = 0;
    for (const Space& space : x_spaces) {
        all += room_in(space);
    }
    return x_spaces.empty() || std::min(room_in(chosen_by_broker(x_spaces)), all) >= bytes;
}

void Room::take(double bytes) {
    if (!x_spaces.empty()) {
        Space& space = chosen_by_broker(x_spaces);
        space.free_bytes -= std::llround(bytes);
        space.log_bytes += std::llround(bytes);
        ++space.log_count;
    }
}

}  // namespace millrace::rebalance
