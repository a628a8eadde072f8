// Limits the events of one period by kind and by subject, and counts those that it leaves out.
#pragma once

#include <map>
#include <unordered_map>
#include <vector>

#include "broker/events/summary.h"

namespace millrace::broker::events {

class RateLimit {
 public:
    static constexpr Duration kPeriod = 10s;
    static constexpr int kEventsPerSubject = 20;
    // As many again are reserved for subjects that have had no event of the kind in this period.
    static constexpr int kLinesPerKind = 100;

    // An event that joins a waiting summary needs no line.
    bool admit(const Kind& kind, const Subject& subject, bool needs_line);
    // Returns a summary for each kind of which events were left out.
    std::vector<Summary> end_period(WallTime now);

 private:
    struct Counts {
        Kind kind;
        int lines = 0;
        std::unordered_map<std::size_t, int> admitted = {};  // by the hash of the subject
        std::map<Subject, std::uint64_t> left_out = {};
    };
    std::map<std::string_view, Counts> x_kinds;
};

}  // namespace millrace::broker::events
