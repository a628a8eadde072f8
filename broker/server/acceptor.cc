#include "broker/server/acceptor.h"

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
    x_protected_listener = listeners.all.size() > 1 ? listeners.inter_broker : "";
    for (ListenerAddress& listener : listeners.all) {
        auto bound = TRY(x_runtime.network.bind(
            listener.bind, {.backlog = x_settings.backlog},
            [this, name = listener.name](std::unique_ptr<runtime::Stream> stream) {
                accept(name, std::move(stream));
            }));
        listener.bind.port = bound->local().port;
        if (listener.advertised && listener.advertised->port == 0) {
            listener.advertised->port = bound->local().port;
        }
        log_info("listener", "{} on {}, advertised as {}", listener.name,
                 bound->local().to_string(),
                 listener.advertised ? listener.advertised->to_string() : "nothing");
        x_addresses[listener.name] = listener;
        x_counters[listener.name] = {};
        x_listeners.push_back(std::move(bound));
    }
    return {};
}

Status Acceptor::serve(api::Services& services) {
    x_services = &services;
    for (const auto& listener : x_listeners) {
        TRY(listener->listen());
    }
    for (const auto& [name, listener] : x_addresses) {
        warn_if_open(listener);
    }
    close_idle();
    return {};
}

void Acceptor::warn_if_open(const ListenerAddress& listener) const {
    const std::string& host = listener.bind.host;
    const bool is_loopback = host == "localhost" || host == "::1" || host.starts_with("127.");
    if (!is_loopback && !listener.has_sasl() && !x_tls.demands_certificate(listener.name)) {
        log_warning(
            "listener",
            "{} on {} is open to the network without a login; use SASL, or SSL with ssl.client.auth=required, or bind it to localhost",
            listener.name, listener.bind.to_string());
    }
}

void Acceptor::stop() {
    x_listeners.clear();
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
    if (x_addresses.at(listener).has_sasl()) {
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
        if (held.connection->idle() && now - held.connection->last_active() > x_options.idle_max) {
            held.connection->close();
        }
    }
    x_idle_timer = x_runtime.loop.run_after(kIdleCheck, [this] { close_idle(); });
}

}  // namespace millrace::broker::server
