// A range of a segment that is on its way to a client. It is in the page cache when it is lent, but
// a slow client can keep it waiting until it is evicted. It is then loaded again on a read thread,
// so that neither the event loop nor a network thread waits for the disk.
#pragma once

#include <cstdint>
#include <memory>

#include "lib/runtime/disk_pool.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

struct Loan {
    std::shared_ptr<runtime::File> file;
    std::uint64_t end = 0;  // of the range
    Instant cached_at{};
    runtime::ThreadGroup threads{};
};

// The result is read-only, and one thread at a time may use it. The pool outlives it.
std::shared_ptr<runtime::File> lend_file(runtime::DiskPool& disk, Loan loan);

}  // namespace millrace::broker::log
