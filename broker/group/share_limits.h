// Counts the share groups that one broker coordinates and their share partitions. Share groups never
// expire, so these limits are all that bounds their memory. A load ignores them.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "broker/group/group_config.h"

namespace millrace::broker::group {

class ShareLimits {
 public:
    void count(const std::string& group_id, std::size_t partitions);
    void forget(const std::string& group_id);

    // Why no further share group may be created; empty if one may.
    std::string refusal_of_group(const GroupConfigs& configs) const;
    // How many share partitions may be added.
    std::size_t room(const GroupConfigs& configs) const;
    // Why so many share partitions may not be added where there is this room; empty if they may.
    static std::string refusal_of_partitions(std::size_t wanted, std::size_t room);

 private:
    std::map<std::string, std::size_t> x_groups;  // with the number of their share partitions
    std::size_t x_partitions = 0;
};

}  // namespace millrace::broker::group
