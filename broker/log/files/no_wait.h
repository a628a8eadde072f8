// Lets the event loop run a look-up that is written with blocking reads.
#pragma once

#include "lib/base/result.h"

namespace millrace::broker::log {

// While a scope exists, the calling thread reads the files of logs only from memory and from the
// page cache. A read that would wait for a disk fails with Errc::would_block, and so does a look-up
// that needs many reads. The log is unchanged after that error.
class NoWaitScope {
 public:
    // A verification must see what is in the file, so it skips the cache of recent batches.
    explicit NoWaitScope(bool uses_recent_batches = true);
    ~NoWaitScope();
    NoWaitScope(const NoWaitScope&) = delete;
    NoWaitScope& operator=(const NoWaitScope&) = delete;

    static bool is_active();
    static bool uses_recent_batches();  // false outside a scope
    // Counts a read in the active scope. Errors: would_block (the look-up has taken long enough).
    static Status count_read();

 private:
    NoWaitScope* x_outer;
    bool x_uses_recent_batches;
    int x_reads = 0;
};

// The message is short enough to need no allocation.
inline std::unexpected<Error> would_block() {
    return fail(Errc::would_block, "not in memory");
}

}  // namespace millrace::broker::log
