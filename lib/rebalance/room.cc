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
std::size_t chosen_by_broker(const std::vector<Space>& spaces) {
    const auto chosen = std::ranges::min_element(spaces, {}, [](const Space& space) {
        return std::pair(space.free_bytes < paused_at(space), space.log_count);
    });
    return static_cast<std::size_t>(chosen - spaces.begin());
}

double counted_size(const Space& space) {
    return space.capacity() + std::clamp(static_cast<double>(space.total_bytes) - space.capacity(),
                                         0.0, kOtherBytesMax);
}

}  // namespace

double room_in(const Space& space) {
    return static_cast<double>(space.free_bytes) -
           std::max(kKeptFreeShare * counted_size(space), static_cast<double>(paused_at(space)));
}

double room_in(const Directory& directory) {
    return directory.space ? room_in(*directory.space) : HUGE_VAL;
}

std::optional<double> fill_with(const std::vector<Space>& spaces, double added_bytes) {
    double size = 0;
    double free = -added_bytes;
    for (const Space& space : spaces) {
        size += counted_size(space);
        free += static_cast<double>(space.free_bytes);
    }
    return size > 0 ? std::optional(std::max(0.0, 1 - free / size)) : std::nullopt;
}

bool Room::fits(double bytes) const {
    double all = 0;
    for (const Space& space : x_spaces) {
        all += room_in(space);
    }
    return x_spaces.empty() ||
           std::min(room_in(x_spaces[chosen_by_broker(x_spaces)]), all) >= bytes;
}

std::size_t Room::take(double bytes, std::optional<std::size_t> directory) {
    const std::size_t chosen = directory.value_or(chosen_by_broker(x_spaces));
    add(chosen, bytes, 1);
    return chosen;
}

void Room::add(std::size_t directory, double bytes, int sign) {
    if (!x_spaces.empty()) {
        Space& space = x_spaces[directory];
        space.free_bytes -= sign * std::llround(bytes);
        space.log_bytes += sign * std::llround(bytes);
        space.log_count += static_cast<std::size_t>(sign);
    }
}

}  // namespace millrace::rebalance
