#include "broker/log/directory/spare_file.h"

#include <algorithm>

#include "lib/base/random.h"
#include "lib/runtime/write_back.h"

namespace millrace::broker::log {
namespace {

constexpr std::string_view kSpareFile = "millrace.spare";
constexpr std::uint64_t kSparePieceBytes = 256 << 10;

// Zeros would take no room on a file system that compresses. btrfs frees only whole extents, so each
// piece goes to the disk by itself.
Status write_noise(runtime::File& file, std::uint64_t begin, std::uint64_t end) {
    Bytes noise(std::min(kSparePieceBytes, end - begin));
    std::ranges::generate(
        noise, [random = Random(end)]() mutable { return static_cast<std::byte>(random.next()); });
    for (std::uint64_t at = begin; at < end; at += noise.size()) {
        TRY(file.write_at(at, BytesView(noise).first(std::min(noise.size(), end - at))));
        runtime::start_write_back(file, at, noise.size());
    }
    return file.sync_data();
}

}  // namespace

std::uint64_t spare_file_bytes(runtime::FileSystem& files, const std::string& directory) {
    const auto file =
        files.open(runtime::join_path(directory, kSpareFile), runtime::OpenMode::read);
    return file ? (*file)->size().value_or(0) : 0;
}

std::uint64_t resize_spare_file(runtime::FileSystem& files, const std::string& directory,
                                std::uint64_t bytes) {
    const std::string path = runtime::join_path(directory, kSpareFile);
    if (const auto file = files.open(path, runtime::OpenMode::create)) {
        const std::uint64_t size = (*file)->size().value_or(0);
        const bool has_grown = bytes > size && write_noise(**file, size, bytes);
        if (!has_grown && !(*file)->truncate(std::min(size, bytes))) {
            (void)files.remove(path);
        }
    }
    return spare_file_bytes(files, directory);
}

}  // namespace millrace::broker::log
