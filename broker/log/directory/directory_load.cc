#include "broker/log/directory/directory_load.h"

#include <set>

#include "broker/events/event.h"
#include "broker/log/directory/journal_replay.h"
#include "broker/log/directory/leftovers.h"
#include "broker/log/files/file_queue.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/recovery.h"
#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/runtime/parallel_for.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kRecordsMissing{"records_missing", "log", LogLevel::warning,
                                       events::Weight::loss};

constexpr std::uint64_t kMetaBytesMax = 64 << 10;
// More than the largest segment, a part of which recovery may have to copy.
constexpr std::uint64_t kRecoveryBytesMax = std::uint64_t{4} << 30;
// Telling wakes another thread, which costs as much as opening a log that was closed in order.
constexpr std::size_t kProgressSteps = 200;
// A checkpoint file is written within this time after its content was collected.
constexpr std::int64_t kCheckpointDelayMaxMs = 60'000;

std::optional<std::int64_t> modified_millis_of(const std::vector<runtime::DirectoryEntry>& entries,
                                               std::string_view name) {
    const auto found = std::ranges::find(entries, name, &runtime::DirectoryEntry::name);
    return found == entries.end() ? std::nullopt : std::optional(found->modified_millis);
}

std::int64_t checkpointed(const OffsetCheckpoint& offsets, const TopicPartition& partition) {
    return std::max<std::int64_t>(value_or(offsets, partition, 0), 0);
}

Status replay_and_report(runtime::FileSystem& files, const std::string& directory) {
    const JournalReplay replay = TRY(replay_journal(files, directory, ReplayMode::apply));
    for (const std::string& fault : replay.faults) {
        log_error("log", "{}", fault);
    }
    if (replay.has_journal) {
        log_info("log", "replayed the journal of {}: {} bytes of {} partitions", directory,
                 replay.bytes, replay.restored.size());
    }
    return {};
}

// A start without such a log would drop its entries from the checkpoints.
Status refuse_broken_links(const std::string& directory,
                           const std::vector<runtime::DirectoryEntry>& entries) {
    for (const auto& entry : entries) {
        if (entry.is_broken_link &&
            (parse_partition_folder(entry.name) || parse_future_folder(entry.name))) {
            return runtime::fail_broken_link(runtime::join_path(directory, entry.name));
        }
    }
    return {};
}

// Recovery can be repeated, so a failure to save its result is only logged. The mark of a suspect
// log must be stored, because a running broker destroys the evidence for it.
Status save_after_recovery(CheckpointWriter& checkpoints, const std::string& directory) {
    Status written = checkpoints.write_all();
    if (written || !checkpoints.is_stored(kSuspectFile)) {
        return written;
    }
    log_warning("log", "{}: cannot write the checkpoints: {}", directory,
                written.error().to_string());
    return {};
}

// Until these entries are removed, a new log of the same name takes no appends.
Status forget_gone_logs(CheckpointWriter& checkpoints) {
    Status written = checkpoints.write_all();
    if (written || written.error().code != Errc::disk_full ||
        !checkpoints.is_stored(kSuspectFile)) {
        return written;
    }
    checkpoints.postpone_all();
    return {};
}

class DirectoryLoad {
 public:
    explicit DirectoryLoad(DirectoryLogs& logs) : x_logs(logs) {}

    Result<LoadedDirectory> load();

 private:
    using Kind = DirectoryLogs::Kind;
    struct Folder {
        TopicPartition partition;
        std::string path;
        bool is_future = false;
        LoadHints hints = {};
        std::unique_ptr<PartitionLog> log = nullptr;
    };

    Status load_logs();
    Status read_meta();
    Status take_clean_marker(const std::vector<runtime::DirectoryEntry>& entries);
    std::vector<Folder> find_folders(const std::vector<runtime::DirectoryEntry>& entries);
    Status find_recovery_point(Folder& folder, const std::optional<OffsetCheckpoint>& points,
                               std::int64_t checkpoint_millis);
    Status find_strays();
    Status open_logs(std::vector<Folder>& folders);
    Status find_suspects(const OffsetCheckpoint& watermarks);

    DirectoryLogs& x_logs;
    DirectoryHome& x_home = x_logs.home();
    const LogDirectoryOptions& x_options = x_home.options();
    runtime::FileSystem& x_files = x_home.runtime().files;
    LoadedDirectory x_loaded;
    bool x_has_unsynced_mark = false;  // of the last run
};

Status DirectoryLoad::read_meta() {
    const auto bytes = x_files.read_file(x_home.path_of(kMetaPropertiesFile), kMetaBytesMax);
    if (!bytes) {
        return bytes.error().code == Errc::not_found ? Status{} : Status(fail(bytes.error()));
    }
    x_loaded.meta = TRY(decode_meta_properties(as_text(*bytes)));
    return {};
}

// The marker counts once: a crash from now on must not look like an orderly end.
Status DirectoryLoad::take_clean_marker(const std::vector<runtime::DirectoryEntry>& entries) {
    x_loaded.was_clean = modified_millis_of(entries, kCleanShutdownFile).has_value();
    if (x_loaded.was_clean) {
        TRY(x_files.remove(x_home.path_of(kCleanShutdownFile)));
    }
    // Without the marker too: the process before may have died between making a partition's folder and syncing its entry.
    return x_files.sync_directory(x_options.path);
}

std::vector<DirectoryLoad::Folder> DirectoryLoad::find_folders(
    const std::vector<runtime::DirectoryEntry>& entries) {
    const auto closed_millis = modified_millis_of(entries, kCleanShutdownFile);
    std::vector<Folder> folders;
    std::set<TopicPartition> seen;
    for (const auto& entry : entries) {
        if (!entry.is_directory) {
            continue;
        }
        const auto future = parse_future_folder(entry.name);
        const auto partition = future ? future : parse_partition_folder(entry.name);
        // The checkpoints have one entry for a partition. Its current log is listed before any future log.
        if (partition && seen.insert(*partition).second) {
            folders.push_back({*partition, x_home.path_of(entry.name), future.has_value()});
            // An equal time proves nothing: file times advance in ticks, of up to seconds.
            folders.back().hints.is_untouched =
                closed_millis && entry.modified_millis < *closed_millis;
        } else if (future || is_deleted_folder(entry.name)) {
            x_loaded.folders_to_remove.push_back(x_home.path_of(entry.name));
        } else if (!is_stray_folder(entry.name)) {
            log_warning("log", "{} is not a partition directory, and is ignored",
                        x_home.path_of(entry.name));
        }
    }
    return folders;
}

// A log without an entry in the checkpoint was either created shortly before a crash, and may be
// torn anywhere, or was brought here by a person. The checkpoint would name a log that was created
// here before it was written.
Status DirectoryLoad::find_recovery_point(Folder& folder,
                                          const std::optional<OffsetCheckpoint>& points,
                                          std::int64_t checkpoint_millis) {
    if (!points) {
        folder.hints.recovery_point = kUnknownRecoveryPoint;
    } else if (const auto found = points->find(folder.partition); found != points->end()) {
        folder.hints.recovery_point = std::max<std::int64_t>(found->second, 0);
    } else if (x_loaded.was_clean) {
        folder.hints.recovery_point = kUnknownRecoveryPoint;
        folder.hints.clean = false;  // the marker of this directory says nothing about it
        folder.hints.is_untouched = false;
    } else {
        const auto files = TRY(x_files.list(folder.path));
        const auto created = modified_millis_of(files, kPartitionMetadataFile);
        const bool was_moved = created && *created + kCheckpointDelayMaxMs < checkpoint_millis;
        folder.hints.recovery_point =
            was_moved ? kUnknownRecoveryPoint : find_closed_segment(files).value_or(0);
    }
    return {};
}

// Recovery may have added to them, so they are listed after it.
Status DirectoryLoad::find_strays() {
    for (const auto& entry : TRY(x_files.list(x_options.path))) {
        if (entry.is_directory && is_stray_folder(entry.name)) {
            x_home.space().add_stray(x_home.path_of(entry.name));
            log_warning("log",
                        "{} holds records that were set aside; remove it if they are not needed",
                        x_home.path_of(entry.name));
        }
    }
    return {};
}

Status DirectoryLoad::open_logs(std::vector<Folder>& folders) {
    const bool by_volume = !x_loaded.was_clean && x_home.syncs().prefers_volume(folders.size());
    std::map<std::string, LogConfig> configs;
    for (Folder& folder : folders) {
        folder.hints.sync_by = by_volume ? SyncBy::caller : SyncBy::log;
        folder.hints.jitter_seed = x_home.runtime().loop.random().next();
        if (!configs.contains(folder.partition.topic)) {
            configs[folder.partition.topic] = x_options.config_of(folder.partition.topic);
        }
    }
    const auto open_one = [&](std::size_t index, std::size_t /*thread*/) -> Status {
        Folder& folder = folders[index];
        LogContext context = x_home.log_context();
        context.save_suspect = [&home = x_home](const TopicPartition& partition) {
            Status saved;
            runtime::run_exclusively([&] {
                saved = add_suspects(home.runtime().files, home.options().path, {partition});
            });
            return saved;
        };
        folder.log = TRY(PartitionLog::open(std::move(context), folder.partition, folder.path,
                                            configs.at(folder.partition.topic), folder.hints));
        return {};
    };
    const auto tell_progress = [&](std::size_t done) {
        const std::size_t step = std::max<std::size_t>(folders.size() / kProgressSteps, 1);
        if (x_options.on_progress && (done % step == 0 || done == folders.size())) {
            x_options.on_progress(done, folders.size());
        }
    };
    tell_progress(0);
    TRY(runtime::parallel_for(folders.size(), x_home.thread_count(), open_one, tell_progress));
    for (Folder& folder : folders) {
        if (folder.hints.clean && folder.log->log_end_offset() < folder.hints.recovery_point) {
            log_warning("log", "{} ends at offset {}, but it ended at {} when it was closed",
                        folder.path, folder.log->log_end_offset(), folder.hints.recovery_point);
            folder.log->set_suspect(true);
        }
        x_logs.add(folder.is_future ? Kind::future : Kind::current, std::move(folder.log));
    }
    return by_volume ? x_home.volume()->sync() : Status{};
}

Status DirectoryLoad::find_suspects(const OffsetCheckpoint& watermarks) {
    const auto [earlier, is_intact] = TRY(read_suspects(x_files, x_options.path));
    x_home.checkpoints().note_stored(kSuspectFile,
                                     is_intact ? encode_offset_checkpoint(earlier) : "");
    // Earlier releases left no mark, so the present setting counts too.
    const bool was_unsynced = !x_loaded.was_clean &&
                              (x_has_unsynced_mark || x_options.acknowledges_unsynced) &&
                              !x_logs.of(Kind::current).empty();
    if (was_unsynced) {
        log_warning(
            "log",
            "{} was not shut down cleanly, and millrace.flush.before.ack is or was false: its "
            "logs may lack acknowledged records, and are compared with their replicas",
            x_options.path);
    }
    for (PartitionLog* log : x_logs.all()) {
        const auto committed = watermarks.find(log->partition());
        const bool is_shorter =
            committed != watermarks.end() && committed->second > log->log_end_offset();
        if (is_shorter) {
            x_options.events.emit_at_once(
                {kRecordsMissing, events::of_partition(log->partition()),
                 fmt::format("{} ends at offset {}, below its high watermark {}: "
                             "records are missing",
                             log->directory(), log->log_end_offset(), committed->second)});
        }
        if (was_unsynced || is_shorter || earlier.contains(log->partition())) {
            log->set_suspect(true);
        }
    }
    // A partial copy becomes the log if the current one is lost. The end of a move clears the mark.
    for (const auto& [partition, future] : x_logs.of(Kind::future)) {
        future->set_suspect(true);
    }
    return {};
}

Result<LoadedDirectory> DirectoryLoad::load() {
    TRY(read_meta());
    if (!x_home.space().ledger()->check(SpaceUse::recovery, kRecoveryBytesMax)) {
        TRY(remove_leftovers(x_files, x_options.path));
    }
    x_has_unsynced_mark = TRY(x_files.is_present(x_home.path_of(kUnsyncedMarkFile)));
    TRY(replay_and_report(x_files, x_options.path));
    x_home.space().recount();
    TRY(load_logs());
    // The mark of the last run has made its logs suspect, and that is stored now.
    if (x_has_unsynced_mark != x_options.acknowledges_unsynced) {
        TRY(set_unsynced_mark(x_home, x_options.acknowledges_unsynced));
    }
    return std::move(x_loaded);
}

Status DirectoryLoad::load_logs() {
    const auto entries = TRY(x_files.list(x_options.path));
    TRY(refuse_broken_links(x_options.path, entries));
    const auto read = [this](std::string_view name) {
        return read_offset_checkpoint(x_files, x_home.path_of(name));
    };
    const auto recovery_points = TRY(read(kRecoveryPointFile));
    const auto starts = TRY(read(kLogStartFile)).value_or(OffsetCheckpoint{});
    const auto watermarks = TRY(read(kHighWatermarkFile)).value_or(OffsetCheckpoint{});
    const auto cleaned = TRY(read(kCleanerFile)).value_or(OffsetCheckpoint{});
    TRY(take_clean_marker(entries));
    std::vector<Folder> folders = find_folders(entries);
    const std::int64_t checkpoint_millis =
        modified_millis_of(entries, kRecoveryPointFile).value_or(0);
    for (Folder& folder : folders) {
        const TopicPartition& partition = folder.partition;
        folder.hints.clean = x_loaded.was_clean;
        folder.hints.must_have_segment = true;
        TRY(find_recovery_point(folder, recovery_points, checkpoint_millis));
        folder.hints.log_start_offset = checkpointed(starts, partition);
        folder.hints.high_watermark = checkpointed(watermarks, partition);
        if (cleaned.contains(partition) && !folder.is_future) {
            folder.hints.cleaned_to = checkpointed(cleaned, partition);
        }
    }
    TRY(open_logs(folders));
    TRY(find_strays());
    TRY(find_suspects(watermarks));
    // A crash may have come between the end of a log, or a cut, and that of its entries.
    const auto is_gone = [this](const auto& entry) {
        return !x_logs.of(Kind::current).contains(entry.first) &&
               !x_logs.of(Kind::future).contains(entry.first);
    };
    const auto is_past = [&](const auto& entry) {
        const PartitionLog* log = x_logs.find(Kind::current, entry.first);
        return log == nullptr ? !is_gone(entry) : log->cleaned_to() != entry.second;
    };
    const bool has_gone = (recovery_points && std::ranges::any_of(*recovery_points, is_gone)) ||
                          std::ranges::any_of(starts, is_gone) ||
                          std::ranges::any_of(watermarks, is_gone) ||
                          std::ranges::any_of(cleaned, is_gone);
    // Recovery does not verify what lies below the checkpoint, so nothing may be appended there.
    const auto is_shortened = [&](const PartitionLog* log) {
        return log->log_end_offset() < checkpointed(*recovery_points, log->partition());
    };
    if (std::ranges::any_of(cleaned, is_past) ||
        (recovery_points && std::ranges::any_of(x_logs.all(), is_shortened))) {
        return x_home.checkpoints().write_all();
    }
    if (has_gone) {
        return forget_gone_logs(x_home.checkpoints());
    }
    // From now on the absence of this file means that it was lost, and not that all logs are new.
    if (!recovery_points && folders.empty()) {
        return x_files.replace_file(x_home.path_of(kRecoveryPointFile),
                                    as_bytes(encode_offset_checkpoint({})));
    }
    // What was recovered need not be recovered again after the next crash, and the traces of a Java
    // broker can be read only once.
    const bool has_recovered = std::ranges::any_of(folders, [](const Folder& folder) {
        return !folder.hints.clean || folder.hints.recovery_point == kUnknownRecoveryPoint;
    });
    if (has_recovered || std::ranges::any_of(x_logs.all(), &PartitionLog::is_suspect)) {
        return save_after_recovery(x_home.checkpoints(), x_options.path);
    }
    return {};
}

}  // namespace

Result<LoadedDirectory> load_directory(DirectoryLogs& logs) {
    return DirectoryLoad(logs).load();
}

Status set_unsynced_mark(const DirectoryHome& home, bool is_wanted) {
    runtime::FileSystem& files = home.runtime().files;
    const std::string path = home.path_of(kUnsyncedMarkFile);
    if (is_wanted) {
        TRY(files.open(path, runtime::OpenMode::create));
    } else {
        TRY(ignore_missing(files.remove(path)));
    }
    return files.sync_directory(home.options().path);
}

}  // namespace millrace::broker::log
