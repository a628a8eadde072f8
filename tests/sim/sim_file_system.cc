// The files and directories of the simulated disk, as one life of a machine sees them.
#include <fmt/format.h>

#include <algorithm>

#include "lib/base/check.h"
#include "tests/sim/sim_disk.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

using runtime::DirectoryEntry;
using runtime::File;
using runtime::OpenMode;

class SimFile : public File {
 public:
    SimFile(SimDisk& disk, std::string path, SimDisk::InodePtr inode,
            std::optional<runtime::DirectWrites> direct = {})
        : x_disk(disk),
          x_path(std::move(path)),
          x_inode(std::move(inode)),
          x_generation(disk.x_generation),
          x_direct(direct) {}
    ~SimFile() override { runtime::note_blocking_call("close", x_path); }
    SimFile(const SimFile&) = delete;
    SimFile& operator=(const SimFile&) = delete;

    Result<std::size_t> read_at(std::uint64_t offset, std::span<std::byte> buffer) override {
        x_disk.begin_call("read", x_path);
        TRY(alive());
        TRY(x_disk.allow(DiskFault::read, x_path));
        x_disk.charge_read();
        const Bytes& bytes = x_inode->bytes;
        if (offset >= bytes.size()) {
            return std::size_t{0};
        }
        const std::size_t count = std::min<std::size_t>(buffer.size(), bytes.size() - offset);
        if (!x_disk.x_is_observed && !x_inode->is_readable(offset, offset + count)) {
            return fail(Errc::io_error, x_path + " has an unreadable block");
        }
        std::copy_n(bytes.begin() + static_cast<std::ptrdiff_t>(offset), count, buffer.begin());
        return count;
    }
    bool read_cached_at(std::uint64_t offset, std::span<std::byte> buffer) override {
        const Bytes& bytes = x_inode->bytes;
        if (!alive() || offset + buffer.size() > bytes.size() || x_disk.misses_cache() ||
            !x_inode->is_readable(offset, offset + buffer.size())) {
            return false;
        }
        std::copy_n(bytes.begin() + static_cast<std::ptrdiff_t>(offset), buffer.size(),
                    buffer.begin());
        return true;
    }
    Status write_at(std::uint64_t offset, BytesView bytes) override {
        x_disk.begin_call("write", x_path);
        const auto address = reinterpret_cast<std::uintptr_t>(bytes.data());
        CHECK(!x_direct || (offset | bytes.size() | address) % runtime::kDirectAlignment == 0,
              "a direct write is not aligned");
        TRY(alive());
        if (const Status allowed = x_disk.allow_change(x_path); !allowed) {
            put(offset,
                bytes.first(x_disk.arriving(offset, x_disk.x_random.below(bytes.size() + 1))));
            return allowed;
        }
        TRY(x_disk.allow(DiskFault::write, x_path));
        const std::uint64_t size = x_inode->bytes.size();
        const std::uint64_t end = offset + bytes.size();
        const std::uint64_t wanted = end > size ? end - size : 0;
        const std::uint64_t given = x_disk.take_room(wanted);
        const std::uint64_t missing = std::min<std::uint64_t>(wanted - given, bytes.size());
        if (given == wanted) {
            put(offset, bytes);
        } else {
            put(offset, bytes.first(x_disk.arriving(offset, bytes.size() - missing)));
            return fail(Errc::disk_full, "no space left for " + x_path);
        }
        return x_direct == runtime::DirectWrites::synced ? sync_data() : Status{};
    }
    Status write_pieces_at(std::uint64_t offset, std::span<const BytesView> pieces) override {
        for (const BytesView piece : pieces) {
            TRY(write_at(offset, piece));
            offset += piece.size();
        }
        return {};
    }
    Status sync_data() override {
        x_disk.begin_call("sync", x_path);
        TRY(alive());
        TRY(x_disk.allow_change(x_path));
        ++x_disk.x_syncs;
        if (const Status allowed = x_disk.allow(DiskFault::sync, x_path); !allowed) {
            x_disk.fail_writeback(*x_inode, x_path);
            return allowed;
        }
        if (std::exchange(x_inode->has_unreported_failure, false)) {
            return fail(Errc::io_error, x_path + ": an earlier write failed");
        }
        if (!x_disk.x_lying) {
            x_inode->sync();
        }
        return {};
    }
    Status truncate(std::uint64_t size) override {
        x_disk.begin_call("truncate", x_path);
        TRY(alive());
        TRY(x_disk.allow_change(x_path));
        const std::uint64_t before = x_inode->bytes.size();
        if (size > before && x_disk.take_room(size - before) < size - before) {
            return fail(Errc::disk_full, "no space left for " + x_path);
        }
        x_disk.announce_cut(*x_inode, size);
        x_disk.give_room(size < before ? before - size : 0);
        x_inode->bytes.resize(size);
        // The sector of the cut too: its rest reads as zeros from now on.
        x_inode->mark(std::min(before, size), std::max(before, size));
        return {};
    }
    Result<std::uint64_t> size() override {
        x_disk.begin_call("inspect", x_path);
        TRY(alive());
        return static_cast<std::uint64_t>(x_inode->bytes.size());
    }
    int descriptor() const override { return -1; }

 private:
    void put(std::uint64_t offset, BytesView bytes) {
        if (!bytes.empty()) {
            x_inode->write(offset, bytes);
            x_inode->modified_millis = x_disk.wall_millis();
        }
    }
    Status alive() const {
        if (x_generation != x_disk.x_generation || x_disk.x_dead) {
            return fail(Errc::io_error, x_path + " was open when the machine crashed");
        }
        return {};
    }

    SimDisk& x_disk;
    std::string x_path;
    SimDisk::InodePtr x_inode;
    std::uint64_t x_generation;
    std::optional<runtime::DirectWrites> x_direct;
};

class SimLock : public runtime::FileLock {
 public:
    SimLock(SimDisk& disk, std::string path)
        : x_disk(disk), x_path(std::move(path)), x_generation(disk.x_generation) {}
    ~SimLock() override {
        if (x_generation == x_disk.x_generation) {
            x_disk.x_locked.erase(x_path);
        }
    }
    SimLock(const SimLock&) = delete;
    SimLock& operator=(const SimLock&) = delete;

 private:
    SimDisk& x_disk;
    std::string x_path;
    std::uint64_t x_generation;
};

Status SimFileSystem::alive() const {
    if (x_generation != x_disk.x_generation || x_disk.x_dead) {
        return fail(Errc::io_error, "the machine has crashed");
    }
    return {};
}

Result<std::unique_ptr<File>> SimFileSystem::open(const std::string& path, OpenMode mode) {
    x_disk.begin_call("open", path);
    TRY(alive());
    const auto [folder, name] = x_disk.parent_of(path);
    if (folder == nullptr) {
        return fail(Errc::not_found, "the folder of " + path + " does not exist");
    }
    SimDisk::InodePtr inode = x_disk.find(path);
    if (inode != nullptr && inode->is_directory) {
        return fail(Errc::io_error, path + " is a directory");
    }
    if (inode == nullptr && (mode == OpenMode::read || mode == OpenMode::read_write)) {
        return fail(Errc::not_found, path + " does not exist");
    }
    if (inode != nullptr && mode == OpenMode::create_new) {
        return fail(Errc::already_exists, path + " exists");
    }
    if (inode == nullptr || mode == OpenMode::truncate) {
        TRY(x_disk.allow_change(path));
    }
    if (inode == nullptr) {
        TRY(x_disk.allow_entry(path));
        inode = std::make_shared<SimDisk::Inode>();
        inode->modified_millis = x_disk.wall_millis();
        folder->entries.emplace(name, inode);
        x_disk.x_changes.push_back({nullptr, "", folder, name, inode});
    } else if (mode == OpenMode::truncate) {
        x_disk.announce_cut(*inode, 0);
        inode->mark(0, inode->bytes.size());
        x_disk.give_room(inode->bytes.size());
        inode->bytes.clear();
    }
    return std::make_unique<SimFile>(x_disk, path, std::move(inode));
}

Result<std::unique_ptr<File>> SimFileSystem::open_direct(const std::string& path,
                                                         runtime::DirectWrites writes) {
    TRY(open(path, OpenMode::read_write));
    if (!x_disk.x_takes_direct_writes) {
        return fail(Errc::unsupported, "cannot write " + path + " directly");
    }
    return std::make_unique<SimFile>(x_disk, path, x_disk.find(path), writes);
}

bool SimFileSystem::is_copy(const std::string& path) {
    const SimDisk::InodePtr file = x_disk.find(path);
    return file != nullptr && file->is_copy;
}

Result<bool> SimFileSystem::is_present(const std::string& path) {
    x_disk.begin_call("inspect", path);
    TRY(alive());
    return x_disk.find(path) != nullptr;
}

Result<std::vector<DirectoryEntry>> SimFileSystem::list(const std::string& directory) {
    x_disk.begin_call("list", directory);
    TRY(alive());
    const SimDisk::InodePtr folder = x_disk.find(directory);
    if (folder == nullptr || !folder->is_directory) {
        return fail(Errc::not_found, directory + " is no directory");
    }
    std::vector<DirectoryEntry> entries;
    for (const auto& [name, inode] : folder->entries) {
        entries.push_back({name, inode->is_directory, inode->bytes.size(), inode->modified_millis});
    }
    return entries;
}

Status SimFileSystem::make_directories(const std::string& path) {
    x_disk.begin_call("make directory", path);
    TRY(alive());
    SimDisk::InodePtr at = x_disk.x_root;
    for (const std::string& part : SimDisk::parts_of(path)) {
        if (!at->entries.contains(part)) {
            TRY(x_disk.allow_entry(path));
            TRY(x_disk.allow_change(path));
        }
        SimDisk::InodePtr& child = at->entries[part];
        if (child == nullptr) {
            child = std::make_shared<SimDisk::Inode>();
            child->is_directory = true;
            x_disk.x_changes.push_back({nullptr, "", at, part, child});
        }
        if (!child->is_directory) {
            return fail(Errc::io_error, fmt::format("{}: {} is a file", path, part));
        }
        at = child;
    }
    return {};
}

Status SimFileSystem::rename(const std::string& from, const std::string& to) {
    x_disk.begin_call("rename", from);
    TRY(alive());
    const auto [old_folder, old_name] = x_disk.parent_of(from);
    const auto [folder, name] = x_disk.parent_of(to);
    const SimDisk::InodePtr inode = x_disk.find(from);
    if (inode == nullptr || old_folder == nullptr || folder == nullptr) {
        return fail(Errc::not_found, from + " does not exist, or the folder of " + to);
    }
    if (x_disk.mount_of(from) != x_disk.mount_of(to)) {
        return fail(Errc::io_error, from + " and " + to + " are on different file systems");
    }
    TRY(x_disk.allow_change(to));
    x_disk.announce({.path = to});
    x_disk.announce({.path = from, .new_path = to});
    if (const SimDisk::InodePtr replaced = x_disk.find(to)) {
        x_disk.give_room(replaced->bytes.size());
    }
    old_folder->entries.erase(old_name);
    folder->entries[name] = inode;
    x_disk.x_changes.push_back({old_folder, old_name, folder, name, inode});
    return {};
}

Status SimFileSystem::remove(const std::string& path) {
    x_disk.begin_call("remove", path);
    TRY(alive());
    const auto [folder, name] = x_disk.parent_of(path);
    const SimDisk::InodePtr inode = x_disk.find(path);
    if (inode == nullptr || folder == nullptr) {
        return fail(Errc::not_found, path + " does not exist");
    }
    if (!inode->entries.empty()) {
        return fail(Errc::io_error, path + " is not empty");
    }
    TRY(x_disk.allow_change(path));
    x_disk.announce({.path = path});
    x_disk.give_room(inode->bytes.size());
    folder->entries.erase(name);
    x_disk.x_changes.push_back({folder, name, nullptr, "", inode});
    return {};
}

Status SimFileSystem::remove_tree(const std::string& path) {
    TRY(alive());
    const SimDisk::InodePtr inode = x_disk.find(path);
    if (inode == nullptr) {
        return fail(Errc::not_found, path + " does not exist");
    }
    const std::map<std::string, SimDisk::InodePtr> entries = inode->entries;
    for (const auto& [name, child] : entries) {
        TRY(remove_tree(runtime::join_path(path, name)));
    }
    return remove(path);
}

Status SimFileSystem::sync_directory(const std::string& path) {
    x_disk.begin_call("sync", path);
    TRY(alive());
    const SimDisk::InodePtr folder = x_disk.find(path);
    if (folder == nullptr || !folder->is_directory) {
        return fail(Errc::not_found, path + " is no directory");
    }
    TRY(x_disk.allow_change(path));
    ++x_disk.x_syncs;
    TRY(x_disk.allow(DiskFault::sync, path));
    if (x_disk.x_lying) {
        return {};
    }
    x_disk.sync_entries(folder);
    return {};
}

Result<std::uint64_t> SimFileSystem::free_bytes(const std::string& path) {
    x_disk.begin_call("inspect", path);
    return x_disk.x_room.value_or(x_disk.x_capacity);
}

Result<std::unique_ptr<runtime::FileLock>> SimFileSystem::lock(const std::string& path) {
    TRY(open(path, OpenMode::create));
    if (!x_disk.x_locked.insert(path).second) {
        return fail(Errc::busy, path + " is locked");
    }
    return std::make_unique<SimLock>(x_disk, path);
}

}  // namespace millrace::sim
