// Reserves the blocks of a large file shortly before appends reach them.
#pragma once

#include <cstdint>

#include "lib/runtime/file_system.h"

namespace millrace::runtime {

// Called before an append of so many bytes at `position`. On ext4, it saves each sync the search for
// free blocks. The file's size and content stay the same. Files below 16 MiB get nothing, and others
// at most 1/32 of their size and 4 MiB beyond their end. It may block, and it reports no errors,
// because the append works without it.
void reserve_blocks_ahead(const File& file, std::uint64_t position, std::uint64_t bytes);

}  // namespace millrace::runtime
