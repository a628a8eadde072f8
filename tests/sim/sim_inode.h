// A file or folder of the simulated disk: as it is seen, and as it is on the disk.
#pragma once

#include <algorithm>

#include "tests/sim/sim_disk.h"

namespace millrace::sim {

struct SimDisk::Inode {
    bool is_directory = false;
    std::int64_t modified_millis = 0;
    // Of a file.
    Bytes bytes;
    Bytes durable;
    std::set<std::uint64_t> dirty;        // sectors
    std::set<std::uint64_t> given_up;     // sectors that a failed sync left as if they were clean
    std::set<std::uint64_t> unreadable;   // sectors, until they are written or cut off
    bool has_unreported_failure = false;  // by a sync of the volume
    bool is_copy = false;                 // see runtime::FileOrigins
    bool has_altered_epoch = false;       // a scenario has damaged what no checksum covers
    // Of a folder.
    std::map<std::string, InodePtr> entries;
    std::map<std::string, InodePtr> durable_entries;

    void mark(std::uint64_t from, std::uint64_t to) {
        for (std::uint64_t sector = from / kSectorBytes; sector * kSectorBytes < to; ++sector) {
            dirty.insert(sector);
            given_up.erase(sector);
            unreadable.erase(sector);
        }
    }
    bool is_readable(std::uint64_t from, std::uint64_t to) const {
        const auto bad = unreadable.lower_bound(from / kSectorBytes);
        return bad == unreadable.end() || *bad * kSectorBytes >= to;
    }
    // What a snapshot of the frozen file system has, or a copy of its files.
    InodePtr durable_copy(bool is_by_file = false) const {
        auto copy = std::make_shared<Inode>();
        copy->is_directory = is_directory;
        copy->is_copy = is_copy || is_by_file;
        copy->modified_millis = modified_millis;
        copy->bytes = copy->durable = bytes;
        for (const auto& [name, child] : entries) {
            copy->entries[name] = copy->durable_entries[name] = child->durable_copy(is_by_file);
        }
        return copy;
    }
    void write(std::uint64_t offset, BytesView piece) {
        const std::uint64_t end = offset + piece.size();
        if (end > bytes.size()) {
            mark(bytes.size(), end);
            bytes.resize(end);
        }
        std::ranges::copy(piece, bytes.begin() + static_cast<std::ptrdiff_t>(offset));
        mark(offset, end);
    }
    // Takes a sector as it is now into the durable image.
    void keep(std::uint64_t sector) {
        const std::uint64_t from = sector * kSectorBytes;
        const std::uint64_t to = std::min<std::uint64_t>(from + kSectorBytes, bytes.size());
        if (from >= to) {
            return;
        }
        durable.resize(std::max<std::uint64_t>(durable.size(), to));
        std::copy(bytes.begin() + static_cast<std::ptrdiff_t>(from),
                  bytes.begin() + static_cast<std::ptrdiff_t>(to),
                  durable.begin() + static_cast<std::ptrdiff_t>(from));
    }
    void sync() {
        for (const std::uint64_t sector : dirty) {
            keep(sector);
        }
        durable.resize(bytes.size());
        dirty.clear();
    }
};

}  // namespace millrace::sim
