// A connection has two halves that share only immutable bytes: a ProxyStream on the owner's loop and a Relay on a network thread. They name each
// other by an id, so a message for a half that is gone is dropped. Credits bound the bytes between them in both directions.
#include "lib/runtime/threaded_network.h"

#include <pthread.h>

#include <algorithm>
#include <deque>
#include <map>
#include <thread>

#include "lib/base/check.h"
#include "lib/runtime/buffer_pool.h"
#include "lib/runtime/epoll/epoll_stream.h"
#include "lib/runtime/epoll/moving_stream.h"
#include "lib/runtime/half_close.h"
#include "lib/runtime/life.h"

namespace millrace::runtime {
namespace {

// Bytes handed over and not yet consumed, at which a socket is no longer read.
constexpr std::size_t kReadAhead = 256 * 1024;
// What a frame counts besides its bytes, so that tiny frames are bounded, too.
constexpr std::size_t kFrameOverhead = 128;

struct ReceivedFrame {
    SharedBytes bytes;
    std::shared_ptr<const FrameNote> note;
};

// One call of write, write_shared or write_file.
struct QueuedWrite {
    Bytes bytes;
    SharedBytes shared;
    std::shared_ptr<File> file;
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
};

// Messages from one loop to the halves on another, in order.
template <class Half>
class Mailbox {
 public:
    using Message = std::move_only_function<void(Half&)>;

    // find runs on the receiving loop; nullptr: the half is gone.
    Mailbox(Loop& from, Loop& to, std::function<Half*(std::uint64_t)> find)
        : x_from(from), x_to(to), x_find(std::move(find)) {}

    void send(std::uint64_t id, Message message) {
        if (x_batch.empty()) {
            x_from.at_turn_end(x_life.guard([this] { post(); }));
        }
        x_batch.emplace_back(id, std::move(message));
        ++x_changes;
    }
    // While this number stays the same, the last message is neither followed nor posted.
    std::uint64_t changes() const { return x_changes; }

 private:
    void post() {
        ++x_changes;
        x_to.post(x_life.guard([this, batch = std::exchange(x_batch, {})]() mutable {
            for (auto& [id, message] : batch) {
                if (Half* half = x_find(id)) {
                    message(*half);
                }
            }
        }));
    }

    Loop& x_from;
    Loop& x_to;
    const std::function<Half*(std::uint64_t)> x_find;
    std::vector<std::pair<std::uint64_t, Message>> x_batch;
    std::uint64_t x_changes = 0;
    Life x_life;  // ends on the owner's loop, after the network thread
};

class Relay;
class ProxyStream;

struct NetworkThread {
    explicit NetworkThread(Loop& owner_loop);
    ~NetworkThread();
    NetworkThread(const NetworkThread&) = delete;
    NetworkThread& operator=(const NetworkThread&) = delete;

    // Of the network thread.
    EpollLoop loop;
    std::map<std::uint64_t, std::unique_ptr<Relay>> relays;
    Mailbox<ProxyStream> to_proxies;

    // Of the owner's loop.
    Loop& owner;
    std::map<std::uint64_t, ProxyStream*> proxies;
    Mailbox<Relay> to_relays;
    std::thread thread;
};

class Relay final : public HalfCloseHandler {
 public:
    Relay(NetworkThread& thread, std::uint64_t id, std::unique_ptr<Stream> stream)
        : x_thread(thread), x_id(id) {
        serve(std::move(stream));
    }

    void add_layer(const MakeLayer& make) {
        x_stream->resume_reading();
        serve(make(x_thread.loop, std::move(x_stream)));
    }
    Stream& stream() { return *x_stream; }
    // Most of the output that may wait is accounted for by the proxy.
    void set_limits(StreamLimits limits) {
        limits.output_bytes_high /= 4;
        x_credit_min = limits.output_bytes_high;
        x_stream->set_limits(limits);
    }
    void expect_frames(std::size_t frame_bytes_max) {
        x_frame_bytes_max = frame_bytes_max;
        x_stream->expect_frames(frame_bytes_max);
    }
    void inspect_frames(FrameInspector inspect) { x_inspect = std::move(inspect); }
    void write(std::vector<QueuedWrite>& writes);
    void credit_input(std::size_t bytes) {
        x_unconsumed -= bytes;
        if (x_unconsumed < kReadAhead) {
            x_stream->resume_reading();
        }
    }
    // In the next turn: what was written before leaves at the end of this one, except for a backlog.
    void remove() {
        x_thread.loop.post([&thread = x_thread, id = x_id] { thread.relays.erase(id); });
    }

 private:
    void serve(std::unique_ptr<Stream> stream) {
        x_stream = std::move(stream);
        set_limits({});
        x_stream->pause_reading();  // until the proxy has a handler that reads
        x_stream->set_handler(this);
    }
    std::size_t on_bytes(BytesView bytes) override;
    void on_end_of_input() override;
    void on_closed(const Status& why) override;
    void on_writable() override;

    NetworkThread& x_thread;
    std::uint64_t x_id;
    std::unique_ptr<Stream> x_stream;
    FrameInspector x_inspect;
    std::size_t x_frame_bytes_max = 0;
    bool x_is_overlong =
        false;  // a frame is too large; the handler is shown it and all that follows
    std::size_t x_unconsumed = 0;  // input that the proxy has not credited
    std::size_t x_uncredited = 0;  // output that the proxy still counts as queued
    std::size_t x_credit_min = 0;
};

class ProxyStream final : public Stream {
 public:
    ProxyStream(NetworkThread& thread, std::uint64_t id, std::unique_ptr<EpollStream> socket);
    ~ProxyStream() override;
    ProxyStream(const ProxyStream&) = delete;
    ProxyStream& operator=(const ProxyStream&) = delete;

    void set_handler(StreamHandler* handler) override {
        x_handler = handler;
        schedule_delivery();
    }
    void set_limits(const StreamLimits& limits) override {
        x_output_high = limits.output_bytes_high;
        send([limits](Relay& relay) { relay.set_limits(limits); });
    }
    void write(Bytes bytes) override {
        const std::size_t size = bytes.size();
        queue({.bytes = std::move(bytes), .size = size});
    }
    void write_shared(SharedBytes bytes) override {
        const std::size_t size = bytes.size();
        queue({.shared = std::move(bytes), .size = size});
    }
    void write_file(std::shared_ptr<File> file, std::uint64_t offset, std::uint64_t size) override {
        queue({.file = std::move(file), .offset = offset, .size = size});
    }
    void expect_frames(std::size_t frame_bytes_max) override {
        send([frame_bytes_max](Relay& relay) { relay.expect_frames(frame_bytes_max); });
    }
    void inspect_frames(const FrameInspector& inspect) override {
        send([inspect](Relay& relay) { relay.inspect_frames(inspect); });
    }
    FrameOrigin origin_of(BytesView /*frame*/) override {
        return {x_input.front().bytes, x_input.front().note, x_input.size() > 1};
    }
    // Exact to a quarter of output_bytes_high.
    std::size_t queued_bytes() const override { return x_queued; }
    bool write_queue_full() const override { return x_queued > x_output_high; }
    void pause_reading() override { x_paused = true; }
    void resume_reading() override {
        if (std::exchange(x_paused, false)) {
            schedule_delivery();
        }
    }
    void close() override {
        x_closing = true;
        send([](Relay& relay) { relay.stream().close(); });
    }
    Endpoint peer() const override { return x_peer; }
    Endpoint local() const override { return x_local; }

    void add_layer(MakeLayer make) {
        send([make = std::move(make)](Relay& relay) { relay.add_layer(make); });
    }

    // The network is being destroyed, while a task that never ran may still hold this stream.
    void detach() { x_is_detached = true; }

    // Messages of the relay. The handler may destroy the stream in each.
    void receive(std::vector<ReceivedFrame>& frames);
    void end_input() {
        x_end_pending = true;
        deliver();
    }
    void credit_output(std::size_t bytes) {
        x_queued -= bytes;
        if (x_queued <= x_output_high / 2 && std::exchange(x_was_full, false) &&
            x_handler != nullptr) {
            x_handler->on_writable();
        }
    }
    void finish(const Status& why) {
        if (StreamHandler* const handler = std::exchange(x_handler, nullptr)) {
            handler->on_closed(why);
        }
    }

 private:
    void send(Mailbox<Relay>::Message message) {
        x_thread.to_relays.send(x_id, std::move(message));
    }
    void queue(QueuedWrite write);
    bool is_reading() const { return x_handler != nullptr && !x_paused && !x_closing; }
    void schedule_delivery() {
        x_thread.owner.post(x_life.guard([this] { deliver(); }));
    }
    void deliver();
    // False when the handler has left the frame or destroyed the stream.
    bool show_frame();

    NetworkThread& x_thread;
    std::uint64_t x_id;
    Endpoint x_peer;
    Endpoint x_local;
    StreamHandler* x_handler = nullptr;
    std::deque<ReceivedFrame> x_input;
    // The content of the last message with writes. It may be extended while the mailbox's changes()
    // is x_writes_open_at.
    std::vector<QueuedWrite>* x_writes = nullptr;
    std::uint64_t x_writes_open_at = 0;
    std::size_t x_uncredited = 0;  // consumed without the relay knowing
    std::size_t x_queued = 0;
    std::size_t x_output_high = StreamLimits{}.output_bytes_high;
    bool x_started = false;  // the relay has been told to read
    bool x_paused = false;
    bool x_closing = false;
    bool x_end_pending = false;  // the end of the input stands behind x_input
    bool x_was_full = false;     // on_writable is owed
    bool x_is_detached = false;
    bool* x_destroyed = nullptr;  // set by the destructor while the handler runs
    Life x_life;
};

NetworkThread::NetworkThread(Loop& owner_loop)
    : to_proxies(loop, owner_loop,
                 [this](std::uint64_t id) {
                     const auto found = proxies.find(id);
                     return found == proxies.end() ? nullptr : found->second;
                 }),
      owner(owner_loop),
      to_relays(owner_loop, loop,
                [this](std::uint64_t id) {
                    const auto found = relays.find(id);
                    return found == relays.end() ? nullptr : found->second.get();
                }),
      thread([this] { loop.run(); }) {
    ::pthread_setname_np(thread.native_handle(), "network");
}

NetworkThread::~NetworkThread() {
    for (const auto& [id, proxy] : proxies) {
        proxy->detach();
    }
    loop.post([this] { loop.stop(0); });
    thread.join();
}

void Relay::write(std::vector<QueuedWrite>& writes) {
    for (QueuedWrite& write : writes) {
        x_uncredited += write.size;
        if (write.file != nullptr) {
            x_stream->write_file(std::move(write.file), write.offset, write.size);
        } else if (!write.shared.empty()) {
            x_stream->write_shared(std::move(write.shared));
        } else {
            x_stream->write(std::move(write.bytes));
        }
    }
    if (x_uncredited >= x_credit_min && !x_stream->write_queue_full()) {
        on_writable();
    }
}

// Each frame gets a buffer of its own, so that the state loop can keep it without a copy.
std::size_t Relay::on_bytes(BytesView bytes) {
    std::vector<ReceivedFrame> frames;
    BytesView rest = bytes;
    // So many frames exceed kReadAhead by their overhead, so the rest is shown again after the pause.
    while (!rest.empty() && frames.size() < 2 * kReadAhead / kFrameOverhead) {
        const std::size_t announced = frame_size(rest);
        x_is_overlong = x_is_overlong || announced > x_frame_bytes_max + kLengthBytes;
        const std::size_t size = x_is_overlong ? rest.size() : announced;
        if (size == 0 || size > rest.size()) {
            break;
        }
        const BytesView frame = rest.first(size);
        const SharedBytes buffer =
            size >= InputBuffer::kLargeFrame ? x_stream->origin_of(frame).buffer : SharedBytes();
        ReceivedFrame& received = frames.emplace_back(
            buffer.contains(frame) ? buffer.slice(frame) : pooled_copy(frame), nullptr);
        if (x_inspect && !x_is_overlong) {
            received.note = x_inspect(received.bytes.view().subspan(kLengthBytes));
        }
        x_unconsumed += size + kFrameOverhead;
        rest = rest.subspan(size);
    }
    if (!frames.empty()) {
        x_thread.to_proxies.send(x_id, [frames = std::move(frames)](ProxyStream& proxy) mutable {
            proxy.receive(frames);
        });
    }
    if (x_unconsumed >= kReadAhead) {
        x_stream->pause_reading();
    }
    return bytes.size() - rest.size();
}

void Relay::on_end_of_input() {
    x_thread.to_proxies.send(x_id, [](ProxyStream& proxy) { proxy.end_input(); });
}

void Relay::on_closed(const Status& why) {
    x_thread.to_proxies.send(x_id, [why](ProxyStream& proxy) { proxy.finish(why); });
}

void Relay::on_writable() {
    x_thread.to_proxies.send(x_id, [bytes = std::exchange(x_uncredited, 0)](ProxyStream& proxy) {
        proxy.credit_output(bytes);
    });
}

ProxyStream::ProxyStream(NetworkThread& thread, std::uint64_t id,
                         std::unique_ptr<EpollStream> socket)
    : x_thread(thread), x_id(id), x_peer(socket->peer()), x_local(socket->local()) {
    thread.proxies.emplace(id, this);
    // Ahead of every message: those are posted at the end of the turn.
    thread.loop.post([&thread, id, socket = std::move(socket)]() mutable {
        if (const Status joined = socket->join(thread.loop)) {
            thread.relays.emplace(id, std::make_unique<Relay>(thread, id, std::move(socket)));
        } else {
            thread.to_proxies.send(id, [joined](ProxyStream& proxy) { proxy.finish(joined); });
        }
    });
}

ProxyStream::~ProxyStream() {
    if (x_destroyed != nullptr) {
        *x_destroyed = true;
    }
    if (!x_is_detached) {
        x_thread.proxies.erase(x_id);
        send([](Relay& relay) { relay.remove(); });
    }
}

void ProxyStream::queue(QueuedWrite write) {
    x_queued += write.size;
    x_was_full = x_was_full || write_queue_full();
    if (x_writes == nullptr || x_writes_open_at != x_thread.to_relays.changes()) {
        auto writes = std::make_unique<std::vector<QueuedWrite>>();
        x_writes = writes.get();
        send([writes = std::move(writes)](Relay& relay) { relay.write(*writes); });
        x_writes_open_at = x_thread.to_relays.changes();
    }
    x_writes->push_back(std::move(write));
}

void ProxyStream::receive(std::vector<ReceivedFrame>& frames) {
    std::ranges::move(frames, std::back_inserter(x_input));
    deliver();
}

bool ProxyStream::show_frame() {
    const std::size_t size = x_input.front().bytes.size();
    bool destroyed = false;
    x_destroyed = &destroyed;
    const std::size_t consumed = x_handler->on_bytes(x_input.front().bytes.view());
    if (destroyed) {
        return false;
    }
    x_destroyed = nullptr;
    CHECK(consumed == size || consumed == 0, "a handler consumes whole frames");
    if (consumed > 0) {
        x_input.pop_front();
        x_uncredited += size + kFrameOverhead;
    }
    if (x_uncredited >= kReadAhead / 2) {
        send([credit = std::exchange(x_uncredited, 0)](Relay& relay) {
            relay.credit_input(credit);
        });
    }
    return consumed > 0;
}

void ProxyStream::deliver() {
    if (is_reading() && !std::exchange(x_started, true)) {
        send([](Relay& relay) { relay.stream().resume_reading(); });
    }
    while (is_reading() && !x_input.empty()) {
        if (!show_frame()) {
            return;
        }
    }
    if (is_reading() && std::exchange(x_end_pending, false)) {
        if (auto* handler = dynamic_cast<HalfCloseHandler*>(x_handler)) {
            handler->on_end_of_input();
        } else {
            close();
        }
    }
}

class ThreadedNetwork final : public Network {
 public:
    ThreadedNetwork(Loop& loop, Network& network, std::function<unsigned()> threads,
                    std::size_t loop_bytes_max)
        : x_loop(loop),
          x_network(network),
          x_thread_count(std::move(threads)),
          x_load(loop, loop_bytes_max) {}

    Result<std::unique_ptr<Listener>> bind(const Endpoint& at, const ListenOptions& options,
                                           AcceptCallback on_accept) override {
        return x_network.bind(
            at, options, [this, on_accept = std::move(on_accept)](std::unique_ptr<Stream> stream) {
                on_accept(move_to_thread(std::move(stream)));
            });
    }
    void connect(const Endpoint& to, Duration timeout, ConnectCallback on_connected) override {
        x_network.connect(to, timeout, std::move(on_connected));
    }
    void avoid(const Endpoint& name, const Endpoint& address) override {
        x_network.avoid(name, address);
    }
    std::unique_ptr<Stream> move_to_thread(std::unique_ptr<Stream> stream) override {
        const unsigned count = x_thread_count();
        if (count == 0) {
            return stream;
        }
        while (x_threads.size() < count) {
            x_threads.push_back(std::make_unique<NetworkThread>(x_loop));
        }
        return std::make_unique<MovingStream>(
            std::move(stream), x_load, std::bind_front(&ThreadedNetwork::make_proxy, this, count));
    }

 private:
    // Chooses the thread with the fewest connections.
    std::unique_ptr<Stream> make_proxy(unsigned threads, std::unique_ptr<EpollStream> socket) {
        const auto least =
            std::ranges::min_element(x_threads.begin(), x_threads.begin() + threads, {},
                                     [](const auto& thread) { return thread->proxies.size(); });
        return std::make_unique<ProxyStream>(**least, x_next_id++, std::move(socket));
    }

    Loop& x_loop;
    Network& x_network;
    std::function<unsigned()> x_thread_count;
    std::vector<std::unique_ptr<NetworkThread>> x_threads;
    LoopLoad x_load;
    std::uint64_t x_next_id = 1;
};

}  // namespace

std::unique_ptr<Stream> add_layer(Loop& loop, std::unique_ptr<Stream> stream, MakeLayer make) {
    if (auto* const moving = dynamic_cast<MovingStream*>(stream.get())) {
        stream = moving->move_unused();
    }
    if (auto* const proxy = dynamic_cast<ProxyStream*>(stream.get())) {
        proxy->add_layer(std::move(make));
        return stream;
    }
    return make(loop, std::move(stream));
}

std::unique_ptr<Network> make_threaded_network(Loop& loop, Network& network,
                                               std::function<unsigned()> threads,
                                               std::size_t loop_bytes_max) {
    return std::make_unique<ThreadedNetwork>(loop, network, std::move(threads), loop_bytes_max);
}

}  // namespace millrace::runtime
