// The latest events of a broker, in bounded memory.
#pragma once

#include <deque>
#include <map>

#include "broker/events/summary.h"

namespace millrace::broker::events {

class RecentEvents {
 public:
    // Above it, the kind of that weight which takes the most memory loses its oldest summary.
    static constexpr std::size_t kBytesPerWeight = 4 << 20;

    void add(Summary summary);
    // By position, which counts from 1.
    const std::map<std::int64_t, Summary>& all() const { return x_all; }
    std::int64_t last_position() const { return x_last_position; }
    bool has_gap_after(std::int64_t position) const { return position < x_highest_removed; }

 private:
    struct OfKind {
        std::deque<std::int64_t> positions;
        std::size_t bytes = 0;
    };
    struct Share {
        std::map<std::string_view, OfKind> kinds;
        std::size_t bytes = 0;
    };

    std::map<std::int64_t, Summary> x_all;
    std::map<Weight, Share> x_shares;
    std::int64_t x_last_position = 0;
    std::int64_t x_highest_removed = 0;
};

}  // namespace millrace::broker::events
