#include "broker/log/stray.h"

#include "broker/log/file_names.h"
#include "broker/log/segment_walk.h"
#include "lib/base/random.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint64_t kCopyBytes = 1 << 20;
constexpr std::size_t kPiecesMax = 100;

// A part of a segment that becomes a file of its own.
struct Piece {
    std::int64_t base_offset = 0;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
};

// Tools stop reading a file at the first damage, and Apache Kafka cuts the file there when it loads
// the directory. So a new piece begins at the first intact batch behind each damaged stretch.
Result<std::vector<Piece>> split_at_damage(Segment& segment, std::uint64_t position,
                                           std::int64_t offset_limit) {
    const auto file = TRY(segment.file());
    std::vector<Piece> pieces{{segment.base_offset(), position, segment.size()}};
    while (pieces.size() < kPiecesMax) {
        BatchCursor cursor = TRY(segment.cursor(pieces.back().begin, kCopyBytes));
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
        BatchCursor behind = TRY(segment.cursor(*found));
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
    const auto source = TRY(segment.file());
    const auto copy = TRY(files.open(path, runtime::OpenMode::create_new));
    Bytes bytes;
    for (std::uint64_t at = piece.begin; at < piece.end; at += kCopyBytes) {
        bytes.resize(std::min(kCopyBytes, piece.end - at));
        bytes.resize(TRY(source->read_at(at, bytes)));
        TRY(copy->write_at(at - piece.begin, bytes));
    }
    return copy->sync_data();
}

}  // namespace

Status mark_suspect(LogState& state) {
    if (!std::exchange(state.is_suspect, true) && state.context.save_suspect) {
        return state.context.save_suspect(state.partition);
    }
    return {};
}

Result<std::string> set_records_aside(LogState& state, SegmentMap::iterator first,
                                      std::uint64_t position, SegmentMap::iterator last) {
    runtime::FileSystem& files = state.context.files;
    // Logs are opened on several threads, which cannot share the generator of the loop.
    Random random(state.segment_jitter_seed);
    state.segment_jitter_seed = random.next();
    std::string folder =
        runtime::join_path(runtime::parent_of(state.directory),
                           stray_folder_name(state.partition, kafka::Uuid::make(random)));
    const auto new_path = [&](std::int64_t base_offset) {
        return runtime::join_path(folder, segment_file_name(base_offset, kLogSuffix));
    };
    TRY(mark_suspect(state));
    TRY(files.make_durable_directories(folder));
    if (position < first->second->size()) {
        const auto next = std::next(first);
        const std::int64_t limit = next == state.segments.end() ? kNoLimit : next->first;
        const auto pieces = TRY(split_at_damage(*first->second, position, limit));
        for (const Piece& piece : pieces) {
            TRY(copy_piece(files, *first->second, piece, new_path(piece.base_offset)));
        }
    }
    for (auto at = std::next(first); at != last; ++at) {
        TRY(files.rename(at->second->path(kLogSuffix), new_path(at->first)));
    }
    TRY(files.sync_directory(folder));
    for (auto at = std::next(first); at != last; at = state.segments.erase(at)) {
        TRY(at->second->remove_files());  // its indexes
    }
    TRY(files.sync_directory(state.directory));
    return folder;
}

}  // namespace millrace::broker::log
