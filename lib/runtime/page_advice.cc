#include "lib/runtime/page_advice.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <vector>

namespace millrace::runtime {
namespace {

// To the kernel, a length of 0 means the rest of the file.
void advise(const File& file, std::uint64_t offset, std::uint64_t bytes, int advice) {
    if (file.descriptor() >= 0 && bytes > 0) {
        (void)::posix_fadvise(file.descriptor(), static_cast<off_t>(offset),
                              static_cast<off_t>(bytes), advice);
    }
}

// The mapping is never accessed, so it costs no page faults and cannot raise SIGBUS.
bool is_resident(int descriptor, int flags, std::uint64_t offset, std::uint64_t bytes) {
    const auto page_bytes = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
    bytes += offset % page_bytes;
    // Nothing is read, but qemu-user refuses mincore for a mapping that is not readable.
    void* const mapped = ::mmap(nullptr, bytes, PROT_READ, flags, descriptor,
                                static_cast<off_t>(offset - offset % page_bytes));
    if (mapped == MAP_FAILED) {
        return false;
    }
    std::vector<unsigned char> pages((bytes + page_bytes - 1) / page_bytes);
    const bool is_known = ::mincore(mapped, bytes, pages.data()) == 0;
    ::munmap(mapped, bytes);
    return is_known && std::ranges::all_of(pages, [](unsigned page) { return (page & 1U) != 0; });
}

}  // namespace

bool are_pages_cached(int descriptor, std::uint64_t offset, std::uint64_t bytes) {
    // The sandbox gVisor reports every page as resident, even one that was never used.
    static const bool is_truthful = !is_resident(-1, MAP_PRIVATE | MAP_ANONYMOUS, 0, 1);
    return is_truthful && is_resident(descriptor, MAP_SHARED, offset, bytes);
}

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
