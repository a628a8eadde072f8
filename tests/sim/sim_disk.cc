#include "tests/sim/sim_disk.h"

#include <algorithm>

#include "lib/base/check.h"
#include "tests/sim/sim_inode.h"
#include "tests/sim/sim_loop.h"

namespace millrace::sim {

namespace {

// Empty when the inode is not below the directory.
std::string path_below(const SimDisk::Inode& directory, const SimDisk::Inode& inode) {
    for (const auto& [name, child] : directory.entries) {
        const std::string rest = path_below(*child, inode);
        if (child.get() == &inode || !rest.empty()) {
            return "/" + name + rest;
        }
    }
    return {};
}

}  // namespace

std::vector<std::string> SimDisk::parts_of(const std::string& path) {
    std::vector<std::string> parts;
    std::size_t at = 0;
    while (at < path.size()) {
        const std::size_t slash = std::min(path.find('/', at), path.size());
        if (slash > at && path.substr(at, slash - at) != ".") {
            parts.push_back(path.substr(at, slash - at));
        }
        at = slash + 1;
    }
    return parts;
}

SimDisk::SimDisk(EventQueue& events, std::uint64_t seed)
    : x_events(events),
      x_random(seed),
      x_root(std::make_shared<Inode>()),
      x_volume_threshold(seed % 3),
      x_miss_share(seed % 4 == 0 ? 1.0 : 0.2),
      x_takes_direct_writes(seed / 12 % 3 != 0) {  // independent of the two choices above
    x_root->is_directory = true;
    // What the installation made: it was there long before the first crash.
    auto data = std::make_shared<Inode>();
    data->is_directory = true;
    x_root->entries.emplace("data", data);
    x_root->durable_entries = x_root->entries;
}

std::int64_t SimDisk::wall_millis() const {
    return SimLoop::kWallStartMillis + to_millis(x_events.now().since_start);
}

void SimDisk::fail_next(DiskFault kind, std::function<void(const std::string& path)> then) {
    if (x_has_battery && kind == DiskFault::sync) {
        return;
    }
    x_fault = kind;
    x_on_fault = std::move(then);
}

void SimDisk::mend() {
    x_fault = DiskFault::none;
    x_on_fault = nullptr;
    x_changes_left = 0;
    x_on_death = nullptr;
    x_room.reset();
    x_call_time_max = {};
}

void SimDisk::die_in_change(std::uint64_t number, runtime::Task then) {
    CHECK(number > 0);
    x_changes_left = number;
    x_on_death = std::move(then);
}

void SimDisk::observe(const std::function<void()>& reads) {
    const DiskFault fault = std::exchange(x_fault, DiskFault::none);
    const Duration waited = x_wait_time;
    const bool was_observed = std::exchange(x_is_observed, true);
    reads();
    x_is_observed = was_observed;
    x_fault = fault;
    x_wait_time = waited;
}

Status SimDisk::allow(DiskFault kind, const std::string& path) {
    if (x_fault != kind) {
        return {};
    }
    x_fault = DiskFault::none;
    x_failed_at = x_broken_at = x_events.now();
    x_on_fault(path);
    return fail(Errc::io_error, path + ": the disk failed");
}

Status SimDisk::allow_change(const std::string& path) {
    if (x_changes_left > 0 && --x_changes_left == 0) {
        x_dead = true;
        x_on_death();
        return fail(Errc::io_error, path + ": the machine crashes");
    }
    return {};
}

Status SimDisk::allow_entry(const std::string& path) const {
    if (x_entries_need_room && x_room == 0) {
        return fail(Errc::disk_full, "no space left for " + path);
    }
    return {};
}

std::uint64_t SimDisk::take_room(std::uint64_t wanted) {
    if (!x_room) {
        return wanted;
    }
    const std::uint64_t given = std::min(*x_room, wanted);
    *x_room -= given;
    if (given < wanted) {
        x_failed_at = x_events.now();
    }
    return given;
}

std::uint64_t SimDisk::arriving(std::uint64_t offset, std::uint64_t bytes) const {
    const std::uint64_t end = offset + bytes;
    const std::uint64_t whole = x_tears ? end : end - end % kSectorBytes;
    return std::max(whole, offset) - offset;
}

void SimDisk::give_room(std::uint64_t bytes) {
    if (x_room) {
        *x_room += bytes;
    }
}

SimDisk::InodePtr SimDisk::find(const std::string& path) const {
    InodePtr at = x_root;
    for (const std::string& part : parts_of(path)) {
        const auto found = at->entries.find(part);
        if (found == at->entries.end()) {
            return nullptr;
        }
        at = found->second;
    }
    return at;
}

std::pair<SimDisk::InodePtr, std::string> SimDisk::parent_of(const std::string& path) const {
    const std::vector<std::string> parts = parts_of(path);
    if (parts.empty()) {
        return {nullptr, ""};
    }
    InodePtr at = x_root;
    for (std::size_t i = 0; i + 1 < parts.size() && at != nullptr; ++i) {
        const auto found = at->entries.find(parts[i]);
        at = found == at->entries.end() ? nullptr : found->second;
    }
    return {at != nullptr && at->is_directory ? at : nullptr, parts.back()};
}

void SimDisk::announce(const Removal& removal) const {
    for (const auto& observer : x_removal_observers) {
        if (find(removal.path) != nullptr) {
            observer(removal);
        }
    }
}

// An open file may have been renamed or unlinked since it was opened.
void SimDisk::announce_cut(const Inode& file, std::uint64_t kept_bytes) const {
    if (x_removal_observers.empty() || kept_bytes >= file.bytes.size()) {
        return;
    }
    if (const std::string path = path_below(*x_root, file); !path.empty()) {
        announce({.path = path, .kept_bytes = kept_bytes});
    }
}

bool SimDisk::misses_cache() {
    return x_random.chance(x_miss_share);
}

void SimDisk::begin_call(std::string_view call, const std::string& path) {
    runtime::note_blocking_call(call, path);
    if (x_call_time_max > Duration{}) {
        x_wait_time += Duration(x_random.between(0, x_call_time_max.count()));
    }
    x_wait_time = std::max(x_wait_time, x_stopped_until - x_events.now());
    if (x_mounts.empty()) {
        return;
    }
    const std::string mount = mount_of(path);
    x_used_mounts.insert(mount);
    if (mount == x_hung_mount) {
        x_wait_time = std::max(x_wait_time, x_hung_until - x_events.now());
    }
}

void SimDisk::hang(const std::string& name, Duration length) {
    x_hung_mount = "/data/" + name;
    x_hung_until = x_events.now() + length;
}

void SimDisk::stop_device(Duration length) {
    x_stopped_until = std::max(x_stopped_until, x_events.now() + length);
}

void SimDisk::erase(const std::string& path) {
    if (const auto [folder, name] = parent_of(path); folder != nullptr) {
        sync_entries(folder);
        folder->entries.erase(name);
        folder->durable_entries.erase(name);
    }
}

void SimDisk::charge_read() {
    constexpr double kColdShare = 0.05;
    if (x_cold_read_max > Duration{} && x_random.chance(kColdShare)) {
        x_wait_time += Duration(x_random.between(0, x_cold_read_max.count()));
    }
}

void SimDisk::make_durable(const Change& change) {
    if (change.from != nullptr) {
        change.from->durable_entries.erase(change.from_name);
    }
    if (change.to != nullptr) {
        change.to->durable_entries[change.to_name] = change.inode;
    }
}

void SimDisk::sync_entries(const InodePtr& folder) {
    std::erase_if(x_changes, [&](const Change& change) {
        const bool concerned = change.from == folder || change.to == folder;
        if (concerned) {
            make_durable(change);
        }
        return concerned;
    });
}

void SimDisk::lose_changes() {
    const std::uint64_t mode = x_random.below(3);
    std::size_t kept_first = 0;  // mode 0: none
    if (mode == 1) {
        kept_first = x_random.below(x_changes.size() + 1);
    }
    // Once a change is lost, later ones of the same names and of the same file are lost with it.
    std::set<std::pair<const Inode*, std::string>> lost_names;
    std::set<const Inode*> lost_inodes;
    for (std::size_t i = 0; i < x_changes.size(); ++i) {
        const Change& change = x_changes[i];
        const std::pair from{change.from.get(), change.from_name};
        const std::pair to{change.to.get(), change.to_name};
        const bool blocked = lost_inodes.contains(change.inode.get()) ||
                             lost_names.contains(from) || lost_names.contains(to);
        const bool wanted = mode == 2 ? x_random.chance(0.5) : i < kept_first;
        if (wanted && !blocked) {
            make_durable(change);
            continue;
        }
        lost_inodes.insert(change.inode.get());
        lost_names.insert(from);
        lost_names.insert(to);
    }
    x_changes.clear();
}

void SimDisk::lose_sectors(Inode& file) {
    if (file.dirty.empty() && file.given_up.empty() && file.bytes.size() == file.durable.size()) {
        return;  // everything is on the disk
    }
    const bool was_cut = file.bytes.size() < file.durable.size();
    for (const std::uint64_t sector : file.dirty) {
        if (!x_random.chance(x_keep_sector)) {
            continue;
        }
        if (x_random.chance(x_damage_sector)) {
            damage_sector(file, sector);
        } else {
            file.keep(sector);
        }
    }
    if (was_cut && x_random.chance(0.5)) {
        file.durable.resize(file.bytes.size());
    }
    file.bytes = file.durable;
    file.dirty.clear();
    file.given_up.clear();
}

// A sector that was on its way: only its beginning arrived, or where it was to change there is anything.
void SimDisk::damage_sector(Inode& file, std::uint64_t sector) {
    const std::uint64_t from = sector * kSectorBytes;
    const std::uint64_t to = std::min<std::uint64_t>(from + kSectorBytes, file.bytes.size());
    if (from >= to) {
        return;
    }
    const bool is_torn = x_random.chance(0.5);
    const std::uint64_t arrived = from + (is_torn ? x_random.below(to - from) : 0);
    file.durable.resize(std::max<std::uint64_t>(file.durable.size(), to));
    for (std::uint64_t i = from; i < to; ++i) {
        if (i < arrived) {
            file.durable[i] = file.bytes[i];
        } else if (!is_torn && file.durable[i] != file.bytes[i]) {
            file.durable[i] = static_cast<std::byte>(x_random.below(256));
        }
    }
}

void SimDisk::fail_writeback(Inode& file, const std::string& path) {
    ++x_failed_writebacks[mount_of(path)];
    for (const std::uint64_t sector : std::exchange(file.dirty, {})) {
        if (x_random.chance(0.3)) {
            file.keep(sector);
        } else {
            file.given_up.insert(sector);
        }
    }
}

// What a failed sync gave up is read from the disk again, by the next process.
void SimDisk::forget_failed(Inode& inode) {
    for (const auto& [name, child] : inode.entries) {
        forget_failed(*child);
    }
    for (const std::uint64_t sector : inode.given_up) {
        const std::uint64_t from = sector * kSectorBytes;
        const std::uint64_t to = std::min<std::uint64_t>(from + kSectorBytes, inode.bytes.size());
        for (std::uint64_t i = from; i < to; ++i) {
            inode.bytes[i] = i < inode.durable.size() ? inode.durable[i] : std::byte{0};
        }
    }
    inode.given_up.clear();
    inode.has_unreported_failure = false;
}

// The tree as it is on the disk becomes the tree that is seen.
void SimDisk::settle(Inode& inode) {
    if (!inode.is_directory) {
        inode.has_unreported_failure = false;
        lose_sectors(inode);
        return;
    }
    inode.entries = inode.durable_entries;
    for (const auto& [name, child] : inode.entries) {
        settle(*child);
    }
}

void SimDisk::crash(CrashKind kind) {
    ++x_generation;
    x_locked.clear();
    x_dead = false;
    x_changes_left = 0;
    x_fault = DiskFault::none;
    if (kind == CrashKind::process || x_has_battery) {
        forget_failed(*x_root);
        return;
    }
    x_damage_sector = x_tears ? std::array{0.0, 0.0, 0.1, 0.5}[x_random.below(4)] : 0.0;
    x_keep_sector = std::array{0.0, 0.5, 0.9, 1.0}[x_random.below(4)];
    lose_changes();
    settle(*x_root);
}

}  // namespace millrace::sim
