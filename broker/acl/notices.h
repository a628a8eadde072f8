// Which of the notices in one folder are new to this broker, and which are old enough to be deleted.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "lib/base/time.h"

namespace millrace::broker::acl {

class Notices {
 public:
    // As in Kafka: every broker has seen a notice by then.
    static constexpr Duration kAgeMax = 15 * 60s;

    // Takes the children of the folder. Returns the notices that follow all that were seen before, oldest first.
    std::vector<std::string> take(std::vector<std::string> children, Instant now);
    // At most count_max notices that were first seen kAgeMax ago or earlier. Each is returned once.
    std::vector<std::string> expire(Instant now, std::size_t count_max);

 private:
    struct Seen {
        std::string name;
        Instant at;
    };

    std::deque<Seen> x_seen;  // ascending; no more than the folder has
    std::string x_latest;
};

}  // namespace millrace::broker::acl
