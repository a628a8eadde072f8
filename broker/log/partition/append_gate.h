// Tells whether appends to a log should wait, and wakes those that do.
//
// Appends read no file. A log that was shut down cleanly is opened without looking into its active
// segment, so a thread reads what appends need to know about it when the first one comes.
#pragma once

#include <memory>
#include <vector>

#include "broker/log/files/space_ledger.h"
#include "lib/base/bytes.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::log {

class LogParts;

class AppendGate {
 public:
    explicit AppendGate(LogParts& log) : x_log(log) {}

    // Whether appends should wait: the log directory has too many unwritten bytes, the active
    // segment is not loaded yet, or the log is blocked. Only the last can lead to a refusal.
    bool is_backlogged() const;
    // Whether this log holds so much of the memory for unwritten bytes that it must leave the rest to others.
    bool has_used_its_share() const;
    // Whether even the smallest append must wait, because the log is paused or not settled.
    bool is_blocked() const;
    bool is_paused() const;
    // A leader's append asks for disk space by itself. Whoever copies records asks beforehand.
    const std::shared_ptr<SpaceLedger>& space() const;
    // For a follower. Markers of transactions and the coordinators' records may use the reserve.
    bool has_room_for(BytesView batches, SpaceUse use) const;
    // Returns whether the active segment is loaded. If it is not, a thread begins to load it.
    bool prepare();
    // Calls then in a later turn when is_backlogged may have changed, also if the log fails.
    void when_open(runtime::Task then);
    // Reads the ends of the active segment's indexes and its first timestamp. Calls then on the
    // loop, in a later turn and whatever the outcome. It may be null.
    void load_active_end(runtime::Task then);

 private:
    // An append that does not wait for it is correct too, but may begin a new segment.
    bool needs_active_end() const;

    LogParts& x_log;
    std::shared_ptr<std::vector<runtime::Task>> x_waiters;  // set while a thread loads
};

}  // namespace millrace::broker::log
