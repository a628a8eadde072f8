#include "lib/tls/stream.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/check.h"
#include "lib/runtime/half_close.h"
#include "lib/runtime/life.h"
#include "lib/tls/engine.h"
#include "lib/tls/handshake_gate.h"
#include "lib/tls/plain_queue.h"

namespace millrace::tls {
namespace {

using runtime::Endpoint;
using runtime::Stream;

// The first byte of a TLS handshake. No frame of ours begins with it: as a length it would be 352 MiB.
constexpr std::byte kHandshakeRecord{0x16};
// Encrypted bytes that wait in the stream below. The rest waits as it was written, files unread.
constexpr std::size_t kEncryptedAhead = 256 * 1024;
// Reached only by a peer that provokes answers of TLS itself and does not read them.
constexpr std::size_t kEncryptedMax = 4 * kEncryptedAhead;
// The stretch of a file from which the kernel sends. Producers, tools and readers of a trickle never get one, and pay nothing.
constexpr std::uint64_t kKernelStretchMin = 16 * 1024;
// The most plain text in one record of TLS.
constexpr std::size_t kRecordPlainMax = 16 * 1024;
// How long an alert may take to leave.
constexpr Duration kAlertTime = 1s;

class TlsStream final : public Stream, private runtime::HalfCloseHandler {
 public:
    TlsStream(runtime::Loop& loop, std::unique_ptr<Stream> below,
              std::shared_ptr<const Context> context, ServerOptions options);
    ~TlsStream() override { x_loop.cancel(x_timer); }
    TlsStream(const TlsStream&) = delete;
    TlsStream& operator=(const TlsStream&) = delete;

    // Makes this a client's end. settled may be null. It is called once, when the handshake is done or the stream has ended.
    void connect(const Endpoint& server, std::move_only_function<void(const Status&)> settled);
    const Session* session() const { return x_session ? &*x_session : nullptr; }

    void set_handler(runtime::StreamHandler* handler) override {
        x_handler = handler;
        update_reading();
    }
    void set_limits(const runtime::StreamLimits& limits) override;
    void write(Bytes bytes) override {
        const std::size_t size = bytes.size();
        enqueue({.bytes = std::move(bytes), .size = size});
    }
    void write_shared(SharedBytes bytes) override {
        const std::size_t size = bytes.size();
        enqueue({.shared = std::move(bytes), .size = size});
    }
    void write_file(std::shared_ptr<runtime::File> file, std::uint64_t offset,
                    std::uint64_t size) override {
        if (x_sender == Sender::engine && size >= kKernelStretchMin) {
            x_sender = Sender::kernel_wanted;
        }
        enqueue({.file = std::move(file), .offset = offset, .size = size});
    }
    std::size_t queued_bytes() const override {
        return x_output.size() + (x_below ? x_below->queued_bytes() : 0);
    }
    bool write_queue_full() const override { return queued_bytes() > x_limits.output_bytes_high; }
    void expect_frames(std::size_t /*frame_bytes_max*/) override {
        x_has_frames = true;
        set_limits(x_limits);
    }
    runtime::FrameOrigin origin_of(BytesView /*frame*/) override {
        return {.buffer = x_input.shared()};
    }
    void pause_reading() override {
        x_paused = true;
        update_reading();
    }
    void resume_reading() override {
        if (std::exchange(x_paused, false)) {
            update_reading();
        }
    }
    void close() override {
        x_closing = true;
        schedule_sending();
    }
    Endpoint peer() const override { return x_peer; }
    Endpoint local() const override { return x_local; }

 private:
    enum class Phase {
        first_byte,  // a server waits for it
        handshake,
        open,      // without an engine: in plain text
        draining,  // the stream below is closing
        ended,
    };
    // Who encrypts what is sent.
    enum class Sender {
        engine,
        kernel_wanted,  // the engine, until all that it has made is in the socket
        kernel,
        engine_for_good,
    };

    std::size_t on_bytes(BytesView bytes) override;
    void on_end_of_input() override;
    void on_closed(const Status& why) override;
    // In the next turn, or a fast reader would keep this one from ending.
    void on_writable() override {
        x_loop.post(x_life.guard([this] { send(); }));
    }

    // Whether these bytes may be looked at now. Errors: busy.
    Result<bool> pass_gate(BytesView bytes);
    Status receive(BytesView bytes);
    Status open();
    bool is_reading() const {
        return x_phase == Phase::open && x_handler != nullptr && !x_paused && !x_closing;
    }
    void update_reading();
    // These four may end in a call of the handler, which may destroy the stream.
    void receive_and_deliver(BytesView bytes);
    void deliver();
    void send();
    void finish(const Status& why);
    void consume(std::size_t count);
    void enqueue(PlainQueue::Piece piece);
    void schedule_sending();
    Status encrypt_ahead();
    void wait_for_file();
    void hand_over();
    void pass_output();
    // Closes the stream below behind what the engine has to say, and reports the outcome then.
    void drain(Status outcome);
    Status broken_handshake(std::string_view how) const;

    runtime::Loop& x_loop;
    std::unique_ptr<Stream> x_below;
    const Endpoint x_peer;
    const Endpoint x_local;
    const std::shared_ptr<const Context> x_context;
    const ServerOptions x_options;
    std::optional<HandshakeGate::Handshake> x_at_gate;  // during the handshake
    std::optional<Engine> x_engine;
    std::optional<Session> x_session;
    std::move_only_function<void(const Status&)> x_settled;
    runtime::StreamHandler* x_handler = nullptr;
    runtime::StreamLimits x_limits;
    runtime::InputBuffer x_input;
    PlainQueue x_output;
    Phase x_phase = Phase::first_byte;
    Sender x_sender = Sender::engine;
    Status x_outcome;                                   // from draining on
    runtime::TimerId x_timer = runtime::TimerId::none;  // of the handshake, or of an alert
    bool x_is_client = false;
    bool x_has_frames = false;
    bool x_has_opened = false;
    bool x_paused = false;
    bool x_closing = false;
    bool x_input_ended = false;
    bool x_end_told = false;
    bool x_sending_scheduled = false;
    bool x_waits_for_file = false;
    bool x_was_full = false;  // on_writable is owed
    runtime::Life x_life;
};

TlsStream::TlsStream(runtime::Loop& loop, std::unique_ptr<Stream> below,
                     std::shared_ptr<const Context> context, ServerOptions options)
    : x_loop(loop),
      x_below(std::move(below)),
      x_peer(x_below->peer()),
      x_local(x_below->local()),
      x_context(std::move(context)),
      x_options(std::move(options)) {
    TlsStream::set_limits({});
    x_below->set_handler(this);
    x_timer = x_loop.run_after(x_options.handshake_timeout, [this] {
        x_below.reset();
        finish(fail(Errc::timed_out,
                    fmt::format("TLS handshake failed: not done within {} ms; the peer is stalled, "
                                "or does not speak TLS on this port",
                                to_millis(x_options.handshake_timeout))));
    });
}

void TlsStream::connect(const Endpoint& server,
                        std::move_only_function<void(const Status&)> settled) {
    x_settled = std::move(settled);
    x_is_client = true;
    x_engine.emplace(*x_context, server);
    x_phase = Phase::handshake;
    on_bytes({});
}

void TlsStream::set_limits(const runtime::StreamLimits& limits) {
    x_limits = limits;
    // One step of on_bytes may go past a frame by its own bytes and by a record that began earlier.
    x_input.expect_frames(x_has_frames ? limits.input_bytes_max : 0, 2 * kRecordPlainMax);
    if (x_below) {
        // At most half of the owner's limit: while on_writable is owed, one is due from below.
        x_below->set_limits(
            {.output_bytes_high = std::min(kEncryptedAhead, limits.output_bytes_high / 2),
             .output_bytes_max =
                 x_sender == Sender::kernel ? limits.output_bytes_max : kEncryptedMax});
    }
}

std::size_t TlsStream::on_bytes(BytesView bytes) {
    if (x_phase >= Phase::draining || x_input_ended || (x_closing && x_phase == Phase::open)) {
        return bytes.size();
    }
    if (const Result<bool> passes = pass_gate(bytes); !passes) {
        drain(fail(passes.error()));
    } else if (!*passes) {
        x_below->pause_reading();
        return 0;
    } else {
        receive_and_deliver(bytes);
    }
    return bytes.size();
}

// Frames are decrypted in steps, so that a large one lands in its own buffer and does not overrun it.
void TlsStream::receive_and_deliver(BytesView bytes) {
    for (bool goes_on = true; goes_on;) {
        const bool has_steps = x_has_frames && is_reading();
        const std::size_t step = std::max(x_input.missing(), kRecordPlainMax);
        const BytesView part = bytes.first(has_steps ? std::min(step, bytes.size()) : bytes.size());
        bytes = bytes.subspan(part.size());
        if (Status received = receive(part); !received) {
            drain(std::move(received));
            return;
        }
        pass_output();
        if (x_engine && x_engine->must_close()) {
            close();
        }
        goes_on = false;
        auto if_alive = x_life.guard(
            [&] { goes_on = !bytes.empty() && x_phase < Phase::draining && !x_input_ended; });
        deliver();
        if_alive();
    }
}

Result<bool> TlsStream::pass_gate(BytesView bytes) {
    if (x_options.gate && !x_at_gate && x_phase == Phase::first_byte && !bytes.empty() &&
        bytes.front() == kHandshakeRecord) {
        x_at_gate.emplace(x_options.gate, [this] { update_reading(); });
    }
    return x_at_gate ? x_at_gate->take_step() : Result<bool>(true);
}

Status TlsStream::receive(BytesView bytes) {
    if (x_phase == Phase::first_byte && !bytes.empty()) {
        if (bytes.front() == kHandshakeRecord) {
            x_engine.emplace(*x_context);
            x_phase = Phase::handshake;
        } else if (x_options.allow_plaintext) {
            TRY(open());
        } else {
            return fail(Errc::invalid_argument,
                        "TLS handshake failed: the client speaks plain text; turn on TLS in the "
                        "client, or use another port");
        }
    }
    if (x_phase == Phase::handshake && TRY(x_engine->handshake(bytes))) {
        x_session = x_engine->session();
        TRY(open());
    }
    if (x_phase == Phase::open && x_engine) {
        TRY(x_engine->decrypt(bytes, x_input));
        x_input_ended = x_engine->input_ended();
    } else if (x_phase == Phase::open) {
        x_input.append(bytes);
    }
    return {};
}

Status TlsStream::open() {
    if (x_session && x_options.on_handshake) {
        TRY(x_options.on_handshake(*x_session, x_peer));
    }
    x_phase = Phase::open;
    x_has_opened = true;
    x_at_gate.reset();
    x_loop.cancel(x_timer);
    if (x_handler == nullptr) {
        x_below->pause_reading();
    }
    schedule_sending();
    if (x_settled) {
        std::exchange(x_settled, nullptr)({});
    }
    return {};
}

void TlsStream::update_reading() {
    if (x_phase == Phase::ended) {  // before there was a handler to tell
        x_loop.post(x_life.guard([this] { finish(x_outcome); }));
    } else if (x_paused) {
        x_below->pause_reading();
    } else if (x_input.empty() && !x_input_ended) {
        x_below->resume_reading();
    } else {
        // The handler may pause again, and then nothing more must be read.
        x_loop.post(x_life.guard([this] {
            auto read_on = x_life.guard([this] {
                if (!x_paused && x_phase != Phase::ended) {
                    x_below->resume_reading();
                }
            });
            deliver();
            read_on();
        }));
    }
}

void TlsStream::deliver() {
    if (is_reading() && !x_end_told) {
        auto then = x_life.guard([this](std::size_t count) { consume(count); });
        then(x_input.empty() ? 0 : x_handler->on_bytes(x_input.view()));
    }
}

void TlsStream::consume(std::size_t count) {
    CHECK(count <= x_input.size(), "a handler consumed more than it was shown");
    x_input.consume(count);
    if (Status fits = x_input.check(x_limits); !fits) {
        drain(std::move(fits));
    } else if (x_input_ended && is_reading()) {
        x_end_told = true;
        if (auto* handler = dynamic_cast<runtime::HalfCloseHandler*>(x_handler)) {
            handler->on_end_of_input();
        } else {
            close();
        }
    }
}

void TlsStream::on_end_of_input() {
    if (x_phase == Phase::open) {
        // Many clients send no close_notify. The protocols above have lengths, and notice what is cut off.
        x_input_ended = true;
        deliver();
    } else {
        drain(broken_handshake("the peer closed the connection"));
    }
}

Status TlsStream::broken_handshake(std::string_view how) const {
    if (x_phase != Phase::handshake) {
        return {};
    }
    return fail(
        Errc::connection_lost,
        fmt::format("TLS handshake failed: {}; {}", how,
                    x_is_client ? "check that the port speaks TLS, and see the server's log"
                                : "the client may not trust this certificate; see its log"));
}

void TlsStream::on_closed(const Status& why) {
    if (x_phase < Phase::open) {
        finish(broken_handshake(why ? "the peer closed the connection" : why.error().message));
    } else {
        finish(x_outcome ? why : x_outcome);
    }
}

void TlsStream::enqueue(PlainQueue::Piece piece) {
    if (x_phase >= Phase::draining || x_closing) {
        return;
    }
    x_output.add(std::move(piece));
    x_was_full = x_was_full || write_queue_full();
    if (queued_bytes() > x_limits.output_bytes_max) {
        drain(fail(Errc::too_large,
                   fmt::format("the peer does not read: {} bytes wait for it; at most {} do",
                               queued_bytes(), x_limits.output_bytes_max)));
    }
    schedule_sending();
}

// At the end of the turn, so that small writes share a record.
void TlsStream::schedule_sending() {
    if (!std::exchange(x_sending_scheduled, true)) {
        x_loop.at_turn_end(x_life.guard([this] {
            x_sending_scheduled = false;
            send();
        }));
    }
}

void TlsStream::send() {
    if (x_phase != Phase::open) {
        if (x_closing && x_output.size() == 0) {
            drain({});
        }
    } else if (Status encrypted = encrypt_ahead(); !encrypted) {
        drain(std::move(encrypted));
    } else if (x_closing && x_output.size() == 0) {
        if (x_engine) {
            x_engine->send_close_notify();
        }
        drain({});
    } else if (x_was_full && queued_bytes() <= x_limits.output_bytes_high / 2 &&
               x_handler != nullptr) {
        x_was_full = false;
        x_handler->on_writable();
    }
}

Status TlsStream::encrypt_ahead() {
    if (x_sender == Sender::kernel_wanted && x_below->queued_bytes() == 0) {
        hand_over();
    }
    if (x_sender == Sender::kernel) {
        x_output.move_to(*x_below);
    }
    while (x_output.size() > 0 && !x_below->write_queue_full()) {
        const BytesView chunk = TRY(x_output.take_chunk(x_loop.now()));
        if (chunk.empty()) {
            wait_for_file();
            break;
        }
        if (x_engine) {
            if (SharedBytes records = TRY(x_engine->encrypt(chunk)); !records.empty()) {
                x_below->write_shared(std::move(records));
            }
            pass_output();
        } else {
            x_below->write(Bytes(chunk.begin(), chunk.end()));
        }
    }
    return {};
}

void TlsStream::wait_for_file() {
    if (!std::exchange(x_waits_for_file, true)) {
        x_loop.run_after(1ms, x_life.guard([this] {
            x_waits_for_file = false;
            send();
        }));
    }
}

void TlsStream::hand_over() {
    auto* const socket = dynamic_cast<runtime::KernelTlsStream*>(x_below.get());
    if (socket == nullptr || !x_engine || !x_engine->hand_over(*socket)) {
        x_sender = Sender::engine_for_good;
        return;
    }
    x_sender = Sender::kernel;
    set_limits(x_limits);
    if (x_options.on_kernel_sends) {
        x_options.on_kernel_sends();
    }
}

void TlsStream::pass_output() {
    if (Bytes output = x_engine ? x_engine->take_output() : Bytes(); !output.empty()) {
        x_below->write(std::move(output));
    }
}

void TlsStream::drain(Status outcome) {
    if (x_phase >= Phase::draining) {
        return;
    }
    x_phase = Phase::draining;
    x_at_gate.reset();
    x_outcome = std::move(outcome);
    x_output = {};
    pass_output();
    if (x_engine && x_engine->alert()) {
        dynamic_cast<runtime::KernelTlsStream&>(*x_below).close_with_alert(*x_engine->alert());
    } else {
        x_below->close();
    }
    x_loop.cancel(x_timer);
    if (!x_outcome) {
        x_timer = x_loop.run_after(kAlertTime, [this] {
            x_below.reset();
            finish(x_outcome);
        });
    }
}

void TlsStream::finish(const Status& why) {
    const Status outcome = why;  // outlives the stream
    if (x_phase != Phase::ended && !x_has_opened && !outcome && x_options.on_failure) {
        x_options.on_failure(outcome.error(), x_peer);
    }
    x_phase = Phase::ended;
    x_at_gate.reset();
    x_outcome = outcome;
    x_output = {};
    x_loop.cancel(x_timer);
    if (x_settled) {
        std::exchange(x_settled, nullptr)(outcome);
    } else if (runtime::StreamHandler* const handler = std::exchange(x_handler, nullptr)) {
        handler->on_closed(outcome);
    }
}

}  // namespace

std::unique_ptr<Stream> make_server_stream(runtime::Loop& loop, std::unique_ptr<Stream> accepted,
                                           std::shared_ptr<const Context> context,
                                           ServerOptions options) {
    return std::make_unique<TlsStream>(loop, std::move(accepted), std::move(context),
                                       std::move(options));
}

std::unique_ptr<Stream> make_client_stream(runtime::Loop& loop, std::unique_ptr<Stream> connected,
                                           std::shared_ptr<const Context> context,
                                           const Endpoint& server, Duration timeout) {
    auto stream = std::make_unique<TlsStream>(loop, std::move(connected), std::move(context),
                                              ServerOptions{.handshake_timeout = timeout});
    stream->connect(server, nullptr);
    return stream;
}

void connect_stream(runtime::Loop& loop, std::unique_ptr<Stream> connected,
                    std::shared_ptr<const Context> context, const Endpoint& server,
                    Duration timeout, runtime::Network::ConnectCallback done) {
    auto owned = std::make_unique<TlsStream>(loop, std::move(connected), std::move(context),
                                             ServerOptions{.handshake_timeout = timeout});
    TlsStream& stream = *owned;
    // The stream owns itself until its handshake is settled, which the time-out sees to.
    stream.connect(server, [&loop, owned = std::move(owned),
                            done = std::move(done)](const Status& outcome) mutable {
        loop.post([owned = std::move(owned), done = std::move(done), outcome]() mutable {
            if (outcome) {
                done(std::unique_ptr<Stream>(std::move(owned)));
            } else {
                done(fail(outcome.error()));
            }
        });
    });
}

const Session* session_of(const Stream& stream) {
    const auto* const secured = dynamic_cast<const TlsStream*>(&stream);
    return secured != nullptr ? secured->session() : nullptr;
}

}  // namespace millrace::tls
