#include "coordinator/storage/purge.h"

#include <algorithm>
#include <ranges>

#include "coordinator/storage/snapshot_reader.h"
#include "lib/base/log.h"

namespace millrace::coordinator::storage {
namespace {

constexpr std::size_t kSnapshotsKeptMin = 3;

// The zxid of the newest snapshot whose checksums are right.
Result<std::optional<std::int64_t>> newest_intact(runtime::FileSystem& files,
                                                  const std::vector<SnapshotFile>& snapshots) {
    for (const SnapshotFile& snapshot : snapshots | std::views::reverse) {
        if (!TRY(looks_complete(files, snapshot))) {
            continue;
        }
        const Status checked = check_snapshot(files, snapshot);
        if (checked) {
            return snapshot.zxid;
        }
        if (checked.error().code != Errc::malformed) {
            return fail(checked.error());
        }
        log_warning("storage", "{}; the purge keeps what can replace this snapshot",
                    checked.error().message);
    }
    return std::nullopt;
}

}  // namespace

Result<Purged> purge(runtime::FileSystem& files, const PurgeOptions& options) {
    const std::size_t kept_count = std::max(options.snapshots_kept, kSnapshotsKeptMin);
    const std::vector<SnapshotFile> snapshots =
        TRY(list_snapshots(files, options.snapshot_directory));
    std::size_t complete = 0;
    std::int64_t oldest_kept = 0;
    for (const SnapshotFile& snapshot : snapshots | std::views::reverse) {
        if (complete < kept_count && TRY(looks_complete(files, snapshot))) {
            ++complete;
            oldest_kept = snapshot.zxid;
        }
    }
    Purged purged;
    const std::vector<LogFile> logs = TRY(list_logs(files, options.log_directory));
    const bool has_old_log = logs.size() > 1 && logs[1].first_zxid <= oldest_kept;
    if (complete == 0 || (snapshots.front().zxid == oldest_kept && !has_old_log)) {
        return purged;
    }
    const std::optional<std::int64_t> intact = TRY(newest_intact(files, snapshots));
    if (!intact) {
        return purged;
    }
    oldest_kept = std::min(oldest_kept, *intact);
    for (const SnapshotFile& snapshot : snapshots) {
        if (snapshot.zxid < oldest_kept) {
            TRY(files.remove(snapshot.path));
            purged.snapshots.push_back(snapshot);
        }
    }
    // A log goes when the next one begins early enough to hold all that follows the oldest snapshot.
    for (std::size_t i = 0; i + 1 < logs.size() && logs[i + 1].first_zxid <= oldest_kept; ++i) {
        TRY(files.remove(logs[i].path));
        purged.logs.push_back(logs[i]);
    }
    if (!purged.snapshots.empty() || !purged.logs.empty()) {
        log_info("storage", "purged {} snapshots and {} logs older than zxid 0x{:x}",
                 purged.snapshots.size(), purged.logs.size(), oldest_kept);
    }
    return purged;
}

Status remove_unfinished_snapshots(runtime::FileSystem& files, const std::string& directory) {
    for (const runtime::DirectoryEntry& entry : TRY(files.list(directory))) {
        if (entry.name.contains("snapshot.") && entry.name.ends_with(".tmp")) {
            TRY(files.remove(runtime::join_path(directory, entry.name)));
        }
    }
    return {};
}

}  // namespace millrace::coordinator::storage
