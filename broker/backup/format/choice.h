// Chooses among the cuts of a listing, which is in ascending order. Pure.
#pragma once

#include <span>

#include "broker/backup/format/cut.h"

namespace millrace::broker::archive {

using CutNames = std::span<const CutName>;

struct WantedCut {
    std::int64_t number = -1;
    std::int64_t time_ms = -1;
    bool allows_partial = false;
    // The last cut is known to have been current until then.
    std::int64_t current_until_ms = -1;
};

// The last cut that fits. Errors: not_found, with the window in its message.
Result<CutName> choose_cut(CutNames cuts, const WantedCut& wanted);
std::optional<CutName> last_whole(CutNames cuts, std::int64_t below_number = INT64_MAX);

// The oldest cut that has to be kept, if older ones may go. A whole cut at or before the start of
// the window stays, with the full one that it builds on.
std::optional<CutName> choose_oldest_kept(CutNames cuts, const kafka::CutHeader& newest,
                                          std::int64_t window_start_ms);

// A cut that this cluster cannot have written.
std::optional<CutName> find_foreign(CutNames cuts, const kafka::BackupHead& head);
// Notes a cut before it is written. `last` is the latest one that is known to be stored.
void claim(kafka::BackupHead& head, const CutName& last, const CutName& next);

}  // namespace millrace::broker::archive
