// What a server has on its disks and in its tree, whatever its role is: the log, the committed state, snapshots. It lives as long as the
// process; roles come and go.
//
// A transaction is logged, becomes durable with others of its turn, and is applied once it is committed. Reads see only what is applied,
// so no client sees a write that a crash could take back.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "coordinator/database/file_survey.h"
#include "coordinator/database/options.h"
#include "coordinator/database/purger.h"
#include "coordinator/database/snapshot_schedule.h"
#include "coordinator/database/statistics.h"
#include "coordinator/storage/data_directory.h"
#include "coordinator/storage/recovery.h"
#include "coordinator/storage/snapshot_receiver.h"
#include "coordinator/storage/snapshot_writer.h"
#include "coordinator/storage/txn_log_writer.h"
#include "coordinator/tree/node_tree.h"
#include "coordinator/zab/history.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"

namespace millrace::coordinator::server {

// Lanes of the disk pool that must not wait for each other: the log, zeros ahead of it, own snapshots, a leader's, purging,
// and the commands of operators.
inline constexpr unsigned kDiskLanes = 6;

class Database {
 public:
    struct Events {
        // Everything logged up to here is durable.
        std::function<void(std::int64_t zxid)> synced;
        // After each transaction that commit() applies.
        std::function<void(const tree::Txn&, const tree::Outcome&)> applied;
        // The last one of a commit() is applied, or a sync has made room in the log.
        std::function<void()> settled;
        // If set, it is called after each log(), and the role has to call flush(). Otherwise the
        // log is flushed at the end of the turn.
        std::function<void()> logged = {};
    };

    using SnapshotWritten = std::function<void(const Result<storage::SnapshotFile>&)>;
    using CopyWritten = std::function<void(const Result<std::int64_t>& zxid)>;
    using SectionRead = std::function<void(std::optional<Bytes> packets)>;
    using BackupLoaded = std::function<void(Result<std::unique_ptr<tree::NodeTree>>)>;

    // All outlive the database. failed: the disk refuses, or the log holds what the tree refuses: the process must end, and nothing is
    // acknowledged any more.
    Database(const runtime::Runtime& runtime, const ServerOptions& options, Statistics& statistics,
             std::function<void(const Error&)> failed);
    Database(const Database&) = delete;
    Database& operator=(const Database&) = delete;

    // Takes the folders and recovers the tree. Blocks; on_progress hears how far it is, in words.
    // Errors: busy, invalid_argument, malformed, not_found, io_error, disk_full.
    Status open(const std::function<void(std::string)>& on_progress);
    // Snapshots and purging begin.
    void start();

    // Of the present role; events of a former one are dropped.
    void set_events(Events events) { x_events = std::move(events); }

    // Logs the next transaction; its zxid follows the last one. The end of a session may lose its
    // list of ephemeral nodes here, before it is logged or sent to a learner.
    void log(tree::Txn txn);
    // Starts to make everything logged durable; `synced` follows.
    void flush();
    // Applies everything logged up to here.
    void commit(std::int64_t zxid);
    // Calls then once everything logged so far is durable and `synced` was told, and nothing is being loaded any more; never after an error.
    void drain(std::function<void()> then);

    // Writes a snapshot of what is applied by now, beside those that are due.
    // Errors: shutting_down, io_error, disk_full.
    void snapshot(SnapshotWritten then);
    // The same into a file that the caller removes, and that no recovery, learner or purge looks at. It is in the directory of the
    // snapshots, and has a name that the next start removes. One copy at a time.
    void copy_state(std::string path, CopyWritten then);
    // Reads a snapshot that an operator brings as a file. Errors: malformed, io_error, not_found.
    void load_backup(std::string path, BackupLoaded then);
    // Puts it in place of everything that this server has, as the state of this zxid or of its own, if that is later; the transactions behind
    // it follow. Calls then when that is durable; never after an error. Nothing is logged meanwhile.
    void restore(std::unique_ptr<tree::NodeTree> backup, std::int64_t zxid,
                 std::function<void()> then);

    // Available after open().
    FileSurvey& file_survey() { return *x_survey; }
    // Runs the file calls of an operator's command on the disk pool, in order, and `then` on the loop.
    void run_admin_work(runtime::Task work, runtime::Task then);

    // --- of an ensemble
    const zab::Epochs& epochs() const { return x_epochs; }
    // Calls then once they are durable, behind everything logged before; never after an error.
    void store_epochs(const zab::Epochs& epochs, std::function<void()> then);
    // Who belongs to the ensemble. With reconfigEnabled a reconfiguration is proposed when it is logged, and in force when it is committed.
    const zab::QuorumViews& views() const { return x_views; }
    // This server's line, or its last one when it was taken out.
    const zab::QuorumServer& own_line() const { return x_own_line; }
    // What a leader, or another member, has told of them. Durable before anything that is logged or stored later.
    void propose_view(zab::QuorumView view);
    void activate_view(zab::QuorumView view);
    // Told of every change of views(), at once.
    void on_new_views(std::function<void()> told) { x_new_views = std::move(told); }
    // Drops what is logged behind a zxid, for good, and loads what is left. Calls then when that is done; never after an error.
    void truncate(std::int64_t zxid, std::function<void()> then);
    // Takes what a leader sends behind a packet SNAP. See SnapshotReceiver for the callbacks.
    std::unique_ptr<storage::SnapshotReceiver> receive_snapshot(
        std::int64_t zxid, std::function<void()> written, storage::SnapshotReceiver::Done done);
    // Puts a received snapshot in place of everything that this server has. Calls then as truncate() does.
    void install(storage::ReceivedSnapshot snapshot, std::function<void()> then);

    // What a learner lacks, from the log files; see storage::read_section(). Nothing: it needs a snapshot. What is committed until then's end
    // stays in history().
    void read_section(const zab::LogSection& section, SectionRead then);

    // This server has never had a transaction, nor the history of a leader.
    bool is_blank() const { return x_history.last() == 0 && x_epochs.current == 0; }
    // No further transaction may come before the disk has caught up.
    bool full() const { return x_log->full(); }
    // Not kept beyond a turn: truncate() and install() put another tree in its place.
    const tree::NodeTree& nodes() const { return *x_nodes; }
    tree::NodeTree& nodes() { return *x_nodes; }
    const zab::History& history() const { return x_history; }
    const storage::DataDirectory& directory() const { return x_directory; }
    const storage::TxnLogWriter& txn_log() const { return *x_log; }

    void invariants() const;

 private:
    struct Loaded;

    std::string initialize_file() const;
    std::unique_ptr<tree::NodeTree> new_tree() const;
    storage::RecoveryOptions recovery_options() const;
    storage::ViewFiles view_files() const;
    void leave_own_line();
    storage::Folders folders() const { return {x_directory.snapshots, x_directory.logs}; }
    void remember(const tree::TxnEntry& entry);
    void show_ensemble();
    std::optional<zab::QuorumView> view_in(const tree::Txn& txn);
    void take_over_views(const std::string& config);
    void change_views(const std::function<void(zab::QuorumViews&)>& change);
    void open_writers();
    // Runs work on the disk pool while nobody else has the files open, then takes over the tree that it has loaded.
    void reload(std::function<void(Loaded&)> work, std::function<void()> then);
    void durable(std::int64_t zxid, const Status& status);
    void fail_with(const Error& error);
    // A snapshot that is due is of the state that the present file of the log ends with, so that a start needs no file before the next one.
    void maybe_snapshot();
    void begin_log_file();
    // Of what is applied by now, whatever else is logged.
    void snapshot_now();
    void take_snapshot();
    // Begins a snapshot or a copy that was asked for, if the writer is free.
    void serve_askers();
    storage::SnapshotFile snapshot_file(std::int64_t zxid) const;

    runtime::Runtime x_runtime;
    const ServerOptions& x_options;
    Statistics& x_statistics;
    std::function<void(const Error&)> x_failed;
    Events x_events;
    storage::DataDirectory x_directory;
    std::unique_ptr<tree::NodeTree> x_nodes;
    zab::History x_history;
    zab::Epochs x_epochs;
    zab::QuorumViews x_views;
    zab::QuorumServer x_own_line;
    std::int64_t x_logged_view = 0;  // version of the last one that the log has made
    bool x_keeps_views = true;       // in the folder of zoo.cfg
    std::function<void()> x_new_views;
    std::unique_ptr<storage::TxnLogWriter> x_log;
    std::unique_ptr<storage::SnapshotWriter> x_snapshots;
    runtime::DiskLane x_files_lane{};     // purging, and what puts other files in place
    runtime::DiskLane x_receiver_lane{};  // of snapshots that a leader sends
    runtime::DiskLane x_admin_lane{};
    std::unique_ptr<Purger> x_purger;  // null without autopurge
    std::unique_ptr<FileSurvey> x_survey;
    tree::Outcome x_outcome;  // kept for its capacity
    SnapshotSchedule x_schedule;
    std::vector<SnapshotWritten> x_snapshot_askers;  // of the next snapshot
    std::optional<std::int64_t> x_snapshot_at;       // it waits until this transaction is applied
    std::string x_copy_path;
    CopyWritten x_copy_asker;  // null unless a copy waits for the writer
    bool x_flush_planned = false;
    bool x_has_failed = false;
    bool x_reloads = false;
    std::vector<std::function<void()>> x_after_reload;  // drains that wait for it
    runtime::Life x_life;
};

}  // namespace millrace::coordinator::server
