#include "broker/log/directory/directory_space.h"

#include <algorithm>
#include <array>
#include <utility>

#include "broker/log/directory/spare_file.h"
#include "lib/base/log.h"
#include "lib/kafka/disk_reserve.h"

namespace millrace::broker::log {
namespace {

constexpr std::uint64_t kSpareBytesMax = 64 << 20;
// A volume with much room gets a small spare file, once its logs are four times as large.
constexpr std::uint64_t kRoomySpareBytes = 4 << 20;
constexpr Duration kRoomyInterval = 10s;
constexpr Duration kDeletionTime = 5s;
constexpr Duration kLevelReportPause = 5s;

// Such a volume is measured less often.
bool is_roomy(const SpaceFigures& figures) {
    return figures.usable_bytes.value_or(UINT64_MAX) / 2 > figures.reserve_bytes + (512 << 20);
}

}  // namespace

struct DirectorySpace::Measurement {
    runtime::FileSystem* files;
    std::shared_ptr<runtime::Volume> volume;
    std::string path;
    std::vector<std::string> strays;
    std::int64_t configured_reserve;
    std::uint64_t spare_bytes;
    std::uint64_t log_bytes;
    bool is_stalled;
    bool must_write;  // for a deletion, a start or a stop
    SpaceLedger::Measured found;
    SpaceFigures figures = {};

    void run() {
        measure();
        if (const std::uint64_t wanted = wanted_spare_bytes(); wanted != spare_bytes) {
            spare_bytes = resize_spare_file(*files, path, wanted);
            measure();
        }
        for (const std::string& stray : strays) {
            figures.stray_count += files->exists(stray) ? 1U : 0U;
        }
    }

    void measure() {
        if (const auto total = volume ? volume->total_bytes() : fail(Errc::unsupported, "")) {
            figures.total_bytes = *total;
        }
        // A file system that cannot tell may report a size of 0.
        if (const auto usable = files->free_bytes(path); usable && figures.total_bytes != 0U) {
            figures.usable_bytes = *usable;
            found.usable_bytes = as_signed(*usable);
        }
        found.reserve_bytes =
            kafka::disk_reserve(configured_reserve, as_signed(figures.total_bytes.value_or(0)));
        figures.reserve_bytes = static_cast<std::uint64_t>(found.reserve_bytes);
    }

    static std::int64_t as_signed(std::uint64_t bytes) {
        return static_cast<std::int64_t>(std::min<std::uint64_t>(bytes, INT64_MAX));
    }

    // The other program may take what is given back, so that happens in halves, and appends never
    // get the last part.
    std::uint64_t wanted_spare_bytes() const {
        const std::uint64_t whole = std::min(figures.reserve_bytes / 4, kSpareBytesMax);
        const std::uint64_t usable = figures.usable_bytes.value_or(UINT64_MAX);
        if (is_stalled || usable < whole / 8) {
            return std::clamp(must_write ? 0 : std::min(whole, kRoomySpareBytes * 2) / 4,
                              spare_bytes / 2, spare_bytes);
        }
        if (must_write || usable <= figures.reserve_bytes + 2 * whole) {
            return std::min(whole, spare_bytes);
        }
        const std::uint64_t least = log_bytes / 4 >= kRoomySpareBytes ? kRoomySpareBytes : 0;
        return is_roomy(figures) ? std::min(whole, std::max(least, spare_bytes)) : whole;
    }
};

DirectorySpace::DirectorySpace(const runtime::Runtime& runtime, runtime::ThreadGroup threads,
                               std::string path, Owner owner)
    : x_runtime(runtime), x_threads(threads), x_path(std::move(path)), x_owner(std::move(owner)) {
    x_ledger = std::make_shared<SpaceLedger>([&loop = runtime.loop, measure = x_life.guard([this] {
        start();
    })] { loop.post(measure); });
}

std::shared_ptr<DirectorySpace::Measurement> DirectorySpace::prepare() const {
    const std::uint64_t unreplicated = is_roomy(x_figures) ? 0 : x_owner.unreplicated_bytes();
    return std::make_shared<Measurement>(Measurement{
        .files = &x_runtime.files,
        .volume = x_volume,
        .path = x_path,
        .strays = x_strays,
        .configured_reserve = x_configured_reserve,
        .spare_bytes = x_spare_bytes,
        .log_bytes = x_log_bytes,
        .is_stalled = x_ledger->is_stalled(),
        .must_write = x_runtime.loop.now() < x_deleting_until,
        .found = {.charged = x_ledger->charged(),
                  .unwritten_bytes = static_cast<std::int64_t>(x_owner.unwritten_bytes()),
                  .unreplicated_bytes = static_cast<std::int64_t>(unreplicated)}});
}

void DirectorySpace::open(std::shared_ptr<runtime::Volume> volume) {
    x_volume = std::move(volume);
    measure_now(true);
}

void DirectorySpace::measure_now(bool must_write) {
    x_spare_bytes = spare_file_bytes(x_runtime.files, x_path);
    const auto measurement = prepare();
    measurement->must_write = must_write;
    measurement->run();
    take(*measurement);
}

void DirectorySpace::recount() {
    const auto measurement = prepare();
    measurement->measure();
    x_ledger->measured(measurement->found);
}

bool DirectorySpace::give_up_spare() {
    return std::exchange(x_spare_bytes, 0) > 0 &&
           resize_spare_file(x_runtime.files, x_path, 0) == 0;
}

void DirectorySpace::tick(std::uint64_t log_bytes) {
    const Instant now = x_runtime.loop.now();
    if (std::exchange(x_log_bytes, log_bytes) > log_bytes) {
        x_deleting_until = now + kDeletionTime;
    }
    x_ledger->age_stall();
    if (!is_roomy(x_figures) || x_ledger->level() != SpaceLevel::ample ||
        x_figures.level != SpaceLevel::ample || now - x_measured_at >= kRoomyInterval) {
        start();
    }
}

void DirectorySpace::add_stray(std::string path) {
    if (std::ranges::count(x_strays, path) == 0) {
        x_strays.push_back(std::move(path));
        x_figures.stray_count += 1;
    }
}

void DirectorySpace::refresh(runtime::Task then) {
    if (x_waiting.empty()) {
        x_timer = x_runtime.loop.run_after(kWaitMax, x_life.guard([this] { release(); }));
    }
    x_waiting.push_back(std::move(then));
    start();
}

void DirectorySpace::start() {
    if (!x_owner.is_working() || std::exchange(x_is_measuring, true)) {
        return;
    }
    const auto measurement = prepare();
    const auto then = [this, measurement] {
        x_is_measuring = false;
        take(*measurement);
        x_runtime.loop.cancel(x_timer);
        release();
    };
    x_runtime.disk.submit_to(x_threads, [measurement] { measurement->run(); }, x_life.guard(then));
}

void DirectorySpace::take(const Measurement& measurement) {
    const SpaceLevel before = x_figures.level;
    x_ledger->measured(measurement.found);
    x_measured_at = x_runtime.loop.now();
    x_spare_bytes = measurement.spare_bytes;
    x_figures = measurement.figures;
    x_figures.stray_count += x_strays.size() - measurement.strays.size();
    x_figures.level = x_ledger->level();
    report();
    if (x_figures.level != before && x_owner.is_working()) {
        x_owner.on_level(before);
    }
}

// An improvement is reported after a pause, so that a level that goes up and down floods no log.
void DirectorySpace::report() {
    constexpr std::array kStates{
        "has room again, and all work goes on",
        "is short of disk space: producers go on, but compaction, moves, restores and new replicas "
        "pause",
        "is full: producers are refused, and followers pause at half of the reserve",
        "is full, and its reserve is used up: producers are refused, and other writes may wait"};
    const SpaceLevel level = x_figures.level;
    if (level == x_reported || (level < x_reported && x_measured_at < x_quiet_until)) {
        return;
    }
    x_reported = level;
    x_quiet_until = x_measured_at + kLevelReportPause;
    const char* state = kStates.at(std::to_underlying(level));
    if (level == SpaceLevel::ample) {
        log_info("log", "log directory {} {}", x_path, state);
        return;
    }
    log_warning("log", "log directory {} {}. {} bytes are free, and the reserve is {}. {}", x_path,
                state, x_figures.usable_bytes ? std::to_string(*x_figures.usable_bytes) : "Too few",
                x_figures.reserve_bytes,
                x_ledger->is_stalled() && x_figures.usable_bytes > x_figures.reserve_bytes
                    ? "The disk refuses writes all the same, so check its free inodes and quotas"
                    : "Lower retention.ms, delete a topic or enlarge the volume");
}

void DirectorySpace::release() {
    for (runtime::Task& then : std::exchange(x_waiting, {})) {
        then();
    }
}

}  // namespace millrace::broker::log
