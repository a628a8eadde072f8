// What the console knows of the cluster's backup and of its restores. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "console/call.h"
#include "lib/base/time.h"
#include "lib/kafka/backup.h"

namespace millrace::console {

class ClusterBackup {
 public:
    using Described = kafka::DescribeBackupResponse;

    // A cluster that has no backup, or does not show it, is asked only this often.
    static constexpr Duration kPauseWithoutBackup = 5s;
    // By how much the age may exceed the interval. The alert MillraceBackupTooOld has the same rule.
    static constexpr Duration kDelayMax = 300s;

    void take(Described described, Instant now, WallTime wall_now);
    // The description stays, without its figures, unless the login may no longer see it.
    void take(Trouble trouble, Instant now);
    // Forgets the figures if they were read before `stale`.
    void expire(Instant stale);

    bool is_due(Instant now) const;
    bool is_read() const { return x_answered_at.has_value(); }
    // Whether there is a backup, a conflict or a restore to show.
    bool exists() const;
    // Why the description is missing or out of date.
    const Trouble& trouble() const { return x_trouble; }
    const Described& described() const { return x_described; }

    // The age of the last whole cut when the controller answered, or kUnknown.
    std::int64_t age_ms() const { return x_age_ms; }
    // Whether the controller has said that the last whole cut is overdue, or that it knows none.
    bool is_too_old() const;
    bool awaits_confirmation() const;

 private:
    void forget_figures();

    Described x_described;
    std::int64_t x_age_ms = kUnknown;
    Trouble x_trouble;
    std::optional<Instant> x_answered_at;
};

}  // namespace millrace::console
