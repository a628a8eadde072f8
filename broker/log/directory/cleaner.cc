#include "broker/log/directory/cleaner.h"

#include <algorithm>
#include <map>
#include <set>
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

struct Cleaner::State {
    struct Candidate {
        LogDirectory* directory = nullptr;
        TopicPartition partition;
        CompactionPlan plan;
    };
    struct Failed {
        const LogDirectory* directory = nullptr;
        std::optional<kafka::Uuid> topic_id;
        std::optional<Instant> until;  // none: the next start
        bool waits_for_repair = false;
        SpaceFigures space;

        bool may_fit_now() const {
            const SpaceFigures& now = directory->space();
            return now.level != space.level ||
                   now.usable_bytes > space.usable_bytes.value_or(0) + space.reserve_bytes / 2;
        }
    };

    State(runtime::Runtime& on, std::vector<LogDirectory*> all)
        : runtime(on), directories(std::move(all)) {}

    runtime::Runtime& runtime;
    std::vector<LogDirectory*> directories;
    std::weak_ptr<State> self;
    CleanerConfig config;
    runtime::TimerId timer = runtime::TimerId::none;
    std::vector<Candidate> due;  // at the last survey, with the dirtiest log at the end
    std::set<TopicPartition> running;
    std::set<TopicPartition> loading;
    std::map<std::string, std::vector<runtime::DiskLane>> free_lanes;  // by log directory
    std::map<TopicPartition, Failed> failed;
    Instant free_at{};  // when what was read and written so far is within the rate
    CleanerFigures figures;
    std::optional<RetentionHold> hold;

    void look();
    void release();
    void forget_failures();
    std::optional<CompactionPlan> plan_of(const LogDirectory& directory, PartitionLog& log);
    void survey();
    void start_due();
    void load_times(PartitionLog& log);
    void compact(const Candidate& next);
    Duration pause_after(std::uint64_t bytes);
    void ended(const Candidate& done, runtime::DiskLane lane,
               const Result<CompactionReport>& report);
};

void Cleaner::State::look() {
    runtime.loop.cancel(timer);
    if (!config.enabled) {
        return;
    }
    forget_failures();
    const std::int64_t pause_ms = std::max<std::int64_t>(config.pause_ms, 1);
    // A survey visits every log, so one survey serves all logs that it finds, for at most one pause.
    if (!hold && to_millis(runtime.loop.now() - figures.looked_at) < pause_ms) {
        start_due();
    }
    if (std::cmp_less(running.size(), config.threads)) {
        survey();
        start_due();
    }
    timer = runtime.loop.run_after(std::chrono::milliseconds(pause_ms), [weak = self] {
        if (const auto alive = weak.lock()) {
            alive->look();
        }
    });
}

// The change that ends the hold may also change the settings of logs, later in this turn.
void Cleaner::State::release() {
    log_info("log", "millrace.retention.hold has ended: retention and compaction go on");
    hold.reset();
    runtime.loop.cancel(timer);
    runtime.loop.post([weak = self] {
        if (const auto alive = weak.lock()) {
            std::ranges::for_each(alive->directories, &LogDirectory::check_retention);
            alive->look();
        }
    });
}

void Cleaner::State::forget_failures() {
    std::erase_if(failed, [&](const auto& entry) {
        const Failed& failure = entry.second;
        const bool is_there = std::ranges::any_of(directories, [&](LogDirectory* directory) {
            const PartitionLog* log = directory->find(entry.first);
            return directory == failure.directory && log != nullptr &&
                   log->topic_id() == failure.topic_id &&
                   (!failure.waits_for_repair || !log->damage().empty());
        });
        return !is_there ||
               (failure.until && (*failure.until <= runtime.loop.now() || failure.may_fit_now()));
    });
}

// Returns nothing for a log that cannot be compacted now.
std::optional<CompactionPlan> Cleaner::State::plan_of(const LogDirectory& directory,
                                                      PartitionLog& log) {
    if (!log.config().cleanup_compact || log.failed() ||
        log.parts().claims().has(SegmentClaims::Purpose::move) ||
        log.parts().claims().is_rewriting() || running.contains(log.partition()) ||
        failed.contains(log.partition()) || !directory.is_assigned(log)) {
        return std::nullopt;
    }
    const CompactionPlan plan = compaction_plan_of(log.parts());
    if (plan.lacks_times) {
        load_times(log);
    }
    return plan;
}

void Cleaner::State::survey() {
    due.clear();
    figures.looked_at = runtime.loop.now();
    figures.dirty_ratio_max = 0;
    figures.overdue_ms_max = 0;
    for (LogDirectory* directory : directories) {
        for (PartitionLog* log : directory->all()) {
            const auto plan = plan_of(*directory, *log);
            if (!plan) {
                continue;
            }
            figures.dirty_ratio_max = std::max(figures.dirty_ratio_max, plan->dirty_ratio());
            figures.overdue_ms_max = std::max(figures.overdue_ms_max, plan->overdue_ms);
            if (!hold && plan->is_due(log->config())) {
                due.push_back({directory, log->partition(), *plan});
            }
        }
    }
    std::ranges::sort(due, {}, [](const Candidate& one) { return one.plan.dirty_ratio(); });
}

// A log may have changed since the survey, so it is planned again.
void Cleaner::State::start_due() {
    while (!due.empty() && std::cmp_less(running.size(), config.threads)) {
        const Candidate next = std::move(due.back());
        due.pop_back();
        PartitionLog* log = next.directory->find(next.partition);
        const auto plan = log == nullptr ? std::nullopt : plan_of(*next.directory, *log);
        if (plan && plan->is_due(log->config())) {
            compact({next.directory, next.partition, *plan});
        }
    }
}

// The next look uses them.
void Cleaner::State::load_times(PartitionLog& log) {
    if (loading.insert(log.partition()).second) {
        prepare_compaction(log.parts(),
                           [weak = self, partition = log.partition()](const Status& /*done*/) {
                               if (const auto alive = weak.lock()) {
                                   alive->loading.erase(partition);
                               }
                           });
    }
}

void Cleaner::State::compact(const Candidate& next) {
    std::vector<runtime::DiskLane>& lanes = free_lanes[next.directory->path()];
    if (lanes.empty()) {
        lanes.push_back(runtime.disk.new_lane_in(next.directory->threads().background));
    }
    const runtime::DiskLane lane = lanes.back();
    lanes.pop_back();
    running.insert(next.partition);
    const auto threads = static_cast<std::uint64_t>(config.threads);
    const auto buffer_bytes = static_cast<std::uint64_t>(std::max(config.buffer_bytes, 0));
    CompactionJob job{.lane = lane,
                      .key_memory_bytes = static_cast<std::uint64_t>(
                                              std::max<std::int64_t>(config.key_memory_bytes, 0)) /
                                          threads,
                      .load_factor = config.load_factor,
                      .piece_bytes = std::max(buffer_bytes / threads / 2, kPieceBytesMin),
                      .pause =
                          [weak = self, is_held = false](std::uint64_t bytes) mutable {
                              const auto alive = weak.lock();
                              is_held = alive ? alive->hold.has_value() : is_held;
                              const Duration pause = alive ? alive->pause_after(bytes) : Duration{};
                              return is_held ? std::nullopt : std::optional(pause);
                          },
                      .then =
                          [weak = self, next, lane](const Result<CompactionReport>& report) {
                              if (const auto alive = weak.lock()) {
                                  alive->ended(next, lane, report);
                              }
                          }};
    log::compact(next.directory->find(next.partition)->parts(), next.plan, std::move(job));
}

Duration Cleaner::State::pause_after(std::uint64_t bytes) {
    const double seconds = static_cast<double>(bytes) / std::max(config.bytes_per_second, 1.0);
    const double nanoseconds = std::min(seconds, kPauseSecondsMax) * 1e9;
    const Instant now = runtime.loop.now();
    free_at = std::max(free_at, now) + Duration(static_cast<std::int64_t>(nanoseconds));
    return free_at - now < kPauseMin ? Duration{} : free_at - now;
}

void Cleaner::State::ended(const Candidate& done, runtime::DiskLane lane,
                           const Result<CompactionReport>& report) {
    running.erase(done.partition);
    free_lanes[done.directory->path()].push_back(lane);
    if (report) {
        figures.last = *report;
        done.directory->sink().emit(
            {kLogCompacted, events::of_partition(done.partition), "the log is compacted",
             fmt::format("from offset {} to {}: {:.1f} MB became {:.1f} MB in {} ms",
                         done.plan.first_dirty, done.plan.end, megabytes(report->bytes_read),
                         megabytes(report->bytes_written), to_millis(report->took)),
             "cleanup.policy includes compact"});
        done.directory->save_compaction();
        runtime.loop.post([weak = self] {
            if (const auto alive = weak.lock()) {
                alive->look();
            }
        });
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
    failed[done.partition] = {
        done.directory, log->topic_id(),
        is_full ? std::optional(runtime.loop.now() + kFullDiskPause) : std::nullopt, is_damaged,
        done.directory->space()};
    const char* until = is_damaged ? "until it is repaired" : "until the next start";
    log_warning("cleaner", "{} is not compacted {}: {}", done.partition.to_string(),
                is_full ? "until there is room" : until, error.message);
}

Cleaner::Cleaner(runtime::Runtime& runtime, std::vector<LogDirectory*> directories)
    : x_state(std::make_shared<State>(runtime, std::move(directories))) {
    x_state->self = x_state;
}

Cleaner::~Cleaner() {
    x_state->runtime.loop.cancel(x_state->timer);
}

void Cleaner::set_config(const CleanerConfig& config) {
    if (config.bytes_per_second != x_state->config.bytes_per_second) {
        x_state->free_at = x_state->runtime.loop.now();  // a debt of the old rate counts no more
    }
    x_state->config = config;
    if (!config.is_held && x_state->hold) {
        x_state->release();
        return;
    }
    if (config.is_held) {
        if (!x_state->hold) {
            x_state->hold.emplace(x_state->runtime.loop, x_state->directories);
        }
        x_state->hold->set_cleaner_enabled(config.enabled);
    }
    x_state->look();
}

const HeldBytes* Cleaner::held_bytes() const {
    return x_state->hold ? &x_state->hold->bytes() : nullptr;
}

const CleanerFigures& Cleaner::figures() const {
    return x_state->figures;
}

Cleaner::Uncleanable Cleaner::uncleanable(const std::string& directory_path) const {
    Uncleanable found;
    for (LogDirectory* directory : x_state->directories) {
        for (const auto& [partition, failure] : x_state->failed) {
            PartitionLog* log = directory->find(partition);
            if (directory->path() != directory_path || failure.directory != directory || !log) {
                continue;
            }
            ++found.logs;
            found.bytes += compaction_plan_of(log->parts()).dirty_bytes;
        }
    }
    return found;
}

}  // namespace millrace::broker::log
