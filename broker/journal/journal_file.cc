#include "broker/journal/journal_file.h"

#include <algorithm>

#include "broker/journal/journal_directory.h"
#include "lib/runtime/descriptors.h"
#include "lib/runtime/direct_files.h"

namespace millrace::broker::journal {

namespace {

static_assert(kBlockBytes % runtime::kDirectAlignment == 0);

// A frame that is written meanwhile waits for at most so many zeros.
constexpr std::uint64_t kFillPieceBytes = 256 << 10;

Status fill(runtime::File& file, const FileHeader& header) {
    runtime::AlignedBuffer buffer;
    const auto piece = buffer.first(std::min(header.file_bytes, kFillPieceBytes));
    std::ranges::copy(encode_file_header(header), piece.begin());
    if (header.number == 0) {
        encode_frame(header.journal_id, {.sequence = 1, .tail = 1, .files = 1}, {},
                     piece.subspan(kBlockBytes, kBlockBytes));
    }
    for (std::uint64_t position = 0; position < header.file_bytes; position += piece.size()) {
        TRY(file.write_at(position, piece.first(std::min<std::uint64_t>(
                                        piece.size(), header.file_bytes - position))));
        std::ranges::fill(piece.first(2 * kBlockBytes), std::byte{});
    }
    return file.sync_data();
}

// Returns whether the file takes direct writes. If they fail, the ordinary ones that follow show
// whether the disk or the kind of write was the cause.
Result<bool> fill_unused(runtime::FileSystem& files, const std::string& path,
                         const FileHeader& header) {
    const auto file = TRY(files.open(path, runtime::OpenMode::truncate));
    if (runtime::is_reserved_descriptor(file->descriptor())) {
        return fail(Errc::busy, "too few file descriptors are free; raise ulimit -n");
    }
    if (const auto direct = runtime::open_direct(files, path, runtime::DirectWrites::unsynced);
        direct && fill(**direct, header)) {
        return true;
    }
    TRY(fill(*file, header));
    return false;
}

}  // namespace

Result<JournalFile> JournalFile::create(runtime::FileSystem& files, const std::string& directory,
                                        const FileHeader& header) {
    // Replay takes `unused` for a first file that is not in use, so later files need another name.
    const std::string folder = runtime::parent_of(unused_path(directory));
    const std::string unused = header.number == 0 ? unused_path(directory) : next_path(directory);
    const auto is_direct = fill_unused(files, unused, header);
    if (!is_direct) {
        (void)files.open(unused, runtime::OpenMode::truncate);  // the logs need the room
        return fail(is_direct.error());
    }
    const std::string path = runtime::join_path(folder, file_name(header.number));
    if (header.number == 0) {
        TRY(activate_journal(files, directory));
    } else {
        TRY(files.rename(unused, path));
        TRY(files.sync_directory(folder));
    }
    auto file = runtime::open_for_writes(files, path, *is_direct, runtime::DirectWrites::synced);
    return JournalFile(TRY(std::move(file)), *is_direct);
}

Status JournalFile::write(std::uint64_t position, BytesView frame) {
    TRY(x_file->write_at(position, frame));
    return x_is_direct ? Status{} : x_file->sync_data();
}

}  // namespace millrace::broker::journal
