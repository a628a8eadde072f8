// Covers a file with a disk image in memory that behaves like a cloud volume: every read and write
// takes a fixed time, and only so many requests and bytes begin each second. Requests overlap, a
// request has at most 1 MiB, and a flush is free, because such a volume has no volatile cache. The
// program exits when the image is unmounted and no longer in use.
// tests/harness/faults/slow_disk.py puts a file system on it.
#define FUSE_USE_VERSION 35
#include <fuse_lowlevel.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <span>

#include <poll.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>

namespace {

using Clock = std::chrono::steady_clock;

class Disk {
 public:
    // A bandwidth of 0 bytes per second sets no limit.
    Disk(std::span<char> image, Clock::duration latency, Clock::duration interval, long bandwidth)
        : x_image(image), x_latency(latency), x_interval(interval), x_bandwidth(bandwidth) {}

    static Disk& of(fuse_req_t request) { return *static_cast<Disk*>(fuse_req_userdata(request)); }

    std::size_t size() const { return x_image.size(); }

    // Queues a write of `written`, or a read if that is null.
    void submit(fuse_req_t request, off_t position, std::size_t size, const char* written) {
        const auto at = std::min(static_cast<std::size_t>(position), x_image.size());
        const std::span<char> bytes = x_image.subspan(at, std::min(size, x_image.size() - at));
        const Clock::time_point begins = std::max(Clock::now(), x_next_begin);
        x_next_begin = begins + x_interval;
        x_transferred = std::max(begins, x_transferred) + transfer_time(std::ssize(bytes));
        if (written != nullptr) {
            std::memcpy(bytes.data(), written, bytes.size());
        }
        x_queue.push_back({request, bytes, written != nullptr, x_transferred + x_latency});
    }

    // Answers the requests that are due, and returns the time until the next one is.
    std::chrono::nanoseconds complete_due() {
        for (; !x_queue.empty(); x_queue.pop_front()) {
            const Pending& first = x_queue.front();
            if (const auto left = first.due - Clock::now(); left.count() > 0) {
                return left;
            }
            if (first.is_write) {
                fuse_reply_write(first.request, first.bytes.size());
            } else {
                fuse_reply_buf(first.request, first.bytes.data(), first.bytes.size());
            }
        }
        return std::chrono::hours(1);
    }

 private:
    struct Pending {
        fuse_req_t request;
        std::span<char> bytes;
        bool is_write;
        Clock::time_point due;
    };

    std::chrono::nanoseconds transfer_time(long bytes) const {
        return std::chrono::nanoseconds(x_bandwidth > 0 ? bytes * 1'000'000'000 / x_bandwidth : 0);
    }

    std::span<char> x_image;
    Clock::duration x_latency;
    Clock::duration x_interval;
    long x_bandwidth;
    Clock::time_point x_next_begin;
    Clock::time_point x_transferred;
    std::deque<Pending> x_queue;  // bounded by the queue of the loop device
};

fuse_lowlevel_ops operations() {
    fuse_lowlevel_ops all{};
    all.init = [](void*, fuse_conn_info* connection) {
        connection->max_background = 1024;
        connection->congestion_threshold = 1024;
    };
    all.getattr = [](fuse_req_t request, fuse_ino_t inode, fuse_file_info*) {
        struct stat status{};
        status.st_ino = inode;
        status.st_mode = S_IFREG | 0600;
        status.st_nlink = 1;
        status.st_size = static_cast<off_t>(Disk::of(request).size());
        fuse_reply_attr(request, &status, 86400);
    };
    all.read = [](fuse_req_t request, fuse_ino_t, std::size_t size, off_t at, fuse_file_info*) {
        Disk::of(request).submit(request, at, size, nullptr);
    };
    all.write = [](fuse_req_t request, fuse_ino_t, const char* bytes, std::size_t size, off_t at,
                   fuse_file_info*) { Disk::of(request).submit(request, at, size, bytes); };
    return all;
}

void serve(fuse_session* session, Disk& disk) {
    fuse_buf buffer{};  // NOLINT(bugprone-invalid-enum-default-initialization): no flags
    while (fuse_session_exited(session) == 0) {
        const auto nanos = disk.complete_due().count();
        const timespec timeout{.tv_sec = nanos / 1'000'000'000, .tv_nsec = nanos % 1'000'000'000};
        pollfd interest{.fd = fuse_session_fd(session), .events = POLLIN};
        if (::ppoll(&interest, 1, &timeout, nullptr) <= 0) {
            continue;
        }
        if (const int size = fuse_session_receive_buf(session, &buffer); size > 0) {
            fuse_session_process_buf(session, &buffer);
        } else if (size != -EINTR) {
            break;
        }
    }
    std::free(buffer.mem);
}

}  // namespace

int main(int argc, char** argv) {
    const auto number = [&](int i) { return i < argc ? std::strtol(argv[i], nullptr, 10) : 0; };
    if (argc > 6 || number(2) <= 0 || number(3) < 0 || number(4) <= 0 || number(5) < 0) {
        std::fputs(
            "usage: slow_disk FILE MEBIBYTES MICROSECONDS REQUESTS_PER_SECOND [BYTES_PER_SECOND]\n",
            stderr);
        return 2;
    }
    const std::size_t size = static_cast<std::size_t>(number(2)) << 20U;
    void* image = ::mmap(nullptr, size, PROT_READ | PROT_WRITE,
                         MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (image == MAP_FAILED) {
        std::perror("slow_disk: cannot allocate the image");
        return 1;
    }
    Disk disk({static_cast<char*>(image), size}, std::chrono::microseconds(number(3)),
              std::chrono::nanoseconds(1'000'000'000 / number(4)), number(5));
    // A real disk waits neither for a processor nor for the write-back of its own pages. Both
    // calls need privileges, and the disk works without them.
    const sched_param priority{.sched_priority = 1};
    ::sched_setscheduler(0, SCHED_FIFO, &priority);
    ::prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);

    fuse_args arguments{.argc = 1, .argv = argv};
    const fuse_lowlevel_ops all = operations();
    fuse_session* session = fuse_session_new(&arguments, &all, sizeof all, &disk);
    if (session == nullptr || fuse_session_mount(session, argv[1]) != 0) {
        return 1;
    }
    std::puts("mounted");
    std::fflush(stdout);
    serve(session, disk);
    fuse_session_destroy(session);
}
