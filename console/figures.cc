#include "console/figures.h"

namespace millrace::console {

void Gauge::read(std::int64_t next, Instant now) {
    next = std::clamp(next, kUnknown, kExactMax);
    const Duration passed = now - read_at;
    if (value >= 0 && passed < 200ms) {
        return;  // too short for a rate
    }
    // When retention shrinks a log, its growth cannot be measured, and the earlier rate stands.
    if (value >= 0 && next >= value) {
        rate = static_cast<double>(next - value) / std::chrono::duration<double>(passed).count();
    }
    value = next;
    read_at = now;
    is_stale = false;
}

void Gauge::expire(Instant stale) {
    if (read_at < stale) {
        rate = kUnknown;
        is_stale = true;
    }
}

void Standstill::observe(std::int64_t offset, Instant now) {
    if (offset != x_offset) {
        if (x_offset >= 0) {
            x_usual = std::min(x_previous, now - x_since);
            x_previous = now - x_since;
        }
        x_offset = offset;
        x_since = now;
    }
    x_lasted = offset >= 0 ? now - x_since : Duration{};
}

bool Standstill::is_overdue(Duration least) const {
    return x_lasted >= std::clamp(2 * x_usual, least, kPatienceMax);
}

}  // namespace millrace::console
