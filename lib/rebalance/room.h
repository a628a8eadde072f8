// How many bytes a plan may add to log directories. The limit is a mark on each disk, so repeated
// plans do not fill a disk any further than one plan does.
#pragma once

#include <utility>
#include <vector>

#include "lib/rebalance/snapshot.h"

namespace millrace::rebalance {

// The bytes up to the mark. They are negative above it.
double room_in(const Space& space);
// The same, and unlimited for a directory that does not report its space.
double room_in(const Directory& directory);
// The used share of the disks together after bytes are added, counted as for the mark.
std::optional<double> fill_with(const std::vector<Space>& spaces, double added_bytes);

// The room in the log directories of one broker. It is unlimited if none has reported its space.
class Room {
 public:
    Room() = default;
    explicit Room(std::vector<Space> spaces) : x_spaces(std::move(spaces)) {}

    // A replica must fit into the directory that the broker will choose, and into all of them taken together.
    bool fits(double bytes) const;
    // Returns the number of the directory, which by default is the one that the broker will choose.
    std::size_t take(double bytes, std::optional<std::size_t> directory = {});
    void give_back(std::size_t directory, double bytes) { add(directory, bytes, -1); }

 private:
    void add(std::size_t directory, double bytes, int sign);

    std::vector<Space> x_spaces;
};

}  // namespace millrace::rebalance
