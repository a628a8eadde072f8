// What the calls of a store have shown of it. Whatever is absent is unknown.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lib/base/time.h"

namespace millrace::object_store {

// The Date header of an answer. It does not depend on the wall clock of this machine.
struct ClockReading {
    WallTime time;
    Instant at;              // when the answer arrived
    Duration uncertainty{};  // the store's clock may be later by this much, and is not earlier

    WallTime time_at(Instant now) const { return {time.millis + to_millis(now - at)}; }
};

// Each is empty, or a clause that names the rule, its effect and what to do.
struct BucketRules {
    std::string expiry;      // the store deletes or archives objects by itself, which loses records
    std::string lock;        // objects cannot be erased
    std::string versioning;  // deleted objects are kept

    bool operator==(const BucketRules&) const = default;
    // Those that are not empty.
    std::vector<std::string> all() const;
};

// The last calls of one kind, after their retries. A missing object counts as a success.
struct CallHealth {
    std::optional<Instant> last_success;
    std::optional<Instant> failing_since;  // the first failure after the last success
    std::string last_error;                // empty unless it is failing
};

struct Observations {
    // Of the last answer, even if that was a refusal. A directory has no clock.
    std::optional<ClockReading> clock;
    BucketRules rules;
    CallHealth reads;
    CallHealth writes;
    CallHealth removals;
};

}  // namespace millrace::object_store
