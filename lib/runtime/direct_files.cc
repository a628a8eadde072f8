#include "lib/runtime/direct_files.h"

#include <algorithm>
#include <bit>

#include "lib/runtime/page_advice.h"

namespace millrace::runtime {
namespace {

// A device takes only so many pieces of memory in one request, so a larger write needs a huge page.
constexpr std::size_t kScatteredBytesMax = 256 << 10;

}  // namespace

std::span<std::byte> AlignedBuffer::first(std::size_t size) {
    if (x_aligned.size() < size) {
        const bool is_huge = size > kScatteredBytesMax;
        const std::size_t alignment = is_huge ? kHugePageBytes : kDirectAlignment;
        const std::size_t capacity = std::max(std::bit_ceil(size), alignment);
        std::size_t space = capacity + alignment;
        x_memory = SharedBuffer(space);
        void* start = x_memory.data();
        x_aligned = {static_cast<std::byte*>(std::align(alignment, capacity, start, space)),
                     capacity};
        if (is_huge) {
            prefer_huge_pages(x_aligned);
        }
        std::ranges::fill(x_aligned, std::byte{});
    }
    return x_aligned.first(size);
}

Result<std::unique_ptr<File>> open_direct(FileSystem& files, const std::string& path,
                                          DirectWrites writes) {
    auto* const direct_files = dynamic_cast<DirectFiles*>(&files);
    if (direct_files == nullptr) {
        return fail(Errc::unsupported, "cannot write " + path + " directly");
    }
    return direct_files->open_direct(path, writes);
}

Result<std::unique_ptr<File>> open_for_writes(FileSystem& files, const std::string& path,
                                              bool is_direct, DirectWrites writes) {
    return is_direct ? open_direct(files, path, writes) : files.open(path, OpenMode::read_write);
}

bool has_coherent_direct_writes(FileSystem& files, const std::string& path) {
    auto* const direct_files = dynamic_cast<DirectFiles*>(&files);
    return direct_files != nullptr && direct_files->is_coherent(path);
}

}  // namespace millrace::runtime
