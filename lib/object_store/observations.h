// What the calls of a store have shown of it. Whatever is absent is unknown.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "lib/base/time.h"

namespace millrace::object_store {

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
    BucketRules rules;
    CallHealth reads;
    CallHealth writes;
    CallHealth removals;
};

}  // namespace millrace::object_store
