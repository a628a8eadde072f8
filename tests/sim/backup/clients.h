// The clients whose records show whether a restored cluster has one instant. They work beside those
// of link::Site.
#pragma once

#include <optional>
#include <vector>

#include "tests/sim/backup/commit_history.h"

namespace millrace::sim::backup {

inline constexpr const char* kAccounts = "t-accounts";  // the values of each transfer add up to 0
inline constexpr const char* kCopies = "t-copies";      // of the first partition of the accounts
inline constexpr const char* kChain = "t-chain";        // the numbers from 1 on
inline constexpr std::int32_t kAccountPartitions = 4;
inline constexpr std::int32_t kChainPartitions = 3;
inline constexpr const char* kCopiers = "copiers";
inline constexpr const char* kMembers = "members";  // its offset for kCopies is a counter

// A value that one client changes, with one request at a time.
class Series {
 public:
    explicit Series(std::int64_t first) : x_steps{{first, Instant{}, Instant{}}} {}

    void ask(std::int64_t value, Instant now) { x_steps.push_back({value, now}); }
    void acknowledge(Instant now) { x_steps.back().acknowledged = now; }
    // It has got this value at some time up to now.
    void note(std::int64_t value, Instant now) { x_steps.push_back({value, Instant{}, now}); }
    std::int64_t last() const { return x_steps.back().value; }
    // A request without an answer may take effect at any later time.
    bool may_be(std::int64_t value, Period during) const;

 private:
    struct Step {
        std::int64_t value = 0;
        Instant asked;
        Instant acknowledged = kNever;
    };
    std::vector<Step> x_steps;
};

// A transaction of the bank whose first record has been acknowledged.
struct Transfer {
    std::int64_t producer_id = 0;
    std::int16_t epoch = 0;
    Instant time;
};

// Shared by these clients and the scenario.
struct Books {
    std::vector<Transfer> transfers;
    std::int64_t chain_length = 0;  // acknowledged
    std::int64_t chain_pause_millis = 100;
    Series member_offset{-1};
};

inline std::string bank_of(const link::Site& site) {
    return site.name() + "-bank";
}

// The world, the site and the books outlive the clients.
void start_clients(World& world, link::Site& site, Books& books);

}  // namespace millrace::sim::backup
