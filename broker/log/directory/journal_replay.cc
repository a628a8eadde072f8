#include "broker/log/directory/journal_replay.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "broker/journal/journal_reader.h"
#include "broker/log/directory/foreign_batches.h"
#include "broker/log/directory/leftovers.h"
#include "broker/log/directory/spare_file.h"
#include "broker/log/format/batch_header.h"
#include "broker/log/format/careful_read.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "lib/base/random.h"
#include "lib/runtime/file_rights.h"
#include "lib/runtime/volume.h"

namespace millrace::broker::log {

namespace {

// Entries are gathered into larger writes, because writing a part of a page first reads that page.
constexpr std::size_t kGatheredBytesMax = 8 << 20;
constexpr std::uint64_t kTopicIdFileBytesMax = 64 << 10;

// Bytes that belong at a position of a segment.
struct SegmentBytes {
    std::int64_t segment_base = 0;
    std::uint64_t position = 0;
    Bytes bytes;

    std::uint64_t end() const { return position + bytes.size(); }
};

// Restores the records of one partition.
class LogRestorer {
 public:
    struct Shared {
        runtime::FileSystem& files;
        const std::string& directory;
        ReplayMode mode;
        std::uint64_t journal_id;
        // False if the segments may have changed in a way that the journal does not tell.
        bool may_overwrite;
        JournalReplay& result;
        std::set<std::string> unsynced_files = {};
        std::vector<std::string> stray_files = {};
    };

    LogRestorer(Shared& shared, const TopicPartition& partition)
        : x_shared(shared),
          x_partition(partition),
          x_folder(runtime::join_path(shared.directory, partition.to_string())) {}

    Status add(const journal::Entry& entry) {
        if (!x_is_examined) {
            TRY(examine_folder());
        }
        const bool is_other_topic =
            x_topic_id && !entry.topic_id.is_zero() && entry.topic_id != *x_topic_id;
        if (is_other_topic || entry.segment_base != x_gathered.segment_base ||
            entry.position != x_gathered.end()) {
            TRY(write_gathered());
            x_gathered = {entry.segment_base, entry.position, {}};
        }
        if (is_other_topic) {
            note_misfit("its directory has another topic id");
        }
        x_gathered.bytes.insert(x_gathered.bytes.end(), entry.bytes.begin(), entry.bytes.end());
        return {};
    }

    Status write_gathered() {
        const SegmentBytes piece = std::exchange(x_gathered, {});
        if (piece.bytes.empty()) {
            return {};
        }
        if (!has_misfit()) {
            TRY(write_to_segment(piece));
        }
        return has_misfit() ? set_aside(piece.bytes) : Status{};
    }

    // From the first records that do not fit on, all records of the log are set aside.
    bool has_misfit() const { return !x_stray_folder.empty(); }

 private:
    Status examine_folder() {
        x_is_examined = true;
        const auto entries = x_shared.files.list(x_folder);
        if (!entries && entries.error().code == Errc::not_found) {
            note_misfit("its directory is missing");
            return {};
        }
        for (const runtime::DirectoryEntry& entry : TRY(entries)) {
            const auto name = parse_segment_file_name(entry.name);
            if (name && name->suffix == kLogSuffix && name->state.empty()) {
                x_sizes[name->base_offset] = entry.size;
            } else if (entry.name == kPartitionMetadataFile && entry.size <= kTopicIdFileBytesMax) {
                const Bytes text = TRY(
                    read_replaceable_file(x_shared.files, runtime::join_path(x_folder, entry.name),
                                          kTopicIdFileBytesMax));
                if (const auto id = decode_partition_metadata(as_text(text));
                    id && !id->is_zero()) {
                    x_topic_id = *id;
                }
            }
        }
        return {};
    }

    Status write_to_segment(const SegmentBytes& piece) {
        const std::string name = segment_file_name(piece.segment_base, kLogSuffix);
        const std::string path = runtime::join_path(x_folder, name);
        const bool is_dry = x_shared.mode == ReplayMode::dry_run;
        auto opened = x_shared.files.open(
            path, is_dry ? runtime::OpenMode::read : runtime::OpenMode::read_write);
        if (!opened && opened.error().code == Errc::not_found) {
            // Retention deletes a segment without an entry, but never the last one.
            if (x_sizes.upper_bound(piece.segment_base) == x_sizes.end()) {
                note_misfit(name + " is missing");
            }
            return {};
        }
        const std::shared_ptr<runtime::File> file = TRY(std::move(opened));
        std::uint64_t& size = x_sizes[piece.segment_base];
        if (piece.position > size) {
            note_misfit(fmt::format("{} ends before position {}", name, piece.position));
            return {};
        }
        auto has_others = has_other_records(file, piece);
        if (!has_others) {  // the failure may be transient
            x_foreign = ForeignBatches();
            has_others = has_other_records(file, piece);
        }
        if (!has_others && is_failed_read(has_others.error())) {
            note_misfit(fmt::format("{} is unreadable ({})", name, has_others.error().message));
            return {};
        }
        if (TRY(has_others)) {
            note_misfit(
                fmt::format("{} has other records after position {}", name, piece.position));
            return {};
        }
        if (reaches_next_segment(piece)) {
            note_misfit(fmt::format("the segment after {} has their offsets", name));
            return {};
        }
        size = std::max(size, piece.end());
        x_shared.result.restored.insert(x_partition);
        x_shared.result.bytes += piece.bytes.size();
        x_shared.unsynced_files.insert(path);
        // Equal bytes are written too: after a failed sync they may be in the page cache only.
        return is_dry ? Status{} : file->write_at(piece.position, piece.bytes);
    }

    // The partition was replaced, or the records were cut off before the log rolled and the journal
    // has lost the entry of the cut.
    bool reaches_next_segment(const SegmentBytes& piece) const {
        const auto next = x_sizes.upper_bound(piece.segment_base);
        BytesView rest = next == x_sizes.end() ? BytesView() : piece.bytes;
        while (const auto header = parse_batch_header(rest)) {
            if (header->last_offset() >= next->first) {
                return true;
            }
            rest = rest.subspan(std::min<std::size_t>(header->size, rest.size()));
        }
        return false;
    }

    Result<bool> has_other_records(const std::shared_ptr<runtime::File>& file,
                                   const SegmentBytes& piece) {
        Bytes stored(piece.bytes.size());
        stored.resize(TRY(file->read_at(piece.position, stored)));
        const BytesView covering = BytesView(piece.bytes).first(stored.size());
        if (std::ranges::equal(stored, covering)) {
            return false;
        }
        const auto is_equal_or_zero = [](std::byte found, std::byte wanted) {
            return found == wanted || found == std::byte{};
        };
        if (!x_shared.may_overwrite && !std::ranges::equal(stored, covering, is_equal_or_zero)) {
            return true;
        }
        if (x_foreign.segment_base() != piece.segment_base) {
            x_foreign = ForeignBatches(piece.segment_base);
        }
        return x_foreign.would_change(file, piece.position, piece.bytes);
    }

    // The name depends on the journal alone, so that a repeated replay makes no second folder.
    void note_misfit(std::string_view reason) {
        if (has_misfit()) {
            return;
        }
        Random random(x_shared.journal_id ^ std::hash<std::string>{}(x_partition.topic));
        x_stray_folder = runtime::join_path(
            x_shared.directory, stray_folder_name(x_partition, kafka::Uuid::make(random)));
        x_shared.result.faults.push_back(
            fmt::format("{}: the journal has records that do not fit, because {}. They are set "
                        "aside in {}, and the log is compared with its replicas",
                        x_folder, reason, x_stray_folder));
    }

    Status set_aside(BytesView bytes) {
        if (x_shared.mode == ReplayMode::dry_run) {
            return {};
        }
        if (x_stray_file.empty()) {
            const auto first = parse_batch_header(bytes);
            const std::int64_t base = first ? std::max<std::int64_t>(first->base_offset, 0) : 0;
            x_stray_file = runtime::join_path(x_stray_folder, segment_file_name(base, kLogSuffix));
            x_shared.stray_files.push_back(x_stray_file);
            TRY(x_shared.files.make_durable_directories(x_stray_folder));
            const auto created = TRY(open_for_broker(x_shared.files, x_shared.directory,
                                                     x_stray_file, runtime::OpenMode::create));
            TRY(runtime::copy_directory_rights(x_shared.directory, x_stray_folder, *created));
            x_shared.unsynced_files.insert(x_stray_file);
        }
        const auto file = TRY(x_shared.files.open(x_stray_file, runtime::OpenMode::read_write));
        return file->write_at(std::exchange(x_stray_bytes, x_stray_bytes + bytes.size()), bytes);
    }

    Shared& x_shared;
    TopicPartition x_partition;
    std::string x_folder;
    bool x_is_examined = false;
    std::optional<kafka::Uuid> x_topic_id;
    std::map<std::int64_t, std::uint64_t> x_sizes;  // of all segments, also after a dry run
    SegmentBytes x_gathered;
    ForeignBatches x_foreign;
    std::string x_stray_folder;
    std::string x_stray_file;
    std::uint64_t x_stray_bytes = 0;
};

// Returns the logs whose records did not fit.
Result<std::vector<TopicPartition>> restore_logs(journal::JournalReader& reader,
                                                 LogRestorer::Shared& shared) {
    std::map<TopicPartition, std::uint64_t> forgets_ahead;
    TRY(reader.for_each([&](const journal::Entry& entry) {
        if (entry.kind == journal::EntryKind::forget) {
            ++forgets_ahead[{std::string(entry.topic), kafka::PartitionId(entry.partition)}];
        }
        return Status{};
    }));
    std::map<TopicPartition, LogRestorer> logs;
    std::size_t gathered = 0;
    const auto write_all = [&]() -> Status {
        for (auto& [partition, log] : logs) {
            TRY(log.write_gathered());
        }
        gathered = 0;
        return {};
    };
    TRY(reader.for_each([&](const journal::Entry& entry) -> Status {
        const TopicPartition partition{std::string(entry.topic),
                                       kafka::PartitionId(entry.partition)};
        if (std::uint64_t& ahead = forgets_ahead[partition]; ahead > 0) {
            ahead -= entry.kind == journal::EntryKind::forget ? 1 : 0;
            return {};
        }
        TRY(logs.try_emplace(partition, shared, partition).first->second.add(entry));
        gathered += entry.bytes.size();
        return gathered < kGatheredBytesMax ? Status{} : write_all();
    }));
    TRY(write_all());
    std::vector<TopicPartition> misfits;
    for (const auto& [partition, log] : logs) {
        if (log.has_misfit()) {
            misfits.push_back(partition);
        }
    }
    return misfits;
}

Status sync_restored(const LogRestorer::Shared& shared, runtime::Volume* volume) {
    const auto threshold = volume != nullptr ? volume->sync_threshold() : std::nullopt;
    if (threshold && shared.unsynced_files.size() >= *threshold) {
        return volume->sync();
    }
    for (const std::string& path : shared.unsynced_files) {
        const auto file = TRY(shared.files.open(path, runtime::OpenMode::read_write));
        TRY(file->sync_data());
    }
    for (const std::string& path : shared.stray_files) {
        TRY(shared.files.sync_directory(runtime::parent_of(path)));
    }
    return {};
}

// Returns the logs whose records did not fit. After a failure the journal still has those records,
// so their unfinished copies are removed.
Result<std::vector<TopicPartition>> restore_durably(journal::JournalReader& reader,
                                                    LogRestorer::Shared& shared,
                                                    runtime::Volume* volume) {
    auto misfits = restore_logs(reader, shared);
    if (const Status synced = misfits ? sync_restored(shared, volume) : Status{}; !synced) {
        misfits = fail(synced.error());
    }
    if (!misfits) {
        for (const std::string& path : shared.stray_files) {
            (void)shared.files.remove(path);
            (void)shared.files.remove(runtime::parent_of(path));  // only if it is empty
        }
    }
    return misfits;
}

Result<std::vector<TopicPartition>> list_partitions(runtime::FileSystem& files,
                                                    const std::string& directory) {
    std::vector<TopicPartition> partitions;
    for (const runtime::DirectoryEntry& entry : TRY(files.list(directory))) {
        if (auto partition = parse_partition_folder(entry.name);
            partition && (entry.is_directory || entry.is_broken_link)) {
            partitions.push_back(std::move(*partition));
        }
    }
    return partitions;
}

// The files become plain files of the log directory, which Kafka and every release ignore. With
// `unused` in place, moving the first one retires the journal, so that no later start replays a part.
Status keep_files(runtime::FileSystem& files, const std::string& directory,
                  const std::vector<std::string>& paths) {
    if (paths.empty()) {
        return {};
    }
    const std::string folder = runtime::parent_of(paths.front());
    TRY(open_for_broker(files, directory, journal::unused_path(directory),
                        runtime::OpenMode::create));
    TRY(files.sync_directory(folder));
    std::size_t number = 0;
    for (const std::string& path : paths) {
        std::string kept;
        for (bool is_taken = true; is_taken;) {
            kept =
                runtime::join_path(directory, fmt::format("millrace.damaged.journal.{}", ++number));
            is_taken = TRY(files.is_present(kept));
        }
        TRY(files.rename(path, kept));
        TRY(files.sync_directory(directory));
        TRY(files.sync_directory(folder));
    }
    return {};
}

Result<JournalReplay> replay_and_remove(runtime::FileSystem& files, const std::string& directory,
                                        ReplayMode mode) {
    const journal::JournalTraces traces = TRY(journal::find_journal(files, directory));
    JournalReplay result;
    result.has_journal = traces.any();
    const bool is_dry = mode == ReplayMode::dry_run;
    const bool has_remains = traces.has_mark || traces.has_later_files;
    if (!traces.has_journal && (traces.has_unused || !has_remains)) {
        // There is none, or the crash came before it was in use or after it was retired.
        TRY(is_dry ? Status{} : journal::remove_journal(files, directory));
        return result;
    }
    auto reader = TRY(journal::JournalReader::open(files, directory, traces));
    const bool is_complete = reader.losses().empty();
    if (!is_complete) {
        result.faults.push_back(fmt::format(
            "the journal of {} is incomplete: {}. Acknowledged records may be missing, so all its "
            "logs are compared with their replicas. Check the disk{}",
            directory, fmt::join(reader.losses(), "; "),
            reader.paths().empty()
                ? ""
                : ". What is left of the journal is kept as millrace.damaged.journal.N; "
                  "remove those files when they are not needed"));
    }
    std::unique_ptr<runtime::Volume> volume;
    if (auto* volumes = dynamic_cast<runtime::Volumes*>(&files); volumes != nullptr && !is_dry) {
        volume = TRY(volumes->open_volume(directory));
    }
    // Only an older release that was started despite the journal can have left this marker.
    if (const std::string marker = runtime::join_path(directory, kCleanShutdownFile);
        !is_dry && TRY(files.is_present(marker))) {
        TRY(files.remove(marker));
        TRY(files.sync_directory(directory));
    }
    LogRestorer::Shared shared{.files = files,
                               .directory = directory,
                               .mode = mode,
                               .journal_id = reader.id(),
                               .may_overwrite = is_complete && traces.marked_id != 0,
                               .result = result};
    if (is_dry) {
        TRY(restore_logs(reader, shared));
        return result;
    }
    const std::vector<TopicPartition> misfits = TRY(restore_durably(reader, shared, volume.get()));
    const auto suspects = is_complete ? misfits : TRY(list_partitions(files, directory));
    TRY(add_suspects(files, directory, suspects));
    // FUSE and NFS keep an open file under a hidden name, and its directory cannot be removed then.
    const std::vector<std::string> paths = journal::JournalReader(std::move(reader)).paths();
    if (!is_complete) {
        TRY(keep_files(files, directory, paths));
    }
    TRY(journal::remove_journal(files, directory));
    return result;
}

}  // namespace

Result<JournalReplay> replay_journal(runtime::FileSystem& files, const std::string& directory,
                                     ReplayMode mode) {
    auto replay = replay_and_remove(files, directory, mode);
    if (!replay && replay.error().code == Errc::disk_full && mode == ReplayMode::apply) {
        TRY(remove_leftovers(files, directory));
        if (spare_file_bytes(files, directory) > 0) {
            resize_spare_file(files, directory, 0);
        }
        for (const TopicPartition& partition : TRY(list_partitions(files, directory))) {
            (void)empty_last_indexes(files, runtime::join_path(directory, partition.to_string()));
        }
        replay = replay_and_remove(files, directory, mode);
    }
    if (!replay && replay.error().code == Errc::disk_full) {
        replay.error().message +=
            ". The replay of the journal needs free space. Enlarge the volume, or move away the "
            "whole directory of a partition that another broker leads and whose ISR lacks this "
            "broker. Then try again. Never delete single segments or the journal";
    }
    return replay;
}

}  // namespace millrace::broker::log
