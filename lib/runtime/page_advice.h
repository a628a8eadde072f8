// Advice and questions to the kernel about pages. They change no content, and errors are not reported.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "lib/runtime/file_system.h"

namespace millrace::runtime {

inline constexpr std::size_t kHugePageBytes = 2 << 20;

// Asks for contiguous memory. The range is aligned to kHugePageBytes and has not been used yet.
void prefer_huge_pages(std::span<std::byte> memory);

// Starts to read a range with as few requests as the device allows. The kernel shortens a range that
// exceeds both the device's largest request and its read-ahead. It may block.
void start_reading(const File& file, std::uint64_t offset, std::uint64_t bytes);

// Whether the page cache is known to have all of a range. The descriptor must be open for writing, or
// the kernel may not tell the truth.
bool are_pages_cached(int descriptor, std::uint64_t offset, std::uint64_t bytes);

// Frees the pages of a range that are written to the disk and not in use. It may block.
void release_pages(const File& file, std::uint64_t offset, std::uint64_t bytes);

}  // namespace millrace::runtime
