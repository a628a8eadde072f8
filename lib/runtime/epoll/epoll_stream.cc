#include "lib/runtime/epoll/epoll_stream.h"

#include <fmt/format.h>
#include <sys/epoll.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>

#include "lib/base/check.h"
#include "lib/runtime/epoll/tls_socket.h"
#include "lib/runtime/half_close.h"
#include "lib/runtime/posix/posix_error.h"

namespace millrace::runtime {
namespace {

constexpr std::size_t kSentBytesPerTurn = 1 << 20;
constexpr std::size_t kSentBytesPerIdleTurn = 256 << 10;
// In-place room used at most for one read of a long frame, so that one stream cannot hold a turn for long.
constexpr std::size_t kRoomPerRead = 256 * 1024;
// A stream of large frames is read again in the same turn until it has brought this much.
constexpr std::size_t kLargeFrameBytesPerTurn = std::size_t{512} * 1024;
// How much of a large frame is received before it has its buffer, and therefore copied.
constexpr std::size_t kFrameHead = 1024;

}  // namespace

Result<std::unique_ptr<Stream>> EpollStream::make(EpollLoop& loop, OwnedDescriptor socket,
                                                  const SocketAddress& peer) {
    prepare_connection(socket.get());
    std::unique_ptr<EpollStream> stream(new EpollStream(std::move(socket), peer));
    TRY(stream->join(loop));
    return std::unique_ptr<Stream>(std::move(stream));
}

EpollStream::~EpollStream() {
    if (x_destroyed != nullptr) {
        *x_destroyed = true;
    }
    if (x_phase != Phase::closed) {
        x_loop->unwatch(x_socket.get(), x_watch);
    }
}

bool EpollStream::leave_loop() {
    if (x_phase != Phase::open || x_end_seen || x_failure) {
        return false;
    }
    x_loop->unwatch(x_socket.get(), x_watch);
    x_phase = Phase::closed;
    x_handler = nullptr;
    x_flush_scheduled = x_reading_scheduled = false;
    return true;
}

Status EpollStream::join(EpollLoop& loop) {
    x_loop = &loop;
    x_watch = TRY(loop.watch(x_socket.get(), *this));
    x_phase = Phase::open;
    schedule_flush();
    return {};
}

void EpollStream::set_handler(StreamHandler* handler) {
    x_handler = handler;
    if (x_readable) {
        schedule_reading();
    }
}

void EpollStream::set_limits(const StreamLimits& limits) {
    x_limits = limits;
    x_rest.expect_frames(x_has_frames ? limits.input_bytes_max : 0, kFrameHead);
}

void EpollStream::expect_frames(std::size_t /*frame_bytes_max*/) {
    x_has_frames = true;
    set_limits(x_limits);
}

void EpollStream::on_events(std::uint32_t events) {
    if ((events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) {
        x_peer_ended = true;
    }
    if ((events & EPOLLOUT) != 0 && x_blocked) {
        x_blocked = false;
        schedule_flush();
    }
    if ((events & (EPOLLERR | EPOLLHUP)) != 0 && (x_paused || x_half_closed) &&
        x_phase == Phase::open) {
        // Nobody reads, so nobody would ever see the error.
        finish(fail(Errc::connection_lost, "connection reset by peer"));
        return;
    }
    if ((events & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0) {
        x_readable = true;
        if (!x_reading_scheduled) {
            read_and_show();
        }
    }
}

void EpollStream::on_go_on() {
    if (x_reading_scheduled) {
        x_reading_scheduled = false;
        read_and_show();
    }
}

void EpollStream::schedule_reading() {
    if (!x_reading_scheduled && x_phase == Phase::open) {
        x_reading_scheduled = true;
        x_loop->go_on_next_turn(x_watch);
    }
}

void EpollStream::read_and_show() {
    if (x_phase != Phase::open || x_paused || x_half_closed || x_handler == nullptr) {
        return;
    }
    // A read ends with its large frame. Frames that arrived together are still shown in one turn,
    // so that their batches share a write, a sync and a response to each follower.
    const std::size_t turn_end = x_received + kLargeFrameBytesPerTurn;
    do {
        if (!read_once() || x_paused) {
            return;  // what came before the peer's end is shown when reading goes on
        }
    } while (x_had_large_frame && x_readable && x_received < turn_end);
    if (x_end_seen) {
        end_input();
    } else if (x_readable) {
        schedule_reading();
    }
}

bool EpollStream::read_once() {
    // What a pause has held back is shown first. Otherwise a handler that takes a little and pauses
    // again would not slow its peer down, and the rest would grow beyond its limit.
    if (std::exchange(x_rest_unseen, false) && !x_rest.empty() && !x_failure &&
        (!show(x_rest.view()) || x_paused || x_handler == nullptr)) {
        return false;
    }
    std::optional<BytesView> received;
    if (x_readable) {
        received = x_rest.empty() ? receive_without_rest() : receive_behind_rest();
    }
    if (x_failure) {
        finish(fail(std::move(*x_failure)));
        return false;
    }
    return !received || show(*received);
}

void EpollStream::end_input() {
    if (auto* handler = dynamic_cast<HalfCloseHandler*>(x_handler)) {
        x_half_closed = true;
        handler->on_end_of_input();
    } else if (x_output.empty()) {
        finish({});
    } else {
        close();
    }
}

std::optional<BytesView> EpollStream::receive_without_rest() {
    std::span<std::byte> room = x_loop->read_buffer();
    room = x_had_large_frame ? room.first(kFrameHead) : room;
    const ssize_t count = count_received(
        retry_interrupted([&] { return ::recv(x_socket.get(), room.data(), room.size(), 0); }),
        room.size());
    if (count <= 0) {
        return std::nullopt;
    }
    const BytesView bytes = room.first(static_cast<std::size_t>(count));
    const bool is_large = x_rest.begins_large_frame(bytes);
    if (std::exchange(x_had_large_frame, is_large) && is_large && x_readable) {
        x_rest.append(bytes);
        (void)receive_behind_rest();
        return x_rest.view();
    }
    return bytes;
}

std::optional<BytesView> EpollStream::receive_behind_rest() {
    const std::span<std::byte> shared = x_loop->read_buffer();
    const bool fills_frame = x_rest.missing() > 0;
    x_had_large_frame = fills_frame;
    std::span<std::byte> room = x_rest.room();
    room = room.first(std::min(room.size(), kRoomPerRead));
    // What does not fit in place is copied behind the rest, so it is not asked for when the place is large.
    const std::size_t elsewhere =
        fills_frame || room.size() >= kRoomPerRead / 4 ? 0 : shared.size();
    std::array<iovec, 2> vector{{{room.data(), room.size()}, {shared.data(), elsewhere}}};
    const ssize_t received =
        count_received(retry_interrupted([&] { return ::readv(x_socket.get(), vector.data(), 2); }),
                       room.size() + elsewhere);
    if (received <= 0) {
        return std::nullopt;
    }
    const auto count = static_cast<std::size_t>(received);
    const std::size_t in_place = std::min(count, room.size());
    x_rest.commit(in_place);
    x_rest.append(BytesView(shared.data(), count - in_place));
    return x_rest.view();
}

ssize_t EpollStream::count_received(ssize_t count, std::size_t room) {
    x_received += static_cast<std::size_t>(std::max<ssize_t>(count, 0));
    if (count == 0) {
        x_readable = false;
        x_end_seen = true;
    } else if (count < 0) {
        x_readable = false;
        if (errno != EAGAIN && errno != EWOULDBLOCK) {
            x_failure = fail_errno(errno, "receive from", "peer").error();
        }
    } else if (static_cast<std::size_t>(count) < room) {
        // A short read empties the socket; what comes later brings an event. An end seen already brings none.
        x_readable = x_peer_ended;
    }
    return count;
}

bool EpollStream::show(BytesView bytes) {
    bool destroyed = false;
    x_destroyed = &destroyed;
    const std::size_t consumed = x_handler->on_bytes(bytes);
    if (destroyed) {
        return false;
    }
    x_destroyed = nullptr;
    CHECK(consumed <= bytes.size(), "a handler consumed more than it was shown");
    if (x_rest.empty()) {
        x_rest.append(bytes.subspan(consumed), bytes.size());  // as much is likely to come again
    } else {
        x_rest.consume(consumed);
    }
    if (x_phase != Phase::open) {
        return false;
    }
    if (Status fits = x_rest.check(x_limits); !fits) {
        finish(std::move(fits));
        return false;
    }
    return true;
}

void EpollStream::pause_reading() {
    x_paused = true;
    x_rest_unseen = true;
}

void EpollStream::resume_reading() {
    if (std::exchange(x_paused, false)) {
        schedule_reading();
    }
}

void EpollStream::write(Bytes bytes) {
    if (x_phase == Phase::open && !x_failure) {
        x_output.add(std::move(bytes));
        note_written();
    }
}

void EpollStream::write_shared(SharedBytes bytes) {
    if (x_phase == Phase::open && !x_failure) {
        x_output.add_shared(std::move(bytes));
        note_written();
    }
}

void EpollStream::write_file(std::shared_ptr<File> file, std::uint64_t offset, std::uint64_t size) {
    if (x_phase == Phase::open && !x_failure) {
        x_output.add_file(std::move(file), offset, size);
        note_written();
    }
}

void EpollStream::note_written() {
    x_was_full = x_was_full || write_queue_full();
    if (x_output.size() > x_limits.output_bytes_max) {
        x_failure = Error{Errc::too_large,
                          fmt::format("the peer does not read: {} bytes wait for it; at most {} do",
                                      x_output.size(), x_limits.output_bytes_max)};
    }
    schedule_flush();
}

void EpollStream::close() {
    if (x_phase == Phase::open) {
        x_phase = Phase::draining;
        schedule_flush();
    }
}

bool EpollStream::start_encrypting(const TlsSendingKeys& keys) {
    CHECK(x_output.empty(), "what is queued would be encrypted twice");
    x_encrypts = x_phase == Phase::open && set_sending_keys(x_socket.get(), keys);
    return x_encrypts;
}

void EpollStream::close_with_alert(TlsAlert alert) {
    x_alert = alert;
    close();
}

void EpollStream::schedule_flush() {
    const bool can_act = !x_blocked || x_failure.has_value() || x_output.empty();
    if (!x_flush_scheduled && x_phase != Phase::closed && can_act) {
        x_flush_scheduled = true;
        x_loop->flush_at_turn_end(x_watch);
    }
}

void EpollStream::on_flush() {
    if (!x_failure && !x_blocked && x_output.size() > kSentBytesPerTurn) {
        x_loop->flush_backlog(x_watch);
    } else {
        flush(kSentBytesPerTurn);
    }
}

// Short steps keep an idle loop responsive. On a busy loop they would starve a follower that is behind.
void EpollStream::on_flush_backlog(bool is_loop_busy) {
    flush(is_loop_busy ? kSentBytesPerTurn : kSentBytesPerIdleTurn);
}

void EpollStream::flush(std::size_t budget) {
    x_flush_scheduled = false;
    if (x_failure) {
        finish(fail(std::move(*x_failure)));
        return;
    }
    if (!x_blocked && !x_output.empty()) {
        const Result<SendOutcome> outcome = x_output.send(x_socket.get(), x_loop->now(), budget);
        if (!outcome) {
            finish(fail(outcome.error()));
            return;
        }
        x_blocked = *outcome == SendOutcome::blocked;
        if ((x_blocked && x_encrypts) || *outcome == SendOutcome::loading) {
            push_records(x_socket.get());
        }
        if (*outcome == SendOutcome::loading) {
            x_flush_scheduled = true;
            x_loop->run_after(
                1ms, [&loop = *x_loop, watch = x_watch] { loop.flush_at_turn_end(watch); });
        }
        if (*outcome == SendOutcome::budget_spent) {
            x_flush_scheduled = true;
            x_loop->flush_backlog(x_watch);
        }
    }
    if (x_phase == Phase::draining && x_output.empty()) {
        x_blocked = x_alert && !send_alert(x_socket.get(), *x_alert);
        if (!x_blocked) {
            finish({});
        }
        return;
    }
    if (x_was_full && x_output.size() <= x_limits.output_bytes_high / 2 && x_handler != nullptr) {
        x_was_full = false;
        x_handler->on_writable();
    }
}

void EpollStream::finish(Status why) {
    CHECK(x_phase != Phase::closed);
    x_phase = Phase::closed;
    x_output.clear();
    x_loop->unwatch(x_socket.get(), x_watch);
    if (why) {
        // Unread bytes in the socket would make the kernel send a reset, which can overtake what was sent last.
        ::shutdown(x_socket.get(), SHUT_WR);
        ::recv(x_socket.get(), x_loop->read_buffer().data(), x_loop->read_buffer().size(),
               MSG_DONTWAIT);
    }
    x_socket.reset();
    if (StreamHandler* const handler = std::exchange(x_handler, nullptr)) {
        handler->on_closed(why);
    }
}

}  // namespace millrace::runtime
