// What the leaders of one cluster have committed, and when. It is the truth that a restored cluster
// is compared with, and it owes nothing to the backup's own code.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/link/log_image.h"

namespace millrace::sim::backup {

using link::LogImage;
using link::Place;

inline constexpr Instant kNever{Duration::max() / 2};

// Both ends belong to it.
struct Period {
    Instant from = {};
    Instant to = kNever;
};

// A log as it was written, before compaction and retention.
struct Line {
    Instant since = {};
    std::map<std::int64_t, Bytes> batches = {};  // by base offset
    std::map<std::int64_t, Instant> ends = {};   // when the high watermark reached each

    std::int64_t end() const { return ends.empty() ? 0 : ends.rbegin()->first; }
    std::int64_t end_at(Instant time) const;
    // While the high watermark was exactly this. Errors: it never was.
    Result<Period> period_of(std::int64_t high_watermark) const;
};

struct PartitionPast {
    std::vector<Line> lines{1};  // an election that loses committed records begins another one
    std::int32_t epoch = -1;     // the highest that a leader has had
    std::map<std::int32_t, std::int64_t> local_starts;  // by broker
    std::int64_t learned = 0;      // the last line has the batches below this offset
    std::int64_t local_start = 0;  // the highest that a leader has had
    bool expects_loss = false;
    // By broker: each change of its log start offset, which is -1 while it does not lead.
    std::map<std::int32_t, std::map<Instant, std::int64_t>> starts;

    // A follower that was away for longer than delete.retention.ms never gets a tombstone or a marker.
    // Once it has led, the origin itself may serve a deleted key.
    std::map<std::int32_t, std::int64_t> followed;  // by broker: the highest high watermark
    std::set<std::int32_t> forgetful;
    Instant spoiled_at = kNever;

    const Line& line_at(Instant time) const;
    bool may_start_at(std::int64_t start, Period during) const;
};

class CommitHistory {
 public:
    explicit CommitHistory(World& world) : x_world(world) {}

    // After every turn of a broker.
    void look(const std::string& machine, broker::server::Node& node);
    // The next leader of each partition may lack committed records.
    void expect_losses();
    // The cluster has got these batches from a backup, perhaps without storing them.
    void inherit(const Place& place, const std::map<std::int64_t, Bytes>& batches);

    // The cluster has got the disks of the other one.
    void copy_from(CommitHistory& other) {
        x_twin = &other;
        other.x_twin = this;
        x_partitions = other.x_partitions;
        x_controllers = other.x_controllers;
    }

    // All but those of __transaction_state.
    const std::map<Place, PartitionPast>& partitions() const { return x_partitions; }
    // The milliseconds during which the clock of a controller has shown this time.
    std::vector<Period> when_controller_read(std::int64_t wall_millis) const;

 private:
    void follow(const std::string& machine, broker::replica::Partition& leader,
                PartitionPast& past);

    World& x_world;
    const CommitHistory* x_twin = nullptr;  // leaders may take its records from the bucket
    std::map<Place, PartitionPast> x_partitions;
    // The terms, by what the controller's clock showed at the start of the world and by its epoch.
    std::map<std::pair<std::int64_t, std::int32_t>, Period> x_controllers;
};

// What a consumer with read_committed gets from these batches.
std::map<std::int64_t, link::Entry> committed_in(const std::map<std::int64_t, Bytes>& batches);

}  // namespace millrace::sim::backup
