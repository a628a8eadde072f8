// The reads of one log directory that wait for a thread. Few of them run at a time, so that readers
// of old records cannot fill the disk's queue ahead of the syncs that producers wait for.
#pragma once

#include <array>
#include <cstddef>
#include <deque>
#include <memory>

#include "lib/runtime/disk_pool.h"

namespace millrace::broker::log {

class QueuedRead {
 public:
    virtual ~QueuedRead() = default;

    // Called on the loop when a thread is free. If it returns false, run is skipped.
    virtual bool begin() = 0;
    // Called on a read thread.
    virtual void run() = 0;
    // Called on the loop, unless the queue has been destroyed.
    virtual void end() = 0;
};

class ReadQueue : public std::enable_shared_from_this<ReadQueue> {
 public:
    static constexpr std::size_t kThreads = 4;  // for each of the two kinds of reads
    static constexpr std::size_t kWaitingMax = 1 << 16;

    ReadQueue(runtime::Loop& loop, runtime::DiskPool& disk, runtime::ThreadGroup threads)
        : x_loop(loop), x_disk(disk), x_threads(threads) {}

    // Urgent reads never wait behind the others. They are for what replication waits for, which is
    // normally in the page cache. The caller checks is_full first.
    void add(std::shared_ptr<QueuedRead> read, bool is_urgent);
    bool is_full(bool is_urgent) const { return line(is_urgent).waiting.size() >= kWaitingMax; }

 private:
    struct Line {
        std::deque<std::shared_ptr<QueuedRead>> waiting;
        std::size_t busy_threads = 0;
    };

    const Line& line(bool is_urgent) const { return x_lines.at(is_urgent ? 1 : 0); }
    void start_soon();
    void start_group(Line& line);

    runtime::Loop& x_loop;
    runtime::DiskPool& x_disk;
    runtime::ThreadGroup x_threads;
    std::array<Line, 2> x_lines;
    bool x_is_start_scheduled = false;
};

}  // namespace millrace::broker::log
