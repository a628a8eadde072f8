// A connection has two halves that share no memory: a ProxyStream on the owner's loop and a Relay on a network thread. They name each
// other by an id, so a message for a half that is gone is dropped. Credits bound the bytes between them in both directions.
#include "lib/runtime/threaded_network.h"

#include <pthread.h>

#include <algorithm>
#include <map>
#include <thread>

#include "lib/base/check.h"
#include "lib/runtime/epoll/epoll_stream.h"
#include "lib/runtime/half_close.h"
#include "lib/runtime/life.h"

namespace millrace::runtime {
namespace {

// Bytes handed over and not yet consumed, at which a socket is no longer read.
constexpr std::size_t kReadAhead = 256 * 1024;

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
    }

 private:
    void post() {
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
    Life x_life;  // ends on the owner's loop, after the network thread
};

class Relay;
class ProxyStream;

struct NetworkThread {
    NetworkThread(Loop& owner_loop, std::function<std::size_t(BytesView)> framing);
    ~NetworkThread();
    NetworkThread(const NetworkThread&) = delete;
    NetworkThread& operator=(const NetworkThread&) = delete;

    // Of the network thread.
    EpollLoop loop;
    const std::function<std::size_t(BytesView)> whole_frames;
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
    void note_written(std::size_t bytes) {
        x_uncredited += bytes;
        if (x_uncredited >= x_credit_min && !x_stream->write_queue_full()) {
            on_writable();
        }
    }
    void credit_input(std::size_t bytes) {
        x_unconsumed -= bytes;
        if (x_unconsumed < kReadAhead) {
            x_stream->resume_reading();
        }
    }
    // In the next turn: what was written before leaves at the end of this one.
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
    std::size_t x_unconsumed = 0;  // input that the proxy has not credited
    std::size_t x_uncredited = 0;  // output that the proxy still counts as queued
    std::size_t x_credit_min = 0;
};

class ProxyStream final : public Stream {
 public:
    ProxyStream(NetworkThread& thread, std::uint64_t id, EpollStream& accepted);
    ~ProxyStream() override {
        x_thread.proxies.erase(x_id);
        send([](Relay& relay) { relay.remove(); });
    }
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
        note_queued(size);
        send([bytes = std::move(bytes), size](Relay& relay) mutable {
            relay.stream().write(std::move(bytes));
            relay.note_written(size);
        });
    }
    void write_file(std::shared_ptr<File> file, std::uint64_t offset, std::uint64_t size) override {
        note_queued(size);
        send([file = std::move(file), offset, size](Relay& relay) mutable {
            relay.stream().write_file(std::move(file), offset, size);
            relay.note_written(size);
        });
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

    // Messages of the relay. The handler may destroy the stream in each.
    void receive(Bytes frames);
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
    void note_queued(std::size_t bytes) {
        x_queued += bytes;
        x_was_full = x_was_full || write_queue_full();
    }
    bool is_reading() const { return x_handler != nullptr && !x_paused && !x_closing; }
    void schedule_delivery() {
        x_thread.owner.post(x_life.guard([this] { deliver(); }));
    }
    void deliver();
    void consume(std::size_t bytes);

    NetworkThread& x_thread;
    std::uint64_t x_id;
    Endpoint x_peer;
    Endpoint x_local;
    StreamHandler* x_handler = nullptr;
    Bytes x_input;
    std::size_t x_consumed = 0;    // of x_input
    std::size_t x_uncredited = 0;  // consumed without the relay knowing
    std::size_t x_queued = 0;
    std::size_t x_output_high = StreamLimits{}.output_bytes_high;
    bool x_started = false;  // the relay has been told to read
    bool x_paused = false;
    bool x_closing = false;
    bool x_end_pending = false;  // the end of the input stands behind x_input
    bool x_was_full = false;     // on_writable is owed
    Life x_life;
};

NetworkThread::NetworkThread(Loop& owner_loop, std::function<std::size_t(BytesView)> framing)
    : whole_frames(std::move(framing)),
      to_proxies(loop, owner_loop,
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
    CHECK(proxies.empty(), "streams go before their network");
    loop.post([this] { loop.stop(0); });
    thread.join();
}

std::size_t Relay::on_bytes(BytesView bytes) {
    const BytesView whole = bytes.first(x_thread.whole_frames(bytes));
    if (whole.empty()) {
        return 0;
    }
    x_thread.to_proxies.send(
        x_id, [frames = Bytes(whole.begin(), whole.end())](ProxyStream& proxy) mutable {
            proxy.receive(std::move(frames));
        });
    x_unconsumed += whole.size();
    if (x_unconsumed >= kReadAhead) {
        x_stream->pause_reading();
    }
    return whole.size();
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

ProxyStream::ProxyStream(NetworkThread& thread, std::uint64_t id, EpollStream& accepted)
    : x_thread(thread), x_id(id), x_peer(accepted.peer()), x_local(accepted.local()) {
    thread.proxies.emplace(id, this);
    // Ahead of every message: those are posted at the end of the turn.
    thread.loop.post([&thread, id, released = accepted.release()]() mutable {
        auto stream = EpollStream::make(thread.loop, std::move(released.socket), released.peer);
        if (stream) {
            thread.relays.emplace(id, std::make_unique<Relay>(thread, id, std::move(*stream)));
        } else {
            thread.to_proxies.send(
                id, [why = stream.error()](ProxyStream& proxy) { proxy.finish(fail(why)); });
        }
    });
}

void ProxyStream::receive(Bytes frames) {
    if (x_input.empty()) {
        x_input = std::move(frames);
    } else {
        x_input.erase(x_input.begin(),
                      x_input.begin() + static_cast<std::ptrdiff_t>(std::exchange(x_consumed, 0)));
        x_input.insert(x_input.end(), frames.begin(), frames.end());
    }
    deliver();
}

void ProxyStream::deliver() {
    if (!is_reading()) {
        return;
    }
    if (!std::exchange(x_started, true)) {
        send([](Relay& relay) { relay.stream().resume_reading(); });
    }
    auto then = x_life.guard([this](std::size_t bytes) { consume(bytes); });
    then(x_input.empty() ? 0 : x_handler->on_bytes(BytesView(x_input).subspan(x_consumed)));
}

void ProxyStream::consume(std::size_t bytes) {
    x_consumed += bytes;
    CHECK(x_consumed <= x_input.size(), "a handler consumed more than it was shown");
    if (x_consumed == x_input.size()) {
        x_input = Bytes();
        x_consumed = 0;
    }
    x_uncredited += bytes;
    if (x_uncredited >= kReadAhead / 2) {
        send([credit = std::exchange(x_uncredited, 0)](Relay& relay) {
            relay.credit_input(credit);
        });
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
    ThreadedNetwork(Loop& loop, Network& network, ThreadedNetworkOptions options)
        : x_loop(loop), x_network(network), x_options(std::move(options)) {}

    Result<std::unique_ptr<Listener>> bind(const Endpoint& at, const ListenOptions& options,
                                           AcceptCallback on_accept) override {
        return x_network.bind(
            at, options, [this, on_accept = std::move(on_accept)](std::unique_ptr<Stream> stream) {
                on_accept(assign(std::move(stream)));
            });
    }
    void connect(const Endpoint& to, Duration timeout, ConnectCallback on_connected) override {
        x_network.connect(to, timeout, std::move(on_connected));
    }

 private:
    // To the thread with the fewest connections.
    std::unique_ptr<Stream> assign(std::unique_ptr<Stream> stream) {
        const unsigned count = x_options.threads();
        if (count == 0) {
            return stream;
        }
        while (x_threads.size() < count) {
            x_threads.push_back(std::make_unique<NetworkThread>(x_loop, x_options.whole_frames));
        }
        const auto least =
            std::ranges::min_element(x_threads.begin(), x_threads.begin() + count, {},
                                     [](const auto& thread) { return thread->proxies.size(); });
        auto* accepted = dynamic_cast<EpollStream*>(stream.get());
        CHECK(accepted != nullptr, "only sockets can move to other threads");
        return std::make_unique<ProxyStream>(**least, x_next_id++, *accepted);
    }

    Loop& x_loop;
    Network& x_network;
    ThreadedNetworkOptions x_options;
    std::vector<std::unique_ptr<NetworkThread>> x_threads;
    std::uint64_t x_next_id = 1;
};

}  // namespace

std::unique_ptr<Stream> add_layer(Loop& loop, std::unique_ptr<Stream> accepted, MakeLayer make) {
    if (auto* const proxy = dynamic_cast<ProxyStream*>(accepted.get())) {
        proxy->add_layer(std::move(make));
        return accepted;
    }
    return make(loop, std::move(accepted));
}

std::unique_ptr<Network> make_threaded_network(Loop& loop, Network& network,
                                               ThreadedNetworkOptions options) {
    return std::make_unique<ThreadedNetwork>(loop, network, std::move(options));
}

}  // namespace millrace::runtime
