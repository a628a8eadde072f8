// Decides when the writes of a follower bypass the page cache, which pads its segment with zeros
// (docs/decisions/0013-followers-bypass-the-page-cache.md). Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "lib/base/time.h"

namespace millrace::broker::log {

class CacheBypass {
 public:
    // A run of large writes ends with a pause of this length, and the padding goes.
    static constexpr Duration kPause = 100ms;
    // A run bypasses the cache once it has written so many times the least size.
    static constexpr std::uint64_t kRunFactor = 256;

    // With a bytes_min of 0, no write bypasses the cache.
    explicit CacheBypass(std::size_t bytes_min) : x_bytes_min(bytes_min) {}

    // A sync is about to write so many bytes, up to this offset. Returns whether it may do so directly.
    bool note_sync(std::size_t bytes, std::int64_t end_offset, Instant now) {
        const bool is_large = x_bytes_min > 0 && bytes >= x_bytes_min;
        x_run_bytes = is_large ? bytes + (now < x_run_end ? x_run_bytes : 0) : 0;
        x_run_end = now + kPause;
        const bool bypasses = is_large && is_running(now);
        x_uncached_end = bypasses ? end_offset : x_uncached_end;
        return bypasses;
    }
    void note_truncation(std::int64_t end_offset) {
        x_uncached_end = std::min(x_uncached_end, end_offset);
    }

    // Records below it may have been written past the page cache.
    std::int64_t uncached_end() const { return x_uncached_end; }
    bool is_running(Instant now) const {
        return now < x_run_end && x_run_bytes >= kRunFactor * x_bytes_min;
    }

 private:
    std::size_t x_bytes_min;
    std::uint64_t x_run_bytes = 0;
    Instant x_run_end{};
    std::int64_t x_uncached_end = 0;
};

}  // namespace millrace::broker::log
