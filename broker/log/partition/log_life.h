// Whether a log is loading, serving, paused, closed or offline, and who waits for a change of that.
#pragma once

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "broker/log/partition/log_home.h"

namespace millrace::broker::log {

class LogLife {
 public:
    explicit LogLife(LogHome& home) : x_home(home) {}

    // A loading log may be on another thread, and hands nothing to the loop or the disk pool.
    bool is_loading() const { return x_is_loading; }
    bool is_working() const { return !x_failure && !x_is_closed; }
    // A paused log refuses appends, and postpones every other change of its records.
    bool is_paused() const { return x_is_paused; }
    // The files of a closed log belong to whoever opens the directory next.
    bool is_closed() const { return x_is_closed; }
    bool is_discarded() const { return x_is_discarded; }
    const std::optional<Error>& failure() const { return x_failure; }
    // Whether records that this replica has acknowledged may be missing.
    bool is_suspect() const { return x_is_suspect; }
    bool is_only_replica() const { return x_is_only_replica; }

    void end_loading() { x_is_loading = false; }
    void set_paused(bool is_paused);
    void close() { x_is_closed = true; }
    void set_suspect(bool is_suspect) {
        x_is_suspect = is_suspect;
        x_was_suspect |= is_suspect;
    }
    // Returns whether the log has been suspect at any time since the last call.
    bool end_suspicion() {
        x_is_suspect = false;
        return std::exchange(x_was_suspect, false);
    }
    void set_only_replica(bool is_only) { x_is_only_replica = is_only; }
    // Notes the first failure and tells the log directory. Returns the error.
    std::unexpected<Error> take_offline(const Error& error);
    Status offline_on_error(const Status& done) { return done ? done : take_offline(done.error()); }
    // For work that leaves the log in order when it finds no descriptor, and is tried again.
    template <class T>
    Result<T> offline_unless_busy(const Result<T>& done) {
        return done || done.error().code == Errc::busy ? done : take_offline(done.error());
    }
    // The directory is being deleted, which is no failure of the disk.
    void discard();

    // Returns the observer that it replaces.
    std::function<void()> set_observer(std::function<void()> tell);
    // The observer may drop the log while it is told.
    void tell_progress() const;
    // The task is posted by the next wake_appends, and checks again whether it may append.
    void block_append(runtime::Task then) { x_blocked_appends.push_back(std::move(then)); }
    void wake_appends();

 private:
    LogHome& x_home;
    std::optional<Error> x_failure;
    bool x_is_loading = true;
    bool x_is_paused = false;
    bool x_is_closed = false;
    bool x_is_discarded = false;
    bool x_is_suspect = false;
    bool x_was_suspect = false;
    bool x_is_only_replica = false;
    std::function<void()> x_observer;
    std::vector<runtime::Task> x_blocked_appends;
};

}  // namespace millrace::broker::log
