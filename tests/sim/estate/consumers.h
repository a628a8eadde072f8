// A consumer group and a queue, which move with the applications. They keep no position of their own,
// so a wrong one in a cluster makes them skip records. They read all topics but the compacted one.
#pragma once

#include <map>
#include <string>

#include "tests/sim/estate/estate.h"

namespace millrace::sim::estate {

inline constexpr const char* kReaders = "readers";
inline constexpr const char* kWorkers = "workers";  // the queue

using Positions = std::map<Place, std::int64_t>;

Result<Positions> positions_of(Location& site, const std::string& group);
Status reset_position(Location& site, const std::string& group, const Place& place,
                      std::int64_t offset);

class Consumers {
 public:
    // The estate outlives it.
    explicit Consumers(Estate& estate) : x_estate(estate) {}

    // Only the first primary gets the settings of the queue. The links have to carry them on.
    Status configure();
    // Both process some of the records that the primary has, unless a fault prevents it.
    void work();
    // These three use the logs of the last audit.
    // Both process all records of the primary.
    Status finish();
    // No position at the primary has passed the end, or a record that nobody has processed.
    Status check_nothing_skipped();
    // No position in this topic is lower at the standby.
    Status check_nothing_repeated(const std::string& topic);

 private:
    Status read(const LogImage& log, bool reads_all);
    Status take_jobs(bool takes_all);
    Status take_jobs_of(kafka::BrokerId leader, const kafka::Uuid& topic, std::int32_t partition,
                        bool takes_all);
    Status check_processed(const std::string& group, const LogImage& log, std::int64_t below);

    Estate& x_estate;
    std::map<std::string, Values> x_processed;  // by group
};

}  // namespace millrace::sim::estate
