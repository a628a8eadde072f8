// Keeps the descriptors of a log directory's files open between uses. It closes those that are
// idle, those above its limit, and all of them when the process runs short of descriptors
// (runtime/descriptors.h). Any thread may use it.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "lib/base/result.h"
#include "lib/runtime/file_closer.h"
#include "lib/runtime/file_system.h"
#include "lib/runtime/locks.h"

namespace millrace::broker::log {

class OpenFiles {
 public:
    // The file stays open while the cache or any user holds this.
    struct Descriptor {
        std::shared_ptr<runtime::File> file;
        std::string path;          // when it was opened
        std::uint64_t number = 0;  // its place in the cache
        bool is_reserved = false;  // it took the reserve, and must be closed soon
        runtime::Atomic<bool> is_used = true;
        // The kernel may forget a failed write-back once the file is closed, so a file with
        // unsynced records is not closed merely because it is idle.
        runtime::Atomic<bool> is_unsynced = false;
        // The kernel reports a failed write-back to only one of two syncs, so they take turns and
        // the failure is kept.
        runtime::Mutex syncing;
        Status sync_status;
    };

    // Without a closer, a file is closed on the thread that drops it.
    OpenFiles(runtime::FileSystem& files, std::size_t open_max,
              std::weak_ptr<runtime::FileCloser> closer = {})
        : x_files(files), x_open_max(open_max), x_closer(std::move(closer)) {}

    // Opens an existing file for reading and writing. Blocks.
    // Errors: not_found, io_error, busy (no descriptor is free).
    Result<std::shared_ptr<Descriptor>> open(const std::string& path);
    void forget(const Descriptor& descriptor);
    // Closes the files that were not used since the last call, and those that have lost their name,
    // so that the next use notices a removal. Blocks.
    void close_idle();
    // Returns false if the cache was empty.
    bool close_all();
    std::size_t open_count() const;
    runtime::FileSystem& files() { return x_files; }
    // How many segments of the directory have unreadable blocks. LogFile counts them.
    runtime::Atomic<int>& unreadable_segments() { return x_unreadable_segments; }

 private:
    using Cache = std::map<std::uint64_t, std::shared_ptr<Descriptor>>;

    Cache::node_type evict();

    runtime::FileSystem& x_files;
    std::size_t x_open_max;
    std::weak_ptr<runtime::FileCloser> x_closer;
    mutable runtime::Mutex x_mutex;  // never held while a file is opened or closed
    Cache x_cache;
    std::uint64_t x_opened = 0;
    std::uint64_t x_clock_hand = 0;
    runtime::Atomic<int> x_unreadable_segments = 0;
};

}  // namespace millrace::broker::log
