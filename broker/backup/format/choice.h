// Chooses among the cuts of a listing, which is in ascending order. Pure.
#pragma once

#include <span>

#include "broker/backup/format/cut.h"
#include "lib/base/time.h"

namespace millrace::broker::archive {

using CutNames = std::span<const CutName>;

// Nothing had changed between a cut and this time.
struct Currency {
    CutName cut = {};
    std::int64_t until_ms = -1;
};

// A time that is this far beyond the latest one comes from a wrong clock, and is passed over.
inline constexpr std::int64_t kImplausibleLeadMs = 86'400'000;

inline constexpr std::int64_t kUsualIntervalMs = 10'000;

// So much time between two rounds of the controller does not count as a gap.
inline std::int64_t round_millis_max(const kafka::CutHeader& header) {
    const std::int64_t interval = header.interval_ms < 0 ? kUsualIntervalMs : header.interval_ms;
    return 2 * std::min(interval, kImplausibleLeadMs) + to_millis(2s);
}

struct WantedCut {
    std::int64_t number = -1;
    std::int64_t time_ms = -1;
    bool allows_partial = false;
    // The last cut is known to have been current until then.
    std::int64_t current_until_ms = -1;
};

// The last cut that fits. A time never chooses a cut that follows one with a later time.
// Errors: not_found, with the window or the choices in its message.
Result<CutName> choose_cut(CutNames cuts, const WantedCut& wanted);
std::optional<CutName> last_whole(CutNames cuts, std::int64_t below_number = INT64_MAX);

// The first time that can be restored, given the whole cuts that a check has passed, and the start
// of the window (-1 while nothing expires). It is empty without such cuts, and if the clock has
// gone back so far that this time would follow until_ms.
std::optional<std::int64_t> restorable_start(CutNames checked, const CutName& newest_whole,
                                             std::int64_t start_ms, std::int64_t until_ms);

// Whether the later cut has seen a partition or a record that the earlier one lacks. With an id
// other than zero, only that topic counts.
bool has_more(const Cut& later, const Cut& earlier, const kafka::Uuid& topic_id);

}  // namespace millrace::broker::archive
