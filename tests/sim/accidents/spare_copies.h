// Knows which committed records a broker can lose, because another broker has stored them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "broker/replica/partition.h"

namespace millrace::sim {

// A partition is named by its directory, such as "numbers-0".
class SpareCopies {
 public:
    // Called after each turn of the partition's leader.
    void look(const broker::replica::Partition& leader, bool is_victim);

    // The offsets below the result are committed, and stored on another broker than the victim.
    std::int64_t spare_end(const std::string& partition) const;
    // Whether that holds for all committed records of the partition, or of all partitions.
    bool covers(const std::string& partition) const;
    bool covers_all() const;
    // Whether it also holds for the records that will be committed.
    bool will_cover(const std::string& partition) const;
    // Whether the victim leads alone, with damage in a segment that has uncommitted records.
    bool has_lost_tail(const broker::replica::Partition& leader) const;

 private:
    struct Ends {
        std::optional<kafka::Uuid> topic_id;
        std::int64_t committed = 0;
        std::int64_t spare = 0;
        bool needs_two = false;  // min.insync.replicas is above 1
    };
    std::map<std::string, Ends> x_partitions;
};

}  // namespace millrace::sim
