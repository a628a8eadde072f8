// The fences of dropped queues, so that only the first queue of a leader waits for previous leaders.
// A fence that is forgotten costs the next queue only another wait.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "broker/queue/delivery/queue.h"

namespace millrace::broker::queue {

class PastFences {
 public:
    static constexpr std::size_t kBytesMax = 4 << 20;

    // Returns the default if none is known.
    Fence find(const std::string& group, const PartitionId& id) const {
        const auto known = x_fences.find({group, id});
        return known == x_fences.end() ? Fence() : known->second;
    }

    // The first leader of a partition never waits, so its fence is not kept.
    void keep(const std::string& group, const PartitionId& id, const Fence& fence) {
        if (x_bytes >= kBytesMax) {
            x_fences.clear();
            x_bytes = 0;
        }
        if (fence.leader_epoch > 0 && x_fences.insert_or_assign({group, id}, fence).second) {
            x_bytes += kEntryBytes + group.size();
        }
    }

 private:
    static constexpr std::size_t kEntryBytes = 128;

    std::map<std::pair<std::string, PartitionId>, Fence> x_fences;
    std::size_t x_bytes = 0;
};

}  // namespace millrace::broker::queue
