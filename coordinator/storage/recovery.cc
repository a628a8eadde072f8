#include "coordinator/storage/recovery.h"

#include <ranges>

#include "coordinator/storage/file_names.h"
#include "coordinator/storage/log_padding.h"
#include "coordinator/storage/snapshot_reader.h"
#include "coordinator/storage/txn_log_format.h"
#include "coordinator/storage/txn_log_reader.h"
#include "coordinator/zab/zxid.h"
#include "lib/base/log.h"

namespace millrace::coordinator::storage {
namespace {

// Java looks at as many.
constexpr std::size_t kSnapshotsTried = 100;

class Recovery {
 public:
    Recovery(runtime::FileSystem& files, const RecoveryOptions& options, tree::NodeTree& tree)
        : x_files(files), x_options(options), x_tree(tree) {}

    Result<Recovered> run();

 private:
    // False when the directory has none at all.
    Result<bool> load_newest_snapshot();
    Status start_without_snapshot();
    Status replay(const LogFile& log, bool last);
    Status replay_txn(const TxnLogReader& reader, const tree::TxnEntry& entry);
    Status reach_damaged_snapshots(std::int64_t zxid);
    void compare_digest(const tree::TxnEntry& entry);
    Status mend(const LogFile& log, const TxnLogReader& reader, bool last);

    runtime::FileSystem& x_files;
    const RecoveryOptions& x_options;
    tree::NodeTree& x_tree;
    std::vector<LogFile> x_logs;
    // Damaged snapshots whose last transaction has not been replayed yet, newest first.
    std::vector<SnapshotFile> x_unreached;
    std::vector<std::string> x_empty_logs;  // behind the last log that has a transaction
    Recovered x_result;
    std::int64_t x_digest_from = 0;  // digests of transactions up to this one cannot be compared
    bool x_behind_snapshot = true;   // transactions come that the snapshot holds already
    bool x_any_start = false;        // no snapshot says where the logs must begin
    tree::Outcome x_outcome;
};

Result<Recovered> Recovery::run() {
    x_logs = TRY(list_logs(x_files, x_options.log_directory));
    if (!TRY(load_newest_snapshot())) {
        TRY(start_without_snapshot());
    } else if (x_options.on_snapshot) {
        x_options.on_snapshot(x_result.snapshot_zxid);
    }
    x_logs = logs_behind(std::move(x_logs), x_result.snapshot_zxid);
    for (const LogFile& log : x_logs) {
        TRY(replay(log, &log == &x_logs.back()));
    }
    // The writer will ask for these names again, and it never takes over a file that is there.
    for (const std::string& path : x_empty_logs) {
        log_info("storage", "removing {}, which holds no transaction", path);
        TRY(x_files.remove(path));
    }
    if (!x_unreached.empty()) {
        log_error("storage",
                  "{} is damaged, and the logs end before it: the transactions after zxid 0x{:x} "
                  "are missing. A member of an ensemble copies them from the leader; otherwise "
                  "stop the server and restore a backup",
                  x_unreached.front().path, x_result.zxid);
    }
    if (!x_logs.empty()) {
        TRY(x_files.sync_directory(x_options.log_directory));
    }
    // ZooKeeper and earlier versions of this server leave padding in every log.
    if (has_less_space(x_files, x_options.log_directory, kPaddingFreeBytesMin)) {
        trim_all_padding(x_files, x_options.log_directory);
    }
    return x_result;
}

Result<bool> Recovery::load_newest_snapshot() {
    const std::vector<SnapshotFile> snapshots =
        TRY(list_snapshots(x_files, x_options.snapshot_directory));
    std::string last_error;
    for (const SnapshotFile& snapshot :
         snapshots | std::views::reverse | std::views::take(kSnapshotsTried)) {
        const Result<LoadedSnapshot> loaded = load_snapshot(x_files, snapshot, x_tree);
        if (loaded) {
            // The same state may be there twice, with different compression.
            std::erase_if(x_unreached, [&loaded](const SnapshotFile& damaged) {
                return damaged.zxid <= loaded->zxid;
            });
            x_result.zxid = loaded->zxid;
            x_result.snapshot_zxid = loaded->zxid;
            x_digest_from = loaded->digest ? loaded->digest->zxid : loaded->zxid;
            return true;
        }
        if (loaded.error().code == Errc::io_error) {
            return fail(loaded.error());
        }
        last_error = loaded.error().to_string();
        log_warning("storage", "passing over {}: {}", snapshot.path, last_error);
        // No transaction has the counter 0, so the logs cannot show such a zxid.
        if (zab::counter_of(snapshot.zxid) != 0) {
            x_unreached.push_back(snapshot);
        }
    }
    if (!snapshots.empty()) {
        return fail(Errc::malformed,
                    fmt::format("none of the snapshots in {} can be read; the oldest tried: {}",
                                x_options.snapshot_directory, last_error));
    }
    return false;
}

Status Recovery::start_without_snapshot() {
    x_tree.load_begin();
    x_tree.load_finish(0);
    // A log that was named but never written to says nothing.
    while (!x_logs.empty()) {
        TxnLogReader reader = TRY(TxnLogReader::open(x_files, x_logs.back().path));
        if (TRY(reader.next())) {
            break;
        }
        TRY(x_files.remove(x_logs.back().path));
        x_logs.pop_back();
    }
    if (!x_logs.empty()) {
        if (!x_options.trust_empty_snapshot) {
            return fail(Errc::not_found,
                        fmt::format("{} holds transactions and {} no snapshot: one is missing. "
                                    "snapshot.trust.empty=true replays the logs alone",
                                    x_logs.front().path, x_options.snapshot_directory));
        }
        log_warning("storage", "no snapshot in {}; replaying the logs alone",
                    x_options.snapshot_directory);
        x_any_start = true;
        return {};
    }
    if (!x_options.create_empty) {
        // Before the first zxid, so that no client is taken for one that has seen as much.
        x_tree.load_finish(-1);
        x_result.zxid = -1;
        return {};
    }
    const SnapshotWriterOptions first{x_options.snapshot_directory, x_options.sections,
                                      x_options.compression};
    return write_snapshot(x_files, first, x_tree);
}

Status Recovery::replay(const LogFile& log, bool last) {
    TxnLogReader reader = TRY(TxnLogReader::open(x_files, log.path));
    while (const std::optional<tree::TxnEntry> entry = TRY(reader.next())) {
        TRY(replay_txn(reader, *entry));
    }
    return mend(log, reader, last);
}

Status Recovery::replay_txn(const TxnLogReader& reader, const tree::TxnEntry& entry) {
    const std::int64_t zxid = entry.header.zxid;
    if (x_behind_snapshot && zxid <= x_result.snapshot_zxid) {
        return {};
    }
    x_behind_snapshot = false;
    if (zxid <= x_result.zxid) {
        // Java's logs may repeat a zxid; applying again changes nothing that was not the last one's doing.
        log_warning("storage", "{} at offset {}: zxid 0x{:x} after 0x{:x}", reader.path(),
                    reader.record_offset(), zxid, x_result.zxid);
    } else if (!follows(x_result.zxid, zxid) && !std::exchange(x_any_start, false)) {
        return fail(Errc::malformed,
                    fmt::format("{} at offset {}: zxid 0x{:x} follows 0x{:x}; the transactions "
                                "between them are missing",
                                reader.path(), reader.record_offset(), zxid, x_result.zxid));
    }
    if (zxid == std::numeric_limits<std::int64_t>::max()) {
        return fail(Errc::malformed, fmt::format("{} at offset {}: no zxid can follow 0x{:x}",
                                                 reader.path(), reader.record_offset(), zxid));
    }
    TRY(reach_damaged_snapshots(zxid));
    const Status applied = x_tree.apply(entry.header, entry.record, x_outcome);
    if (!applied) {
        return fail(applied.error().code,
                    fmt::format("{} at offset {}: {}", reader.path(), reader.record_offset(),
                                applied.error().message));
    }
    x_result.zxid = std::max(x_result.zxid, zxid);
    ++x_result.txns_replayed;
    compare_digest(entry);
    if (x_options.on_txn) {
        x_options.on_txn(entry);
    }
    return {};
}

// A snapshot from a leader stands for transactions that are in no log. If a new epoch follows it,
// the zxids in the logs do not show the gap.
Status Recovery::reach_damaged_snapshots(std::int64_t zxid) {
    for (; !x_unreached.empty() && x_unreached.back().zxid <= zxid; x_unreached.pop_back()) {
        if (x_unreached.back().zxid < zxid) {
            return fail(Errc::malformed,
                        fmt::format("{} is damaged, and no log has the transactions between zxid "
                                    "0x{:x} and it. If the other members of the ensemble have a "
                                    "leader, move version-2 away; otherwise restore a backup",
                                    x_unreached.back().path, x_result.zxid));
        }
    }
    return {};
}

void Recovery::compare_digest(const tree::TxnEntry& entry) {
    if (!entry.digest || entry.header.zxid <= x_digest_from || *entry.digest == x_tree.digest()) {
        return;
    }
    if (++x_result.digest_mismatches == 1) {
        log_warning("storage", "the tree's digest at zxid 0x{:x} is 0x{:x}, and 0x{:x} was logged",
                    entry.header.zxid, x_tree.digest(), *entry.digest);
    }
}

Status Recovery::mend(const LogFile& log, const TxnLogReader& reader, bool last) {
    if (reader.record_offset() == 0) {
        x_empty_logs.push_back(log.path);
        return {};
    }
    x_empty_logs.clear();
    if (!last) {
        return {};
    }
    const std::unique_ptr<runtime::File> file =
        TRY(x_files.open(log.path, runtime::OpenMode::read_write));
    if (reader.torn()) {
        log_warning("storage", "cutting a torn write off {} at offset {}", log.path,
                    reader.position());
        TRY(file->truncate(reader.position()));
    } else if (log.bytes > reader.position()) {
        trim_padding(x_files, log.path);
    }
    return file->sync_data();
}

}  // namespace

Result<Recovered> recover(runtime::FileSystem& files, const RecoveryOptions& options,
                          tree::NodeTree& tree) {
    return Recovery(files, options, tree).run();
}

}  // namespace millrace::coordinator::storage
