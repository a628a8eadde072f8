// Decides when the next snapshot is due. It has no clock and no I/O.
//
// A snapshot writes every znode, however few have changed, so a large tree waits longer than
// snapCount. If snapCount is not set, it waits until the log has grown by about the size of the
// last snapshot. Snapshots then write about as many bytes as the log does.
#pragma once

#include <cstdint>

#include "coordinator/database/options.h"
#include "coordinator/tree/node_tree.h"
#include "lib/base/random.h"

namespace millrace::coordinator::server {

class SnapshotSchedule {
 public:
    // The options outlive the schedule.
    explicit SnapshotSchedule(const ServerOptions& options) : x_options(options) {}

    // Counts from a snapshot of this tree. The thresholds are drawn at random, so that the members
    // of an ensemble do not write their snapshots at the same time.
    void restart(const tree::NodeTree& nodes, Random& random);
    void count(std::int64_t txns) { x_txns += txns; }
    // Transactions since the last snapshot.
    std::int64_t txns() const { return x_txns; }
    // log_bytes is the growth of the log since the last snapshot.
    bool is_due(const tree::NodeTree& nodes, std::uint64_t log_bytes) const;

 private:
    const ServerOptions& x_options;
    std::int64_t x_txns = 0;
    std::int64_t x_txns_min = 0;         // from snapCount
    std::uint64_t x_log_bytes_max = 0;   // from snapSizeLimitInKb; 0 for no limit
    std::uint64_t x_snapshot_bytes = 0;  // of the last snapshot, uncompressed
    std::uint64_t x_growth_percent = 0;  // of a snapshot's size
};

}  // namespace millrace::coordinator::server
