// The free space that a broker keeps on the volume of a log directory.
#pragma once

#include <algorithm>
#include <cstdint>

namespace millrace::kafka {

// Producers are refused at this many usable bytes, unless the reserve is configured.
constexpr std::int64_t default_disk_reserve(std::int64_t total_bytes) {
    constexpr std::int64_t kLeast = std::int64_t{64} << 20;
    constexpr std::int64_t kMost = std::int64_t{4} << 30;
    return std::min(total_bytes / 10, std::clamp(total_bytes / 200, kLeast, kMost));
}

// The reserve that is configured or that a broker has reported, or the default if that is negative.
constexpr std::int64_t disk_reserve(std::int64_t given_bytes, std::int64_t total_bytes) {
    return given_bytes >= 0 ? std::min(given_bytes, INT64_MAX / 2)
                            : default_disk_reserve(std::max<std::int64_t>(total_bytes, 0));
}

// Producers that were refused go on from this many usable bytes.
constexpr std::int64_t disk_resume_mark(std::int64_t reserve) {
    return reserve + reserve / 4;
}

// Bulk work, such as a new replica or a restore, leaves this many bytes usable.
constexpr std::int64_t disk_bulk_mark(std::int64_t reserve) {
    return reserve + reserve / 2;
}

}  // namespace millrace::kafka
