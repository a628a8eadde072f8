// The threads of one log directory. A slow or hung disk holds up only these, and one kind of work
// never waits for a thread behind another kind.
#pragma once

#include "lib/runtime/disk_pool.h"

namespace millrace::broker::log {

struct DiskThreads {
    // Adds the groups to the pool. No thread starts before it has work.
    static DiskThreads make(runtime::DiskPool& pool) {
        return {.writes = pool.new_group("disk-write", 4),
                .barriers = pool.new_group("disk-barrier", 8),
                .syncs = pool.new_group("disk-sync", 32),
                .reads = pool.new_group("disk-read", 16),
                .background = pool.new_group("disk-upkeep", 4)};
    }

    runtime::ThreadGroup writes{};      // changes to the files of logs
    runtime::ThreadGroup barriers{};    // syncs between such changes, as after a truncation
    runtime::ThreadGroup syncs{};       // syncs that acknowledgements wait for
    runtime::ThreadGroup reads{};       // reads that a request waits for
    runtime::ThreadGroup background{};  // checkpoints, compaction, moves, repairs and removals
};

}  // namespace millrace::broker::log
