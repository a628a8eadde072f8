// Decides whether the full batches of one log bypass the journal. Pure.
//
// The journal writes each byte twice. A sync of a segment writes about two more blocks, and a commit
// of the file system. It is cheaper if it covers several batches and shares its commit with other
// logs, but each log costs the disk a request.
#pragma once

#include <cstddef>

namespace millrace::broker::journal {

class BulkLoad {
 public:
    // Counts an append of full batches, while so many logs wait with such batches. It speaks for a
    // bypass if `cheap_bytes` have arrived since the log's last durable write has ended.
    void add(std::size_t bytes, std::size_t logs, std::size_t cheap_bytes);
    void note_durable_write() { x_bytes = 0; }
    bool bypasses() const { return x_bypasses; }
    // Whether a sync should wait for further batches. A few waits in vain end that.
    bool gathers() const;

 private:
    std::size_t x_bytes = 0;
    int x_score = 0;
    bool x_bypasses = false;
};

}  // namespace millrace::broker::journal
