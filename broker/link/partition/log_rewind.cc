#include "broker/link/partition/log_rewind.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/file_names.h"
#include "broker/log/partition/remote_part.h"

namespace millrace::broker::mirror {
namespace {

constexpr std::uint32_t kSavedReadBytes = 1 << 20;
constexpr std::uint64_t kSavedFileBytes = 64 << 20;
constexpr Duration kRewindRetry = 1s;

// A replica that has dropped such an offset cannot be cut there: it lacks the state of the producers.
bool may_be_uploaded(const log::PartitionLog& log, std::int64_t offset) {
    const auto remote = log.remote();
    const auto uploaded = remote ? remote->figures() : std::nullopt;
    return offset < log.local_start_offset() ||
           (uploaded ? uploaded->segments > 0 && offset < uploaded->end
                     : remote && !remote->has_followed_cut());
}

constexpr events::Kind kMirrorTruncated{"mirror_truncated", "link", LogLevel::warning,
                                        events::Weight::loss};

}  // namespace

// A part of one segment that becomes a file. While it runs, only a read thread touches it.
struct LogRewind::Piece {
    std::string directory;
    std::int64_t offset = 0;
    std::unique_ptr<log::SpaceClaim> room;
    // An error of the work itself would count as one of the log.
    Status written = {};

    Status copy(log::LogView& view) {
        runtime::FileSystem& files = view.source().files;
        std::unique_ptr<runtime::File> file;
        const std::int64_t end = view.segments().end_offset();
        offset = std::max(offset, view.segments().local_start_offset());
        Bytes bytes;
        for (std::uint64_t size = 0; written && offset < end && size < kSavedFileBytes;
             size += bytes.size()) {
            const log::ReadResult read = TRY(view.read_verified({.offset = offset,
                                                                 .upper_bound = end,
                                                                 .max_bytes = kSavedReadBytes,
                                                                 .whole_batch_min = true}));
            bytes.resize(read.size);
            if (read.size > 0) {
                TRY(read.file->read_at(read.position, bytes));
                written = write(files, file, size, bytes);
            }
            offset = read.size > 0 ? read.end_offset : end;
        }
        if (written && file != nullptr) {
            written = sync(files, *file);
        }
        return {};
    }

    Status write(runtime::FileSystem& files, std::unique_ptr<runtime::File>& file,
                 std::uint64_t position, BytesView bytes) const {
        TRY(room->spend(bytes.size()));
        if (file == nullptr) {
            TRY(files.make_directories(directory));
            file = TRY(files.open(
                runtime::join_path(directory, log::segment_file_name(offset, log::kLogSuffix)),
                runtime::OpenMode::truncate));
        }
        return file->write_at(position, bytes);
    }

    Status sync(runtime::FileSystem& files, runtime::File& file) const {
        TRY(file.sync_data());
        TRY(files.sync_directory(directory));
        return files.sync_directory(runtime::parent_of(directory));
    }
};

LogRewind::LogRewind(runtime::Loop& loop, replica::ReplicaSet& replicas, kafka::TopicPartition id,
                     const Rewind& order)
    : x_loop(loop), x_replicas(replicas), x_id(std::move(id)), x_order(order) {}

replica::Partition* LogRewind::led() const {
    replica::Partition* partition = x_replicas.find(x_id);
    return partition != nullptr && partition->leads() ? partition : nullptr;
}

void LogRewind::advance() {
    replica::Partition* partition = led();
    if (x_is_running || x_is_done || partition == nullptr || x_loop.now() < x_retry_at) {
        return;
    }
    log::PartitionLog& log = partition->log();
    x_is_running = true;
    if (x_order.restarts) {
        restart(log);
        return;
    }
    if (x_new_end < 0) {
        const log::EpochEnd epoch = log.end_of_epoch(x_order.epoch);
        x_new_end = std::min({x_order.offset, log.log_end_offset(),
                              epoch.end_offset < 0 ? INT64_MAX : epoch.end_offset});
        x_saved_end = x_common_end = x_new_end;
        // What was copied before a cut-over was not compacted for the sake of the tail behind it.
        x_dense_end = is_at_cut_over() ? log.cleaned_to().value_or(0) : 0;
    }
    if (log.config().cleanup_compact && !x_has_gap && x_new_end > log.log_start_offset() &&
        std::max(x_new_end, x_dense_end) < log.log_end_offset()) {
        look_for_gap(log);
        return;
    }
    // Compaction may have removed values because of records or commit markers behind the cut. The
    // transactions of those markers are known only after the cut.
    const bool lacks_values = x_new_end < log.log_end_offset()
                                  ? x_has_gap || log.compaction_reach() > x_new_end
                                  : log.first_reopened_offset().has_value();
    if (x_new_end > log.log_start_offset() && lacks_values) {
        x_saved_end = x_new_end = log.log_start_offset();
        x_directory.clear();
    }
    // Epochs can be used twice, so the last batch that stays is compared with the source's. That
    // needs it on the disk.
    const bool is_compared = x_new_end < log.log_end_offset() && !is_at_cut_over();
    if (x_new_end > log.log_start_offset() ? may_be_uploaded(log, x_new_end - (is_compared ? 1 : 0))
                                           : log.log_start_offset() < log.local_start_offset()) {
        finish(fail(
            Errc::unsupported,
            fmt::format(
                "offset {} may be only in the bucket; run `kafka-configs.sh --alter --topic {} "
                "--add-config remote.storage.enable=false` on this cluster, and the change goes "
                "on when the records are back; tiering can then be switched on again",
                x_new_end, x_id.topic)));
        return;
    }
    x_saved_end = std::max(x_saved_end, log.local_start_offset());
    if (x_saved_end < log.log_end_offset()) {
        save_piece(log);
    } else {
        cut(log);
    }
}

void LogRewind::restart(log::PartitionLog& log) {
    const std::int64_t start = log.log_start_offset();
    const bool is_behind = log.log_end_offset() < x_order.offset;
    const Status restarted = is_behind ? log.truncate_fully_and_start_at(x_order.offset) : Status();
    if (is_behind && restarted) {
        x_replicas.surroundings().events.emit(
            {kMirrorTruncated, events::of_partition(x_id), "all records of the mirror are deleted",
             fmt::format("its start moves from offset {} to {}", start, x_order.offset),
             "the link was resumed with --skip-lost"});
    }
    finish(restarted);
}

// Records may have been compacted before they came here, by the source, another replica or the cluster
// of a backup. How far that cleaner had come is not known.
void LogRewind::look_for_gap(log::PartitionLog& log) {
    x_dense_end = std::max(x_dense_end, log.local_start_offset());
    const auto next = std::make_shared<std::int64_t>(x_dense_end);
    const auto walk = [next](log::LogView& view) -> Status {
        const log::ReadResult read = TRY(view.read({.offset = *next,
                                                    .upper_bound = view.segments().end_offset(),
                                                    .max_bytes = kSavedFileBytes,
                                                    .whole_batch_min = true}));
        log::BatchCursor cursor(read.file, read.position, read.position + read.size);
        while (const auto header = TRY(cursor.next())) {
            if (header->base_offset > *next || header->record_count <= header->last_offset_delta) {
                break;
            }
            *next = header->next_offset();
        }
        return {};
    };
    log.look_up({.first_offset = *next, .last_offset = *next, .is_large = true}, walk,
                x_life.guard([this, next](const Status& read) {
                    x_has_gap = read && *next == x_dense_end;
                    x_dense_end = *next;
                    go_on(read);
                }));
}

void LogRewind::go_on(const Status& step) {
    x_is_running = false;
    step ? advance() : finish(step);
}

void LogRewind::save_piece(log::PartitionLog& log) {
    if (x_directory.empty()) {
        x_directory =
            runtime::join_path(runtime::parent_of(log.directory()),
                               log::stray_folder_name(x_id, kafka::Uuid::make(x_loop.random())));
    }
    const double share = static_cast<double>(log.log_end_offset() - x_saved_end) /
                         static_cast<double>(log.log_end_offset() - log.local_start_offset());
    const auto piece = std::make_shared<Piece>(
        x_directory, x_saved_end, std::make_unique<log::SpaceClaim>(log.gate().space()));
    // The share is an estimate of this piece and all later ones.
    piece->written =
        piece->room->ask(static_cast<std::uint64_t>(share * static_cast<double>(log.size_bytes())));
    log.look_up(
        {.first_offset = x_saved_end, .last_offset = x_saved_end, .is_large = true},
        [piece](log::LogView& view) { return piece->copy(view); },
        x_life.guard([this, piece](const Status& read) {
            x_saved_end = read && piece->written ? piece->offset : x_saved_end;
            go_on(read ? piece->written : read);
        }));
}

void LogRewind::cut(log::PartitionLog& log) {
    log.truncate_to(x_new_end, x_life.guard([this, end = log.log_end_offset()](const Status& done) {
        if (done && x_new_end < end) {
            x_replicas.surroundings().events.emit(
                {kMirrorTruncated, events::of_partition(x_id), "the mirror is truncated",
                 fmt::format("from offset {} to {}; the records are in {}", end, x_new_end,
                             x_directory),
                 "it differs from the source, and it was attached or resumed with --set-aside-tail"});
        }
        const bool is_reopened = led() != nullptr && led()->log().first_reopened_offset();
        is_reopened ? go_on(done) : finish(done);
    }));
}

void LogRewind::finish(const Status& status) {
    x_is_running = false;
    replica::Partition* partition = led();
    // The source may use the epochs of the tail again, so the bucket must drop it first.
    const auto remote = partition == nullptr ? nullptr : partition->log().remote();
    x_is_done = status && partition != nullptr && (!remote || remote->has_followed_cut());
    x_problem = status ? ""
                       : fmt::format(
                             "cannot change the log: {}; `millrace link resume` calls the "
                             "change off",
                             status.error().message);
    x_retry_at = x_loop.now() + kRewindRetry;
    if (x_is_done) {
        partition->lead_anew();
    }
}

}  // namespace millrace::broker::mirror
