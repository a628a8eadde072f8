// Saves a file that another program has removed or replaced while it was open.
#pragma once

#include "lib/runtime/file_system.h"

namespace millrace::runtime {

// Whether the file is no longer the one at its path. It is false if that is unknown. Blocks.
bool is_unlinked(const File& file, const std::string& path);

// Copies the first bytes of the file to `path`, durably and by way of `temporary`. Blocks.
// Errors: disk_full (it would take half of the free space), not_found, io_error, busy.
Status put_file_back(FileSystem& files, File& file, std::uint64_t bytes, const std::string& path,
                     const std::string& temporary);

}  // namespace millrace::runtime
