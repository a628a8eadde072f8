// A TCP connection on an EpollLoop.
#pragma once

#include <memory>
#include <optional>

#include "lib/runtime/epoll/epoll_loop.h"
#include "lib/runtime/epoll/input_buffer.h"
#include "lib/runtime/epoll/output_queue.h"
#include "lib/runtime/epoll/socket.h"
#include "lib/runtime/kernel_tls.h"
#include "lib/runtime/network.h"

namespace millrace::runtime {

class EpollStream final : public Stream, public KernelTlsStream, private Watched {
 public:
    // Takes over a connected, non-blocking socket. Errors: io_error.
    static Result<std::unique_ptr<Stream>> make(EpollLoop& loop, OwnedDescriptor socket,
                                                const SocketAddress& peer);
    ~EpollStream() override;
    EpollStream(const EpollStream&) = delete;
    EpollStream& operator=(const EpollStream&) = delete;

    // Leaves its loop and its handler, and keeps its input and output. Returns false and stays if
    // the connection is ending. It must not be called from a callback of the stream.
    bool leave_loop();
    // Goes on after leave_loop, on the thread of this loop. Errors: io_error.
    Status join(EpollLoop& loop);

    void set_handler(StreamHandler* handler) override;
    void set_limits(const StreamLimits& limits) override;
    void write(Bytes bytes) override;
    void write_shared(SharedBytes bytes) override;
    void write_file(std::shared_ptr<File> file, std::uint64_t offset, std::uint64_t size) override;
    std::size_t queued_bytes() const override { return x_output.size(); }
    bool write_queue_full() const override { return x_output.size() > x_limits.output_bytes_high; }
    void expect_frames(std::size_t frame_bytes_max) override;
    FrameOrigin origin_of(BytesView /*frame*/) override { return {.buffer = x_rest.shared()}; }
    void pause_reading() override;
    void resume_reading() override;
    void close() override;
    Endpoint peer() const override { return x_peer.to_endpoint(); }
    Endpoint local() const override { return local_address(x_socket.get()).to_endpoint(); }

    bool start_encrypting(const TlsSendingKeys& keys) override;
    void close_with_alert(TlsAlert alert) override;

 private:
    // Where the stream stands. Only open reads; draining sends what is queued; closed is on no loop.
    enum class Phase { open, draining, closed };

    EpollStream(OwnedDescriptor socket, const SocketAddress& peer)
        : x_socket(std::move(socket)), x_peer(peer) {}

    void on_events(std::uint32_t events) override;
    void on_go_on() override;
    void on_flush() override;
    void on_flush_backlog(bool is_loop_busy) override;
    void flush(std::size_t budget);

    void read_and_show();
    // False when the stream was closed or destroyed.
    bool read_once();
    // The rest and what came behind it, or nothing. Sets x_readable, x_end_seen and x_failure.
    std::optional<BytesView> receive_behind_rest();
    std::optional<BytesView> receive_without_rest();
    ssize_t count_received(ssize_t count, std::size_t room);
    // False when the stream was destroyed or closed by the handler.
    bool show(BytesView bytes);
    void end_input();
    void schedule_reading();
    void schedule_flush();
    void note_written();
    void finish(Status why);

    EpollLoop* x_loop = nullptr;
    OwnedDescriptor x_socket;
    WatchId x_watch{};
    SocketAddress x_peer;
    StreamHandler* x_handler = nullptr;
    StreamLimits x_limits;
    InputBuffer x_rest;  // shown, and not consumed
    OutputQueue x_output;
    std::size_t x_received = 0;  // all bytes so far
    Phase x_phase = Phase::closed;
    bool x_paused = false;
    bool x_has_frames = false;
    bool x_had_large_frame = false;  // the next frame is probably large, too
    bool x_readable = false;         // an event came, and the socket has not been read empty since
    bool x_peer_ended = false;  // the peer will send no more; the end may stand behind unread bytes
    bool x_end_seen = false;    // the end has been read
    bool x_half_closed = false;  // the handler knows of the end, and may still write
    bool x_rest_unseen = false;  // the handler paused; what it left may hold whole frames
    bool x_blocked = false;      // the socket takes no more bytes
    bool x_was_full = false;     // on_writable is owed
    bool x_encrypts = false;     // the kernel makes records of what is sent
    bool x_flush_scheduled = false;
    bool x_reading_scheduled = false;
    std::optional<TlsAlert> x_alert;  // to be sent behind x_output
    std::optional<Error> x_failure;   // closes the stream at the end of the turn
    bool* x_destroyed = nullptr;      // set by the destructor while a callback runs
};

}  // namespace millrace::runtime
