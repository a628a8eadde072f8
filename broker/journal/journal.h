// The journal of one log directory while the broker runs. It collects the small appends of all logs
// into frames, and asks logs to sync when it needs their room. Belongs to one loop.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "broker/journal/activation.h"
#include "broker/journal/bulk_load.h"
#include "broker/journal/file_set.h"
#include "broker/journal/member.h"
#include "broker/journal/options.h"
#include "lib/metrics/recent_latency.h"

namespace millrace::broker::journal {

class Journal {
 public:
    using Callback = std::move_only_function<void(const Status&)>;

    // The callbacks may be called after the log is gone.
    struct LogHooks {
        std::string topic;
        std::int32_t partition = 0;
        // Asks for a sync of the log's own files. It must not call the journal before it returns.
        std::function<void()> sync;
        // The journaled end has risen.
        std::function<void()> on_durable;
    };

    // One log. If it is dropped while it has entries that are not synced, the journal keeps them.
    class Log {
     public:
        explicit Log(LogHooks hooks) : x_hooks(std::move(hooks)) {}
        const Member& member() const { return x_member; }

     private:
        friend class Journal;

        LogHooks x_hooks;
        Member x_member;
        std::uint64_t x_number = 0;
        std::size_t x_counted_bytes = 0;  // its part of Journal::x_staged_bytes
        std::optional<std::uint64_t> x_listed_pin;
        Instant x_pinned_at{};
        BulkLoad x_bulk;
        std::optional<std::int64_t> x_bulk_end;  // of full batches that are not durable yet
        std::optional<Instant> x_small_sync_begun;
        bool x_is_waiting = false;
        bool x_is_asked_to_sync = false;
    };
    using LogPtr = std::shared_ptr<Log>;

    // Touches no file until small syncs have become expensive. write_times may be null. on_failure
    // is called once, when the disk has failed.
    Journal(runtime::Runtime& runtime, std::string directory, const Options& options, DiskRoom room,
            runtime::RecentLatency* write_times, std::function<void(const Error&)> on_failure);

    // The log reports each append, and the begin and the end of each sync that covers all of it.
    void appended(const LogPtr& log, const Stretch& stretch, std::vector<SharedBytes> pieces,
                  std::size_t batches);
    void sync_began(const LogPtr& log, const ActiveSegment& segment, std::int64_t end_offset);
    void sync_ended(const LogPtr& log);
    // Makes the log durable up to its end, by a frame or by LogHooks::sync. Returns false if it
    // takes a sync.
    bool make_durable(const LogPtr& log, std::int64_t end_offset);
    // Whether the log is part of a BulkLoad, and has too few bytes yet for a cheap sync.
    bool expects_more(const Log& log) const;

    // The first step before a file of the log is cut or its directory is renamed. If
    // oldest_replayed_segment() has a value, the change must wait: the log syncs the segment
    // Member::unsynced_segment(), calls forget, and changes its files when that has ended.
    void cut(const LogPtr& log, std::int64_t end_offset);
    // Voids the entries of the log, which are all synced. Calls then, in a later turn, when replay
    // will skip them or the journal has failed.
    void forget(const LogPtr& log, Callback then);
    // That segment and later ones must not be replaced.
    std::optional<std::int64_t> oldest_replayed_segment(const Log& log) const;

    // The directory has gone offline. The files stay for replay.
    void abandon(const Error& error);
    // Takes no more appends, and calls then when nothing is in flight. It still serves forget.
    void stop(runtime::Task then);
    // Removes the files after all logs were synced. Blocks; nothing may be in flight.
    Status remove();

    Figures figures() const;
    void invariants() const;

 private:
    struct Forget {
        LogPtr log;
        Callback then;
    };
    struct Frame;

    bool takes_appends() const;
    bool has_work() const;
    bool is_idle() const;
    std::uint64_t tail() const;
    bool update(const LogPtr& log);
    void update_pin(const LogPtr& log);
    void end_bulk(Log& log, std::int64_t durable_end);
    void schedule();
    void tick();
    void advance();
    void write_frame();
    void submit(const std::shared_ptr<Frame>& frame);
    void fill(Frame& frame);
    void frame_written(Frame& frame, const Status& status);
    void make_room();
    // Returns how many syncs it has asked for.
    std::size_t sync_oldest_logs(const Space::Checkpoint& plan);
    void finish_forgets(const Status& status);
    void go_offline(const Error& error);

    runtime::Loop& x_loop;
    Duration x_idle_time;
    runtime::RecentLatency* x_write_times;
    std::function<void(const Error&)> x_on_failure;
    Space x_space;
    FileSet x_files;
    Activation x_activation;
    std::size_t x_bypass_bytes;
    std::size_t x_cheap_sync_bytes;
    std::size_t x_staged_bytes_max;

    std::deque<LogPtr> x_waiting;  // each log at most once
    std::deque<Forget> x_forgets;  // one for each roll, cut or rename that is in progress
    // The logs with entries that are not synced, by their oldest such frame and their number.
    std::map<std::pair<std::uint64_t, std::uint64_t>, LogPtr> x_pins;
    std::uint64_t x_log_count = 0;
    std::size_t x_staged_bytes = 0;
    std::size_t x_bulk_logs = 0;  // those with a Log::x_bulk_end
    // The value of Figures::written_bytes from which the next sync of a spread checkpoint is due.
    std::uint64_t x_next_sync_at = 0;
    std::size_t x_spread_logs = 0;  // the most logs that had entries during that checkpoint

    bool x_is_writing = false;
    bool x_is_scheduled = false;
    runtime::TimerId x_tick = runtime::TimerId::none;
    bool x_is_confirmed = true;  // a frame follows the last one with entries
    bool x_is_stopped = false;
    Instant x_last_append{};
    Status x_status;
    runtime::Task x_on_stopped;
    Figures x_figures;
    runtime::Life x_life;
};

}  // namespace millrace::broker::journal
