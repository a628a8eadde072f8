// The records of one share partition that its group will not get again, although none of its members
// has accepted them. They are added up between two reports. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "broker/events/event.h"

namespace millrace::broker::queue {

class GivenUp {
 public:
    enum class Why : std::uint8_t { rejected, exhausted, deleted };

    void add(Why why, std::int64_t first, std::int64_t end, bool has_letters = false);
    // Moves all that the other has to this one.
    void absorb(GivenUp& other);
    bool is_empty() const { return x_sums.empty(); }
    // One event for each kind of what was added since the last call.
    std::vector<events::Event> take(const std::string& group, const kafka::TopicPartition& at);

 private:
    struct Sum {
        std::int64_t first = 0;
        std::int64_t end = 0;
        std::int64_t count = 0;
    };

    using Key = std::pair<Why, bool>;

    void add_sum(const Key& key, const Sum& more);

    std::map<Key, Sum> x_sums;
};

}  // namespace millrace::broker::queue
