// Files that are written past the page cache (O_DIRECT).
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "lib/runtime/file_system.h"

namespace millrace::runtime {

// The address, the position and the length of a direct write are multiples of this.
inline constexpr std::size_t kDirectAlignment = 4096;

enum class DirectWrites {
    unsynced,  // File::sync_data is still needed
    synced,    // each write is durable when it returns (O_DSYNC)
};

// A second interface of those FileSystems that may offer direct writes.
class DirectFiles {
 public:
    virtual ~DirectFiles() = default;

    // Opens an existing file. Some file systems open it and refuse the writes, so try a write before
    // you depend on it. Errors: those of FileSystem::open, and unsupported.
    virtual Result<std::unique_ptr<File>> open_direct(const std::string& path,
                                                      DirectWrites writes) = 0;
};

}  // namespace millrace::runtime
