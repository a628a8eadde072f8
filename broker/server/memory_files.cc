#include "broker/server/memory_files.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/log.h"

namespace millrace::broker::server {

namespace {

constexpr std::uint64_t kMemoryBytesMax = 64 << 10;

Result<controller::BrokerMemory> read_memory(runtime::FileSystem& files, const std::string& path) {
    return controller::decode_memory(TRY(files.read_file(path, kMemoryBytesMax)));
}

}  // namespace

Result<std::optional<controller::BrokerMemory>> MemoryFiles::open(
    const std::vector<log::LogDirectory*>& directories) {
    std::optional<controller::BrokerMemory> latest;
    for (log::LogDirectory* directory : directories) {
        if (!directory->online()) {
            continue;
        }
        x_copies.push_back({.directory = directory});
        const std::string path = runtime::join_path(directory->path(), kMemoryFile);
        const auto memory = read_memory(directory->runtime().files, path);
        if (!memory && memory.error().code == Errc::unsupported) {
            return fail(Errc::unsupported,
                        fmt::format("{}: {}; start the release that wrote it, or remove the file",
                                    path, memory.error().message));
        }
        if (!memory && memory.error().code != Errc::not_found) {
            log_warning("broker", "{}: {}; the file is ignored and written again", path,
                        memory.error().message);
        }
        // A directory that has lost its meta.properties may come from another cluster.
        if (memory &&
            memory->cluster_id == directory->meta().cluster_id.value_or(memory->cluster_id) &&
            (!latest || latest->write < memory->write)) {
            latest = *memory;
        }
    }
    return latest;
}

void MemoryFiles::store(const controller::BrokerMemory& memory) {
    x_bytes = controller::encode(memory);
    ++x_generation;
    for (Copy& copy : x_copies) {
        write(copy);
    }
}

void MemoryFiles::write(Copy& copy) {
    if (copy.is_writing || copy.begun == x_generation || !copy.directory->online()) {
        return;
    }
    copy.begun = x_generation;
    copy.is_writing = true;
    const auto status = std::make_shared<Status>();
    const runtime::Runtime& runtime = copy.directory->runtime();
    runtime.disk.submit_to(
        copy.directory->threads().background,
        [files = &runtime.files, path = runtime::join_path(copy.directory->path(), kMemoryFile),
         bytes = x_bytes, status] { *status = files->replace_file(path, bytes); },
        x_life.guard([this, &copy, status] { written(copy, *status); }));
}

// A full disk can still serve its records, so a lack of room only leaves the older copy in place.
void MemoryFiles::written(Copy& copy, const Status& status) {
    copy.is_writing = false;
    if (status) {
        x_stored = std::max(x_stored, copy.begun);
    } else if (status.error().code != Errc::disk_full && status.error().code != Errc::busy) {
        copy.directory->take_offline(status.error());
    }
    write(copy);
    tell_waiting();
}

void MemoryFiles::when_stored(std::function<void()> then) {
    x_waiting.emplace(x_generation, std::move(then));
    tell_waiting();
}

void MemoryFiles::when_idle(std::function<void()> then) {
    x_waiting.emplace(UINT64_MAX, std::move(then));
    tell_waiting();
}

void MemoryFiles::tell_waiting() {
    // A directory that is offline may never finish its write.
    const auto is_busy = [](const Copy& copy) {
        return copy.is_writing && copy.directory->online();
    };
    while (!x_waiting.empty() &&
           (x_waiting.begin()->first <= x_stored || std::ranges::none_of(x_copies, is_busy))) {
        x_waiting.extract(x_waiting.begin()).mapped()();
    }
}

}  // namespace millrace::broker::server
