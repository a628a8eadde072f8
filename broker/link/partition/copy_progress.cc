#include "broker/link/partition/copy_progress.h"

#include <algorithm>
#include <utility>

namespace millrace::broker::mirror {
namespace {

constexpr std::size_t kPaceBytes = 4 << 20;
// A topic that keeps its tombstones for a moment only could otherwise never be copied.
constexpr std::int64_t kFirstCopyMsMin = 600'000;

Moment later_of(Moment known, Moment next) {
    return next.steady < known.steady ? known : next;
}

}  // namespace

void CopyProgress::heard(std::int64_t source_end, Moment at, std::int64_t own_high_watermark) {
    x_source_end = source_end;
    x_heard_at = later_of(x_heard_at, at);
    committed(own_high_watermark);
    if (!x_mark || own_high_watermark >= source_end) {
        x_mark = {source_end, x_heard_at};
        committed(own_high_watermark);
    }
}

void CopyProgress::committed(std::int64_t own_high_watermark) {
    if (!x_mark || own_high_watermark < x_mark->source_end) {
        return;
    }
    const bool has_all = own_high_watermark >= x_source_end;
    x_complete_at = later_of(x_complete_at, has_all ? x_heard_at : x_mark->at);
    x_mark = has_all ? std::nullopt : std::optional(Mark{x_source_end, x_heard_at});
    x_is_first_copy = false;
}

void CopyProgress::appended(std::size_t bytes, std::int64_t log_end) {
    x_unpaced_bytes += bytes;
    if (x_unpaced_bytes >= kPaceBytes) {
        x_unpaced_bytes = 0;
        x_awaited_end = std::exchange(x_paced_end, log_end);
    }
}

std::optional<std::int64_t> CopyProgress::overdue_ms(std::int64_t delete_retention_ms,
                                                     Moment now) const {
    const std::int64_t behind = now.millis_since(x_complete_at);
    return behind > std::max(delete_retention_ms, x_is_first_copy ? kFirstCopyMsMin : 0)
               ? std::optional(behind)
               : std::nullopt;
}

}  // namespace millrace::broker::mirror
