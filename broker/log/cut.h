// A truncation in two steps. A read thread plans it: it finds the position, and rebuilds the
// producer state, which may take a walk through a whole segment. The loop then applies the plan
// without waiting for a disk. Until then the log is unchanged.
#pragma once

#include <functional>
#include <memory>
#include <set>

#include "broker/log/log_state.h"

namespace millrace::broker::log {

struct CutPlan {
    std::int64_t end_offset = 0;
    // A copy of the segment that becomes the active one, already cut. Null if no record stays.
    std::shared_ptr<Segment> active;
    ProducerState producers;
    std::set<std::int64_t> snapshots;  // the offsets of those that stay
    bool is_behind_damage = false;     // the reason why planning has failed
};

// Runs on a view that begins with the first segment of the log. Errors: those of a read.
Status plan_cut(LogState& view, std::int64_t end_offset, CutPlan& plan);
// The segments of the view must be unchanged. An error fails the log.
Status apply_cut(LogState& log, CutPlan plan);

// A truncation that has been ordered and is not applied yet. A log has at most one.
class CutOrder : public std::enable_shared_from_this<CutOrder> {
 public:
    using Done = std::function<void(const Status&)>;

    // These three are PartitionLog::truncate_to, PartitionLog::cancel_truncation, and the hand-over
    // of an order to the copy that replaces a log.
    static void start(LogState& log, std::int64_t end_offset, Done then);
    static void cancel(LogState& log);
    static void pass_on(LogState& from, LogState& to);

    CutOrder(LogState& log, std::int64_t end_offset, Done then)
        : x_log(log.self), x_end_offset(end_offset), x_then(std::move(then)) {}

 private:
    // Null if the log is gone, or no longer has this order.
    std::shared_ptr<LogState> find_log() const;
    void attempt();
    void attempt_later(LogState& log);
    void plan();
    void planned(const Status& status, CutPlan plan);
    void end(LogState& log, const Status& status);

    std::weak_ptr<LogState> x_log;
    std::int64_t x_end_offset;
    Done x_then;
};

}  // namespace millrace::broker::log
