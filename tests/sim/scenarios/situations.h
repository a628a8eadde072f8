// Rare situations that a test requires with --situation. A seed gives a different run when the code
// changes, so a seed alone does not keep a situation: the world counts it, and provokes some.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace millrace::sim {

// A reader waits for the rest of a frame that is larger than the window of its connection.
inline constexpr std::string_view kLargeFrame = "large-frame";
// A broker no longer serves an expired segment that no disk has renamed yet.
inline constexpr std::string_view kStartBeforeRename = "start-before-rename";
// A truncation removes a segment that has expired, although retention has not reached it.
inline constexpr std::string_view kExpiredTruncation = "expired-truncation";
// A planned crash hits a change of files while the machine's program is down.
inline constexpr std::string_view kCrashWhileDown = "crash-while-down";
// A client makes a request between the expiry of its session and the start of the next one.
inline constexpr std::string_view kRequestAfterExpiry = "request-after-expiry";
// After a restore, a controller uses the new and lower epoch of a broker that has kept running, before
// that broker knows the epoch.
inline constexpr std::string_view kLowerBrokerEpoch = "lower-broker-epoch";

inline std::vector<std::string> situation_names() {
    return {std::string(kLargeFrame),         std::string(kStartBeforeRename),
            std::string(kExpiredTruncation),  std::string(kCrashWhileDown),
            std::string(kRequestAfterExpiry), std::string(kLowerBrokerEpoch)};
}

// How often each situation has occurred. The keys are the constants of this file, and the names of accidents.
using SituationCounts = std::map<std::string_view, std::size_t>;

class Situations {
 public:
    void provoke(std::string situation) { x_provoked = std::move(situation); }
    bool is_provoked(std::string_view situation) const { return situation == x_provoked; }
    // Counting does not change the run.
    void count(std::string_view situation) { ++x_counts[situation]; }
    const SituationCounts& counts() const { return x_counts; }

 private:
    std::string x_provoked;
    SituationCounts x_counts;
};

}  // namespace millrace::sim
