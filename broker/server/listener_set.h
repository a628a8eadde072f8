// The listeners of a broker with their TLS stores and SASL mechanisms. The file names them, and the
// broker's settings in the coordinators may replace them, also at run time (KIP-226).
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/network/acceptor.h"
#include "broker/network/sasl_setup.h"
#include "lib/kafka/client/client.h"

namespace millrace::broker::server {

class ListenerSet {
 public:
    // `config` and `metadata` outlive this object.
    ListenerSet(runtime::Runtime runtime, const settings::BrokerConfig& config,
                const controller::MetadataCache& metadata, sasl::ScramDirectory accounts);

    // Reads the listeners and logins of the file. Errors: invalid_argument.
    Status prepare();
    // Binds the listeners of the file. Errors: those of Acceptor::bind.
    Status bind() { return open(x_listeners); }
    // Calls `then` once no listener waits for a certificate that names its advertised host, which
    // is usually at once. It is not called after stop().
    void when_certified(std::function<void()> then);
    // Errors: busy, with what when_certified() waits for.
    Status certified() const;
    // Binds the listeners of `stored`, the broker's settings in the znode `path`, if they differ
    // from those of the file. Errors: those of Acceptor::bind.
    Status bind_stored(const controller::ConfigMap& stored, const std::string& path);
    // Loads the stores and logins, and accepts connections. `services` outlives the connections.
    Status serve(api::Services& services);

    // Checks that listeners, stores and logins can be made of `next`. Valid after serve().
    Status check_settings(const Config& next);
    // Applies the listeners of the current settings, and logs failures. Returns whether the
    // advertised endpoints have changed.
    bool update();
    // Applies the stores and logins of the current settings, and logs failures.
    void reconfigure_security();
    void update_limits() { x_acceptor->settings_changed(); }
    void renew_producers() { x_acceptor->renew_producers(); }

    // Accepts no more connections, and closes the idle ones.
    void stop();
    // Destroys all connections. Only tls() and peer_client() may be used afterwards.
    void destroy_connections() { x_acceptor.reset(); }

    const Listeners& listeners() const { return x_listeners; }
    const Acceptor& acceptor() const { return *x_acceptor; }
    const ListenerTls& tls() const { return x_tls; }
    // The TLS and the login of the inter-broker listener. It is always the same object.
    const kafka::ClientOptions& peer_client() const { return x_peer_client; }

 private:
    const Config& config() const { return x_config.in_force(); }
    Result<Listeners> listeners_in(const Config& config);
    // Binds these listeners and closes all others.
    Status open(Listeners listeners);
    Status load_logins();
    Status check_listeners(const Listeners& next, const Config& config);
    Status check_security(const Config& next, const Listeners& listeners);

    runtime::Runtime x_runtime;
    const settings::BrokerConfig& x_config;
    const controller::MetadataCache& x_metadata;
    sasl::ScramDirectory x_accounts;
    api::Services* x_services = nullptr;  // set by serve()
    bool x_is_serving = false;
    Listeners x_listeners;
    std::optional<std::string> x_host_name;  // resolved when a listener first needs it
    ListenerTls x_tls;
    std::shared_ptr<PeerLogin> x_peer_login = std::make_shared<PeerLogin>();
    kafka::ClientOptions x_peer_client;
    std::unique_ptr<Acceptor> x_acceptor;
    std::string x_awaited_certificate;
    runtime::TimerId x_certificate_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
