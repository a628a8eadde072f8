// What a log remembers about its latest reads and appends, so that most fetches need no file.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "broker/log/format/log_config.h"
#include "lib/base/time.h"

namespace millrace::broker::log {

// Where recently read or appended batches start. A consumer that reads on needs no search.
class RecentPositions {
 public:
    struct Place {
        std::int64_t offset = -1;  // of the batch that starts there
        std::int64_t segment_base = -1;
        std::uint64_t position = 0;
    };

    void note(const Place& place) { x_places.at(x_changes++ % kPlaces) = place; }
    std::optional<std::uint64_t> find(std::int64_t segment_base, std::int64_t offset) const;
    void clear();

    std::size_t changes() const { return x_changes; }
    // Repeats the changes that were made to a copy after its first `since` changes.
    void repeat_changes(const RecentPositions& copy, std::size_t since);

 private:
    static constexpr std::size_t kPlaces = 16;

    std::array<Place, kPlaces> x_places{};
    std::size_t x_changes = 0;
};

// Which offsets were appended in the last few seconds. They are assumed to be in the page cache.
class FreshOffsets {
 public:
    static constexpr Duration kAgeMax = 10s;

    void note_append(std::int64_t first_offset, Instant now);
    // True if the offset is younger than half of kAgeMax, and false if it is older than kAgeMax.
    bool contains(std::int64_t offset, Instant now) const;

 private:
    // All offsets from this one on were appended at this time or later.
    struct Mark {
        std::int64_t offset = kNoLimit;
        Instant time{};
    };

    Mark x_older;
    Mark x_newer;
};

}  // namespace millrace::broker::log
