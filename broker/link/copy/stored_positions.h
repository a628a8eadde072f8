// Remembers which positions of groups and queues the rounds of this controller have stored.
#pragma once

#include "broker/link/copy/link_context.h"

namespace millrace::broker::link {

class StoredPositions {
 public:
    // What is known to be missing. The rounds of an earlier controller do not count.
    struct Missing {
        std::vector<std::string> topics = {};  // no round has completed for them
        std::vector<std::string> groups = {};
    };

    // A topic's id, floor of epochs and number of partitions. With others it needs a new round.
    using Shape = std::tuple<kafka::Uuid, std::int32_t, std::size_t>;

    explicit StoredPositions(const LinkContext& link) : x_link(link) {}

    // Unless the round has listed all groups, those that it has not seen are kept.
    void take_round(std::map<std::string, bool> is_stored, bool is_listed, std::string delay);
    void cover(const std::string& topic, const Shape& shape) { x_covered[topic] = shape; }

    bool has(const std::string& group) const { return value_or(x_is_stored, group, false); }
    Missing missing() const;
    // Says which positions later rounds will bring, and is empty if there are none. What only a
    // person can remedy, such as a refusal or a stop, is left to the other problems.
    std::string awaited() const;

 private:
    bool is_covered(const MirrorTopic& topic) const;

    const LinkContext& x_link;
    std::map<std::string, Shape> x_covered;   // the topics of rounds that left nothing to wait for
    std::map<std::string, bool> x_is_stored;  // by group
    bool x_was_listed = false;
    std::string x_delay;  // the failure of the last round that may pass
};

}  // namespace millrace::broker::link
