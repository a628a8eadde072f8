#include "broker/network/acceptor.h"

#include <algorithm>
#include <vector>

#include "lib/base/ip_address.h"
#include "lib/base/log.h"
#include "lib/runtime/host_name.h"

namespace millrace::broker::server {

namespace {

constexpr Duration kIdleCheck = 10s;
// Connections above connection_creation_rate that wait to be closed; further ones are closed at once.
constexpr std::size_t kThrottledMax = 256;

// Keeps a stream open without reading it.
class Unread final : public runtime::StreamHandler {
 public:
    explicit Unread(std::unique_ptr<runtime::Stream> stream) : x_stream(std::move(stream)) {
        x_stream->pause_reading();
        x_stream->set_handler(this);
    }
    std::size_t on_bytes(BytesView) override { return 0; }
    void on_closed(const Status&) override {}

 private:
    std::unique_ptr<runtime::Stream> x_stream;
};

std::size_t limit_of(const settings::LimitsByName& limits, const std::string& name) {
    const auto found = limits.find(name);
    return found == limits.end() ? quota::ConnectionLimits::kUnlimited : found->second;
}

// An IPv4 and an IPv6 listener may have the same port (KIP-797).
bool shares_port(const Listeners& listeners, const ListenerAddress& listener) {
    return listener.bind.port != 0 && std::ranges::any_of(listeners.all, [&](const auto& other) {
               return other.name != listener.name && other.bind.port == listener.bind.port;
           });
}

}  // namespace

Acceptor::Acceptor(runtime::Runtime runtime, const settings::BrokerSettings& settings,
                   ListenerTls& tls)
    : x_runtime(runtime),
      x_options{.request_bytes_max = settings.request_bytes_max, .idle_max = settings.idle_max},
      x_settings(settings),
      x_tls(tls),
      x_limits({settings.quota_samples, settings.quota_sample}),
      x_address_limits(runtime.disk, settings, runtime::resolve_host) {}

Acceptor::~Acceptor() {
    x_runtime.loop.cancel(x_idle_timer);
}

Status Acceptor::bind(Listeners& listeners) {
    // First, so that a new listener can have the port of one that goes.
    for (auto next = x_ports.begin(); next != x_ports.end();) {
        const ListenerAddress present = (next++)->second.address;
        const ListenerAddress* const wanted = listeners.find(present.name);
        if (wanted == nullptr || wanted->bind != present.bind ||
            wanted->protocol != present.protocol) {
            close_listener(present.name);
        }
    }
    x_protected_listener = listeners.all.size() > 1 ? listeners.inter_broker : "";
    for (ListenerAddress& listener : listeners.all) {
        if (!x_ports.contains(listener.name)) {
            auto socket = TRY(x_runtime.network.bind(
                listener.bind,
                {.backlog = x_settings.backlog, .one_family = shares_port(listeners, listener)},
                [this, name = listener.name](std::unique_ptr<runtime::Stream> stream) {
                    accept(name, std::move(stream));
                }));
            x_ports[listener.name].socket = std::move(socket);
            x_counters[listener.name] = {};
        }
        Port& port = x_ports.at(listener.name);
        listener.bind.port = port.socket->local().port;
        if (listener.advertised && listener.advertised->port == 0) {
            listener.advertised->port = listener.bind.port;
        }
        if (std::exchange(port.address, listener) != listener) {
            log_info("listener", "{} on {}, advertised as {}", listener.name,
                     port.socket->local().to_string(),
                     listener.advertised ? listener.advertised->to_string() : "nothing");
        }
    }
    return {};
}

void Acceptor::close_listener(const std::string& name) {
    std::vector<std::uint64_t> connections;
    for (const auto& [id, held] : x_connections) {
        if (held.listener == name) {
            connections.push_back(id);
        }
    }
    // At once: they use the logins and counters of the listener.
    for (const std::uint64_t id : connections) {
        remove(id);
    }
    x_ports.erase(name);
    x_logins.erase(name);
    x_counters.erase(name);
    log_info("listener", "{} is closed, with its {} connections", name, connections.size());
}

Status Acceptor::check_addresses(const Listeners& listeners) const {
    std::vector<std::unique_ptr<runtime::Listener>> tried;  // together: two may want one port
    for (const ListenerAddress& listener : listeners.all) {
        const bool is_freed = std::ranges::any_of(x_ports, [&](const auto& port) {
            return port.second.address.bind.port == listener.bind.port &&
                   listeners.find(port.first) == nullptr;
        });
        if (x_ports.contains(listener.name) || is_freed) {
            continue;
        }
        const runtime::ListenOptions options{.one_family = shares_port(listeners, listener)};
        tried.push_back(TRY(x_runtime.network.listen(listener.bind, options, [](auto) {})));
    }
    return {};
}

Status Acceptor::serve(api::Services& services) {
    if (std::exchange(x_services, &services) == nullptr) {
        close_idle();
    }
    for (auto& [name, port] : x_ports) {
        if (!port.listens) {
            TRY(port.socket->listen());
            port.listens = true;
            warn_if_open(port.address);
        }
    }
    return {};
}

void Acceptor::warn_if_open(const ListenerAddress& listener) const {
    if (!is_loopback_host(listener.bind.host) && !listener.has_sasl() &&
        !x_tls.demands_certificate(listener.name)) {
        log_warning(
            "listener",
            "{} on {} is open to the network without a login; use SASL, or SSL with ssl.client.auth=required, or bind it to localhost",
            listener.name, listener.bind.to_string());
    }
}

void Acceptor::renew_producers() {
    for (auto& [id, held] : x_connections) {
        held.connection->renew_if_producer();
    }
}

void Acceptor::stop() {
    x_ports.clear();
    for (auto& [id, held] : x_connections) {
        if (held.connection->idle()) {
            held.connection->close();
        }
    }
}

void Acceptor::accept(const std::string& listener, std::unique_ptr<runtime::Stream> stream) {
    const std::string address = stream->peer().host;
    const Instant now = x_runtime.loop.now();
    if (const auto verdict = x_services->quotas.admit_connection(address, now); !verdict.admitted) {
        note_refusal(address, "its connection_creation_rate is exceeded");
        close_after(std::move(stream), verdict.throttle);
        return;
    }
    const Result<Duration> delay =
        x_limits.admit(listener, address, limits_of(listener, address), now);
    if (!delay) {
        note_refusal(address, delay.error().message);
        return;
    }
    const std::uint64_t id = x_next_id++;
    ConnectionOptions options = x_options;
    options.listener = listener;
    if (x_ports.at(listener).address.has_sasl()) {
        options.logins = &x_logins.at(listener);
    }
    options.certified = x_tls.secure(listener, stream);
    auto connection =
        std::make_unique<Connection>(*x_services, std::move(stream), options,
                                     x_counters.at(listener), [this, id] { remove(id); });
    connection->mute(*delay);
    x_connections.emplace(id, Held{std::move(connection), address, listener});
    if (x_connections.size() > x_settings.connections_max) {
        close_least_recently_used();
    }
}

quota::ConnectionLimits::Limits Acceptor::limits_of(const std::string& listener,
                                                    const std::string& address) const {
    quota::ConnectionLimits::Limits limits;
    if (listener != x_protected_listener) {
        limits.broker = {x_settings.connections_max, x_settings.connection_creation_rate};
    }
    limits.listener = {limit_of(x_settings.listener_limits.connections, listener),
                       limit_of(x_settings.listener_limits.creation_rate, listener)};
    limits.of_address = x_address_limits.of(address);
    return limits;
}

void Acceptor::note_refusal(const std::string& address, std::string_view why) {
    ++x_refused;
    if (x_runtime.loop.now() >= x_quiet_until) {
        x_quiet_until = x_runtime.loop.now() + 1s;
        log_warning("listener", "refused a connection from {}: {}; {} refused so far", address, why,
                    x_refused);
    }
}

void Acceptor::close_after(std::unique_ptr<runtime::Stream> stream, Duration time) {
    if (x_throttled.size() < kThrottledMax) {
        const std::uint64_t id = x_next_id++;
        x_throttled.emplace(id, std::make_unique<Unread>(std::move(stream)));
        x_runtime.loop.run_after(time, x_life.guard([this, id] { x_throttled.erase(id); }));
    }
}

// Makes room for a connection of the protected listener.
void Acceptor::close_least_recently_used() {
    Connection* oldest = nullptr;
    for (const auto& [id, held] : x_connections) {
        if (held.listener != x_protected_listener && !held.connection->is_closing() &&
            (oldest == nullptr || held.connection->last_active() < oldest->last_active())) {
            oldest = held.connection.get();
        }
    }
    if (oldest != nullptr) {
        oldest->close();
    }
}

void Acceptor::remove(std::uint64_t id) {
    const auto found = x_connections.find(id);
    x_limits.release(found->second.listener, found->second.address);
    x_connections.erase(found);
}

void Acceptor::close_idle() {
    const Instant now = x_runtime.loop.now();
    for (auto& [id, held] : x_connections) {
        if (held.connection->awaits_client() &&
            now - held.connection->last_active() > x_options.idle_max) {
            held.connection->close();
        }
    }
    x_idle_timer = x_runtime.loop.run_after(kIdleCheck, [this] { close_idle(); });
}

}  // namespace millrace::broker::server
