#include "coordinator/database/database.h"

#include <fmt/format.h>

#include <algorithm>

#include "coordinator/storage/backup.h"
#include "coordinator/storage/epochs.h"
#include "coordinator/storage/history_files.h"
#include "coordinator/tree/backup_id.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

namespace {

constexpr std::uint64_t kProgressEveryTxns = 1000;
// A learner is synchronized from the log only if few bytes have to be read (storage::read_section).
// Where snapshots may be far apart, the log is therefore divided into files of this size.
constexpr std::uint64_t kLogFileBytesByGrowth = 128 << 20;

// Only a leader needs transactions that are applied.
zab::History::Limits history_limits(const ServerOptions& options) {
    return options.ensemble ? zab::History::Limits{.txns = options.ensemble->committed_kept}
                            : zab::History::Limits{.txns = 0, .bytes = 0};
}

// What the last reconfiguration that the tree has applied made the ensemble. Errors: malformed, invalid_argument, where there was none.
Result<zab::QuorumView> view_shown(const tree::NodeTree& nodes) {
    return zab::QuorumView::parse_foreign(as_text(nodes.find("/zookeeper/config")->data()));
}

// 0 for none.
std::int64_t version_shown(const tree::NodeTree& nodes) {
    const auto view = view_shown(nodes);
    return view ? view->version() : 0;
}

// A closeSession without a list of paths also removes all ephemeral nodes of the session, but over
// a fuzzy snapshot of a Java leader it can leave a parent's pzxid stale. So the leader's list is
// logged as it came, unless a Java server could not read it either, from the log or from a peer
// (ZOOKEEPER-4306). Then the digest goes too, because ZooKeeper would read it as the list.
void drop_unreadable_ephemeral_list(const ServerOptions& options, tree::Txn& txn) {
    constexpr std::size_t kDigestBytes = 12;
    const std::size_t bytes =
        tree::kTxnHeaderSize + txn.record.size() + (txn.digest ? kDigestBytes : 0);
    if (txn.header.type == tree::TxnType::close_session && !txn.record.empty() &&
        (!options.lists_closed_ephemerals || bytes > options.txn_bytes_max)) {
        txn.record = Bytes();
        txn.digest.reset();
    }
}

zab::QuorumViews views_at_start(const EnsembleOptions& options) {
    zab::QuorumViews views = {.committed = std::make_shared<const zab::QuorumView>(options.view),
                              .proposed = nullptr};
    if (options.proposed_view) {
        views.propose(*options.proposed_view);
    }
    return views;
}

}  // namespace

Database::Database(const runtime::Runtime& runtime, const ServerOptions& options,
                   Statistics& statistics, std::function<void(const Error&)> failed)
    : x_runtime(runtime),
      x_options(options),
      x_statistics(statistics),
      x_failed(std::move(failed)),
      x_nodes(new_tree()),
      x_history(history_limits(options)),
      x_files_lane(runtime.disk.new_lane()),
      x_receiver_lane(runtime.disk.new_lane()),
      x_admin_lane(runtime.disk.new_lane()),
      x_schedule(options) {
    if (options.ensemble) {
        x_views = views_at_start(*options.ensemble);
        x_own_line = *x_views.line_of(options.ensemble->me);
    }
}

std::unique_ptr<tree::NodeTree> Database::new_tree() const {
    auto tree = std::make_unique<tree::NodeTree>();
    tree->set_extended_types(x_options.extended_types);
    return tree;
}

// zkServer-initialize.sh makes this file where an empty folder is no accident.
std::string Database::initialize_file() const {
    return runtime::join_path(x_options.data_dir, "initialize");
}

Status Database::open(const std::function<void(std::string)>& on_progress) {
    std::uint64_t replayed = 0;
    const auto tell_progress = [&] {
        if (on_progress && replayed % kProgressEveryTxns == 0) {
            on_progress(fmt::format("recovering: {} transactions replayed", replayed));
        }
        ++replayed;
    };
    tell_progress();
    x_directory = TRY(
        storage::open_data_directory(x_runtime.files, x_options.data_dir, x_options.data_log_dir));
    storage::RecoveryOptions how = recovery_options();
    how.create_empty = x_options.create_empty || TRY(x_runtime.files.is_present(initialize_file()));
    how.on_snapshot = [this](std::int64_t zxid) { x_history.reset(zxid); };
    how.on_txn = [&](const tree::TxnEntry& entry) {
        tell_progress();
        remember(entry);
    };
    const storage::Recovered recovered = TRY(storage::recover(x_runtime.files, how, *x_nodes));
    x_statistics.digest_mismatches = recovered.digest_mismatches;
    if (recovered.zxid < 0) {
        log_error("server",
                  "{} is empty and db.autocreate is false: no client is served. Is the right disk "
                  "there? For a new server make the file {} and start again",
                  x_directory.snapshots, initialize_file());
    } else if (TRY(x_runtime.files.is_present(initialize_file()))) {
        TRY(x_runtime.files.remove(initialize_file()));
    }
    if (x_history.last() != x_nodes->last_zxid()) {
        x_history.reset(x_nodes->last_zxid());
    }
    if (x_options.ensemble) {
        x_logged_view = version_shown(*x_nodes);
        leave_own_line();
        show_ensemble();
        if (x_options.reconfig_enabled) {
            x_keeps_views = TRY(storage::prepare_view_files(x_runtime.files, view_files()));
        }
        x_epochs =
            TRY(storage::load_epochs(x_runtime.files, x_directory.snapshots, x_nodes->last_zxid()));
        // A backup that was restored may be from before the members changed. A later change has to have a higher zxid, so the next leader
        // begins a later epoch than the one before.
        x_epochs.accepted = std::max(x_epochs.accepted, zab::epoch_of(x_views.last_version()));
    }
    x_schedule.count(static_cast<std::int64_t>(recovered.txns_replayed));
    x_statistics.txns_replayed.add(x_schedule.txns());
    log_info("server", "recovered to zxid {:#x}: snapshot {:#x}, {} transactions, {} nodes",
             x_nodes->last_zxid(), recovered.snapshot_zxid, recovered.txns_replayed,
             x_nodes->node_count());
    if (recovered.digest_mismatches > 0) {
        log_warning("server", "{} transactions do not match the digests in the log",
                    recovered.digest_mismatches);
    }
    open_writers();
    x_survey = std::make_unique<FileSurvey>(x_runtime, x_admin_lane, folders());
    return {};
}

// A server that was left out has a line in its own files, so that it can start again (see change_views). The ensemble has none.
void Database::leave_own_line() {
    Result<zab::QuorumView> view = view_shown(*x_nodes);
    if (view && view->version() > 0 && view->version() == x_views.committed->version() &&
        !view->servers().contains(x_options.ensemble->me)) {
        x_views.committed = std::make_shared<const zab::QuorumView>(std::move(*view));
    }
}

storage::ViewFiles Database::view_files() const {
    const std::optional<EnsembleOptions>& ensemble = x_options.ensemble;
    return ensemble && x_keeps_views
               ? storage::ViewFiles{.config_file = ensemble->config_file,
                                    .has_config_file = ensemble->has_config_file,
                                    .me = ensemble->me}
               : storage::ViewFiles{};
}

storage::RecoveryOptions Database::recovery_options() const {
    storage::RecoveryOptions how;
    how.snapshot_directory = x_directory.snapshots;
    how.log_directory = x_directory.logs;
    how.trust_empty_snapshot = x_options.trust_empty_snapshot;
    how.sections = {.digest = x_options.digest_in_snapshots,
                    .last_zxid = x_options.zxid_in_snapshots};
    how.compression = x_options.snapshot_compression;
    return how;
}

// The last transactions of the log are for learners. Logs of Java may repeat some.
void Database::remember(const tree::TxnEntry& entry) {
    const std::int64_t zxid = entry.header.zxid;
    if (!x_options.ensemble || zxid <= x_history.last()) {
        return;
    }
    if (!zab::follows(x_history.last(), zxid)) {
        x_history.reset(zxid);
        return;
    }
    x_history.append({.header = entry.header,
                      .record = Bytes(entry.record.begin(), entry.record.end()),
                      .digest = entry.digest});
    x_history.commit_next();
}

// A tree that was loaded has what another server knew.
void Database::show_ensemble() {
    x_nodes->set_config(x_views.committed->to_string(), x_views.committed->version());
}

// What a reconfiguration makes the view; nothing for other transactions, and where the members do not change.
std::optional<zab::QuorumView> Database::view_in(const tree::Txn& txn) {
    if (txn.header.type != tree::TxnType::reconfig || !x_options.ensemble ||
        !x_options.reconfig_enabled) {
        return std::nullopt;
    }
    Result<zab::QuorumView> view = zab::QuorumView::of_transaction(txn.header, txn.record);
    if (!view) {
        fail_with(view.error());
        return std::nullopt;
    }
    return std::move(*view);
}

void Database::propose_view(zab::QuorumView view) {
    change_views([&view](zab::QuorumViews& views) { views.propose(std::move(view)); });
}

void Database::activate_view(zab::QuorumView view) {
    change_views([&view](zab::QuorumViews& views) { views.activate(std::move(view)); });
}

void Database::change_views(const std::function<void(zab::QuorumViews&)>& change) {
    const zab::QuorumViews before = x_views;
    change(x_views);
    if (x_views.committed == before.committed && x_views.proposed == before.proposed) {
        return;
    }
    if (const zab::QuorumServer* own = x_views.line_of(x_options.ensemble->me)) {
        x_own_line = *own;
    }
    show_ensemble();
    // A server that is left out can start again. It follows as before, and its vote has no weight.
    zab::QuorumViews kept = x_views;
    if (!kept.committed->servers().contains(x_own_line.id)) {
        kept.committed =
            std::make_shared<const zab::QuorumView>(kept.committed->with_server(x_own_line));
    }
    x_log->store(kept, x_life.guard([this](const Status& status) {
        if (!status && !x_has_failed) {
            fail_with(status.error());
        }
    }));
    if (x_new_views) {
        x_new_views();
    }
}

void Database::open_writers() {
    storage::TxnLogOptions log_options;
    log_options.directory = x_directory.logs;
    log_options.epoch_directory = x_directory.snapshots;
    log_options.view_files = view_files();
    log_options.force_sync = x_options.force_sync;
    log_options.file_bytes_max = x_options.log_file_bytes_max;
    if (log_options.file_bytes_max == 0 && x_options.snapshots_by_growth) {
        log_options.file_bytes_max = kLogFileBytesByGrowth;
    }
    log_options.slow_sync = x_options.slow_sync;
    x_log = std::make_unique<storage::TxnLogWriter>(x_runtime, std::move(log_options));
    storage::SnapshotWriterOptions snapshot_options;
    snapshot_options.directory = x_directory.snapshots;
    snapshot_options.sections = recovery_options().sections;
    snapshot_options.compression = x_options.snapshot_compression;
    x_snapshots = std::make_unique<storage::SnapshotWriter>(x_runtime, *x_log, snapshot_options);
}

void Database::start() {
    x_schedule.txns() > 0 ? snapshot_now() : begin_log_file();
    if (x_options.purge_interval > Duration::zero()) {
        const storage::PurgeOptions purge_options{.snapshot_directory = x_directory.snapshots,
                                                  .log_directory = x_directory.logs,
                                                  .snapshots_kept = x_options.snapshots_kept};
        x_purger = std::make_unique<Purger>(x_runtime, x_files_lane, purge_options,
                                            x_options.purge_interval);
    }
}

void Database::log(tree::Txn txn) {
    drop_unreadable_ephemeral_list(x_options, txn);
    if (const std::optional<zab::QuorumView> view = view_in(txn)) {
        change_views([this, &view](zab::QuorumViews& views) {
            // The one before in the log is committed: a leader proposes one at a time.
            if (views.proposed != nullptr && views.proposed->version() == x_logged_view) {
                views.activate(*views.proposed);
            }
            views.propose(*view);
        });
        x_logged_view = view->version();
    }
    x_log->append(txn.entry());
    x_history.append(std::move(txn));
    if (x_events.logged) {
        x_events.logged();
    } else if (!x_flush_planned) {
        x_flush_planned = true;
        x_runtime.loop.at_turn_end(x_life.guard([this] { flush(); }));
    }
}

void Database::flush() {
    x_flush_planned = false;
    x_log->flush([this, zxid = x_history.last()](const Status& status) { durable(zxid, status); });
}

void Database::durable(std::int64_t zxid, const Status& status) {
    if (x_has_failed) {
        return;
    }
    if (!status) {
        fail_with(status.error());
        return;
    }
    if (x_events.synced) {
        x_events.synced(zxid);
    }
    // A quorum of other servers may have committed everything while this log was full.
    if (x_events.settled) {
        x_events.settled();
    }
}

void Database::fail_with(const Error& error) {
    x_has_failed = true;
    x_failed(error);
}

void Database::commit(std::int64_t zxid) {
    if (x_has_failed) {
        return;
    }
    for (const tree::Txn* txn = x_history.next(); txn != nullptr && txn->header.zxid <= zxid;
         txn = x_history.next()) {
        if (const Status applied = x_nodes->apply(txn->header, txn->record, x_outcome); !applied) {
            fail_with(applied.error());
            return;
        }
        if (std::optional<zab::QuorumView> view = view_in(*txn)) {
            activate_view(std::move(*view));
        }
        x_statistics.commits += 1;
        x_schedule.count(1);
        x_events.applied(*txn, x_outcome);
        x_history.commit_next();
        if (x_snapshot_at == x_nodes->last_zxid()) {
            take_snapshot();
        }
    }
    x_events.settled();
    maybe_snapshot();
}

void Database::drain(std::function<void()> then) {
    // The role that wanted other files may be over before they are there.
    if (x_reloads) {
        x_after_reload.push_back(std::move(then));
        return;
    }
    x_log->flush([this, zxid = x_history.last(), then = std::move(then)](const Status& status) {
        durable(zxid, status);
        if (!x_has_failed) {
            then();
        }
    });
}

void Database::store_epochs(const zab::Epochs& epochs, std::function<void()> then) {
    x_epochs = epochs;
    x_log->store(epochs, x_life.guard([this, then = std::move(then)](const Status& status) {
        if (x_has_failed) {
            return;
        }
        if (!status) {
            fail_with(status.error());
            return;
        }
        then();
    }));
}

// What the disk pool has made of the files.
struct Database::Loaded {
    std::unique_ptr<tree::NodeTree> tree;
    std::string config;  // the view of the server that the tree comes from; empty for an own tree
    Status status;
};

void Database::truncate(std::int64_t zxid, std::function<void()> then) {
    log_warning("storage", "truncating the log after zxid {:#x} to match the leader", zxid);
    const auto impossible = std::make_shared<bool>(false);
    reload(
        [&files = x_runtime.files, folders = folders(), how = recovery_options(), zxid, impossible,
         tree = std::make_shared<std::unique_ptr<tree::NodeTree>>(new_tree())](Loaded& loaded) {
            loaded.tree = std::move(*tree);
            const Result<std::int64_t> cut = storage::truncate_history(files, folders, zxid);
            *impossible = !cut && cut.error().code == Errc::not_found;
            if (*impossible) {
                log_warning("storage", "nothing is dropped: {}", cut.error().message);
            } else if (!cut) {
                loaded.status = fail(cut.error());
                return;
            }
            const Result<storage::Recovered> recovered = storage::recover(files, how, *loaded.tree);
            loaded.status = recovered ? Status() : fail(recovered.error());
        },
        [this, impossible, then = std::move(then)] {
            if (*impossible) {
                // The leader says the same until it has more than this server. Then it sends a snapshot.
                x_runtime.loop.run_after(x_options.tick, x_life.guard(then));
            } else {
                then();
            }
        });
}

std::unique_ptr<storage::SnapshotReceiver> Database::receive_snapshot(
    std::int64_t zxid, std::function<void()> written, storage::SnapshotReceiver::Done done) {
    return std::make_unique<storage::SnapshotReceiver>(
        x_runtime, x_receiver_lane,
        storage::SnapshotReceiverOptions{.directory = x_directory.snapshots,
                                         .zxid = zxid,
                                         .extended_types = x_options.extended_types},
        std::move(written), std::move(done));
}

void Database::install(storage::ReceivedSnapshot snapshot, std::function<void()> then) {
    log_info("storage",
             "the snapshot of zxid {:#x} that the leader has sent takes the place of all",
             snapshot.file.zxid);
    reload(
        [&files = x_runtime.files, folders = folders(), file = snapshot.file,
         tree = std::make_shared<std::unique_ptr<tree::NodeTree>>(std::move(snapshot.tree))](
            Loaded& loaded) {
            loaded.tree = std::move(*tree);
            loaded.config = to_text(loaded.tree->find("/zookeeper/config")->data());
            loaded.status = storage::replace_history(files, folders, file);
        },
        std::move(then));
}

void Database::restore(std::unique_ptr<tree::NodeTree> backup, std::int64_t zxid,
                       std::function<void()> then) {
    backup->raise_zxid(zxid);
    tree::keep_backup_id(*x_nodes, *backup);
    if (x_options.ensemble) {
        backup->set_config(x_views.committed->to_string(), x_views.committed->version());
    }
    log_warning("storage", "a backup takes the place of all, as the state of zxid {:#x}",
                backup->last_zxid());
    reload(
        [&files = x_runtime.files, folders = folders(), sections = recovery_options().sections,
         tree =
             std::make_shared<std::unique_ptr<tree::NodeTree>>(std::move(backup))](Loaded& loaded) {
            loaded.tree = std::move(*tree);
            loaded.status = storage::write_backup(files, folders.snapshots, sections, *loaded.tree);
        },
        std::move(then));
}

void Database::reload(std::function<void(Loaded&)> work, std::function<void()> then) {
    CHECK(!std::exchange(x_reloads, true), "one role at a time changes the files");
    auto run = [this, work = std::move(work), then = std::move(then)] {
        const auto loaded = std::make_shared<Loaded>();
        x_runtime.disk.submit(
            x_files_lane, [loaded, work] { work(*loaded); }, x_life.guard([this, loaded, then] {
                if (!loaded->status) {
                    fail_with(loaded->status.error());
                    return;
                }
                x_nodes = std::move(loaded->tree);
                if (x_options.ensemble) {
                    x_logged_view = version_shown(*x_nodes);
                    take_over_views(loaded->config);
                    show_ensemble();
                }
                x_history.reset(x_nodes->last_zxid());
                x_schedule.restart(*x_nodes, x_runtime.loop.random());
                x_reloads = false;
                x_snapshot_at.reset();
                serve_askers();  // the snapshot that they waited behind was given up
                then();
                for (auto& waiting : std::exchange(x_after_reload, {})) {
                    drain(std::move(waiting));
                }
            }));
    };
    x_log->release(x_life.guard([this, run = std::move(run)](const Status& status) {
        if (!status) {
            fail_with(status.error());
            return;
        }
        x_snapshots->stop(x_life.guard(run));
    }));
}

// A snapshot shows the view that was in force then. What this server knew as proposed counts until a leader names another one.
void Database::take_over_views(const std::string& config) {
    const Result<zab::QuorumView> view = zab::QuorumView::parse_foreign(config);
    if (x_options.reconfig_enabled && view) {
        activate_view(*view);
    }
}

void Database::begin_log_file() {
    x_log->roll();
    x_schedule.restart(*x_nodes, x_runtime.loop.random());
}

void Database::maybe_snapshot() {
    if (!x_schedule.is_due(*x_nodes, x_log->bytes_since_roll()) || x_snapshots->busy() ||
        x_snapshot_at) {
        return;
    }
    begin_log_file();
    x_snapshot_at = x_history.last();
    if (x_history.uncommitted() == 0) {
        take_snapshot();
    }
}

void Database::snapshot_now() {
    begin_log_file();
    take_snapshot();
}

void Database::take_snapshot() {
    x_snapshot_at.reset();
    const Instant began = x_runtime.loop.now();
    x_snapshots->start(*x_nodes, [this, began, askers = std::exchange(x_snapshot_askers, {})](
                                     const Result<std::int64_t>& written) {
        if (written) {
            x_statistics.snapshot_time.add(x_runtime.loop.now() - began);
            log_info("snapshot", "wrote the state at zxid {:#x}", *written);
        } else {
            x_statistics.snapshot_errors += 1;
            log_error("snapshot", "{}", written.error().to_string());
        }
        const Result<storage::SnapshotFile> file =
            written ? Result<storage::SnapshotFile>(snapshot_file(*written))
                    : fail(written.error());
        std::ranges::for_each(askers, [&file](const SnapshotWritten& then) { then(file); });
        serve_askers();
    });
}

void Database::serve_askers() {
    if (x_reloads || x_snapshots->busy()) {
        return;
    }
    if (!x_snapshot_askers.empty()) {
        snapshot_now();
    } else if (x_copy_asker && !x_snapshot_at) {  // one that is due needs the writer at its zxid
        auto written = [this, then = std::exchange(x_copy_asker, nullptr)](const auto& zxid) {
            then(zxid);
            serve_askers();
        };
        x_snapshots->start(*x_nodes, std::move(written), x_copy_path);
    }
}

storage::SnapshotFile Database::snapshot_file(std::int64_t zxid) const {
    const storage::SnapshotCompression compression = x_options.snapshot_compression;
    return {.zxid = zxid,
            .compression = compression,
            .path = runtime::join_path(x_directory.snapshots,
                                       storage::snapshot_file_name(zxid, compression))};
}

void Database::snapshot(SnapshotWritten then) {
    if (x_reloads) {
        then(fail(Errc::busy, "the server takes over another state"));
        return;
    }
    x_snapshot_askers.push_back(std::move(then));
    serve_askers();
}

void Database::copy_state(std::string path, CopyWritten then) {
    CHECK(!x_copy_asker, "one copy at a time");
    x_copy_path = std::move(path);
    x_copy_asker = std::move(then);
    serve_askers();
}

void Database::invariants() const {
    x_nodes->invariants();
    x_history.invariants();
    CHECK(x_history.last_committed() == x_nodes->last_zxid());
}

}  // namespace millrace::coordinator::server
