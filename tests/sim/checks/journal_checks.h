// Checks that the journals of brokers could be replayed at any moment, and counts the replays.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/world.h"

namespace millrace::sim {

class JournalChecks {
 public:
    explicit JournalChecks(World& world) : x_world(world) {}

    // From now on the broker may not cut, replace or move a file that a replay would write to.
    void watch(const std::string& broker);
    // No crash may leave a journal that is unmarked or incomplete, or does not fit the segments.
    void before_start(const std::string& broker,
                      const std::vector<std::string_view>& log_directories);

    // The starts that found records in a journal which a segment lacked.
    std::size_t replays() const { return x_replays; }

 private:
    void before_removal(const std::string& broker, const Removal& removal);

    World& x_world;
    std::size_t x_replays = 0;
};

}  // namespace millrace::sim
