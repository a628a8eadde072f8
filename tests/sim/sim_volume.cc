// The file systems of the simulated disk, each synced as a whole.
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

// syncfs: a write that has failed since the volume was opened is reported once, whichever sync has met it.
class SimVolume : public runtime::Volume {
 public:
    SimVolume(SimDisk& disk, std::string path)
        : x_disk(disk),
          x_path(std::move(path)),
          x_mount(disk.mount_of(x_path)),
          x_generation(disk.x_generation),
          x_reported(disk.x_failed_writebacks[x_mount]) {}

    Status sync() override {
        x_disk.begin_call("sync", x_path);
        if (x_generation != x_disk.x_generation || x_disk.x_dead) {
            return fail(Errc::io_error, "the machine has crashed");
        }
        TRY(x_disk.allow_change(x_path));
        ++x_disk.x_syncs;
        const Status allowed = x_disk.allow(DiskFault::sync, x_path);
        std::set<const SimDisk::Inode*> directories;
        write_back(*x_disk.find(x_mount), allowed.has_value(), directories);
        const std::uint64_t failed = x_disk.x_failed_writebacks[x_mount];
        if (std::exchange(x_reported, failed) != failed || !allowed) {
            return fail(Errc::io_error, x_path + ": a write to the volume failed");
        }
        if (!x_disk.x_lying) {
            std::erase_if(x_disk.x_changes, [&](const SimDisk::Change& change) {
                const bool is_covered = x_disk.x_mounts.empty() ||
                                        directories.contains(change.from.get()) ||
                                        directories.contains(change.to.get());
                if (is_covered) {
                    SimDisk::make_durable(change);
                }
                return is_covered;
            });
        }
        return {};
    }
    std::optional<std::size_t> sync_threshold() const override {
        return x_disk.x_volume_threshold == 0 ? std::nullopt
                                              : std::optional(x_disk.x_volume_threshold);
    }
    Result<std::uint64_t> total_bytes() const override {
        x_disk.begin_call("inspect", x_path);
        return x_disk.x_capacity;
    }

 private:
    void write_back(SimDisk::Inode& inode, bool succeeds,
                    std::set<const SimDisk::Inode*>& directories) {
        if (inode.is_directory) {
            directories.insert(&inode);
        }
        for (const auto& [name, child] : inode.entries) {
            write_back(*child, succeeds, directories);
        }
        if (succeeds && !x_disk.x_lying) {
            inode.sync();
        } else if (!succeeds && !inode.dirty.empty()) {
            x_disk.fail_writeback(inode, x_mount);
            inode.has_unreported_failure = true;
        }
    }

    SimDisk& x_disk;
    std::string x_path;
    std::string x_mount;
    std::uint64_t x_generation;
    std::uint64_t x_reported;
};

void SimDisk::add_mount(const std::string& name) {
    const InodePtr data = find("/data");
    const auto mount = std::make_shared<Inode>();
    mount->is_directory = true;
    data->entries[name] = data->durable_entries[name] = mount;
    x_mounts.push_back("/data/" + name);
}

std::string SimDisk::mount_of(const std::string& path) const {
    const auto found = std::ranges::find_if(
        x_mounts, [&](const std::string& mount) { return (path + "/").starts_with(mount + "/"); });
    return found == x_mounts.end() ? "/" : *found;
}

Result<std::unique_ptr<runtime::Volume>> SimFileSystem::open_volume(const std::string& directory) {
    TRY(alive());
    return std::make_unique<SimVolume>(x_disk, directory);
}

}  // namespace millrace::sim
