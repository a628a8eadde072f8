// What the controller of a cluster, or the members of an ensemble, say of backups and restores.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lib/base/time.h"
#include "lib/kafka/backup_terms.h"

namespace millrace::kube_operator::reconcile {

// A restore of everything.
struct RestoreView {
    std::int64_t id = 0;
    std::string source{};
    kafka::RestoreState state = kafka::RestoreState::unknown;
    std::string problem{};
    std::optional<std::int64_t> cut{};
    std::optional<WallTime> time{};
    std::optional<std::int64_t> done_bytes{};
    std::optional<std::int64_t> total_bytes{};
    std::optional<std::int64_t> millis_left{};
    std::vector<std::string> report{};
};

struct BackupView {
    bool is_supported = true;  // false: the image has no backups, and all else is unknown
    bool is_enabled = false;
    std::int64_t interval_ms = 0;
    std::optional<WallTime> complete_until{};
    std::optional<std::int64_t> last_cut{};
    std::optional<WallTime> last_time{};
    std::int64_t missed_count = 0;
    std::string first_missed{};  // a partition with its cause
    std::string problem{};
    bool has_conflict = false;
    bool is_closed = false;                // clients wait for a restore
    std::optional<RestoreView> restore{};  // the latest one
    // Images before 0.5.0 tell none of the rest.
    bool knows_plans = false;      // also of seals
    bool is_unwritten = false;     // it is known that no cut has ever reached the bucket
    bool is_unrestorable = false;  // the newest cut has failed its check
    std::optional<std::int64_t> check_period_ms{};
    std::optional<WallTime> restorable_from{};
    std::optional<WallTime> restorable_until{};
    std::optional<WallTime> verified_at{};
    std::string key_fingerprint{};
    std::vector<std::string> warnings{};
};

// The key of the backup, as far as decisions may know it.
struct BackupKeyView {
    std::string version{};  // identifies the key in the nodes' Secret; empty: there is none
    std::string problem{};  // why the user's Secret is of no use; empty: it is
    std::optional<WallTime> changed_at{};  // when it has replaced another key
};

}  // namespace millrace::kube_operator::reconcile
