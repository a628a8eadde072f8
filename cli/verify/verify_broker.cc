#include <fmt/format.h>

#include <set>

#include "broker/journal/journal_directory.h"
#include "broker/log/directory/journal_replay.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "cli/verify/verify.h"
#include "cli/verify/verify_partition.h"

namespace millrace::cli {
namespace {

namespace log = broker::log;

constexpr std::uint64_t kMetaBytesMax = 64 << 10;

// Returns the partitions for which the directory's journal has records.
std::set<kafka::TopicPartition> check_journal(runtime::FileSystem& files,
                                              const std::string& directory, VerifyReport& report) {
    auto replay = log::replay_journal(files, directory, log::ReplayMode::dry_run);
    if (!replay) {
        report.add_unreadable(replay.error());
        return {};
    }
    for (const std::string& fault : replay->faults) {
        report.add(Severity::damage, fault,
                   "That happens when you start the broker or run 'millrace recover'. If no other "
                   "broker has these partitions in sync, copy the log directory first.");
    }
    if (replay->has_journal) {
        report.add(
            Severity::note,
            fmt::format("{}: the journal was not replayed, and holds {} bytes of {} partitions",
                        directory, replay->bytes, replay->restored.size()),
            "The broker replays it when it starts. Run 'millrace recover' before you move or "
            "change a file, start Apache Kafka or an older release, or want the ends of "
            "those partitions checked.");
    }
    return std::move(replay->restored);
}

// The checkpoints of a log directory. One that is missing or damaged is taken as empty.
class Checkpoints {
 public:
    Checkpoints(runtime::FileSystem& files, const std::string& directory, VerifyReport& report) {
        const auto read = [&](std::string_view name) {
            return read_checkpoint(files, runtime::join_path(directory, name), report);
        };
        x_was_shut_down = files.exists(runtime::join_path(directory, log::kCleanShutdownFile));
        x_recovery_points = read(log::kRecoveryPointFile);
        x_high_watermarks = read(log::kHighWatermarkFile);
        x_cleaned = read(log::kCleanerFile);
        x_log_starts = read(log::kLogStartFile);
        read(log::kSuspectFile);  // only its format is checked
        x_awaiting_replay = check_journal(files, directory, report);
    }

    // The checkpoints do not describe the future log of a move, nor a copy under another name.
    PartitionFacts facts_of(const std::string& path) const {
        PartitionFacts facts{.path = path, .was_shut_down = x_was_shut_down};
        if (const auto partition = log::parse_partition_folder(path.substr(path.rfind('/') + 1))) {
            const auto offset_in = [&partition](const log::OffsetCheckpoint& offsets) {
                const auto found = offsets.find(*partition);
                return found == offsets.end() ? 0 : found->second;
            };
            facts.recovery_point = offset_in(x_recovery_points);
            facts.high_watermark = offset_in(x_high_watermarks);
            facts.log_start = offset_in(x_log_starts);
            facts.cleaned_to = offset_in(x_cleaned);
            facts.was_compacted = x_cleaned.contains(*partition);
            facts.awaits_replay = x_awaiting_replay.contains(*partition);
        }
        return facts;
    }

    const log::OffsetCheckpoint& recovery_points() const { return x_recovery_points; }

 private:
    static log::OffsetCheckpoint read_checkpoint(runtime::FileSystem& files,
                                                 const std::string& path, VerifyReport& report) {
        const Result<Bytes> bytes = files.read_file(path, log::kCheckpointBytesMax);
        if (!bytes) {
            if (bytes.error().code != Errc::not_found) {
                report.add_unreadable(bytes.error());
            }
            return {};
        }
        Result<log::OffsetCheckpoint> offsets = log::decode_offset_checkpoint(as_text(*bytes));
        if (!offsets) {
            report.add(
                Severity::damage, fmt::format("{}: {}", path, offsets.error().message),
                path.ends_with(log::kLogStartFile)
                    ? "No record is lost, but records that DeleteRecords has removed may be served again. Delete this file, start the broker, and repeat the deletions."
                    : "No record is lost. Delete this file; the broker writes it again, and its "
                      "next start may take longer.");
        }
        return std::move(offsets).value_or(log::OffsetCheckpoint());
    }

    bool x_was_shut_down = false;
    log::OffsetCheckpoint x_recovery_points;
    log::OffsetCheckpoint x_high_watermarks;
    log::OffsetCheckpoint x_log_starts;
    log::OffsetCheckpoint x_cleaned;
    std::set<kafka::TopicPartition> x_awaiting_replay;
};

void check_meta_properties(runtime::FileSystem& files, const std::string& directory,
                           VerifyReport& report) {
    const std::string path = runtime::join_path(directory, log::kMetaPropertiesFile);
    const Result<Bytes> bytes = files.read_file(path, kMetaBytesMax);
    if (!bytes && bytes.error().code == Errc::not_found) {
        report.add(Severity::note, path + ": the file is missing",
                   "The broker writes it again, but cannot tell whether this directory belongs to "
                   "its broker.id and its cluster. Check both before you start it.");
        return;
    }
    if (!bytes && bytes.error().code != Errc::too_large) {
        report.add_unreadable(bytes.error());
        return;
    }
    const Result<log::MetaProperties> meta =
        bytes ? log::decode_meta_properties(as_text(*bytes)) : fail(bytes.error());
    if (!meta && meta.error().code == Errc::unsupported) {
        report.add(
            Severity::note, fmt::format("{}: {}", path, meta.error().message),
            "This directory belongs to a broker in KRaft mode. Millrace cannot start on it.");
    } else if (!meta || !meta->broker_id) {
        report.add(
            Severity::damage,
            fmt::format("{}: {}", path, meta ? "broker.id is missing" : meta.error().message),
            "Write it again with the lines version=0, broker.id and cluster.id. The id of "
            "the cluster is in the same file of any other broker.");
    }
}

}  // namespace

std::vector<LocalPart> verify_log_directory(runtime::FileSystem& files, const std::string& path,
                                            VerifyReport& report) {
    const auto entries = files.list(path);
    if (!entries) {
        report.add_unreadable(entries.error());
        return {};
    }
    std::set<std::string> partitions;
    std::vector<std::string> strays;
    for (const runtime::DirectoryEntry& entry : *entries) {
        const std::string child = runtime::join_path(path, entry.name);
        const bool is_log =
            log::parse_partition_folder(entry.name) || log::parse_future_folder(entry.name);
        if (is_log && entry.is_broken_link) {
            partitions.insert(child);  // its check reports the link
        }
        if (!entry.is_directory || log::is_deleted_folder(entry.name) ||
            entry.name == broker::journal::kFolderName) {
            continue;
        }
        if (is_log) {
            partitions.insert(child);
            expect_partition(files, child, report);
        } else {
            strays.push_back(child);
        }
    }
    report.start("the log directory " + path);
    check_meta_properties(files, path, report);
    const Checkpoints checkpoints(files, path, report);
    for (const std::string& stray : strays) {
        if (log::is_stray_folder(stray)) {
            report.add(
                Severity::note, stray + ": the broker has set these records aside",
                "It does not serve or delete them. Name this directory to check it, and delete "
                "it when you are sure that you do not need the records.");
            continue;
        }
        report.add(Severity::note, stray + ": this is not the directory of a partition",
                   "The broker does not serve it, and it was not checked. Move it out of log.dirs, "
                   "or delete it if you do not need its content.");
    }
    for (const auto& [partition, offset] : checkpoints.recovery_points()) {
        const std::string child = runtime::join_path(path, partition.to_string());
        if (offset > 0 && !partitions.contains(child)) {
            report.add(
                Severity::note,
                fmt::format("{}: the directory is missing, and {} has offset {} for it", child,
                            log::kRecoveryPointFile, offset),
                "This is normal if the partition was deleted or moved. Otherwise the broker "
                "copies it from its leader; if this was the only replica, restore it first.");
        }
    }
    std::vector<LocalPart> parts;
    for (const std::string& partition : partitions) {
        if (auto part = verify_partition(files, checkpoints.facts_of(partition), report)) {
            parts.push_back(*std::move(part));
        }
    }
    return parts;
}

std::vector<LocalPart> verify_single_partition(runtime::FileSystem& files, const std::string& path,
                                               VerifyReport& report) {
    expect_partition(files, path, report);
    report.start("the partition " + path);
    const std::string directory = runtime::parent_of(path);
    PartitionFacts facts = Checkpoints(files, directory, report).facts_of(path);
    // Outside of a log directory nothing shows that a crash explains an index that does not fit.
    facts.was_shut_down |= !files.exists(runtime::join_path(directory, log::kMetaPropertiesFile));
    const auto part = verify_partition(files, std::move(facts), report);
    return part ? std::vector{*part} : std::vector<LocalPart>();
}

}  // namespace millrace::cli
