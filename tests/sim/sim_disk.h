// The disk of a machine, which outlives crashes, and the file system that one life of the machine sees on it.
//
// After a loss of power the following is left. Of a file: what its last sync_data covered, and of the 512-byte sectors
// written since then none, some or all; with tears, some of those half written or with garbage where they changed. Of a folder: what its
// last sync_directory covered, and of the creations, renames and removals since then none, a beginning of them, or some in an
// order that they allow. A rename is never half done. After the mere end of a process nothing is lost, save what a failed
// sync gave up.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "lib/base/random.h"
#include "lib/runtime/direct_files.h"
#include "lib/runtime/file_origins.h"
#include "lib/runtime/file_system.h"
#include "lib/runtime/loop.h"
#include "lib/runtime/volume.h"
#include "tests/sim/event_queue.h"

namespace millrace::sim {

enum class CrashKind { process, power };

// What happens once, to the next operation that it fits. After a failed sync some of what it should have covered is on the disk,
// and the rest counts as clean and is forgotten with the process, as with the page cache of Linux.
enum class DiskFault { none, sync, write, read };

// A file or directory that is about to be unlinked, renamed or cut.
struct Removal {
    std::string path;
    std::string new_path = {};     // empty unless it is renamed
    std::uint64_t kept_bytes = 0;  // of a file that is cut
};

class SimDisk {
 public:
    SimDisk(EventQueue& events, std::uint64_t seed);

    // Handles and locks of the life that ends become useless.
    void crash(CrashKind kind);
    // Sectors that were on their way may arrive in part. Without, a sector is written or not: what the coordinator's log counts
    // on when it tells a torn write from corruption.
    void set_tears(bool tears) { x_tears = tears; }
    // Syncs answer ok and do nothing: a disk that lies.
    void set_lying(bool lying) { x_lying = lying; }
    // The next operation of the kind fails; then told what it was, with the path.
    void fail_next(DiskFault kind, std::function<void(const std::string& path)> then);
    // Files may grow by so many bytes together; absent: for ever.
    void set_room(std::optional<std::uint64_t> bytes) { x_room = bytes; }
    // The size that its volumes report. Only set_room limits the files.
    void set_capacity(std::uint64_t bytes) { x_capacity = bytes; }
    // Without room, no file or directory can be created either, as on XFS.
    void set_entries_need_room(bool need) { x_entries_need_room = need; }
    // Another program removes the file or the tree, if it exists, and syncs the directory.
    void erase(const std::string& path);
    // No call on any mount returns before the time has passed.
    void stop_device(Duration length);
    Instant stopped_until() const { return x_stopped_until; }
    // The change with that number from now on is the last one the machine begins; a write is cut short in it. Everything fails
    // after it, until the next life. then is told at once.
    void die_in_change(std::uint64_t number, runtime::Task then);
    // For the reads of a checker: they meet no planned failure, and take no time.
    void observe(const std::function<void()>& reads);
    // Nothing that was planned goes wrong any more.
    void mend();
    // A fault is armed, or there is little room.
    bool is_sick() const { return x_fault != DiskFault::none || x_room; }
    // When something failed last.
    Instant failed_at() const { return x_failed_at; }
    // The same without the lack of room.
    Instant broken_at() const { return x_broken_at; }
    // Syncs of files and folders so far.
    std::uint64_t syncs() const { return x_syncs; }

    // The page cache survives a loss of power and syncs do not fail: nothing written is lost.
    void set_battery(bool has_battery) { x_has_battery = has_battery; }
    // Makes /data/NAME a file system of its own: syncfs and its errors cover nothing else.
    void add_mount(const std::string& name);
    // From now on some reads miss the page cache and take up to this long.
    void set_cold_read_max(Duration most) { x_cold_read_max = most; }
    // From now on every call that may block takes up to this long.
    void set_call_time_max(Duration most) { x_call_time_max = most; }
    // Calls on the mount /data/NAME do not return before the time has passed.
    void hang(const std::string& name, Duration length);
    // The time that calls have waited since this was last asked. Their thread waits that long.
    Duration take_wait_time() { return std::exchange(x_wait_time, {}); }
    // The mounts that calls have used since this was last asked; none on a disk without mounts.
    std::set<std::string> take_used_mounts() { return std::exchange(x_used_mounts, {}); }
    // The observer is called before the change, and must not change the disk.
    void observe_removals(std::function<void(const Removal&)> observer) {
        x_removal_observers.push_back(std::move(observer));
    }

    static constexpr std::uint64_t kSectorBytes = 512;

    struct Inode;
    using InodePtr = std::shared_ptr<Inode>;
    // Null when the path does not exist. Meets no faults and takes no time.
    InodePtr find(const std::string& path) const;

 private:
    friend class SimFile;
    friend class SimLock;
    friend class SimVolume;
    friend class SimFileSystem;

    // A change of one or two folder entries that is not on the disk yet.
    struct Change {
        InodePtr from;  // null: a creation
        std::string from_name;
        InodePtr to;  // null: a removal
        std::string to_name;
        InodePtr inode;
    };

    // To be asked before an operation: whether it fails now.
    Status allow(DiskFault kind, const std::string& path);
    Status allow_change(const std::string& path);
    Status allow_entry(const std::string& path) const;
    std::uint64_t take_room(std::uint64_t wanted);
    // How many bytes of a write that is cut short arrive, when so many could.
    std::uint64_t arriving(std::uint64_t offset, std::uint64_t bytes) const;
    void give_room(std::uint64_t bytes);
    void fail_writeback(Inode& file, const std::string& path);
    void forget_failed(Inode& inode);
    static void make_durable(const Change& change);
    void sync_entries(const InodePtr& folder);
    void lose_changes();
    void settle(Inode& inode);
    void lose_sectors(Inode& file);
    void damage_sector(Inode& file, std::uint64_t sector);
    void announce(const Removal& removal) const;
    void announce_cut(const Inode& file, std::uint64_t kept_bytes) const;
    // Every call that may block begins with this.
    void begin_call(std::string_view call, const std::string& path);
    static std::vector<std::string> parts_of(const std::string& path);
    void charge_read();
    bool misses_cache();
    // The mount point that the path lies on; "/" when there is none.
    std::string mount_of(const std::string& path) const;
    // The folder that holds the path, and the name in it; null when there is none.
    std::pair<InodePtr, std::string> parent_of(const std::string& path) const;
    std::int64_t wall_millis() const;

    EventQueue& x_events;
    Random x_random;
    InodePtr x_root;
    std::vector<Change> x_changes;
    std::set<std::string> x_locked;
    std::uint64_t x_generation = 0;
    std::uint64_t x_syncs = 0;
    std::vector<std::string> x_mounts;
    std::map<std::string, std::uint64_t> x_failed_writebacks;  // by mount point
    std::size_t x_volume_threshold;  // by the seed; 0: the volume is never synced as a whole
    double x_miss_share;  // of the reads that must not wait; 1 is a file system without RWF_NOWAIT
    bool x_takes_direct_writes;
    double x_keep_sector = 0;
    double x_damage_sector = 0;
    bool x_lying = false;
    bool x_tears = false;
    bool x_has_battery = false;
    Duration x_cold_read_max{};
    Duration x_call_time_max{};
    Duration x_wait_time{};
    std::string x_hung_mount;
    Instant x_hung_until{};
    std::set<std::string> x_used_mounts;
    std::vector<std::function<void(const Removal&)>> x_removal_observers;
    DiskFault x_fault = DiskFault::none;
    std::function<void(const std::string& path)> x_on_fault;
    Instant x_failed_at{};
    Instant x_broken_at{};
    Instant x_stopped_until{};
    bool x_entries_need_room = false;
    bool x_is_observed = false;
    std::uint64_t x_capacity = std::uint64_t{1} << 40;
    std::optional<std::uint64_t> x_room;
    std::uint64_t x_changes_left = 0;  // 0: no end is planned
    runtime::Task x_on_death;
    bool x_dead = false;
};

class SimFileSystem : public runtime::FileSystem,
                      public runtime::Volumes,
                      public runtime::FileOrigins,
                      public runtime::DirectFiles {
 public:
    // The disk outlives it.
    explicit SimFileSystem(SimDisk& disk) : x_disk(disk), x_generation(disk.x_generation) {}

    Result<std::unique_ptr<runtime::File>> open(const std::string& path,
                                                runtime::OpenMode mode) override;
    Result<std::unique_ptr<runtime::File>> open_direct(const std::string& path,
                                                       runtime::DirectWrites writes) override;
    bool is_coherent(const std::string& /*path*/) override { return true; }
    bool is_copy(const std::string& path) override;
    Result<bool> is_present(const std::string& path) override;
    Result<std::vector<runtime::DirectoryEntry>> list(const std::string& directory) override;
    Status make_directories(const std::string& path) override;
    Status rename(const std::string& from, const std::string& to) override;
    Status remove(const std::string& path) override;
    Status remove_tree(const std::string& path) override;
    Status sync_directory(const std::string& path) override;
    Result<std::uint64_t> free_bytes(const std::string& path) override;
    Result<std::unique_ptr<runtime::FileLock>> lock(const std::string& path) override;
    Result<std::unique_ptr<runtime::Volume>> open_volume(const std::string& directory) override;

 private:
    Status alive() const;

    SimDisk& x_disk;
    std::uint64_t x_generation;
};

}  // namespace millrace::sim
