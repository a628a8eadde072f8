// The reads of one log directory that wait for a thread. Few of them run at a time, so that readers
// of old records cannot fill the disk's queue ahead of the syncs that producers wait for.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>

#include "broker/log/files/shared_owner.h"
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

class ReadQueue : public SharedOwner {
 public:
    // A read never waits behind those of another kind.
    enum class Kind : std::uint8_t {
        small,
        large,   // runs alone while producers wait for syncs of the directory
        urgent,  // what replication waits for, which is normally in the page cache
        cached,  // gives up unless its records are in the page cache
    };
    static constexpr std::size_t kThreads = 4;  // for each kind
    static constexpr std::size_t kWaitingMax = 1 << 16;

    ReadQueue(runtime::Loop& loop, runtime::DiskPool& disk, runtime::ThreadGroup threads)
        : x_loop(loop), x_disk(disk), x_threads(threads) {}

    // The caller checks is_full first.
    void add(std::shared_ptr<QueuedRead> read, Kind kind);
    bool is_full(Kind kind) const { return line(kind).waiting.size() >= kWaitingMax; }
    bool would_wait(Kind kind) const {
        return line(kind).busy_threads + line(kind).waiting.size() >= threads_for(line(kind));
    }
    // An append to a log of the directory has to become durable.
    void note_durable_write();
    bool are_producers_active() const { return x_loop.now() < x_producers_active_until; }

 private:
    struct Line {
        std::deque<std::shared_ptr<QueuedRead>> waiting;
        std::size_t busy_threads = 0;
    };

    const Line& line(Kind kind) const { return x_lines.at(std::to_underlying(kind)); }
    std::size_t threads_for(const Line& asked) const;
    void start_soon();
    void start_group(Line& line);

    runtime::Loop& x_loop;
    runtime::DiskPool& x_disk;
    runtime::ThreadGroup x_threads;
    std::array<Line, 4> x_lines;
    Instant x_producers_active_until{};
    bool x_is_start_scheduled = false;
};

}  // namespace millrace::broker::log
