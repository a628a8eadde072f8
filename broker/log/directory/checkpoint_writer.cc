#include "broker/log/directory/checkpoint_writer.h"

#include <algorithm>
#include <array>

#include "broker/log/format/checkpoints.h"
#include "broker/log/partition/local_part.h"
#include "lib/runtime/file_rights.h"

namespace millrace::broker::log {

namespace {

constexpr Duration kCheckpointRetryPause = 100ms;
constexpr Duration kPausePerLog = std::chrono::microseconds(100);
constexpr std::size_t kLogsWithoutPause = 200;
// Suspects are written before the high watermarks, which may be the evidence against them.
constexpr std::array kCheckpointFiles{kSuspectFile, kRecoveryPointFile, kLogStartFile,
                                      kHighWatermarkFile, kCleanerFile};
constexpr std::size_t kEpochFilesMin = 16;
constexpr std::size_t kEpochRoundsMax = 8;

// These logs ask for another checkpoint when they are done, which then starts the next ones.
// Each checkpoint visits all logs, so the number of rounds must not grow with them.
void save_due_epochs(const std::vector<PartitionLog*>& logs) {
    std::size_t left = std::max(kEpochFilesMin, logs.size() / kEpochRoundsMax + 1);
    for (auto at = logs.begin(); at != logs.end() && left > 0; ++at) {
        left -= (*at)->durability().save_epochs_if_due() ? 1 : 0;
    }
}

}  // namespace

CheckpointWriter::CheckpointWriter(runtime::Runtime& runtime, runtime::DiskLane lane,
                                   std::string directory, Owner owner)
    : x_runtime(runtime),
      x_directory(std::move(directory)),
      x_owner(std::move(owner)),
      x_lane(lane) {}

runtime::Task CheckpointWriter::while_working(runtime::Task work) {
    return x_life.guard([this, work = std::move(work)]() mutable {
        if (x_owner.is_working()) {
            work();
        }
    });
}

// A follower's high watermark and log start may be ahead of its files. If a checkpoint were, a start
// after a crash would take the log for one that has lost records.
std::optional<std::int64_t> CheckpointWriter::offset_in(std::string_view file,
                                                        const PartitionLog& log) const {
    if (file == kCleanerFile) {
        return log.cleaned_to();
    }
    if (file == kSuspectFile) {
        return log.is_suspect() ? std::optional<std::int64_t>(0) : std::nullopt;
    }
    const LogEnds ends = log.ends();
    const std::int64_t written = x_owner.acknowledges_unsynced ? ends.written : 0;
    const std::int64_t stored =
        std::min(std::max(ends.durable, written), log.durability().checkpoint_limit());
    if (file == kRecoveryPointFile) {
        return std::min({ends.synced, stored, log.durability().saved_epochs_end()});
    }
    if (file == kHighWatermarkFile) {
        return std::min(ends.high_watermark, stored);
    }
    // A start that is the first segment's base needs no entry, unless the log is tiered.
    const std::int64_t start = std::min(ends.start, stored);
    return start > ends.first_segment || is_marked_as_tiered(log) ? std::optional(start)
                                                                  : std::nullopt;
}

void CheckpointWriter::note_stored(std::string_view name, std::string text) {
    x_stored[name] = std::move(text);
}

bool CheckpointWriter::is_stored(std::string_view name) const {
    const auto stored = x_stored.find(name);
    return stored != x_stored.end() && stored->second == text_of(name);
}

std::string CheckpointWriter::text_of(std::string_view name) const {
    OffsetCheckpointText text;
    OffsetCheckpoint leaving;
    for (const auto& [partition, entries] : x_leaving) {
        if (const auto entry = entries.find(name); entry != entries.end()) {
            leaving.emplace(partition, entry->second);
        }
    }
    for (const PartitionLog* log : x_owner.logs()) {
        leaving.erase(log->partition());
        if (const auto offset = offset_in(name, *log)) {
            text.add(log->partition(), *offset);
        }
    }
    for (const auto& [partition, offset] : leaving) {
        text.add(partition, offset);
    }
    return text.finish();
}

Status CheckpointWriter::write_all(runtime::Volume* volume) {
    runtime::FileSystem& files = x_runtime.files;
    const auto path_of = [this](std::string_view name) {
        return runtime::join_path(x_directory, name);
    };
    // Most directories never have the file of suspects.
    if (std::string text = text_of(kSuspectFile); text != x_stored[kSuspectFile]) {
        TRY(files.replace_file(path_of(kSuspectFile), as_bytes(text)));
        x_stored[kSuspectFile] = std::move(text);
    }
    const auto others = std::span(kCheckpointFiles).subspan(1);
    std::map<std::string_view, std::string> texts;
    for (const std::string_view name : others) {
        const auto file = TRY(files.open(path_of(name) + ".tmp", runtime::OpenMode::truncate));
        TRY(runtime::copy_rights(path_of(name), *file));
        TRY(file->write_at(0, as_bytes(texts[name] = text_of(name))));
        if (volume == nullptr) {
            TRY(file->sync_data());
        }
    }
    if (volume != nullptr) {
        TRY(volume->sync());
    }
    for (const std::string_view name : others) {
        x_stored.erase(name);
        TRY(files.rename(path_of(name) + ".tmp", path_of(name)));
    }
    TRY(files.sync_directory(x_directory));
    x_stored.merge(texts);
    return {};
}

void CheckpointWriter::save(std::span<const std::string_view> names) {
    for (const std::string_view name : names) {
        if (name == kRecoveryPointFile) {
            save_due_epochs(x_owner.logs());
        }
        std::string text = text_of(name);
        if (x_stored[name] == text) {
            continue;
        }
        x_stored[name] = text;
        const auto status = std::make_shared<Status>();
        x_runtime.disk.submit(
            x_lane,
            [files = &x_runtime.files, path = runtime::join_path(x_directory, name),
             text = std::move(text),
             status] { *status = files->replace_file(path, as_bytes(text)); },
            x_life.guard([this, name, status] { written(name, *status); }));
    }
}

void CheckpointWriter::postpone_all() {
    x_postponed.insert(std::next(kCheckpointFiles.begin()), kCheckpointFiles.end());
}

void CheckpointWriter::save_postponed() {
    save(std::vector(x_postponed.begin(), x_postponed.end()));
}

void CheckpointWriter::written(std::string_view name, const Status& status) {
    if (status) {
        x_postponed.erase(name);
    } else if (status.error().code == Errc::busy || status.error().code == Errc::disk_full) {
        x_stored.erase(name);
        x_postponed.insert(name);
        x_runtime.loop.run_after(kCheckpointRetryPause,
                                 while_working([this, name] { save(std::array{name}); }));
    } else if (x_owner.is_working()) {
        x_owner.on_failure(status.error());
    }
}

void CheckpointWriter::log_leaving(const PartitionLog& log) {
    auto& entries = x_leaving.insert({log.partition(), {}})->second;
    for (const std::string_view name : kCheckpointFiles) {
        if (const auto offset = offset_in(name, log)) {
            entries[name] = *offset;
        }
    }
}

// After a crash during the pause, the next start removes the entries.
void CheckpointWriter::log_removed(const TopicPartition& partition, std::size_t log_count) {
    if (const auto [first, end] = x_leaving.equal_range(partition); first != end) {
        x_leaving.erase(first);
    }
    x_removed.insert(partition);
    if (log_count <= kLogsWithoutPause) {
        save_all_soon();
        return;
    }
    if (std::exchange(x_is_removal_due, true)) {
        return;
    }
    x_runtime.loop.run_after(kPausePerLog * static_cast<std::int64_t>(log_count),
                             while_working([this] {
                                 x_is_removal_due = false;
                                 save_all_soon();
                             }));
}

void CheckpointWriter::log_created(const TopicPartition& partition) {
    if (x_removed.contains(partition)) {
        save_all_soon();
    }
}

bool CheckpointWriter::may_describe_earlier_log(const TopicPartition& partition) const {
    const auto has_it = [&](const auto& removed) { return removed.contains(partition); };
    return has_it(x_leaving) || has_it(x_removed) || std::ranges::any_of(x_erasing, has_it) ||
           !x_postponed.empty() || x_held;
}

void CheckpointWriter::save_all_soon() {
    if (std::exchange(x_saves_all, true)) {
        return;
    }
    x_runtime.loop.at_turn_end(while_working([this] {
        x_saves_all = false;
        save(kCheckpointFiles);
        if (!x_removed.empty()) {
            x_erasing.push_back(std::exchange(x_removed, {}));
            when_idle(x_life.guard([this] { x_erasing.pop_front(); }));
        }
    }));
}

void CheckpointWriter::save_recovery_points(runtime::Task then) {
    x_held ? x_held->push_back(std::move(then)) : save_and_tell(std::move(then));
}

void CheckpointWriter::save_and_hold(runtime::Task then) {
    CHECK(!x_held);
    x_held.emplace();
    save_and_tell(std::move(then));
}

void CheckpointWriter::end_hold() {
    std::vector<runtime::Task> held = std::exchange(x_held, std::nullopt).value();
    for (runtime::Task& then : held) {
        save_and_tell(std::move(then));
    }
}

// Many logs are cut in one turn when a broker comes back: they share one file and one write.
void CheckpointWriter::save_and_tell(runtime::Task then) {
    x_waiting.push_back(std::move(then));
    if (x_waiting.size() > 1) {
        return;
    }
    x_runtime.loop.at_turn_end(while_working([this] {
        save(kCheckpointFiles);
        when_idle(while_working([this, waiting = std::exchange(x_waiting, {})]() mutable {
            release(std::move(waiting));
        }));
    }));
}

void CheckpointWriter::release(std::vector<runtime::Task> waiting) {
    if (x_postponed.empty()) {
        for (runtime::Task& next : waiting) {
            next();
        }
        return;
    }
    x_runtime.loop.run_after(kCheckpointRetryPause,
                             while_working([this, waiting = std::move(waiting)]() mutable {
                                 for (runtime::Task& next : waiting) {
                                     save_and_tell(std::move(next));
                                 }
                             }));
}

void CheckpointWriter::save_paced(std::string_view name, std::size_t log_count) {
    if (!x_pacing.insert(name).second) {
        return;
    }
    // The pause begins behind the writes in flight, so that a slow disk collects no queue of them.
    when_idle(while_working([this, name, log_count] {
        x_runtime.loop.run_after(kPausePerLog * static_cast<std::int64_t>(log_count),
                                 while_working([this, name] {
                                     x_pacing.erase(name);
                                     save(std::array{name});
                                 }));
    }));
}

void CheckpointWriter::save_compaction(std::size_t log_count) {
    if (log_count <= kLogsWithoutPause) {
        save(std::array{kCleanerFile});
    } else {
        save_paced(kCleanerFile, log_count);
    }
}

void CheckpointWriter::when_idle(runtime::Task then) {
    x_runtime.disk.submit(x_lane, [] {}, std::move(then));
}

}  // namespace millrace::broker::log
