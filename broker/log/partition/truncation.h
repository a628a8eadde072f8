// A truncation in two steps. A read thread plans it: it finds the position, and rebuilds the
// producer state, which may take a walk through a whole segment. The loop then applies the plan
// without waiting for a disk. Until then the log is unchanged.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "broker/log/partition/producer_history.h"
#include "broker/log/segment/log_view.h"

namespace millrace::broker::log {

struct TruncationPlan {
    std::int64_t end_offset = 0;
    // A copy of the segment that becomes the active one, already cut. Null if no record stays.
    std::shared_ptr<Segment> active = nullptr;
    ProducerState producers = {};
    Snapshots snapshots = {};       // those that stay
    bool is_behind_damage = false;  // the reason why planning has failed
    // The transaction index of the active segment, if the stored one cannot be read.
    std::optional<std::vector<AbortedEntry>> aborted = std::nullopt;
    std::optional<Bytes> first_snapshot = std::nullopt;  // see remake_first_snapshot
};

// Runs on a view that begins with the first segment of the log. Snapshots above last_snapshot are
// not used, and do not stay. Errors: those of a read.
Status plan_truncation(LogView& view, std::int64_t end_offset, std::int64_t last_snapshot,
                       TruncationPlan& plan);

// These three are in truncate.cc. For a cut, the segments of the view must be unchanged, and an
// error takes the log offline.
Status apply_truncation(LogParts& log, TruncationPlan plan);
// What a restarted log knows about the offsets below its segment.
struct Prehistory {
    std::optional<std::int64_t> start = std::nullopt;  // if it is below that segment
    LeaderEpochs epochs = {};
    ProducerState producers = {};
    std::function<Status()> write_files = nullptr;  // runs while the log has no segment
};
// Drops all records, and begins an empty segment at the offset.
Status restart_log_at(LogParts& log, std::int64_t offset, Prehistory before = {});
// Takes segments out of the log: renamed at once, removed after a delay. A cut has none: beside a
// new segment of the same name, a .deleted file says that it was compacted.
Status drop_segments(LogParts& log, SegmentSet::Iterator first, SegmentSet::Iterator last,
                     Duration delay = {});

// The truncation that has been ordered and is not applied yet. A log has at most one.
class Truncations {
 public:
    using Done = std::function<void(const Status&)>;

    explicit Truncations(LogParts& log) : x_log(log) {}

    // See PartitionLog::truncate_to.
    void start(std::int64_t end_offset, Done then);
    bool is_running() const { return x_order != nullptr; }
    void cancel();
    // Hands the order to the copy that replaces the log.
    void pass_on(Truncations& other);
    // The end of a truncation that waits for the repair of damage before it.
    std::optional<std::int64_t> pending() const { return x_pending; }
    void forget_pending() { x_pending.reset(); }

 private:
    struct Order {
        std::int64_t end_offset = 0;
        Done then;
    };

    // The result does nothing once the present order has ended.
    template <class Work>
    auto while_ordered(Work work);
    void attempt();
    void attempt_later();
    void plan();
    void planned(const Status& status, TruncationPlan plan);
    void end(const Status& status);

    LogParts& x_log;
    std::shared_ptr<Order> x_order;
    std::optional<std::int64_t> x_pending;
};

}  // namespace millrace::broker::log
