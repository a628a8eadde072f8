// Files that are written past the page cache (O_DIRECT).
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "lib/base/shared_bytes.h"
#include "lib/runtime/file_system.h"

namespace millrace::runtime {

// The address, the position and the length of a direct write are multiples of this.
inline constexpr std::size_t kDirectAlignment = 4096;

constexpr std::uint64_t round_up_to_direct_alignment(std::uint64_t bytes) {
    return (bytes + kDirectAlignment - 1) / kDirectAlignment * kDirectAlignment;
}

// Memory that direct writes accept. It keeps the largest size that was asked for.
class AlignedBuffer {
 public:
    // The bytes are zeros until they are changed.
    std::span<std::byte> first(std::size_t size);

 private:
    SharedBuffer x_memory;
    std::span<std::byte> x_aligned;
};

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
    // Whether this file may be read through the page cache while it is being written directly.
    // If not, a reader can leave outdated pages in the cache. An error gives false.
    virtual bool is_coherent(const std::string& path) = 0;
};

// Calls DirectFiles::open_direct. A file system without that interface gives unsupported.
Result<std::unique_ptr<File>> open_direct(FileSystem& files, const std::string& path,
                                          DirectWrites writes);

// Opens an existing file for direct writes of this kind, or for ordinary ones without `is_direct`.
Result<std::unique_ptr<File>> open_for_writes(FileSystem& files, const std::string& path,
                                              bool is_direct, DirectWrites writes);

// Whether open_direct or a direct write has failed because of its kind, and not because of the disk.
inline bool is_direct_refusal(const Error& error) {
    return error.code == Errc::unsupported || error.is_denied;
}

// Calls DirectFiles::is_coherent. A file system without that interface gives false.
bool has_coherent_direct_writes(FileSystem& files, const std::string& path);

}  // namespace millrace::runtime
