#include "broker/log/files/file_writer.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "broker/log/files/log_file.h"
#include "lib/base/limited_log.h"
#include "lib/runtime/write_back.h"

namespace millrace::broker::log {

namespace {

// Another thread is woken only for this much work. A queue counts as some bytes for its calls.
constexpr std::size_t kJobBytes = 512 << 10;
constexpr std::size_t kQueueCostBytes = 8 << 10;
constexpr std::size_t kWriteBacksMax = 2;
constexpr Duration kStallTime = 50ms;
// Gathering begins with so many logs, or after so many writes without a pause.
constexpr std::size_t kGatheredLogsMin = 8;
constexpr std::uint64_t kGatheredRunMin = 256;
constexpr Duration kGatheredRunPause = 10s;
constexpr Duration kGatherTimeMin = 200ms;
constexpr Duration kGatherTimePerLog = 20ms;
constexpr std::uint64_t kDirtyBytesMax = 8 << 20;
// Many busy logs would use up the requests of a disk to keep that limit. The journal's size bounds them.
constexpr std::size_t kEarlyWriteBacksMax = 16;
constexpr std::uint64_t kEarlyWriteBackBytes = 16 << 10;

}  // namespace

// While it runs, only the pool touches the statuses.
struct FileWriter::Job {
    struct Entry {
        QueuePointer queue;
        std::uint64_t queued = 0;  // the operations that were due when the job was made
        Status status = {};
    };
    std::vector<Entry> queues;
    bool is_barrier = false;
};

FileWriter::FileWriter(runtime::Loop& loop, runtime::FileSystem& files, runtime::DiskPool& disk,
                       const Options& options)
    : x_loop(loop),
      x_disk(disk),
      x_threads(options.threads),
      x_closer(std::make_shared<runtime::FileCloser>(disk, options.threads.background)),
      x_open_files(std::make_shared<OpenFiles>(files, options.open_files_max, x_closer)),
      x_budget(std::make_shared<MemoryBudget>(options.directories)),
      x_space(options.space) {}

// Queued operations hold their files, and the files hold their queue.
FileWriter::~FileWriter() {
    x_stalled.insert(x_stalled.end(), x_due.begin(), x_due.end());
    x_stalled.insert(x_stalled.end(), x_at_barrier.begin(), x_at_barrier.end());
    for (const auto& job : x_jobs) {
        std::ranges::transform(job->queues, std::back_inserter(x_stalled), &Job::Entry::queue);
    }
    for (const QueuePointer& queue : x_stalled) {
        queue->detach(false);
    }
}

void FileWriter::write_soon(FileQueue& queue) {
    if (!std::exchange(queue.x_is_due, true) && !queue.x_is_in_job) {
        x_due.push_back(queue.shared_from_this());
        pump_soon();
    }
}

void FileWriter::write_later(FileQueue& queue) {
    if (std::exchange(queue.x_is_gathered, true)) {
        return;
    }
    x_gathered.push_back(queue.shared_from_this());
    if (x_gathered.size() > 1) {
        return;
    }
    const Duration time =
        std::min(kGatherTimeMin + kGatherTimePerLog * x_last_gathered, kGatherTime);
    x_loop.run_after(time, while_alive([this] {
                         x_last_gathered = std::ssize(x_gathered);
                         release(x_gathered, &FileQueue::x_is_gathered);
                     }));
}

void FileWriter::release(std::vector<QueuePointer>& waiting, bool FileQueue::* is_waiting) {
    for (const QueuePointer& queue : std::exchange(waiting, {})) {
        (*queue).*is_waiting = false;
        write_soon(*queue);
    }
}

bool FileWriter::pays_to_gather() {
    x_run_writes = x_loop.now() < x_run_end ? x_run_writes + 1 : 0;
    x_run_end = x_loop.now() + kGatheredRunPause;
    return x_run_writes >= kGatheredRunMin || x_gathered.size() >= kGatheredLogsMin;
}

void FileWriter::pump_soon() {
    if (!std::exchange(x_is_pump_scheduled, true)) {
        x_loop.at_turn_end(while_alive([this] {
            x_is_pump_scheduled = false;
            pump();
        }));
    }
}

void FileWriter::pump() {
    while (!x_due.empty() && x_jobs.size() - x_barrier_jobs < kJobsMax) {
        auto job = std::make_shared<Job>();
        bool has_work = false;
        for (std::size_t cost = 0; !x_due.empty() && cost < kJobBytes; x_due.pop_front()) {
            FileQueue& queue = *x_due.front();
            queue.x_is_due = false;
            queue.x_is_in_job = true;
            if (queue.is_at_barrier()) {
                x_at_barrier.push_back(std::move(x_due.front()));
                continue;
            }
            const FileQueue::Progress progress = queue.progress();
            cost += progress.unwritten_bytes + kQueueCostBytes;
            has_work |= !progress.is_idle();
            job->queues.push_back({std::move(x_due.front()), progress.queued});
        }
        submit(std::move(job), has_work);
    }
    for (; !x_at_barrier.empty() && x_barrier_jobs < kBarrierJobsMax; x_at_barrier.pop_front()) {
        ++x_barrier_jobs;
        submit(std::make_shared<Job>(Job{{{x_at_barrier.front()}}, true}), true);
    }
    if (x_jobs.empty() && x_on_idle) {
        std::exchange(x_on_idle, nullptr)();
    }
}

void FileWriter::submit(std::shared_ptr<Job> job, bool has_work) {
    x_jobs.push_back(job);
    runtime::Task then = while_alive([this, job] { finish(job); });
    if (!has_work) {  // only callbacks are due
        x_loop.post(std::move(then));
        return;
    }
    const runtime::ThreadGroup threads = job->is_barrier ? x_threads.barriers : x_threads.writes;
    x_disk.submit_to(
        threads,
        [job = std::move(job)] {
            for (auto& [queue, queued, status] : job->queues) {
                status = queue->drain(!job->is_barrier);
            }
        },
        std::move(then));
}

void FileWriter::finish(const std::shared_ptr<Job>& job) {
    std::erase(x_jobs, job);
    x_barrier_jobs -= job->is_barrier ? 1 : 0;
    for (const auto& [queue, queued, status] : job->queues) {
        queue->x_is_in_job = false;
        // It has stopped at a barrier. Another thread may be draining the rest, but collects nothing.
        queue->x_is_due |= status && queue->progress().done < queued;
        if (queue->x_is_due) {
            x_due.push_back(queue);
        } else if (!status && status.error().code == Errc::busy) {
            retry_later(queue, status.error());
        }
        queue->collect();
    }
    if (!x_due.empty() || !x_at_barrier.empty() || x_on_idle) {
        pump_soon();
    }
}

void FileWriter::retry_later(const QueuePointer& queue, const Error& error) {
    if (!queue->is_held() && !x_space->is_stalled()) {
        log_limited(LogLevel::warning, "log", x_loop.now(),
                    "a write waits for a file descriptor; raise ulimit -n: {}", error.message);
    }
    if (std::exchange(queue->x_is_stalled, true)) {
        return;
    }
    x_stalled.push_back(queue);
    if (x_stalled.size() == 1) {
        x_loop.run_after(kStallTime,
                         while_alive([this] { release(x_stalled, &FileQueue::x_is_stalled); }));
    }
}

void FileWriter::write_back(std::shared_ptr<LogFile> file, std::uint64_t bytes_min) {
    if (x_write_backs < kWriteBacksMax) {
        start_write_back(std::move(file), bytes_min);
    }
}

void FileWriter::start_write_back(std::shared_ptr<LogFile> file, std::uint64_t bytes_min) {
    const auto due = file->take_write_back(bytes_min);
    if (!due) {
        return;
    }
    ++x_write_backs;
    x_disk.submit_to(
        x_threads.background,
        [file = std::move(file), range = *due] {
            if (const auto opened = file->opened()) {
                runtime::start_write_back(*opened, range.begin, range.end - range.begin);
            }
        },
        while_alive([this] { --x_write_backs; }));
}

bool FileWriter::limit_dirty_bytes(std::span<const std::shared_ptr<LogFile>> files) {
    std::multimap<std::uint64_t, std::shared_ptr<LogFile>, std::greater<>> dirtiest;
    std::uint64_t total = 0;
    for (const auto& file : files) {
        total += dirtiest.emplace(file->dirty_bytes(), file)->first;
    }
    for (auto at = dirtiest.begin(); total > kDirtyBytesMax && x_write_backs < kEarlyWriteBacksMax;
         ++at) {
        start_write_back(at->second, kEarlyWriteBackBytes);
        total -= at->first;
    }
    return total > kDirtyBytesMax;
}

void FileWriter::close_idle_files() {
    if (x_open_files->open_count() > 0) {
        x_disk.submit_to(
            x_threads.background, [files = x_open_files] { files->close_idle(); }, nullptr);
    }
}

void FileWriter::when_room(runtime::Task then) {
    x_waiters.push_back(std::move(then));
    note_room();
}

void FileWriter::note_room() {
    if (!x_waiters.empty() && !x_budget->is_backlogged()) {
        wake_waiters();
    }
}

void FileWriter::wake_waiters() {
    for (runtime::Task& then : std::exchange(x_waiters, {})) {
        x_loop.post(std::move(then));
    }
}

void FileWriter::when_idle(runtime::Task then) {
    x_on_idle = std::move(then);
    pump();
}

}  // namespace millrace::broker::log
