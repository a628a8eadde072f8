#include "lib/runtime/unlinked_file.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>

namespace millrace::runtime {
namespace {

// Asking for the times as well would make the next write update the inode.
bool has_no_links(int descriptor, const char* path) {
    struct statx info{};
    return ::statx(descriptor, path, AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &info) == 0 &&
           (info.stx_mask & STATX_NLINK) != 0 && info.stx_nlink == 0;
}

Status copy_first_bytes(File& from, File& to, std::uint64_t bytes) {
    constexpr std::uint64_t kPieceBytes = 1 << 20;
    Bytes piece;
    for (std::uint64_t at = 0; at < bytes; at += piece.size()) {
        piece.resize(std::min(kPieceBytes, bytes - at));
        if (TRY(from.read_at(at, piece)) != piece.size()) {
            return fail(Errc::io_error, "the file is shorter than it was");
        }
        TRY(to.write_at(at, piece));
    }
    return to.sync_data();
}

}  // namespace

// Some FUSE file systems report no links for any file.
bool is_unlinked(const File& file, const std::string& path) {
    return file.descriptor() >= 0 && has_no_links(file.descriptor(), "") &&
           !has_no_links(AT_FDCWD, path.c_str());
}

Status put_file_back(FileSystem& files, File& file, std::uint64_t bytes, const std::string& path,
                     const std::string& temporary) {
    if (TRY(files.free_bytes(parent_of(path))) / 2 < bytes) {
        return fail(Errc::disk_full, "the disk has no room for a copy");
    }
    const auto copy = TRY(files.open(temporary, OpenMode::truncate));
    if (Status copied = copy_first_bytes(file, *copy, bytes); !copied) {
        (void)files.remove(temporary);
        return copied;
    }
    TRY(files.rename(temporary, path));
    return files.sync_directory(parent_of(path));
}

}  // namespace millrace::runtime
