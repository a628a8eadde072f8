#include "broker/server/memory_files.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/checkpoints.h"
#include "lib/base/collections.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/runtime/file_origins.h"

namespace millrace::broker::server {

namespace {

constexpr std::uint64_t kMemoryBytesMax = 64 << 10;
constexpr std::uint64_t kIdle = UINT64_MAX;  // the generation that when_idle waits for
constexpr Duration kRetryPause = 100ms;

Result<controller::BrokerMemory> read_memory(runtime::FileSystem& files, const std::string& path) {
    return controller::decode_memory(TRY(files.read_file(path, kMemoryBytesMax)));
}

// Each run of Millrace replaces the file of the memory, and Apache Kafka has none. The replay of a
// journal has replaced meta.properties, but not the lock of the broker that crashed.
bool was_copied(runtime::FileSystem& files, const std::string& directory, bool has_memory) {
    auto* const origins = dynamic_cast<runtime::FileOrigins*>(&files);
    const auto is_copy = [&](std::string_view name) {
        return origins != nullptr && origins->is_copy(runtime::join_path(directory, name));
    };
    return has_memory ? is_copy(kMemoryFile)
                      : is_copy(log::kMetaPropertiesFile) || is_copy(log::kLockFile);
}

}  // namespace

Result<std::optional<controller::BrokerMemory>> MemoryFiles::open(
    const std::vector<log::LogDirectory*>& directories) {
    std::optional<controller::BrokerMemory> latest;
    for (log::LogDirectory* directory : directories) {
        x_copies.push_back({.directory = directory});
        if (!directory->online()) {
            continue;
        }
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
        x_copies.back().stored_write = memory ? memory->write : 0;
        x_copies.back().was_copied =
            was_copied(directory->runtime().files, directory->path(), memory.has_value());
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
    x_memory = memory;
    ++x_generation;
    for (Copy& copy : x_copies) {
        write(copy);
    }
}

std::vector<std::int64_t> MemoryFiles::stored_writes() const {
    return to_vector<std::int64_t>(x_copies, &Copy::stored_write);
}

std::uint64_t MemoryFiles::sum_of_log_ends() const {
    std::uint64_t sum = 0;
    for (const Copy& copy : x_copies) {
        for (const log::PartitionLog* log : copy.directory->all()) {
            sum += static_cast<std::uint64_t>(log->log_end_offset());
        }
    }
    return sum;
}

bool MemoryFiles::distrust(const std::vector<std::size_t>& old_directories) {
    if (std::exchange(x_has_judged, true)) {
        return false;
    }
    for (std::size_t index = 0; index < x_copies.size(); ++index) {
        Copy& copy = x_copies[index];
        const bool is_old = std::ranges::count(old_directories, index) > 0;
        if ((copy.was_copied || is_old) && copy.directory->online()) {
            distrust(copy, is_old);
        }
    }
    return std::ranges::any_of(x_copies, &Copy::is_distrusted);
}

void MemoryFiles::distrust(Copy& copy, bool is_old) {
    const bool has_logs = !copy.directory->all().empty();
    if (has_logs && is_old) {
        log_warning(
            "log",
            "log directory {} has gone back in time, as after a restore from a snapshot: its "
            "{} is missing or older than the coordinators know. Its logs may lack acknowledged "
            "records, and are compared with their replicas",
            copy.directory->path(), kMemoryFile);
    } else if (has_logs) {
        log_info("log",
                 "log directory {} is a copy. The original may have taken more records, so its "
                 "logs are compared with their replicas",
                 copy.directory->path());
    }
    copy.is_distrusted = copy.awaits_suspects = true;
    copy.directory->distrust(x_life.guard([this, &copy] {
        copy.awaits_suspects = false;
        write(copy);
        tell_waiting();
    }));
}

void MemoryFiles::write(Copy& copy) {
    if (copy.is_writing || copy.awaits_suspects || copy.begun == x_generation ||
        !copy.directory->online()) {
        return;
    }
    copy.begun = x_generation;
    copy.is_writing = true;
    const auto status = std::make_shared<Status>();
    const runtime::Runtime& runtime = copy.directory->runtime();
    runtime.disk.submit_to(
        copy.directory->threads().background,
        [files = &runtime.files, path = runtime::join_path(copy.directory->path(), kMemoryFile),
         bytes = controller::encode(x_memory),
         status] { *status = files->replace_file(path, bytes); },
        x_life.guard(
            [this, &copy, number = x_memory.write, status] { written(copy, number, *status); }));
}

// A full disk can still serve its records, so a lack of room only leaves the older copy in place.
// The appends of a distrusted directory wait for the file, so that write is repeated.
void MemoryFiles::written(Copy& copy, std::int64_t number, const Status& status) {
    copy.is_writing = false;
    if (status) {
        x_stored = std::max(x_stored, copy.begun);
        copy.stored_write = number;
        if (std::exchange(copy.is_distrusted, false)) {
            copy.directory->end_distrust();
        }
        x_on_stored();
    } else if (status.error().code != Errc::disk_full && status.error().code != Errc::busy) {
        copy.directory->take_offline(status.error());
    } else if (copy.is_distrusted) {
        log_limited(LogLevel::warning, "log", copy.directory->runtime().loop.now(),
                    "{}; the partitions of {} take no writes until {} is stored",
                    status.error().message, copy.directory->path(), kMemoryFile);
        copy.directory->run_after(kRetryPause, x_life.guard([this, &copy, failed = copy.begun] {
            if (copy.begun == failed) {
                copy.begun = 0;
                write(copy);
            }
        }));
    }
    write(copy);
    tell_waiting();
}

void MemoryFiles::when_stored(std::function<void()> then) {
    x_waiting.emplace(x_generation, std::move(then));
    tell_waiting();
}

void MemoryFiles::when_idle(std::function<void()> then) {
    x_waiting.emplace(kIdle, std::move(then));
    tell_waiting();
}

void MemoryFiles::tell_waiting() {
    // A directory that is offline may never finish its write, and a full one may never store marks.
    const auto is_busy = [this](const Copy& copy) {
        const bool will_write = copy.awaits_suspects && x_waiting.begin()->first != kIdle;
        return (copy.is_writing || will_write) && copy.directory->online();
    };
    while (!x_waiting.empty() &&
           (x_waiting.begin()->first <= x_stored || std::ranges::none_of(x_copies, is_busy))) {
        x_waiting.extract(x_waiting.begin()).mapped()();
    }
}

}  // namespace millrace::broker::server
