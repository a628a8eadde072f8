#include "coordinator/database/snapshot_schedule.h"

#include <algorithm>

namespace millrace::coordinator::server {

namespace {

// With snapCount, a transaction pays for at most this many znodes of a snapshot.
constexpr std::int64_t kSnapshotNodesPerTxn = 4;
// What a snapshot stores for a znode besides path and data: two lengths, an ACL id and the stat.
constexpr std::uint64_t kSnapshotBytesPerNode = 76;

std::uint64_t snapshot_bytes_of(const tree::NodeTree& nodes) {
    return nodes.data_size() + (nodes.node_count() * kSnapshotBytesPerNode);
}

}  // namespace

void SnapshotSchedule::restart(const tree::NodeTree& nodes, Random& random) {
    x_txns = 0;
    const std::int64_t half = std::max<std::int64_t>(x_options.snap_count / 2, 1);
    x_txns_min = half + random.between(1, half);
    const std::uint64_t half_bytes = x_options.snap_log_bytes / 2;
    x_log_bytes_max = half_bytes == 0 ? 0 : half_bytes + random.below(half_bytes);
    x_snapshot_bytes = snapshot_bytes_of(nodes);
    x_growth_percent = 75 + random.below(51);
}

bool SnapshotSchedule::is_due(const tree::NodeTree& nodes, std::uint64_t log_bytes) const {
    if (x_log_bytes_max > 0 && log_bytes > x_log_bytes_max) {
        return true;
    }
    if (x_txns < x_txns_min) {
        return false;
    }
    if (!x_options.snapshots_by_growth) {
        return x_txns >= static_cast<std::int64_t>(nodes.node_count()) / kSnapshotNodesPerTxn;
    }
    // A tree that has shrunk is cheaper to write, so it need not wait as long.
    const std::uint64_t size = std::min(x_snapshot_bytes, snapshot_bytes_of(nodes));
    return log_bytes >= size * x_growth_percent / 100;
}

}  // namespace millrace::coordinator::server
