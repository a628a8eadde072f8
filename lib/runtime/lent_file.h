// A range of a file that is on its way to a client. It is in the page cache when it is lent, but a
// slow client can keep it waiting until it is evicted. A thread then loads it again, so that the
// loop of the stream does not wait for the disk. If the file refuses a ReadPermit, a thread copies
// the rest of the range into memory, piece by piece.
#pragma once

#include <cstdint>
#include <memory>

#include "lib/runtime/disk_pool.h"
#include "lib/runtime/file_system.h"

namespace millrace::runtime {

struct Loan {
    std::shared_ptr<File> file;
    std::uint64_t end = 0;  // of the range
    Instant cached_at{};
    ThreadGroup threads{};
};

// The result is read-only, and one thread at a time may use it. The pool outlives it.
std::shared_ptr<File> lend_file(DiskPool& disk, Loan loan);

}  // namespace millrace::runtime
