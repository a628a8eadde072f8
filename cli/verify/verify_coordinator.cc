#include <fmt/format.h>

#include <algorithm>

#include "cli/verify/verify.h"
#include "coordinator/storage/data_directory.h"
#include "coordinator/storage/epochs.h"
#include "coordinator/storage/snapshot_reader.h"
#include "coordinator/storage/txn_log_format.h"
#include "coordinator/storage/txn_log_reader.h"
#include "coordinator/zab/zxid.h"

namespace millrace::cli {
namespace {

namespace storage = coordinator::storage;

constexpr std::string_view kReplaceData =
    "If the other members of the ensemble have a leader, move the version-2 directories away and "
    "start the server: it copies the data from the leader. Otherwise restore a backup.";
constexpr std::string_view kMoveFileAway =
    "No data is lost, because a later snapshot is intact. Move this file out of the directory.";
constexpr std::string_view kReplayLogs =
    "The server skips this snapshot and replays the logs over an older one. If no log is reported "
    "here, move this file out of the directory.";

struct DamagedSnapshot {
    std::int64_t zxid = 0;
    std::string what;
    bool is_logged = false;  // a log has its last transaction
};

class CoordinatorCheck {
 public:
    CoordinatorCheck(runtime::FileSystem& files, const storage::Folders& folders,
                     VerifyReport& report)
        : x_files(files), x_folders(folders), x_report(report) {}

    Status run();

 private:
    void check_snapshots(const std::vector<storage::SnapshotFile>& snapshots);
    Status check_log(const storage::LogFile& log, bool is_needed, std::uint64_t& checked_bytes);
    void check_order(const storage::TxnLogReader& reader, std::int64_t zxid);
    void report_damaged_snapshots();
    void check_presence(bool has_snapshots, bool has_logs);
    void check_epochs();
    std::optional<std::int64_t> number_in(Result<std::optional<std::int64_t>> read,
                                          std::string_view advice);

    runtime::FileSystem& x_files;
    const storage::Folders& x_folders;
    VerifyReport& x_report;
    std::vector<std::int64_t> x_intact_snapshots;  // their zxids, rising
    std::vector<DamagedSnapshot> x_damaged_snapshots;
    std::optional<std::int64_t> x_last_zxid;  // the highest one in the logs so far
    bool x_follows_fault = false;  // a gap before the next transaction is reported already
};

Status CoordinatorCheck::run() {
    const auto snapshots = TRY(storage::list_snapshots(x_files, x_folders.snapshots));
    const auto logs = TRY(storage::list_logs(x_files, x_folders.logs));
    for (const storage::SnapshotFile& snapshot : snapshots) {
        x_report.expect_file(snapshot.bytes);
    }
    for (const storage::LogFile& log : logs) {
        x_report.expect_file(log.bytes);
    }
    x_report.start("the coordinator's data in " + x_folders.snapshots);
    check_snapshots(snapshots);
    const std::size_t needed = x_intact_snapshots.empty()
                                   ? logs.size()
                                   : storage::logs_behind(logs, x_intact_snapshots.back()).size();
    for (std::size_t index = 0; index < logs.size(); ++index) {
        const storage::LogFile& log = logs[index];
        const bool is_needed = index + needed >= logs.size();
        std::uint64_t checked_bytes = 0;
        if (const Status checked = check_log(log, is_needed, checked_bytes); !checked) {
            const Errc code = checked.error().code;
            const std::string& message = checked.error().message;
            if (code == Errc::malformed || code == Errc::unsupported) {
                x_report.add(Severity::damage, message, is_needed ? kReplaceData : kMoveFileAway);
            } else {
                x_report.add_unreadable(checked.error());
            }
            x_follows_fault = true;
        }
        x_report.advance(log.bytes - std::min(log.bytes, checked_bytes));
        x_report.finish_file();
    }
    report_damaged_snapshots();
    check_presence(!snapshots.empty(), !logs.empty());
    check_epochs();
    return {};
}

void CoordinatorCheck::check_snapshots(const std::vector<storage::SnapshotFile>& snapshots) {
    for (const storage::SnapshotFile& snapshot : snapshots) {
        const Status checked = storage::check_snapshot(x_files, snapshot);
        if (checked) {
            x_intact_snapshots.push_back(snapshot.zxid);
        } else if (checked.error().code == Errc::malformed) {
            x_damaged_snapshots.push_back({.zxid = snapshot.zxid, .what = checked.error().message});
        } else {
            x_report.add_unreadable(checked.error());
            x_follows_fault = true;
        }
        x_report.advance(snapshot.bytes);
        x_report.finish_file();
    }
}

void CoordinatorCheck::report_damaged_snapshots() {
    for (const auto& [zxid, what, is_logged] : x_damaged_snapshots) {
        if (x_intact_snapshots.empty()) {
            x_report.add(Severity::damage, what, kReplaceData);
        } else if (x_intact_snapshots.back() >= zxid) {
            x_report.add(Severity::damage, what, kMoveFileAway);
        } else if (is_logged) {
            x_report.add(Severity::damage, what, kReplayLogs);
        } else {
            x_report.add(
                Severity::damage,
                fmt::format(
                    "{}; no log has its zxid {:#x}, so the server cannot be trusted to rebuild this state",
                    what, zxid),
                kReplaceData);
        }
    }
}

Status CoordinatorCheck::check_log(const storage::LogFile& log, bool is_needed,
                                   std::uint64_t& checked_bytes) {
    storage::TxnLogReader reader = TRY(storage::TxnLogReader::open(x_files, log.path));
    const auto next = [&] {
        auto read = reader.next();
        // The reader's advice is meant for a log that the server needs.
        if (!read && !is_needed && !reader.damage().empty()) {
            read.error().message = reader.damage();
        }
        return read;
    };
    while (const std::optional<coordinator::tree::TxnEntry> entry = TRY(next())) {
        check_order(reader, entry->header.zxid);
        for (DamagedSnapshot& snapshot : x_damaged_snapshots) {
            snapshot.is_logged |= snapshot.zxid == entry->header.zxid;
        }
        x_report.advance(reader.position() - std::exchange(checked_bytes, reader.position()));
    }
    if (reader.torn()) {
        x_report.add(Severity::note,
                     fmt::format("{} at position {}: the log ends in a torn write", log.path,
                                 reader.position()),
                     is_needed ? "A crash leaves this behind. The server skips it when it starts."
                               : "A crash leaves this behind. The server does not need this log.");
    }
    return {};
}

void CoordinatorCheck::check_order(const storage::TxnLogReader& reader, std::int64_t zxid) {
    // ZooKeeper may log a transaction twice.
    if (x_last_zxid && zxid <= *x_last_zxid) {
        return;
    }
    // A snapshot stands for the transactions up to its zxid, as after a copy from the leader.
    std::optional<std::int64_t> before = x_last_zxid;
    const auto later = std::ranges::lower_bound(x_intact_snapshots, zxid);
    if (later != x_intact_snapshots.begin()) {
        before = std::max(before, std::optional(*std::prev(later)));
    }
    // The server replays only what follows its newest snapshot, and purging removes the rest.
    const bool is_replayed = later == x_intact_snapshots.end();
    if (before && !storage::follows(*before, zxid) && !x_follows_fault &&
        (is_replayed || x_last_zxid)) {
        x_report.add(
            is_replayed ? Severity::damage : Severity::note,
            fmt::format("{} at position {}: zxid {:#x} follows {:#x}; the transactions "
                        "between them are missing",
                        reader.path(), reader.record_offset(), zxid, *before),
            is_replayed ? kReplaceData : "No data is lost, because a later snapshot is intact.");
    }
    x_last_zxid = zxid;
    x_follows_fault = false;
}

void CoordinatorCheck::check_presence(bool has_snapshots, bool has_logs) {
    const std::string data_dir = runtime::parent_of(x_folders.snapshots);
    if (!has_snapshots && x_last_zxid) {
        // A server leaves these files in dataDir, and none of them in a separate dataLogDir.
        const bool is_data_dir =
            x_folders.snapshots != x_folders.logs ||
            x_files.exists(runtime::join_path(data_dir, storage::kLockFile)) ||
            x_files.exists(runtime::join_path(data_dir, "myid")) ||
            x_files.exists(runtime::join_path(x_folders.snapshots, storage::kCurrentEpochFile));
        x_report.add(is_data_dir ? Severity::damage : Severity::note,
                     x_folders.snapshots + ": there are transaction logs, but no snapshot",
                     is_data_dir ? kReplaceData
                                 : "If this is a dataLogDir, name the dataDir and give this one as "
                                   "--data-log-dir. Otherwise the snapshots are lost.");
    } else if (has_snapshots && !has_logs) {
        x_report.add(Severity::note, x_folders.logs + ": there is no transaction log",
                     "If the server has a dataLogDir, give it as --data-log-dir. Otherwise it "
                     "starts with the state of its newest snapshot.");
    }
}

// The value of a file that holds one number; nothing if it is missing or has been reported.
std::optional<std::int64_t> CoordinatorCheck::number_in(Result<std::optional<std::int64_t>> read,
                                                        std::string_view advice) {
    if (!read && read.error().code == Errc::invalid_argument) {
        x_report.add(Severity::damage, read.error().message, advice);
    } else if (!read) {
        x_report.add_unreadable(read.error());
    }
    return read.value_or(std::nullopt);
}

void CoordinatorCheck::check_epochs() {
    number_in(storage::read_myid(x_files, runtime::parent_of(x_folders.snapshots)),
              "Write the N of this server's line server.N into it.");
    const std::string accepted_path =
        runtime::join_path(x_folders.snapshots, storage::kAcceptedEpochFile);
    const std::string current_path =
        runtime::join_path(x_folders.snapshots, storage::kCurrentEpochFile);
    constexpr std::string_view kAdvice =
        "While the other members of the ensemble have a leader, delete this file and start the "
        "server.";
    const auto accepted = number_in(storage::read_epoch(x_files, accepted_path), kAdvice);
    const auto stored = number_in(storage::read_epoch(x_files, current_path), kAdvice);
    const std::int64_t last_zxid = std::max(
        x_last_zxid.value_or(0), x_intact_snapshots.empty() ? 0 : x_intact_snapshots.back());
    const std::int64_t current =
        std::max(stored.value_or(0), coordinator::zab::epoch_of(last_zxid));
    if (stored && *stored < current) {
        x_report.add(Severity::note,
                     fmt::format("{}: it holds {}, and the last transaction is {:#x}", current_path,
                                 *stored, last_zxid),
                     "A crash leaves this behind. The server raises the epoch when it starts.");
    }
    if (accepted && *accepted < current) {
        x_report.add(Severity::damage,
                     fmt::format("{}: it holds {}, which is below the current epoch {}",
                                 accepted_path, *accepted, current),
                     kAdvice);
    }
}

}  // namespace

void verify_coordinator(runtime::FileSystem& files, const storage::Folders& folders,
                        VerifyReport& report) {
    if (const Status checked = CoordinatorCheck(files, folders, report).run(); !checked) {
        report.add_unreadable(checked.error());
    }
}

}  // namespace millrace::cli
