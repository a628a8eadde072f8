// Runs blocking reads of a log on a read thread of its directory. The thread works on a view of
// copies of some segments, which it may search while the log goes on.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "broker/log/files/read_queue.h"
#include "broker/log/segment/log_view.h"

namespace millrace::broker::log {

class LogParts;

struct LookUpRange {
    // The view has the segments that hold these offsets, and those between them. It ends where the
    // last of them ends.
    std::int64_t first_offset = 0;
    std::int64_t last_offset = kNoLimit;
    // See ReadQueue::Kind. The first of these that is set counts.
    bool is_urgent = false;
    bool is_cached = false;
    bool is_large = false;
    // The view also knows the aborted transactions of the segments behind the range.
    bool with_aborted = false;
    // If it is set and returns false when a thread is free, the work is skipped.
    std::function<bool()> is_wanted = nullptr;

    ReadQueue::Kind kind() const;
};

// Runs on a read thread, and must not change a file. The view is taken when a thread is free.
using LookUpWork = std::move_only_function<Status(LogView& view)>;
// Runs on the loop in a later turn, unless the log directory has been destroyed. By then the log
// has taken over the indexes that the work has loaded or rebuilt, and the damage that it has found.
// Errors: those of the work (after io_error the log is offline); conflict (the log was truncated,
// replaced or removed meanwhile: find it again, and retry); shutting_down; busy.
using LookUpDone = std::move_only_function<void(const Status&)>;

void look_up(LogParts& log, LookUpRange range, LookUpWork work, LookUpDone then);

// The same for work that returns a Result, which is passed to then.
template <class Work, class Then>
void look_up_value(LogParts& log, LookUpRange range, Work work, Then then) {
    const auto found = std::make_shared<std::invoke_result_t<Work&, LogView&>>();
    look_up(
        log, std::move(range),
        [found, work = std::move(work)](LogView& view) -> Status {
            *found = TRY(work(view));
            return {};
        },
        [found, then = std::move(then)](const Status& status) mutable {
            then(status ? std::move(*found) : fail(status.error()));
        });
}

// One such read: begin and end run on the loop, and run on a thread between them.
class LookUp final : public QueuedRead {
 public:
    LookUp(LogParts& log, LookUpRange range, LookUpWork work, LookUpDone then);

    bool begin() override;
    void run() override;
    void end() override;

 private:
    struct Copies;
    void take_copies(LogParts& log);
    Status take_findings(LogParts* log);

    std::weak_ptr<LogParts> x_log;
    LookUpRange x_range;
    LookUpWork x_work;
    LookUpDone x_then;
    Status x_status;
    std::shared_ptr<Copies> x_copies;
    std::vector<std::shared_ptr<Segment>> x_originals;  // all that the view depends on
    std::size_t x_position_changes = 0;
};

}  // namespace millrace::broker::log
