// Keeps loops from reading a file while it is written. XFS holds the inode's lock during a write,
// also while the disk hangs, and sendfile would wait for that lock without a limit.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <utility>

namespace millrace::runtime {

// Readers and writers take turns, so neither starves.
class WriteGate {
 public:
    // A reader waits for a write only until that is this old.
    static constexpr std::chrono::milliseconds kPatience{2};

    bool begin_read() {
        std::unique_lock guard(x_mutex);
        if (!x_is_writing) {
            ++x_readers;
            return true;
        }
        ++x_waiting;
        const bool is_admitted =
            x_changed.wait_until(guard, x_write_began + kPatience,
                                 [this, writes = x_writes] { return x_writes != writes; });
        x_waiting -= is_admitted ? 0 : 1;
        return is_admitted;
    }
    void end_read() {
        const std::lock_guard guard(x_mutex);
        if (--x_readers == 0) {
            x_changed.notify_all();
        }
    }

    // These two enclose a write.
    void lock() {
        std::unique_lock guard(x_mutex);
        x_changed.wait(guard, [this] { return !x_is_writing; });
        x_is_writing = true;
        x_write_began = std::chrono::steady_clock::now();
        x_changed.wait(guard, [this] { return x_readers == 0; });
    }
    void unlock() {
        const std::lock_guard guard(x_mutex);
        x_is_writing = false;
        x_readers = std::exchange(x_waiting, 0);
        ++x_writes;
        x_changed.notify_all();
    }

 private:
    std::mutex x_mutex;
    std::condition_variable x_changed;
    std::chrono::steady_clock::time_point x_write_began;
    std::uint64_t x_writes = 0;
    int x_readers = 0;
    int x_waiting = 0;
    bool x_is_writing = false;
};

}  // namespace millrace::runtime
