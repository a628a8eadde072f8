// Runs the file queues of one log directory on its threads. The queues that become due in one turn
// of the loop share a job, unless they have enough work for several threads.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "broker/log/files/disk_threads.h"
#include "broker/log/files/file_queue.h"
#include "broker/log/files/shared_owner.h"
#include "lib/runtime/file_closer.h"

namespace millrace::broker::log {

class FileWriter : public SharedOwner {
 public:
    static constexpr std::size_t kJobsMax = 4;
    static constexpr std::size_t kBarrierJobsMax = 8;
    // Gathered appends are written after this time at the latest.
    static constexpr Duration kGatherTime = 1s;
    // A descriptor is closed when it has not been used for one to two of these.
    static constexpr Duration kIdleTime = 30s;

    struct Options {
        DiskThreads threads = {};
        std::size_t open_files_max = 4096;
        std::size_t directories = 1;  // of the broker, which share its memory
        std::shared_ptr<SpaceLedger> space = std::make_shared<SpaceLedger>();
    };

    FileWriter(runtime::Loop& loop, runtime::FileSystem& files, runtime::DiskPool& disk,
               const Options& options);
    ~FileWriter();
    FileWriter(const FileWriter&) = delete;
    FileWriter& operator=(const FileWriter&) = delete;

    const std::shared_ptr<OpenFiles>& open_files() const { return x_open_files; }
    const std::shared_ptr<MemoryBudget>& budget() const { return x_budget; }
    const std::shared_ptr<SpaceLedger>& space() const { return x_space; }

    // Drains the queue from the end of this turn on.
    void write_soon(FileQueue& queue);
    // Drains the queue within kGatherTime.
    void write_later(FileQueue& queue);
    // Counts a write that could wait. Returns whether there are enough of them to be worth it, since
    // tools that read the files then see the records late.
    bool pays_to_gather();
    // Starts the write-back of a file that has so many dirty bytes, in the background. On a busy disk
    // it is left to a later call.
    void write_back(std::shared_ptr<LogFile> file, std::uint64_t bytes_min);
    // Has the dirtiest of these files written back if they have too many dirty bytes together,
    // because a sync of the whole file system holds up the journal for all of them. To be called
    // every second while the files grow, or while it returns true because too many bytes remain.
    bool limit_dirty_bytes(std::span<const std::shared_ptr<LogFile>> files);
    // Closes idle descriptors in the background. To be called every kIdleTime.
    void close_idle_files();

    // Calls then in a later turn, when the directory is not backlogged or wake_waiters is called.
    // Each connection and each copy of a log has at most one task here.
    void when_room(runtime::Task then);
    void wake_waiters();
    // Wakes the waiters if enough has been written.
    void note_room();
    // Calls then as soon as no job runs or is due, which may be at once. One caller at a time.
    void when_idle(runtime::Task then);

 private:
    using QueuePointer = std::shared_ptr<FileQueue>;
    struct Job;

    // Writes the waiting queues, and clears their mark.
    void release(std::vector<QueuePointer>& waiting, bool FileQueue::* is_waiting);
    void pump_soon();
    void pump();
    void submit(std::shared_ptr<Job> job, bool has_work);
    void finish(const std::shared_ptr<Job>& job);
    void start_write_back(std::shared_ptr<LogFile> file, std::uint64_t bytes_min);
    void retry_later(const QueuePointer& queue, const Error& error);

    runtime::Loop& x_loop;
    runtime::DiskPool& x_disk;
    DiskThreads x_threads;
    std::shared_ptr<runtime::FileCloser> x_closer;
    std::shared_ptr<OpenFiles> x_open_files;
    std::shared_ptr<MemoryBudget> x_budget;
    std::shared_ptr<SpaceLedger> x_space;
    // Each of these four holds a queue at most once.
    std::deque<QueuePointer> x_due;
    std::deque<QueuePointer> x_at_barrier;  // they count as in a job
    std::vector<QueuePointer> x_gathered;
    std::vector<QueuePointer> x_stalled;  // they wait for a descriptor or for room
    std::vector<runtime::Task> x_waiters;
    std::vector<std::shared_ptr<Job>> x_jobs;  // the running ones
    std::int64_t x_last_gathered = 0;          // the queues that the last timer has found
    std::uint64_t x_run_writes = 0;            // that could wait, since the last pause
    Instant x_run_end{};
    std::size_t x_write_backs = 0;
    std::size_t x_barrier_jobs = 0;  // among x_jobs
    bool x_is_pump_scheduled = false;
    runtime::Task x_on_idle;
};

}  // namespace millrace::broker::log
