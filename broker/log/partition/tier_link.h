// What a log knows about its remote part: the mark in its directory, and who reads the bucket.
#pragma once

#include <memory>

#include "broker/log/format/leader_epochs.h"
#include "broker/log/format/tier_mark.h"
#include "broker/log/partition/log_home.h"
#include "broker/log/partition/remote_part.h"

namespace millrace::broker::log {

// A start that nothing but the name of the first segment has given.
struct GuessedStart {
    std::int64_t offset = 0;
    std::int64_t least = 0;
    std::vector<EpochStart> epochs = {};  // as they were stored
};

class TierLink {
 public:
    explicit TierLink(LogHome& home) : x_home(home) {}

    // Without the mark, a restart raises the start of the log to its first segment.
    bool is_marked() const { return x_is_marked; }
    // Reads the file while the log is loading. A damaged one gives a mark that drops nothing.
    Result<TierMark> load_mark();
    // Both queue a change that is durable before any later one. Errors: io_error, disk_full.
    Status write_mark(const TierMark& mark);
    Status remove_mark();
    std::optional<GuessedStart>& guess() { return x_guess; }

    const std::weak_ptr<RemotePart>& remote() const { return x_remote; }
    void set_remote(std::weak_ptr<RemotePart> remote) { x_remote = std::move(remote); }

 private:
    LogHome& x_home;
    bool x_is_marked = false;
    std::optional<GuessedStart> x_guess;
    std::weak_ptr<RemotePart> x_remote;
};

}  // namespace millrace::broker::log
