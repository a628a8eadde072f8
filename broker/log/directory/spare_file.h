// A file of meaningless bytes in a log directory. It gives room back after another program has
// filled the volume, because even a deletion and a start have to write. All calls block.
#pragma once

#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

// 0 if it is missing or cannot be opened.
std::uint64_t spare_file_bytes(runtime::FileSystem& files, const std::string& directory);
// Returns the size that it has afterwards. The broker works without it, so errors are not reported.
std::uint64_t resize_spare_file(runtime::FileSystem& files, const std::string& directory,
                                std::uint64_t bytes);

}  // namespace millrace::broker::log
