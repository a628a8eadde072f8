#include "broker/log/partition/stray.h"

#include <fmt/format.h>

#include "broker/log/format/careful_read.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/tail_copy.h"
#include "broker/log/segment/segment_walk.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint64_t kCopyBytes = 1 << 20;
constexpr std::size_t kPiecesMax = 100;

// A part of a segment that becomes a file of its own.
struct Piece {
    std::int64_t base_offset = 0;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    SpaceClaim* room = nullptr;  // null while the log is loading
};

// Tools stop reading a file at the first damage, and Apache Kafka cuts the file there when it loads
// the directory. So a new piece begins at the first intact batch behind each damaged stretch.
Result<std::vector<Piece>> split_at_damage(Segment& segment, std::uint64_t position,
                                           std::int64_t offset_limit) {
    const auto& file = segment.log_file();
    std::vector<Piece> pieces{{segment.base_offset(), position, segment.size()}};
    while (pieces.size() < kPiecesMax) {
        BatchCursor cursor = segment.cursor(pieces.back().begin, kCopyBytes);
        cursor.verify_checksums();
        while (TRY(cursor.next_intact())) {
        }
        if (!cursor.fault()) {
            break;
        }
        const auto found = TRY(find_intact_batch(file, cursor.fault()->position + 1, segment.size(),
                                                 pieces.back().base_offset + 1, offset_limit));
        if (!found) {
            break;
        }
        BatchCursor behind = segment.cursor(*found);
        const auto header = TRY(behind.next_intact());
        if (!header) {
            break;
        }
        pieces.back().end = *found;
        pieces.push_back({header->base_offset, *found, segment.size()});
    }
    return pieces;
}

Status copy_piece(runtime::FileSystem& files, Segment& segment, const Piece& piece,
                  const std::string& path) {
    const auto copy = TRY(files.open(path, runtime::OpenMode::create_new));
    Bytes bytes;
    for (std::uint64_t at = piece.begin; at < piece.end; at += kCopyBytes) {
        bytes.resize(std::min(kCopyBytes, piece.end - at));
        bytes.resize(TRY(read_past_damage(*segment.log_file(), at, bytes)));
        TRY(piece.room == nullptr ? Status{} : piece.room->spend(bytes.size()));
        TRY(copy->write_at(at - piece.begin, bytes));
    }
    return copy->sync_data();
}

// A large copy leaves room for the small files that the start still has to write.
Status check_room(LogParts& log, std::uint64_t bytes) {
    if (bytes <= kCopyBytes || log.gate().space()->check(SpaceUse::recovery, bytes + kCopyBytes)) {
        return {};
    }
    return fail(Errc::disk_full,
                fmt::format("{}: setting records aside needs {} free bytes. Enlarge the volume or "
                            "free that space, and start the broker again",
                            log.directory(), bytes + kCopyBytes));
}

std::string stray_segment_path(const std::string& folder, std::int64_t base_offset) {
    return runtime::join_path(folder, segment_file_name(base_offset, kLogSuffix));
}

// Creates `folder` with the pieces. Until it is complete it has the name `unfinished`, which the
// next start removes.
Status copy_pieces(LogParts& log, Segment& segment, const std::vector<Piece>& pieces,
                   const std::string& unfinished, const std::string& folder) {
    runtime::FileSystem& files = log.context().files;
    TRY(check_room(log, segment.size() - pieces.front().begin));
    const Status copied = [&]() -> Status {
        TRY(files.make_directories(unfinished));
        for (const Piece& piece : pieces) {
            TRY(copy_piece(files, segment, piece,
                           stray_segment_path(unfinished, piece.base_offset)));
        }
        TRY(files.sync_directory(unfinished));
        return files.rename(unfinished, folder);
    }();
    if (!copied) {
        (void)files.remove_tree(unfinished);
    }
    return copied;
}

std::string swap_path(const Segment& segment) {
    return segment.path(kLogSuffix) + std::string(kSwapSuffix);
}

// Copies the part of a segment that stays in the log to a .swap file, with one byte more. That byte
// makes the file a damaged one, so after a crash tidy_folder discards it while the segment is still
// there, and promotes it once the segment has been moved.
Status copy_kept_part(LogParts& log, Segment& segment, std::uint64_t position) {
    runtime::FileSystem& files = log.context().files;
    TRY(check_room(log, position + 1));
    const std::string unfinished = segment.path(kLogSuffix) + std::string(kCleanedSuffix);
    if (Status copied = copy_piece(files, segment, {.end = position + 1}, unfinished); !copied) {
        (void)files.remove(unfinished);
        return copied;
    }
    TRY(files.rename(unfinished, swap_path(segment)));
    return files.sync_directory(log.directory());
}

Status move_segment(LogParts& log, Segment& segment, const std::string& folder) {
    runtime::FileSystem& files = log.context().files;
    segment.log_file()->close();
    TRY(ignore_missing(
        files.rename(segment.path(kLogSuffix), stray_segment_path(folder, segment.base_offset()))));
    TRY(files.sync_directory(folder));
    TRY(files.rename(swap_path(segment), segment.path(kLogSuffix)));
    return files.sync_directory(log.directory());
}

// Saves a segment from a position on. Returns true if the whole file has yet to be moved: that is
// chosen if it gives the same result as a copy, or if there is room only for the part that stays.
Result<bool> copy_either_part(LogParts& log, SegmentSet::Iterator at, std::uint64_t position,
                              const std::string& unfinished, const std::string& folder) {
    Segment& segment = *at->second;
    const auto next = std::next(at);
    const std::int64_t limit = next == log.segments().end() ? kNoLimit : next->first;
    const auto pieces = TRY(split_at_damage(segment, position, limit));
    // A copy would lack the unreadable bytes, which the disk may deliver later.
    if ((position > 0 || pieces.size() > 1) && segment.log_file()->harm() == LogFile::Harm::none) {
        const Status copied = copy_pieces(log, segment, pieces, unfinished, folder);
        if (copied || copied.error().code != Errc::disk_full ||
            position >= segment.size() - position) {
            TRY(Status(copied));
            return false;
        }
        log_warning("log",
                    "there is no room for a copy, so {} is moved whole. Tools stop reading it at "
                    "position {}; the last part of it begins at position {}",
                    segment.path(kLogSuffix), position, pieces.back().begin);
    }
    TRY(copy_kept_part(log, segment, position));
    return true;
}

// The view has one segment. If damage hides the place of the offset, all of it is copied.
Status copy_from(LogView& view, std::int64_t offset, const std::string& folder, SpaceClaim& room) {
    runtime::FileSystem& files = view.source().files;
    Segment& segment = view.segments().active();
    if (const auto file = segment.check_file(); !file) {
        return file.error().code == Errc::busy ? fail(file.error()) : Status{};
    }
    Piece piece{segment.base_offset(), 0, segment.size(), &room};
    if (offset > piece.base_offset && view.load_indexes(segment)) {
        if (const auto found = segment.find(offset).value_or(std::nullopt)) {
            piece.base_offset = found->header.base_offset;
            piece.begin = found->position;
        }
    }
    const std::string path = stray_segment_path(folder, piece.base_offset);
    if (!TRY(files.is_present(path))) {
        const std::string unfinished = path + std::string(kCleanedSuffix);
        TRY(ignore_missing(files.remove(unfinished)));
        TRY(room.ask(piece.end - piece.begin));
        TRY(files.make_durable_directories(folder));
        if (Status copied = copy_piece(files, segment, piece, unfinished); !copied) {
            (void)files.remove(unfinished);
            return copied;
        }
        TRY(files.rename(unfinished, path));
    }
    return files.sync_directory(folder);
}

}  // namespace

void copy_last_segment(PartitionLog& log, std::int64_t new_end, std::int64_t end,
                       std::string folder, std::function<void(const Result<std::int64_t>&)> then) {
    const std::int64_t last = end - 1;
    // Only one segment may use the reserve, until the truncation gives the room back.
    const SpaceUse use = end < log.log_end_offset() ? SpaceUse::bulk : SpaceUse::compaction;
    // An error that the work returned would count as one of the log.
    const auto saved = std::make_shared<Result<std::int64_t>>();
    log.look_up(
        {.first_offset = last, .last_offset = last, .is_large = true},
        [saved, new_end, use, space = log.gate().space(), start = log.local_start_offset(),
         folder = std::move(folder)](LogView& view) {
            const std::int64_t base = view.segments().active().base_offset();
            SpaceClaim room(space, use);
            *saved = base <= start ? new_end : std::max(base, new_end);
            if (const Status copied = copy_from(view, new_end, folder, room); !copied) {
                *saved = fail(copied.error());
            }
            return Status{};
        },
        [saved, then = std::move(then)](const Status& read) {
            then(read ? *saved : fail(read.error()));
        });
}

Status mark_suspect(LogParts& log) {
    if (log.life().is_suspect()) {
        return {};
    }
    log.life().set_suspect(true);
    return log.context().save_suspect ? log.context().save_suspect(log.partition()) : Status{};
}

Result<std::string> set_records_aside(LogParts& log, Random& random, SegmentSet::Iterator first,
                                      std::uint64_t position, SegmentSet::Iterator last) {
    runtime::FileSystem& files = log.context().files;
    const kafka::Uuid id = kafka::Uuid::make(random);
    const std::string parent = runtime::parent_of(log.directory());
    std::string folder = runtime::join_path(parent, stray_folder_name(log.partition(), id));
    const std::string unfinished =
        runtime::join_path(parent, deleted_folder_name(log.partition(), id));
    TRY(mark_suspect(log));
    const bool moves_first = position < first->second->size() &&
                             TRY(copy_either_part(log, first, position, unfinished, folder));
    TRY(files.make_durable_directories(folder));
    for (auto at = std::next(first); at != last; ++at) {
        TRY(ignore_missing(
            files.rename(at->second->path(kLogSuffix), stray_segment_path(folder, at->first))));
    }
    TRY(files.sync_directory(folder));
    for (auto at = std::next(first); at != last; ++at) {
        TRY(at->second->remove_files());  // its indexes
    }
    log.segments().erase(std::next(first), last);
    TRY(files.sync_directory(log.directory()));
    // This comes last, because the damage in it is what makes a repeated start end the log here.
    if (moves_first) {
        TRY(move_segment(log, *first->second, folder));
    }
    return folder;
}

}  // namespace millrace::broker::log
