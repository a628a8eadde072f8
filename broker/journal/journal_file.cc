#include "broker/journal/journal_file.h"

#include <algorithm>
#include <utility>

#include "broker/journal/journal_directory.h"
#include "lib/runtime/descriptors.h"

namespace millrace::broker::journal {

static_assert(kBlockBytes % runtime::kDirectAlignment == 0);

// Replay takes `unused` for a first file that is not in use, so later files need another name.
NewFile::NewFile(runtime::FileSystem& files, const std::string& directory, const FileHeader& header)
    : x_files(files),
      x_directory(directory),
      x_header(header),
      x_path(header.number == 0 ? unused_path(directory) : next_path(directory)) {}

Status NewFile::fill(std::uint64_t end) {
    Status filled = fill_either_way(end);
    if (!filled) {
        x_direct = nullptr;
        x_ordinary = nullptr;
        (void)x_files.open(x_path, runtime::OpenMode::truncate);  // the logs need the room
    }
    return filled;
}

// If direct writes fail, the ordinary ones that follow show whether the disk or the kind of write
// was the cause. They begin anew, because a failed sync may have lost any earlier write.
Status NewFile::fill_either_way(std::uint64_t end) {
    if (x_ordinary == nullptr) {
        x_ordinary = TRY(x_files.open(x_path, runtime::OpenMode::truncate));
        if (runtime::is_reserved_descriptor(x_ordinary->descriptor())) {
            return fail(Errc::busy, "too few file descriptors are free; raise ulimit -n");
        }
        x_direct = runtime::open_direct(x_files, x_path, runtime::DirectWrites::unsynced)
                       .value_or(nullptr);
    }
    if (x_direct != nullptr) {
        if (write_up_to(*x_direct, end) && (end < x_header.file_bytes || x_direct->sync_data())) {
            return {};
        }
        x_direct = nullptr;
        x_filled = 0;
    }
    TRY(write_up_to(*x_ordinary, end));
    return x_ordinary->sync_data();  // or the page cache would collect the pieces for one burst
}

Status NewFile::write_up_to(runtime::File& file, std::uint64_t end) {
    while (x_filled < end) {
        const auto piece = x_buffer.first(std::min(end - x_filled, kPieceBytes));
        const auto head = piece.first(std::min<std::size_t>(piece.size(), 2 * kBlockBytes));
        std::ranges::fill(head, std::byte{});
        if (x_filled == 0) {
            std::ranges::copy(encode_file_header(x_header), head.begin());
        }
        if (x_filled == 0 && x_header.number == 0) {
            encode_frame(x_header.journal_id, {.sequence = 1, .tail = 1, .files = 1}, {},
                         head.subspan(kBlockBytes));
        }
        TRY(file.write_at(x_filled, piece));
        x_filled += piece.size();
    }
    return {};
}

Result<JournalFile> NewFile::finish() {
    const bool is_direct = std::exchange(x_direct, nullptr) != nullptr;
    x_ordinary = nullptr;
    const std::string folder = runtime::parent_of(x_path);
    const std::string path = runtime::join_path(folder, file_name(x_header.number));
    if (x_header.number == 0) {
        TRY(activate_journal(x_files, x_directory));
    } else {
        TRY(x_files.rename(x_path, path));
        TRY(x_files.sync_directory(folder));
    }
    auto file = runtime::open_for_writes(x_files, path, is_direct, runtime::DirectWrites::synced);
    return JournalFile(TRY(std::move(file)), is_direct);
}

Status JournalFile::write(std::uint64_t position, BytesView frame) {
    TRY(x_file->write_at(position, frame));
    const Status synced = x_is_direct ? Status{} : x_file->sync_data();
    return synced ? synced : fail(Errc::io_error, synced.error().message);
}

}  // namespace millrace::broker::journal
