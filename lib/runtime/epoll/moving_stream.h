// A socket that stays on its owner's loop until that has enough traffic to pay for the two wake-ups
// that a network thread adds to each request.
#pragma once

#include <functional>
#include <memory>

#include "lib/base/check.h"
#include "lib/runtime/epoll/epoll_stream.h"
#include "lib/runtime/life.h"

namespace millrace::runtime {

// The traffic of the sockets that are still on a loop.
class LoopLoad {
 public:
    LoopLoad(Loop& loop, std::size_t bytes_max) : x_loop(loop), x_bytes_max(bytes_max) {}

    // Returns true for the bytes that pass the limit, which are most likely of a busy socket.
    bool add(std::size_t bytes) {
        if (x_loop.now() >= x_window_end || x_bytes > x_bytes_max) {
            x_window_end = x_loop.now() + kWindow;
            x_bytes = 0;
        }
        x_bytes += bytes;
        return x_bytes > x_bytes_max;
    }
    void post(Task task) { x_loop.post(x_life.guard(std::move(task))); }

 private:
    static constexpr Duration kWindow = 100ms;

    Loop& x_loop;
    std::size_t x_bytes_max;
    std::size_t x_bytes = 0;
    Instant x_window_end{};
    Life x_life;
};

// It remembers what its owner has set, and sets that again after the move.
class MovingStream final : public Stream {
 public:
    // Gives a socket that has left its loop to a thread, and returns what stands for it.
    using MakeProxy = std::function<std::unique_ptr<Stream>(std::unique_ptr<EpollStream>)>;

    MovingStream(std::unique_ptr<Stream> socket, LoopLoad& load, MakeProxy make_proxy)
        : x_stream(std::move(socket)), x_load(load), x_make_proxy(std::move(make_proxy)) {}

    // Moves a socket that has no handler yet. The result replaces this stream.
    std::unique_ptr<Stream> move_unused() {
        const bool has_moved = x_handler == nullptr && move_socket();
        CHECK(has_moved);
        return std::move(x_stream);
    }

    void set_handler(StreamHandler* handler) override {
        x_stream->set_handler(x_handler = handler);
    }
    void set_limits(const StreamLimits& limits) override {
        x_stream->set_limits(x_limits = limits);
    }
    void expect_frames(std::size_t max) override { x_stream->expect_frames(x_frame_max = max); }
    void inspect_frames(const FrameInspector& inspect) override {
        x_stream->inspect_frames(x_inspect = inspect);
    }
    void write(Bytes bytes) override {
        count(bytes.size());
        x_stream->write(std::move(bytes));
    }
    void write_shared(SharedBytes bytes) override {
        count(bytes.size());
        x_stream->write_shared(std::move(bytes));
    }
    void write_file(std::shared_ptr<File> file, std::uint64_t offset, std::uint64_t size) override {
        count(size);
        x_stream->write_file(std::move(file), offset, size);
    }
    FrameOrigin origin_of(BytesView frame) override {
        count(frame.size() + kFrameCostBytes);
        return x_stream->origin_of(frame);
    }
    std::size_t queued_bytes() const override { return x_stream->queued_bytes(); }
    bool write_queue_full() const override { return x_stream->write_queue_full(); }
    void pause_reading() override {
        x_is_paused = true;
        x_stream->pause_reading();
    }
    void resume_reading() override {
        x_is_paused = false;
        x_stream->resume_reading();
    }
    void close() override { x_stream->close(); }
    Endpoint peer() const override { return x_stream->peer(); }
    Endpoint local() const override { return x_stream->local(); }

 private:
    static constexpr std::size_t kFrameCostBytes =
        1024;  // stands for the system calls of a request

    void count(std::size_t bytes) {
        if (x_make_proxy && x_load.add(bytes)) {
            x_load.post(x_life.guard([this] { move(); }));
        }
    }
    bool move_socket() {
        if (!x_make_proxy || !dynamic_cast<EpollStream&>(*x_stream).leave_loop()) {
            return false;
        }
        x_stream = std::exchange(x_make_proxy, nullptr)(
            std::unique_ptr<EpollStream>(static_cast<EpollStream*>(x_stream.release())));
        return true;
    }
    void move() {
        if (x_handler == nullptr || !move_socket()) {
            return;
        }
        x_stream->set_limits(x_limits);
        x_stream->expect_frames(x_frame_max);
        x_stream->inspect_frames(x_inspect);
        x_stream->set_handler(x_handler);
        if (x_is_paused) {
            x_stream->pause_reading();
        }
        x_handler->on_writable();  // the queued output has moved with the socket
    }

    std::unique_ptr<Stream> x_stream;
    LoopLoad& x_load;
    MakeProxy x_make_proxy;  // null after the move
    StreamHandler* x_handler = nullptr;
    StreamLimits x_limits;
    std::size_t x_frame_max = 0;
    FrameInspector x_inspect;
    bool x_is_paused = false;
    Life x_life;
};

}  // namespace millrace::runtime
