#include "lib/kafka/admin/disk_survey.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/kafka/disk_reserve.h"

namespace millrace::kafka {

std::int64_t add_reported_bytes(std::int64_t sum, std::int64_t bytes) {
    constexpr std::int64_t kSumMax = std::int64_t{1} << 60;
    return sum + std::clamp<std::int64_t>(bytes, 0, kSumMax - sum);
}

std::optional<std::int64_t> DiskSurvey::room_in(const admin::LogDirectories& directories) {
    std::optional<std::int64_t> room;
    for (const auto& [path, directory] : directories) {
        if (!directory) {
            continue;
        }
        if (directory->usable_bytes < 0) {
            return std::nullopt;
        }
        const std::int64_t reserve = disk_reserve(directory->reserve_bytes, directory->total_bytes);
        room =
            add_reported_bytes(room.value_or(0), directory->usable_bytes - disk_bulk_mark(reserve));
    }
    return room;
}

void DiskSurvey::take(std::int32_t broker, const admin::LogDirectories& directories) {
    if (const auto room = room_in(directories)) {
        x_room[broker] = *room;
    }
    for (const auto& [path, directory] : directories) {
        if (!directory) {
            continue;
        }
        for (const auto& [at, row] : directory->logs) {
            Size& size = x_sizes[at];
            size.bytes = std::max(size.bytes, row.partition_size);
            size.is_tiered |= row.uses_bucket;
        }
    }
}

std::int64_t DiskSurvey::size_of(const TopicPartition& partition) const {
    return value_or(x_sizes, partition, {}).bytes;
}

Status DiskSurvey::check_reassignment(const Assignments& now, const Assignments& proposed) const {
    for (auto [broker, room] : x_room) {
        std::int64_t needed = 0;
        for (const auto& [partition, replicas] : proposed) {
            const Size size = value_or(x_sizes, partition, {});
            const bool has = std::ranges::count(value_or(now, partition, {}), broker) > 0;
            const bool gets = std::ranges::count(replicas, broker) > 0;
            needed = add_reported_bytes(needed, gets && !has && !size.is_tiered ? size.bytes : 0);
            room = add_reported_bytes(room, has && !gets ? size.bytes : 0);
        }
        if (needed > room) {
            return fail(Errc::disk_full,
                        fmt::format("the reassignment needs {} bytes of disk space on broker {}, "
                                    "which has room for {}, and nothing was changed; free some "
                                    "space, enlarge the volume or choose another broker",
                                    needed, broker, room));
        }
    }
    return {};
}

// No broker takes more than one replica of a partition, however much room it has.
Status DiskSurvey::check_spread(std::span<const std::int32_t> brokers, std::int64_t copy_bytes,
                                std::int64_t total_bytes) const {
    std::int64_t room = 0;
    for (const std::int32_t broker : brokers) {
        room = add_reported_bytes(room, std::min(value_or(x_room, broker, copy_bytes), copy_bytes));
    }
    if (total_bytes <= room) {
        return {};
    }
    return fail(Errc::disk_full,
                fmt::format("the copy needs {} bytes of disk space for all replicas, and the "
                            "brokers have room for {} of them; free some space, enlarge the "
                            "volumes or choose fewer topics",
                            total_bytes, room));
}

}  // namespace millrace::kafka
