#include "lib/runtime/page_advice.h"

#include <fcntl.h>
#include <sys/mman.h>

namespace millrace::runtime {
namespace {

// To the kernel, a length of 0 means the rest of the file.
void advise(const File& file, std::uint64_t offset, std::uint64_t bytes, int advice) {
    if (file.descriptor() >= 0 && bytes > 0) {
        (void)::posix_fadvise(file.descriptor(), static_cast<off_t>(offset),
                              static_cast<off_t>(bytes), advice);
    }
}

}  // namespace

void prefer_huge_pages(std::span<std::byte> memory) {
    (void)::madvise(memory.data(), memory.size(), MADV_HUGEPAGE);
}

void start_reading(const File& file, std::uint64_t offset, std::uint64_t bytes) {
    advise(file, offset, bytes, POSIX_FADV_WILLNEED);
}

void release_pages(const File& file, std::uint64_t offset, std::uint64_t bytes) {
    advise(file, offset, bytes, POSIX_FADV_DONTNEED);
}

}  // namespace millrace::runtime
