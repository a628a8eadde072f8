// A second interface of those FileSystems that can free the blocks of a removed file in steps.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "lib/runtime/file_system.h"

namespace millrace::runtime {

class LargeFiles {
 public:
    virtual ~LargeFiles() = default;

    // Removes the file of this path, or one directly in this directory, if it has at least so many
    // bytes. It is returned open, so that the caller can truncate it in steps, at multiples of 2 MiB.
    // A large file that somebody else may read is only removed, and so may be the small files of a
    // directory. Returns null if no large file is left. FileSystem::remove reports what an error has
    // left behind.
    virtual std::unique_ptr<File> take_large_file(const std::string& path,
                                                  std::uint64_t bytes_min) = 0;
};

}  // namespace millrace::runtime
