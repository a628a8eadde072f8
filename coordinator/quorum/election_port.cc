#include "coordinator/quorum/election_port.h"

#include <algorithm>
#include <utility>

#include "lib/base/limited_log.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

namespace {

constexpr Duration kListenRetry = 1s;
// A caller that says nothing in this time is no server, where the options name none.
constexpr Duration kIntroductionMax = 10s;
// A TLS handshake or a login, which come before the introduction counts, may take so long.
constexpr Duration kHandshakeTime = 10s;
// A server has so long to read the rest of a connection that is being closed.
constexpr Duration kClosingMax = 20s;
// Notifications that a server has not read. It gets the newest vote when it connects again.
constexpr std::size_t kElectionOutputBytesMax = 256 << 10;
constexpr std::size_t kCallersMax = 1'000;

template <class T>
Bytes encoded(const T& value) {
    wire::Writer out;
    value.encode(out);
    return out.take();
}

// Of everybody in the view in force, and in the one that is proposed.
std::map<zab::ServerId, std::vector<zab::Address>> election_addresses(
    const zab::QuorumViews& views) {
    std::map<zab::ServerId, std::vector<zab::Address>> peers;
    for (const auto* view : {views.committed.get(), views.proposed.get()}) {
        if (view == nullptr) {
            continue;
        }
        for (const auto& [id, server] : view->servers()) {
            std::vector<zab::Address>& addresses = peers[id];
            for (const zab::PeerAddress& address : server.addresses) {
                const zab::Address election{address.host, address.election_port};
                if (std::ranges::find(addresses, election) == addresses.end()) {
                    addresses.push_back(election);
                }
            }
        }
    }
    return peers;
}

}  // namespace

std::vector<runtime::Endpoint> endpoints_of(const zab::QuorumServer& server,
                                            std::uint16_t zab::PeerAddress::* port, bool on_all) {
    std::vector<runtime::Endpoint> endpoints;
    for (const zab::PeerAddress& address : server.addresses) {
        const runtime::Endpoint at{on_all ? "" : zab::listening_host(address.host), address.*port};
        if (std::ranges::find(endpoints, at) == endpoints.end()) {
            endpoints.push_back(at);
        }
    }
    return endpoints;
}

class ElectionPort::Connection final : public runtime::StreamHandler {
 public:
    // is_caller: the other side opened it, and introduces itself first.
    Connection(ElectionPort& port, zab::ConnectionId id, std::unique_ptr<runtime::Stream> stream,
               bool is_caller)
        : x_port(port), x_id(id), x_stream(std::move(stream)), x_is_unknown(is_caller) {
        x_stream->set_handler(this);
        x_stream->set_limits({.input_bytes_max = zab::kNotificationBytesMax + 64,
                              .output_bytes_high = kElectionOutputBytesMax,
                              .output_bytes_max = kElectionOutputBytesMax});
        if (is_caller) {
            end_after(port.introduction_time());
        }
    }
    ~Connection() override { x_port.x_runtime.loop.cancel(x_end); }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    runtime::Stream& stream() { return *x_stream; }
    // Whether it has not introduced itself yet, or is being closed.
    bool is_dispensable() const { return x_end != runtime::TimerId::none; }
    void close() {
        x_stream->close();
        if (!is_dispensable()) {
            end_after(kClosingMax);
        }
    }

 private:
    void end_after(Duration time) {
        x_end =
            x_port.x_runtime.loop.run_after(time, [&port = x_port, id = x_id] { port.closed(id); });
    }

    std::size_t on_bytes(BytesView bytes) override {
        BytesView rest = bytes;
        if (const Status heard = hear(rest); !heard) {
            log_limited(LogLevel::warning, "election", x_port.x_runtime.loop.now(),
                        "{}: {}; the connection is closed", x_stream->peer().to_string(),
                        heard.error().message);
            close();
            return bytes.size();
        }
        return bytes.size() - rest.size();
    }

    Status hear(BytesView& rest) {
        if (x_is_unknown) {
            const std::optional<zab::Introduction> who = TRY(zab::take_introduction(rest));
            if (!who) {
                return {};
            }
            x_is_unknown = false;
            x_port.x_runtime.loop.cancel(std::exchange(x_end, runtime::TimerId::none));
            x_port.introduced(x_id, *who);
        }
        while (const std::optional<BytesView> body = TRY(zab::take_notification(rest))) {
            const Result<zab::Notification> notification = zab::Notification::decode(*body);
            if (notification) {
                x_port.notified(x_id, *notification);
            } else {
                log_limited(LogLevel::warning, "election", x_port.x_runtime.loop.now(), "{}: {}",
                            x_stream->peer().to_string(), notification.error().message);
            }
        }
        return {};
    }

    void on_closed(const Status& why) override {
        if (!why && why.error().code == Errc::invalid_argument) {
            log_limited(LogLevel::warning, "election", x_port.x_runtime.loop.now(), "{}: {}",
                        x_stream->peer().to_string(), why.error().message);
        }
        x_port.closed(x_id);
    }

    ElectionPort& x_port;
    zab::ConnectionId x_id;
    std::unique_ptr<runtime::Stream> x_stream;
    bool x_is_unknown;
    runtime::TimerId x_end = runtime::TimerId::none;
};

ElectionPort::ElectionPort(const runtime::Runtime& runtime, const ServerOptions& options,
                           const zab::QuorumViews& views, const zab::QuorumServer& own,
                           Events events)
    : x_runtime(runtime),
      x_options(*options.ensemble),
      x_events(std::move(events)),
      x_own(own),
      x_links(x_options.me, {}),
      x_election({.me = x_options.me,
                  .repeat_min = x_options.vote_repeat_min,
                  .repeat_max = x_options.vote_repeat_max,
                  .reconfig = options.reconfig_enabled},
                 views),
      x_peers(election_addresses(views)) {}

ElectionPort::~ElectionPort() {
    x_runtime.loop.cancel(x_tick);
    x_runtime.loop.cancel(x_listen_again);
}

void ElectionPort::start() {
    listen(x_options.listen_tries);
    perform(x_links.set_peers(x_peers, x_runtime.loop.now()));
}

void ElectionPort::set_views(const zab::QuorumViews& views, const zab::QuorumServer& own) {
    const auto port = &zab::PeerAddress::election_port;
    const bool has_moved = endpoints_of(own, port, false) != endpoints_of(x_own, port, false);
    x_own = own;
    x_election.set_views(views);
    if (has_moved) {
        x_runtime.loop.cancel(x_listen_again);
        listen(x_options.listen_tries);
    }
    if (auto peers = election_addresses(views); peers != x_peers) {
        x_peers = std::move(peers);
        perform(x_links.set_peers(x_peers, x_runtime.loop.now()));
    }
}

// The former process of this server may still hold the port.
void ElectionPort::listen(std::int32_t tries_left) {
    x_listeners.clear();
    for (const runtime::Endpoint& at :
         endpoints_of(x_own, &zab::PeerAddress::election_port, x_options.listen_on_all)) {
        auto listener = x_runtime.network.listen(
            at, {}, [this](std::unique_ptr<runtime::Stream> stream) { accept(std::move(stream)); });
        // A shortage of file descriptors passes, and does not count as a try.
        const bool is_shortage = !listener && listener.error().code == Errc::busy;
        if (!listener && (tries_left != 1 || is_shortage)) {
            log_warning("election", "{}; trying again", listener.error().message);
            const std::int32_t left = tries_left == 0 || is_shortage ? tries_left : tries_left - 1;
            x_listen_again = x_runtime.loop.run_after(kListenRetry, [this, left] { listen(left); });
            return;
        }
        if (!listener) {
            x_events.failed(listener.error());
            return;
        }
        x_listeners.push_back(std::move(*listener));
        log_info("election", "listening on {}", x_listeners.back()->local().to_string());
    }
}

void ElectionPort::look(const zab::LoggedHistory& history) {
    x_history = history;
    perform(x_election.look(history, x_runtime.loop.now()));
}

void ElectionPort::appoint(zab::ServerId leader, const zab::LoggedHistory& history) {
    perform(x_election.appoint(leader, history, x_runtime.loop.now()));
}

zab::ConnectionId ElectionPort::add(std::unique_ptr<runtime::Stream> stream, bool is_caller) {
    const zab::ConnectionId id{++x_last_connection};
    x_connections[id] = std::make_unique<Connection>(*this, id, std::move(stream), is_caller);
    return id;
}

// The oldest caller that has said nothing gives way, so that such callers cannot keep a member out.
void ElectionPort::accept(std::unique_ptr<runtime::Stream> stream) {
    if (x_connections.size() >= kCallersMax) {
        const auto oldest = std::ranges::find_if(
            x_connections, [](const auto& entry) { return entry.second->is_dispensable(); });
        if (oldest == x_connections.end()) {
            return;
        }
        closed(oldest->first);
    }
    add(std::move(stream), true);
}

Duration ElectionPort::introduction_time() const {
    const bool is_secured = x_options.security.tls.context || x_options.security.sasl;
    const Duration own = x_options.introduction_max > Duration::zero() ? x_options.introduction_max
                                                                       : kIntroductionMax;
    return is_secured ? own + kHandshakeTime : own;
}

void ElectionPort::introduced(zab::ConnectionId connection, const zab::Introduction& who) {
    perform(x_links.introduced(connection, who, x_runtime.loop.now()));
}

void ElectionPort::notified(zab::ConnectionId connection, const zab::Notification& notification) {
    if (const std::optional<zab::ServerId> from = x_links.peer_on(connection)) {
        perform(x_election.receive(*from, notification, x_runtime.loop.now()));
    }
}

void ElectionPort::closed(zab::ConnectionId connection) {
    x_connections.erase(connection);
    perform(x_links.closed(connection, x_runtime.loop.now()));
}

void ElectionPort::perform(const zab::LinkStep& step) {
    for (const zab::ConnectionId connection : step.introduce) {
        zab::Introduction who{x_options.me, {}};
        const zab::PeerAddress& own = x_own.addresses.front();
        who.addresses.push_back({own.host, own.election_port});
        x_connections.at(connection)->stream().write(encoded(who));
    }
    for (const zab::ConnectionId connection : step.close) {
        x_connections.at(connection)->close();
    }
    for (const zab::LinkStep::Call& call : step.call) {
        x_runtime.network.connect(
            {call.to.host, call.to.port}, x_options.connect_max,
            x_life.guard([this, peer = call.peer](Result<std::unique_ptr<runtime::Stream>> stream) {
                const auto connection =
                    stream ? std::optional(add(std::move(*stream), false)) : std::nullopt;
                perform(x_links.called(peer, connection, x_runtime.loop.now()));
            }));
    }
    for (const zab::ServerId peer : step.lost) {
        perform(x_election.lost(peer, x_runtime.loop.now()));
    }
    for (const zab::ServerId peer : step.linked) {
        perform(x_election.linked(peer, x_runtime.loop.now()));
    }
    plan_tick();
}

void ElectionPort::perform(const zab::ElectionStep& step) {
    for (const zab::ServerId to : step.to) {
        if (const std::optional<zab::ConnectionId> link = x_links.link_to(to)) {
            x_connections.at(*link)->stream().write(encoded(step.notification));
        }
    }
    plan_tick();
    if (step.newer_view) {
        x_events.outdated(*step.newer_view);
        look(x_history);
    }
    if (step.over) {
        x_events.elected();
    }
}

std::map<zab::ServerId, runtime::Endpoint> ElectionPort::links() const {
    std::map<zab::ServerId, runtime::Endpoint> links;
    for (const auto& [id, connection] : x_connections) {
        if (const std::optional<zab::ServerId> peer = x_links.peer_on(id)) {
            links[*peer] = connection->stream().peer();
        }
    }
    return links;
}

void ElectionPort::plan_tick() {
    x_runtime.loop.cancel(x_tick);
    std::optional<Instant> next = x_links.deadline();
    if (x_election.deadline() && (!next || *x_election.deadline() < *next)) {
        next = x_election.deadline();
    }
    x_tick = !next ? runtime::TimerId::none : x_runtime.loop.run_at(*next, [this] {
        x_tick = runtime::TimerId::none;
        perform(x_links.tick(x_runtime.loop.now()));
        perform(x_election.tick(x_runtime.loop.now()));
    });
}

void ElectionPort::invariants() const {
    x_links.invariants();
    x_election.invariants();
}

}  // namespace millrace::coordinator::server
