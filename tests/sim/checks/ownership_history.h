// Checks that no partition has two owners at a time in a consumer group (KIP-848).
//
// A member that was expelled does not know it, and a deposed coordinator still answers heartbeats,
// so a member's belief proves nothing. An acknowledged commit does: the member owned the partition
// from the time it got it until it sent that commit. Two such periods must not overlap.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "lib/base/time.h"

namespace millrace::sim {

class OwnershipHistory {
 public:
    using Report = std::function<void(std::string)>;
    explicit OwnershipHistory(Report report) : x_report(std::move(report)) {}

    using Id = std::size_t;
    Id granted(const std::string& member, std::int32_t partition, Instant now);
    // A commit was acknowledged that the member sent before it gave the partition up.
    void confirmed(Id id, Instant sent);

    std::size_t confirmed_count() const;

 private:
    struct Period {
        std::string member;
        std::int32_t partition = 0;
        Instant from;
        Instant until;  // equal to `from` before the first commit
    };

    Report x_report;
    std::vector<Period> x_periods;
};

}  // namespace millrace::sim
