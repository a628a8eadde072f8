// Every batch that a broker has committed, read from its local part before it can leave for the bucket.
// Unclean elections make a tree of them, and the log of each replica is one line of that tree.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/bucket/bucket.h"
#include "tests/sim/link/log_image.h"

namespace millrace::sim::tier {

using link::Place;

inline constexpr const char* kBucketPrefix = "shared";

struct Batch {
    const Batch* parent = nullptr;
    std::int64_t base = 0;
    std::int64_t end = 0;
    std::int64_t timestamp = 0;  // of all its records
    Bytes bytes = {};
};

// The batches from offset 0 on.
using Line = std::vector<const Batch*>;

// The batch that holds an offset of the local part, or nothing while it cannot be read.
Bytes read_local_batch(SimDisk& disk, broker::log::PartitionLog& log, std::int64_t offset);

Line line_of(const Batch* tip);
// The batches from the one that holds the offset.
std::span<const Batch* const> batches_from(const Line& line, std::int64_t offset);
std::int64_t bytes_from(const Line& line, std::int64_t offset);

// A replica after the last turn of its broker.
struct Replica {
    bool exists = false;
    bool leads = false;
    bool is_marked = false;
    std::string directory;
    std::int64_t segment_bytes = 0;
    std::int64_t start = 0;
    std::int64_t local_start = 0;
    std::int64_t stable_end = 0;
    std::int64_t high_watermark = 0;
    const Batch* tip = nullptr;                               // the highest one of its present line
    std::vector<std::pair<Instant, const Batch*>> past_tips;  // with the time when it left each
    // The end and the last epoch of its log while its broker was starting, and that batch once it is known.
    std::pair<std::int64_t, std::int32_t> loaded_end;
    const Batch* loaded_tip = nullptr;

    std::vector<Line> lines_since(Instant time) const;
};

// What the scenario has ordered for a partition. A negative limit is none.
struct Orders {
    std::int64_t segment_bytes = 0;
    std::int64_t retention_ms = -1;
    std::int64_t retention_bytes = -1;
    bool deletes_remote_part = false;
};

struct PartitionHistory {
    Place place;
    kafka::Uuid topic_id;
    std::string cluster_id;
    Orders orders;
    bool is_deleted = false;
    std::int64_t deletable_end = 0;  // no log may begin above it
    std::int64_t highest_local_start = 0;
    std::map<std::int32_t, Replica> replicas;                        // by broker
    std::map<std::pair<std::int64_t, std::int32_t>, Batch> batches;  // by end and leader epoch

    // Of its objects, within kBucketPrefix.
    std::string prefix() const;
};

// Reports a log start that rises without an order, and a segment that leaves a disk too early.
class History {
 public:
    // The world and the bucket outlive it.
    History(World& world, const Bucket& bucket) : x_world(world), x_bucket(bucket) {}

    // Begins the history of the only partition of a new topic.
    void watch(const std::string& topic, std::int64_t segment_bytes);
    void forget(const std::string& topic);
    const std::vector<std::shared_ptr<PartitionHistory>>& partitions() const { return x_watched; }

    // After every turn of a broker.
    void look(const std::string& machine, broker::server::Node& node);

 private:
    using Log = broker::log::PartitionLog;

    void follow_tip(const std::string& machine, Log& log, PartitionHistory& history,
                    Replica& replica);
    const Batch* learn(const std::string& machine, Log& log, PartitionHistory& history,
                       std::int64_t offset);
    bool is_ordered(const std::string& machine, const Log& log, const PartitionHistory& history,
                    const Replica& replica) const;
    bool is_in_bucket(const PartitionHistory& history, const Batch& batch) const;
    void check_starts(const std::string& machine, const Log& log, PartitionHistory& history,
                      Replica& replica);

    World& x_world;
    const Bucket& x_bucket;
    std::vector<std::shared_ptr<PartitionHistory>> x_watched;
    std::set<kafka::Uuid> x_deleted;
};

}  // namespace millrace::sim::tier
