// The end of the transaction log that is being written. All functions block.
//
// A log is synced as soon as it is written, and is seldom read, so the page cache would only cost
// processor time. The writes therefore bypass it, where the file system keeps readers of the log
// correct. Such a write covers whole blocks: it repeats the end of the last one, and adds zeros.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "lib/runtime/direct_files.h"
#include "lib/runtime/file_system.h"

namespace millrace::coordinator::storage {

class LogAppender {
 public:
    // The file system outlives the appender. Without `is_synced` the page cache is always used.
    LogAppender(runtime::FileSystem& files, bool is_synced)
        : x_files(files), x_is_synced(is_synced) {}

    // Leaves the present file, and creates an empty one. Errors: those of FileSystem::open.
    Status create(const std::string& path);
    void close() { x_file.reset(); }

    // A call that has failed with disk_full may be repeated with the same pieces.
    Status append(std::span<const BytesView> pieces);
    Status sync() { return x_file->sync_data(); }

    bool is_open() const { return x_file != nullptr; }
    const std::string& path() const { return x_path; }
    // Where the next record goes.
    std::uint64_t position() const { return x_position; }
    // The first append to a file settles this. Other writers of the file must use the same kind of
    // write, because Linux fails the next sync if a direct write meets a page that is being changed.
    bool is_direct() const { return x_is_direct; }

 private:
    Status reopen(bool is_direct);
    Status append_blocks(std::span<const BytesView> pieces, std::size_t bytes);

    runtime::FileSystem& x_files;
    bool x_is_synced;
    std::string x_path;
    std::unique_ptr<runtime::File> x_file;
    bool x_tries_direct = false;
    bool x_is_direct = false;
    std::uint64_t x_position = 0;
    Bytes x_last_block;  // the bytes from the last block boundary to x_position, if x_is_direct
    runtime::AlignedBuffer x_buffer;
};

}  // namespace millrace::coordinator::storage
