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
    // Counts an append of full batches. `logs` wait with such batches now, and with `is_queued`
    // this one has more than one of them.
    void add(std::size_t logs, bool is_queued);
    bool bypasses() const { return x_bypasses; }

 private:
    int x_score = 0;
    bool x_bypasses = false;
};

}  // namespace millrace::broker::journal
