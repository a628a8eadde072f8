#include "coordinator/storage/log_section.h"

#include <algorithm>

#include "coordinator/storage/log_cursor.h"
#include "coordinator/zab/packets.h"
#include "coordinator/zab/zxid.h"

namespace millrace::coordinator::storage {
namespace {

// In the memory of the leader, and what the learner applies in one turn.
constexpr std::size_t kBytesMax = 16 << 20;

std::size_t bytes_allowed(const std::vector<SnapshotFile>& snapshots, double snapshot_share) {
    if (snapshot_share == 0) {
        return kBytesMax;
    }
    const double size = snapshots.empty() ? 0 : static_cast<double>(snapshots.back().bytes);
    return std::min(kBytesMax, static_cast<std::size_t>(size * snapshot_share));
}

// A snapshot of a leader stands for transactions that no log of this server has, and Java's server keeps the logs from before it. Between
// two epochs the logs do not show the gap; the snapshot does, since its zxid is missing in them.
class SnapshotsOnTheWay {
 public:
    SnapshotsOnTheWay(const std::vector<SnapshotFile>& snapshots, std::int64_t behind)
        : x_next(std::ranges::upper_bound(snapshots, behind, {}, &SnapshotFile::zxid)),
          x_end(snapshots.end()),
          x_oldest(snapshots.empty() ? 0 : snapshots.front().zxid) {}

    // False: the log has passed over one, or may have passed over one that has been purged.
    bool pass(std::int64_t previous, std::int64_t zxid) {
        if (previous < x_oldest && zab::epoch_of(previous) != zab::epoch_of(zxid)) {
            return false;
        }
        while (x_next != x_end && x_next->zxid == zxid) {
            ++x_next;
        }
        return x_next == x_end || x_next->zxid > zxid;
    }

 private:
    std::vector<SnapshotFile>::const_iterator x_next;
    std::vector<SnapshotFile>::const_iterator x_end;
    std::int64_t x_oldest;
};

}  // namespace

Result<std::optional<Bytes>> read_section(runtime::FileSystem& files, const Folders& folders,
                                          const zab::LogSection& section, double snapshot_share,
                                          std::uint64_t read_max) {
    if (snapshot_share < 0) {
        return std::nullopt;
    }
    // Counter 0 is the beginning of an epoch, where no transaction stands. Any later epoch can
    // follow it, so only the name of the first log shows whether transactions have been purged.
    const bool begins_epoch = zab::counter_of(section.behind) == 0;
    const std::vector<LogFile> logs =
        logs_behind(TRY(list_logs(files, folders.logs)), section.behind);
    if (begins_epoch && (logs.empty() || logs.front().first_zxid > section.behind + 1)) {
        return std::nullopt;
    }
    std::uint64_t to_read = 0;
    for (const LogFile& log : logs) {
        to_read += log.bytes;
    }
    if (to_read > read_max) {
        return std::nullopt;
    }
    const std::vector<SnapshotFile> snapshots = TRY(list_snapshots(files, folders.snapshots));
    const std::size_t allowed = bytes_allowed(snapshots, snapshot_share);
    SnapshotsOnTheWay on_the_way(snapshots, section.behind);
    LogCursor cursor = TRY(
        LogCursor::open(files, folders.logs, begins_epoch ? section.behind : section.behind - 1));
    if (!begins_epoch && (!TRY(cursor.next()) || cursor.zxid() != section.behind)) {
        return std::nullopt;
    }
    wire::Writer out;
    while (cursor.zxid() < section.up_to) {
        const std::int64_t previous = cursor.zxid();
        const std::optional<tree::TxnEntry> txn = TRY(cursor.next());
        if (!txn || !on_the_way.pass(previous, cursor.zxid()) || out.size() > allowed) {
            return std::nullopt;
        }
        zab::encode_transaction(zab::PacketType::proposal, *txn, out);
        zab::Packet{.type = zab::PacketType::commit, .zxid = cursor.zxid()}.encode(out);
    }
    // A snapshot's zxid may be no transaction's; what stands behind it is not committed yet.
    return cursor.zxid() == section.up_to ? std::optional(out.take()) : std::nullopt;
}

}  // namespace millrace::coordinator::storage
