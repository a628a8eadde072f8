// How long a fetcher waits for the disk of one partition. A pure core.
//
// A fetch that follows a sync acknowledges it without a further message, and collects more records.
// So the fetcher waits a moment for a sync, unless the partition's last one was slow.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "lib/base/time.h"

namespace millrace::broker::replica {

class DiskPace {
 public:
    // Records up to this offset were appended. Their sync is slow if it ends after `due`.
    void appended(std::int64_t end, Instant due) { x_sync = x_sync.value_or(Sync{end, due}); }
    void stored(std::int64_t end, std::int64_t log_end, Instant now) {
        if (x_sync && end >= std::min(x_sync->end, log_end)) {
            x_is_slow = now > x_sync->due;
            x_sync.reset();
        }
    }
    // The next fetch waits until then, unless the sync ends earlier.
    Instant awaited_until() const { return x_sync && !x_is_slow ? x_sync->due : Instant{}; }

    // When the partition may be fetched. One whose log takes no records is left out, and looked at
    // again after an eighth of the time that it has waited.
    Instant ready_at(bool takes_records, Instant now) {
        x_out_since = takes_records ? std::nullopt : std::optional(x_out_since.value_or(now));
        return x_out_since ? now + std::clamp((now - *x_out_since) / 8, kPauseMin, kPauseMax) : now;
    }

 private:
    static constexpr Duration kPauseMin = 2ms;
    static constexpr Duration kPauseMax = 100ms;

    struct Sync {
        std::int64_t end;
        Instant due;
    };

    std::optional<Sync> x_sync;
    std::optional<Instant> x_out_since;
    bool x_is_slow = false;
};

}  // namespace millrace::broker::replica
