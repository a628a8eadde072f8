#include "coordinator/storage/log_padding.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "coordinator/storage/file_names.h"
#include "coordinator/storage/txn_log_format.h"
#include "lib/base/log.h"
#include "lib/runtime/direct_files.h"

namespace millrace::coordinator::storage {
namespace {

constexpr std::uint64_t kScanBytes = 64 << 10;

// The position behind the last byte that is not zero. The header, which ends in zeros, is kept.
Result<std::uint64_t> end_of_content(runtime::File& file, std::uint64_t size) {
    Bytes piece;
    for (std::uint64_t end = size; end > kLogHeaderSize; end -= piece.size()) {
        piece.resize(std::min(kScanBytes, end - kLogHeaderSize));
        if (TRY(file.read_at(end - piece.size(), piece)) != piece.size()) {
            return size;
        }
        // The piece is all zeros if it begins with one and equals itself shifted by a byte.
        if (piece.front() == std::byte{} &&
            std::memcmp(piece.data(), piece.data() + 1, piece.size() - 1) == 0) {
            continue;
        }
        const auto last = std::find_if(piece.rbegin(), piece.rend(),
                                       [](std::byte value) { return value != std::byte{}; });
        return end - static_cast<std::uint64_t>(last - piece.rbegin());
    }
    return std::min<std::uint64_t>(size, kLogHeaderSize);
}

Status cut_zeros(runtime::FileSystem& files, const std::string& path,
                 std::optional<std::uint64_t> records_end) {
    const auto file = TRY(files.open(path, runtime::OpenMode::read_write));
    const std::uint64_t size = TRY(file->size());
    const std::uint64_t end = records_end ? *records_end : TRY(end_of_content(*file, size));
    return end < size ? file->truncate(end) : Status{};
}

}  // namespace

bool has_less_space(runtime::FileSystem& files, const std::string& directory, std::uint64_t bytes) {
    const Result<std::uint64_t> free = files.free_bytes(directory);
    return free && *free < bytes;
}

Result<bool> LogPadder::pad(runtime::FileSystem& files, const std::string& path, bool is_direct,
                            std::uint64_t from) {
    if (has_less_space(files, runtime::parent_of(path), kPaddingFreeBytesMin)) {
        return false;
    }
    // The array is never written to, so it takes no memory. A constant would enlarge the program.
    alignas(runtime::kDirectAlignment) static std::array<std::byte, kPaddingStepBytes> zeros;
    Status written = open(files, path, is_direct);
    if (written) {
        written = x_file->write_at(from, zeros);
    }
    if (!written &&
        (written.error().code == Errc::disk_full || written.error().code == Errc::busy ||
         (is_direct && runtime::is_direct_refusal(written.error())))) {
        return false;
    }
    TRY(written);
    // This sync also covers records, so its failure is an error whatever the cause.
    TRY(x_file->sync_data());
    return true;
}

Status LogPadder::open(runtime::FileSystem& files, const std::string& path, bool is_direct) {
    if (!x_file || x_path != path) {
        x_file =
            TRY(runtime::open_for_writes(files, path, is_direct, runtime::DirectWrites::unsynced));
        x_path = path;
    }
    return {};
}

void trim_padding(runtime::FileSystem& files, const std::string& path,
                  std::optional<std::uint64_t> records_end) {
    // A purge may have removed the file in the meantime.
    if (const Status cut = cut_zeros(files, path, records_end);
        !cut && cut.error().code != Errc::not_found) {
        log_warning("storage", "preallocated space is not released: {}", cut.error().message);
    }
}

void trim_all_padding(runtime::FileSystem& files, const std::string& directory) {
    const Result<std::vector<LogFile>> logs = list_logs(files, directory);
    if (!logs) {
        log_warning("storage", "preallocated space is not released: {}", logs.error().message);
        return;
    }
    for (const LogFile& log : *logs) {
        trim_padding(files, log.path);
    }
}

}  // namespace millrace::coordinator::storage
