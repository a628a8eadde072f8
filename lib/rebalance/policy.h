// What the decisions about balance, volumes and pools share. Each is pure, and is called about ten
// times in Policy::patience. Its memory belongs to one process, and an empty one makes it wait.
#pragma once

#include "lib/rebalance/planner.h"

namespace millrace::rebalance {

struct Policy {
    Duration patience = 600s;  // how long a broker must be above a mark
    double threshold = 0.2;    // the share above the mean that starts a run
    std::optional<std::int64_t> bytes_per_day{};
    std::vector<std::string> excluded_topics{};
    double busy_high = 0.7;          // brokers are added above this share of a loop
    double busy_low = 0.5;           // and removed if the others stay below this one
    Duration shrink_after = 86400s;  // for so long

    // These are an hour and a day with the default patience.
    Duration hour() const { return 6 * patience; }
    Duration day() const { return 24 * hour(); }
};

// The reason and the message of a condition.
struct Verdict {
    std::string reason;
    std::string message;
};

// How long something has been true without a break.
struct Streak {
    std::optional<Instant> since{};

    void note(bool holds, Instant now) {
        since = holds ? std::optional(since.value_or(now)) : std::nullopt;
    }
    bool has_lasted(Duration time, Instant now) const { return since && now - *since >= time; }
};

inline constexpr double kFillMark = 0.8;

bool is_valid_space(const Space& space);
// Whether the broker has reported its disks, and all their figures are possible.
bool has_known_disks(const Broker& broker);

// Why nothing may be concluded from the load. It is empty if the load is complete and plausible.
std::string load_doubt(const Snapshot& snapshot);

}  // namespace millrace::rebalance
