// What a backup knows of the compactions of one log since it was opened, and how far it lets them go.
#pragma once

#include <algorithm>
#include <cstdint>

#include "broker/log/format/log_config.h"

namespace millrace::broker::log {

struct CompactionWatch {
    // It ends by itself, so that a backup that has stopped does not fill the disk.
    struct Limit {
        std::int64_t end_offset = kNoLimit;
        std::int64_t until_millis = 0;
    };

    Limit limit;
    std::int64_t begun = 0;
    std::int64_t highest_end = 0;  // of those that have begun

    std::int64_t limit_at(std::int64_t now_millis) const {
        return now_millis < limit.until_millis ? limit.end_offset : kNoLimit;
    }
    void note_begin(std::int64_t end_offset) {
        ++begun;
        highest_end = std::max(highest_end, end_offset);
    }
};

}  // namespace millrace::broker::log
