#include "console/cluster_backup.h"

#include <algorithm>
#include <utility>

#include "lib/kafka/backup_terms.h"

namespace millrace::console {

void ClusterBackup::take(Described described, Instant now, WallTime wall_now) {
    x_described = std::move(described);
    x_trouble = {};
    x_answered_at = now;
    // The controller's clock may be ahead of the console's.
    x_age_ms = x_described.whole_at_ms < 0
                   ? kUnknown
                   : std::max<std::int64_t>(wall_now.millis - x_described.whole_at_ms, 0);
}

void ClusterBackup::take(Trouble trouble, Instant now) {
    if (trouble.kind == Trouble::denied) {
        x_described = {};
    }
    x_trouble = std::move(trouble);
    x_answered_at = now;
    forget_figures();
}

void ClusterBackup::expire(Instant stale) {
    if (exists() && !x_trouble && x_answered_at < stale) {
        x_trouble = {Trouble::unreachable, "No controller has answered in time."};
        forget_figures();
    }
}

void ClusterBackup::forget_figures() {
    x_age_ms = kUnknown;
    for (Described::Restore& restore : x_described.restores) {
        restore.done_bytes = restore.total_bytes = restore.time_left_ms = kUnknown;
    }
}

bool ClusterBackup::is_due(Instant now) const {
    return exists() || !x_answered_at || now - *x_answered_at >= kPauseWithoutBackup;
}

bool ClusterBackup::exists() const {
    return x_described.is_enabled || x_described.is_closed || x_described.has_conflict ||
           !x_described.restores.empty();
}

bool ClusterBackup::is_too_old() const {
    return x_described.is_enabled && !x_trouble &&
           (x_age_ms == kUnknown || x_age_ms - to_millis(kDelayMax) > x_described.interval_ms);
}

bool ClusterBackup::awaits_confirmation() const {
    return std::ranges::any_of(x_described.restores, [](const Described::Restore& restore) {
        return kafka::restore_state_of(restore.state) == kafka::RestoreState::unconfirmed;
    });
}

}  // namespace millrace::console
