// The listeners of a broker and the connections that came by them, with the limits on both.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "broker/network/address_limits.h"
#include "broker/network/authenticator.h"
#include "broker/network/connection.h"
#include "broker/network/listener_tls.h"
#include "broker/quota/connection_limits.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::server {

class Acceptor {
 public:
    // settings and tls outlive the acceptor; the limits on connections may change in the settings.
    Acceptor(runtime::Runtime runtime, const settings::BrokerSettings& settings, ListenerTls& tls);
    ~Acceptor();

    // Brings the sockets to these listeners, and fills in the ports that the system chose. A listener that is no longer among them,
    // or has another address or protocol, is closed with its connections. Until serve() a new one refuses connections: clients
    // take one that is accepted and ends without an answer for a wrong protocol. Errors: address_in_use, invalid_argument, io_error.
    Status bind(Listeners& listeners);
    // Whether bind() and serve() would get the addresses of the listeners that are new. Errors: theirs.
    Status check_addresses(const Listeners& listeners) const;
    // Takes connections by all listeners that are bound. Errors: address_in_use, io_error.
    Status serve(api::Services& services);
    // By name, for the owner to fill before serve(): each listener with SASL needs an entry, and keeps it.
    std::map<std::string, ListenerLogins>& logins() { return x_logins; }
    // The settings have other values now.
    void settings_changed() { x_address_limits.update(); }
    // See Connection::renew_if_producer.
    void renew_producers();
    // Takes no more connections and closes those without a request under way.
    void stop();

    // Calls visit(const Connection&) for each.
    void for_each_connection(const auto& visit) const {
        for (const auto& [id, held] : x_connections) {
            visit(*held.connection);
        }
    }
    const std::map<std::string, ListenerLogins>& logins() const { return x_logins; }
    const std::map<std::string, TrafficCounters>& counters() const { return x_counters; }

 private:
    void close_listener(const std::string& name);
    void accept(const std::string& listener, std::unique_ptr<runtime::Stream> stream);
    quota::ConnectionLimits::Limits limits_of(const std::string& listener,
                                              const std::string& address) const;
    void warn_if_open(const ListenerAddress& listener) const;
    void note_refusal(const std::string& address, std::string_view why);
    // Closes the stream unread after the time, so that its client does not come back at once.
    void close_after(std::unique_ptr<runtime::Stream> stream, Duration time);
    void close_least_recently_used();
    void remove(std::uint64_t id);
    void close_idle();

    struct Port {
        ListenerAddress address;
        std::unique_ptr<runtime::Listener> socket;
        bool listens = false;
    };
    struct Held {
        std::unique_ptr<Connection> connection;
        std::string address;
        std::string listener;
    };
    runtime::Runtime x_runtime;
    ConnectionOptions x_options;
    const settings::BrokerSettings& x_settings;
    ListenerTls& x_tls;
    std::map<std::string, Port> x_ports;                // by listener
    std::map<std::string, ListenerLogins> x_logins;     // of the listeners with SASL
    std::map<std::string, TrafficCounters> x_counters;  // by listener
    api::Services* x_services = nullptr;
    std::map<std::uint64_t, Held> x_connections;
    quota::ConnectionLimits x_limits;
    AddressLimits x_address_limits;
    // The inter-broker listener where there are others: the limits of the whole broker do not keep brokers out (KIP-402).
    std::string x_protected_listener;
    std::map<std::uint64_t, std::unique_ptr<runtime::StreamHandler>> x_throttled;  // of close_after
    Instant x_quiet_until;  // refusals are logged once a second
    std::uint64_t x_next_id = 1;
    std::uint64_t x_refused = 0;
    runtime::TimerId x_idle_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
