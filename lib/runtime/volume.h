// The mounted file system that holds a directory, as a whole.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "lib/base/result.h"

namespace millrace::runtime {

class Volume {
 public:
    virtual ~Volume() = default;

    // syncfs: every file and directory entry is on the disk afterwards, those of other programs too. Blocks. Errors: io_error or
    // disk_full when any write has failed since this object was made. A failure is reported once, so one thread calls at a time.
    virtual Status sync() = 0;
    // The number of files from which on sync is likely to be faster than a sync of each. nullopt: sync must not be used, because
    // it may hide a failure here, or because an entry of the directory was on another file system when the volume was opened.
    virtual std::optional<std::size_t> sync_threshold() const = 0;
    // Errors: io_error.
    virtual Result<std::uint64_t> total_bytes() const = 0;
};

// A second interface of those FileSystems that have volumes.
class Volumes {
 public:
    virtual ~Volumes() = default;

    // Errors: not_found, io_error.
    virtual Result<std::unique_ptr<Volume>> open_volume(const std::string& directory) = 0;
};

}  // namespace millrace::runtime
