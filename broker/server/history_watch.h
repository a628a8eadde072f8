// Runs the rounds of metadata/history.h: reads the znodes, writes what the plan says, and stores
// what the broker has to remember. A round follows every change that the broker hears of, so a
// restore from before that change is recognized. Another round then confirms what the disks have stored.
// Rounds also follow appends, so that a snapshot of a volume that lacks them is recognized.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "broker/metadata/history.h"
#include "broker/metadata/metadata_cache.h"
#include "broker/replica/epoch_gate.h"
#include "broker/replica/replica_set.h"
#include "broker/server/memory_files.h"
#include "broker/server/zk_session.h"

namespace millrace::broker::server {

class HistoryWatch {
 public:
    struct Hooks {
        // Requests of controllers up to this epoch have to be refused.
        std::function<void(std::int32_t controller_epoch)> on_deposed;
        // The broker must not serve. The reason has been logged.
        std::function<void()> on_fatal;
    };

    // All references outlive this object.
    HistoryWatch(runtime::Loop& loop, ZkSession& session, const controller::MetadataCache& metadata,
                 Hooks hooks)
        : x_loop(loop), x_session(session), x_metadata(metadata), x_hooks(std::move(hooks)) {}
    ~HistoryWatch() { x_loop.cancel(x_timer); }
    HistoryWatch(const HistoryWatch&) = delete;
    HistoryWatch& operator=(const HistoryWatch&) = delete;

    // Reads the memory, and notes the highest numbers in the logs. Blocks. Errors: unsupported.
    Status open(const std::vector<log::LogDirectory*>& directories);
    // The broker has registered. Calls then when it may use what the coordinators hold.
    void attach(std::function<void()> then);
    void detach();
    // The coordinators have changed, or may have. A round follows soon.
    void changed();
    // Runs a round at once, and calls then when its result is stored or the disks hang. The argument is false if what
    // was read from the coordinators before must not be used, because the session has ended.
    void remember(std::function<void(bool)> then);
    // Raises the floor of all leader epochs above this one, and deposes the controller.
    void raise_epochs_above(std::int32_t epoch);
    // The bucket is ahead of the coordinators, and has this leader epoch. That counts as a restore,
    // unless this process has seen one. Returns the floor of leader epochs, or 0 until it is raised.
    std::int32_t follow_bucket(std::int32_t epoch);
    // Runs a last round, and calls then when the session is no longer needed.
    void finish(std::function<void()> then);
    // Calls then when no file is being written.
    void when_idle(std::function<void()> then) { x_files.when_idle(std::move(then)); }

    // Whether the partition may take its first leadership since the start. If not, this sees to it
    // that the controller sends another one.
    bool admits(const replica::Partition& partition, replica::EpochGate::Offer offer);

 private:
    struct Round;
    void run_at(Instant when);
    void begin_round();
    void read(const std::shared_ptr<Round>& round, std::string_view path,
              std::optional<zk::NodeData> controller::HistoryView::* node);
    void write(const std::shared_ptr<Round>& round);
    void written(const Round& round, const controller::HistoryPlan& plan);
    void failed(zk::ErrorCode error, bool has_found_restore);
    void end_round();
    void stored();
    void watch_appends(std::uint64_t last_sum);
    // Calls then once: when the result is called, or after the wait.
    std::function<void()> at_the_latest(Duration wait, std::function<void()> then);

    runtime::Loop& x_loop;
    ZkSession& x_session;
    const controller::MetadataCache& x_metadata;
    Hooks x_hooks;
    MemoryFiles x_files{[this] { stored(); }};
    replica::EpochGate x_gate;
    std::optional<controller::BrokerMemory> x_memory;
    controller::HighestNumbers x_in_logs;  // at the start
    std::optional<std::int32_t> x_raise_above;
    std::optional<std::int64_t> x_behind_bucket;  // see HistoryInput
    std::int32_t x_restored_floor = 0;            // 0 until this process has seen a restore

    bool x_is_attached = false;
    bool x_is_finishing = false;
    bool x_has_served = false;
    std::function<void()> x_on_ready;
    std::shared_ptr<Round> x_round;                    // null between rounds
    std::vector<std::function<void(bool)>> x_waiting;  // for the next round
    bool x_is_outdated = false;     // something has changed since the last round began
    bool x_is_unconfirmed = false;  // a directory has stored a memory since then
    Instant x_last_round;
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
