#include "broker/log/directory/cleaner.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/events/event.h"
#include "broker/log/partition/compaction.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kLogCompacted{"log_compacted", "cleaner"};

constexpr Duration kFullDiskPause = 600s;
constexpr std::uint64_t kPieceBytesMin = 4096;
constexpr double kPauseSecondsMax = 3600;
constexpr Duration kPauseMin = 10ms;  // what is shorter is added to the next one

double megabytes(std::uint64_t bytes) {
    return static_cast<double>(bytes) / (1 << 20);
}

}  // namespace

void Cleaner::look() {
    x_runtime.loop.cancel(x_timer);
    if (!x_config.enabled) {
        return;
    }
    forget_failures();
    const std::int64_t pause_ms = std::max<std::int64_t>(x_config.pause_ms, 1);
    // A survey visits every log, so one survey serves all logs that it finds, for at most one pause.
    if (!x_hold && to_millis(x_runtime.loop.now() - x_figures.looked_at) < pause_ms) {
        start_due();
    }
    if (std::cmp_less(x_running.size(), x_config.threads)) {
        survey();
        start_due();
    }
    x_timer = x_runtime.loop.run_after(std::chrono::milliseconds(pause_ms),
                                       x_life.guard([this] { look(); }));
}

// The change that ends the hold may also change the settings of logs, later in this turn.
void Cleaner::release() {
    log_info("log", "millrace.retention.hold has ended: retention and compaction go on");
    x_hold.reset();
    x_runtime.loop.cancel(x_timer);
    x_runtime.loop.post(x_life.guard([this] {
        std::ranges::for_each(x_directories, &LogDirectory::check_retention);
        look();
    }));
}

void Cleaner::forget_failures() {
    std::erase_if(x_failed, [&](const auto& entry) {
        const Failed& failure = entry.second;
        const PartitionLog* log = failure.directory->find(entry.first);
        const bool is_there = log != nullptr && log->topic_id() == failure.topic_id &&
                              (!failure.waits_for_repair || !log->damage().empty());
        return !is_there ||
               (failure.until && (*failure.until <= x_runtime.loop.now() || failure.may_fit_now()));
    });
}

// Returns nothing for a log that cannot be compacted now.
std::optional<CompactionPlan> Cleaner::plan_of(const LogDirectory& directory, PartitionLog& log) {
    if (!log.config().cleanup_compact || log.config().is_deletion_paused || log.failed() ||
        log.parts().claims().has(SegmentClaims::Purpose::move) ||
        log.parts().claims().is_rewriting() || x_running.contains(log.partition()) ||
        x_failed.contains(log.partition()) || !directory.is_assigned(log)) {
        return std::nullopt;
    }
    const CompactionPlan plan = compaction_plan_of(log.parts());
    if (plan.lacks_times) {
        load_times(log);
    }
    return plan;
}

void Cleaner::survey() {
    x_due.clear();
    x_figures.looked_at = x_runtime.loop.now();
    x_figures.dirty_ratio_max = 0;
    x_figures.overdue_ms_max = 0;
    for (LogDirectory* directory : x_directories) {
        for (PartitionLog* log : directory->all()) {
            const auto plan = plan_of(*directory, *log);
            if (!plan) {
                continue;
            }
            x_figures.dirty_ratio_max = std::max(x_figures.dirty_ratio_max, plan->dirty_ratio());
            x_figures.overdue_ms_max = std::max(x_figures.overdue_ms_max, plan->overdue_ms);
            if (!x_hold && plan->is_due(log->config())) {
                x_due.push_back({directory, log->partition(), *plan});
            }
        }
    }
    std::ranges::sort(x_due, {}, [](const Candidate& one) { return one.plan.dirty_ratio(); });
}

// A log may have changed since the survey, so it is planned again.
void Cleaner::start_due() {
    while (!x_due.empty() && std::cmp_less(x_running.size(), x_config.threads)) {
        const Candidate next = std::move(x_due.back());
        x_due.pop_back();
        PartitionLog* log = next.directory->find(next.partition);
        const auto plan = log == nullptr ? std::nullopt : plan_of(*next.directory, *log);
        if (plan && plan->is_due(log->config())) {
            compact({next.directory, next.partition, *plan});
        }
    }
}

// The next look uses them.
void Cleaner::load_times(PartitionLog& log) {
    if (x_loading.insert(log.partition()).second) {
        prepare_compaction(log.parts(), x_life.guard([this, id = log.partition()](const Status&) {
            x_loading.erase(id);
        }));
    }
}

void Cleaner::compact(const Candidate& next) {
    std::vector<runtime::DiskLane>& lanes = x_free_lanes[next.directory->path()];
    if (lanes.empty()) {
        lanes.push_back(x_runtime.disk.new_lane_in(next.directory->threads().background));
    }
    const runtime::DiskLane lane = lanes.back();
    lanes.pop_back();
    x_running.insert(next.partition);
    const auto threads = static_cast<std::uint64_t>(x_config.threads);
    const auto buffer_bytes = static_cast<std::uint64_t>(std::max(x_config.buffer_bytes, 0));
    auto ask = x_life.guard([this](std::uint64_t bytes, bool& is_held, Duration& pause) {
        is_held = x_hold.has_value();
        pause = pause_after(bytes);
    });
    CompactionJob job{.lane = lane,
                      .key_memory_bytes = static_cast<std::uint64_t>(std::max<std::int64_t>(
                                              x_config.key_memory_bytes, 0)) /
                                          threads,
                      .load_factor = x_config.load_factor,
                      .piece_bytes = std::max(buffer_bytes / threads / 2, kPieceBytesMin),
                      .pause =
                          [ask, is_held = false](std::uint64_t bytes) mutable {
                              Duration pause{};
                              ask(bytes, is_held, pause);
                              return is_held ? std::nullopt : std::optional(pause);
                          },
                      .then = x_life.guard(std::bind_front(&Cleaner::ended, this, next, lane))};
    log::compact(next.directory->find(next.partition)->parts(), next.plan, std::move(job));
}

Duration Cleaner::pause_after(std::uint64_t bytes) {
    const double seconds = static_cast<double>(bytes) / std::max(x_config.bytes_per_second, 1.0);
    const double nanoseconds = std::min(seconds, kPauseSecondsMax) * 1e9;
    const Instant now = x_runtime.loop.now();
    x_free_at = std::max(x_free_at, now) + Duration(static_cast<std::int64_t>(nanoseconds));
    return x_free_at - now < kPauseMin ? Duration{} : x_free_at - now;
}

void Cleaner::ended(const Candidate& done, runtime::DiskLane lane,
                    const Result<CompactionReport>& report) {
    x_running.erase(done.partition);
    x_free_lanes[done.directory->path()].push_back(lane);
    if (report) {
        x_figures.last = *report;
        done.directory->sink().emit(
            {kLogCompacted, events::of_partition(done.partition), "the log is compacted",
             fmt::format("from offset {} to {}: {:.1f} MB became {:.1f} MB in {} ms",
                         done.plan.first_dirty, done.plan.end, megabytes(report->bytes_read),
                         megabytes(report->bytes_written), to_millis(report->took)),
             "cleanup.policy includes compact"});
        done.directory->save_compaction();
        x_runtime.loop.post(x_life.guard([this] { look(); }));
        return;
    }
    const Error& error = report.error();
    if (error.code == Errc::conflict || error.code == Errc::busy || error.code == Errc::io_error) {
        return;  // tried again later, or offline
    }
    const PartitionLog* log = done.directory->find(done.partition);
    if (log == nullptr) {
        return;
    }
    const bool is_full = error.code == Errc::disk_full;
    const bool is_damaged = !is_full && !log->damage().empty();
    x_failed[done.partition] = {
        done.directory, log->topic_id(),
        is_full ? std::optional(x_runtime.loop.now() + kFullDiskPause) : std::nullopt, is_damaged,
        done.directory->space()};
    const char* until = is_damaged ? "until it is repaired" : "until the next start";
    log_warning("cleaner", "{} is not compacted {}: {}", done.partition.to_string(),
                is_full ? "until there is room" : until, error.message);
}

void Cleaner::set_config(const CleanerConfig& config) {
    if (config.bytes_per_second != x_config.bytes_per_second) {
        x_free_at = x_runtime.loop.now();  // a debt of the old rate counts no more
    }
    x_config = config;
    if (!config.is_held && x_hold) {
        release();
        return;
    }
    if (config.is_held) {
        if (!x_hold) {
            x_hold.emplace(x_runtime.loop, x_directories);
        }
        x_hold->set_cleaner_enabled(config.enabled);
    }
    look();
}

const HeldBytes* Cleaner::held_bytes() const {
    return x_hold ? &x_hold->bytes() : nullptr;
}

Cleaner::Uncleanable Cleaner::uncleanable(const std::string& directory_path) const {
    Uncleanable found;
    for (const auto& [partition, failure] : x_failed) {
        const PartitionLog* log = failure.directory->find(partition);
        if (log != nullptr && failure.directory->path() == directory_path) {
            ++found.logs;
            found.bytes += compaction_plan_of(log->parts()).dirty_bytes;
        }
    }
    return found;
}

}  // namespace millrace::broker::log
