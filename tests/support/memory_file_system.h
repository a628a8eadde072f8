// A file system in memory that forgets at a crash what was not synced: bytes since the last sync_data of their file, and
// creations, renames and removals since the last sync_directory of their folder. For unit tests of one module; the simulator
// has one of its own with torn writes and faults drawn from the seed.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "lib/runtime/file_system.h"

namespace millrace::testing {

class MemoryFileSystem : public runtime::FileSystem {
 public:
    Result<std::unique_ptr<runtime::File>> open(const std::string& path,
                                                runtime::OpenMode mode) override;
    Result<bool> is_present(const std::string& path) override;
    Result<std::vector<runtime::DirectoryEntry>> list(const std::string& directory) override;
    Status make_directories(const std::string& path) override;
    Status rename(const std::string& from, const std::string& to) override;
    Status remove(const std::string& path) override;
    Status remove_tree(const std::string& path) override;
    Status sync_directory(const std::string& path) override;
    Result<std::uint64_t> free_bytes(const std::string& path) override;
    Result<std::unique_ptr<runtime::FileLock>> lock(const std::string& path) override;

    // What a power failure leaves: only what was synced. Files that are open answer io_error from now on; locks are free.
    void crash();

    // Before every write, sync, rename and removal: an error ends it with that error, and it does nothing.
    // operation is "write", "sync", "sync_directory", "rename" or "remove".
    using Fault =
        std::function<std::optional<Error>(std::string_view operation, const std::string& path)>;
    void set_fault(Fault fault) { x_fault = std::move(fault); }

    // The next make_directories fails with disk_full.
    void refuse_next_directory() { x_refuses_directory = true; }

    // is_present fails with io_error whenever this returns true.
    using InspectionFault = std::function<bool(const std::string& path)>;
    void set_inspection_fault(InspectionFault fault) { x_inspection_fault = std::move(fault); }

    // All files have the modification time 0. Directories are older, unless a test sets their time.
    void set_directory_millis(std::int64_t millis) { x_directory_millis = millis; }

    // What free_bytes answers. Writes do not change it.
    void set_free_bytes(std::uint64_t bytes) { x_free_bytes = bytes; }

    // While this is set, nothing is in the page cache, so is_cached and read_cached_at always fail.
    void set_cold(bool is_cold) { x_is_cold = is_cold; }

    // A write to the file fails after it was accepted. As on Linux, each open file hears of that at its next sync, once.
    void lose_write(const std::string& path);
    // Every read_at of this byte fails, also after a rename or a crash.
    void make_unreadable(const std::string& path, std::uint64_t position);

    // The whole of a file as a reader sees it now; CHECKs that it is there.
    Bytes contents(const std::string& path) const;
    // Makes or replaces a file, durable at once, with its folders.
    void put(const std::string& path, BytesView bytes);

    struct Calls {
        std::uint64_t writes = 0;
        std::uint64_t syncs = 0;
        std::uint64_t reads = 0;  // those that may wait for a disk
    };
    const Calls& calls() const { return x_calls; }

    // What open files hold on to; defined in the .cc.
    struct Node;

 private:
    friend class MemoryFile;
    friend class MemoryLock;

    bool contains(const std::string& path) const;
    Status faulted(std::string_view operation, const std::string& path) const;

    std::uint64_t x_free_bytes = std::uint64_t{1} << 40;
    std::int64_t x_directory_millis = -1;
    // Paths are absolute or relative, taken as they are. A folder is an entry without a node.
    std::map<std::string, std::shared_ptr<Node>> x_files;
    std::map<std::string, std::shared_ptr<Node>> x_durable_files;
    std::set<std::string> x_directories;
    std::shared_ptr<std::set<std::string>> x_locked = std::make_shared<std::set<std::string>>();
    std::uint64_t x_generation = 0;  // goes up at a crash
    Fault x_fault;
    bool x_refuses_directory = false;
    InspectionFault x_inspection_fault;
    Calls x_calls;
    bool x_is_cold = false;
};

}  // namespace millrace::testing
