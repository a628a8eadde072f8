#include "broker/server/listener_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/log.h"
#include "lib/runtime/host_name.h"

namespace millrace::broker::server {

namespace {

// Key stores and login files are read when listeners open, and when the settings change. They are
// small and not in a log directory, so the loop reads them itself.
runtime::LoopMonitor::Scope allow_reading_security_files() {
    return runtime::LoopMonitor::Scope(nullptr);
}

bool name_same_listeners(const Config& one, const Config& other) {
    constexpr std::array kKeys{"listeners", "advertised.listeners",
                               "listener.security.protocol.map"};
    return std::ranges::all_of(kKeys, [&](std::string_view key) {
        return one.has(key) == other.has(key) &&
               (!one.has(key) || one.text(key) == other.text(key));
    });
}

// Clients and followers of one broker would reach the other.
Status check_distinct(const Listeners& listeners, std::int32_t own_id,
                      const controller::MetadataCache& metadata) {
    for (const controller::Endpoint& own : registered_endpoints(listeners)) {
        for (const auto& [id, broker] : metadata.all_brokers()) {
            const bool is_taken = std::ranges::any_of(broker.endpoints, [&](const auto& theirs) {
                return theirs.second.host == own.host && theirs.second.port == own.port;
            });
            if (is_taken && id != own_id) {
                return fail(Errc::invalid_argument,
                            fmt::format("Configured end points {}:{} in advertised listeners are "
                                        "already registered by broker {}",
                                        own.host, own.port, id));
            }
        }
    }
    return {};
}

void warn_of_moves(const Listeners& present, const Listeners& wanted) {
    for (const ListenerAddress& listener : wanted.all) {
        const ListenerAddress* const known = present.find(listener.name);
        if (known != nullptr && listener.bind.port != 0 && listener.bind != known->bind) {
            log_warning("listener",
                        "{} stays on {} and moves to {} at the next start; to move it now, remove "
                        "it and add it again",
                        listener.name, known->bind.to_string(), listener.bind.to_string());
        }
    }
}

}  // namespace

ListenerSet::ListenerSet(runtime::Runtime runtime, const settings::BrokerConfig& config,
                         const controller::MetadataCache& metadata, sasl::ScramDirectory accounts)
    : x_runtime(runtime),
      x_config(config),
      x_metadata(metadata),
      x_accounts(std::move(accounts)),
      x_tls(runtime),
      x_acceptor(std::make_unique<Acceptor>(runtime, config.values(), x_tls)) {}

Status ListenerSet::prepare() {
    x_listeners = TRY(listeners_in(config()));
    return excuse_if_stored(config(), load_logins());
}

void ListenerSet::when_certified(std::function<void()> then) {
    constexpr Duration kLookEvery = 500ms;
    const std::string awaited = [this] {
        const auto exemption = allow_reading_security_files();
        return ListenerTls::awaited_certificate(x_runtime.files, config(), x_listeners);
    }();
    const std::string logged = std::exchange(x_awaited_certificate, awaited);
    if (awaited.empty()) {
        then();
        return;
    }
    if (awaited != logged) {
        log_info("tls", "{}; the broker registers once the key store has one that does", awaited);
    }
    x_certificate_timer = x_runtime.loop.run_after(
        kLookEvery, x_life.guard([this, then = std::move(then)] { when_certified(then); }));
}

Status ListenerSet::certified() const {
    if (!x_awaited_certificate.empty()) {
        return fail(Errc::busy, x_awaited_certificate);
    }
    return {};
}

Status ListenerSet::bind_stored(const controller::ConfigMap& stored, const std::string& path) {
    // Mistakes in these settings are logged later, when all settings are loaded.
    settings::BrokerConfig merged = x_config;
    merged.set_dynamic({}, stored);
    const Result<Listeners> wanted = listeners_in(merged.in_force());
    if (!wanted || name_same_listeners(config(), merged.in_force())) {
        return {};
    }
    log_info("listener", "the listeners of {} replace those of the file", path);
    return open(*wanted);
}

Result<Listeners> ListenerSet::listeners_in(const Config& config) {
    return read_listeners(config, [this] {
        if (!x_host_name) {
            x_host_name = runtime::canonical_host_name();
        }
        return *x_host_name;
    });
}

Status ListenerSet::open(Listeners listeners) {
    TRY(x_acceptor->bind(listeners));
    x_listeners = std::move(listeners);
    x_tls.prepare(x_listeners);
    x_peer_client.tls = x_tls.context_of(x_listeners.inter_broker);
    x_peer_client.login =
        x_listeners.find(x_listeners.inter_broker)->has_sasl() ? x_peer_login : nullptr;
    return {};
}

Status ListenerSet::serve(api::Services& services) {
    const auto exemption = allow_reading_security_files();
    x_services = &services;
    TRY(x_tls.load(config()));
    TRY(load_logins());
    TRY(x_acceptor->serve(services));
    x_is_serving = true;
    return {};
}

Status ListenerSet::load_logins() {
    return update_logins({x_runtime, config(), x_listeners, x_accounts}, x_acceptor->logins(),
                         *x_peer_login);
}

Status ListenerSet::check_listeners(const Listeners& next, const Config& config) {
    TRY(check_distinct(next, x_services->broker_id, x_metadata));
    TRY(check_security(config, next));
    return x_acceptor->check_addresses(next);
}

Status ListenerSet::check_security(const Config& next, const Listeners& listeners) {
    TRY(x_tls.check_change(next, listeners));
    auto logins = x_acceptor->logins();
    PeerLogin own = *x_peer_login;
    return update_logins({x_runtime, next, listeners, x_accounts}, logins, own);
}

Status ListenerSet::check_settings(const Config& next) {
    const auto exemption = allow_reading_security_files();
    // Stored listeners that could not be opened do not stand in the way of other settings.
    if (name_same_listeners(config(), next)) {
        return check_security(next, x_listeners);
    }
    Listeners wanted = TRY(listeners_in(next));
    return check_listeners(TRY(change_listeners(x_listeners, std::move(wanted))), next);
}

bool ListenerSet::update() {
    const auto exemption = allow_reading_security_files();
    if (!x_is_serving) {
        return false;
    }
    const Listeners before = x_listeners;
    const Status updated = [&]() -> Status {
        const Listeners wanted = TRY(listeners_in(config()));
        const Listeners next = TRY(change_listeners(before, wanted));
        warn_of_moves(before, wanted);
        if (next == before) {
            return {};
        }
        TRY(check_listeners(next, config()));
        Status opened = open(next);
        if (opened) {
            opened = serve(*x_services);
        }
        if (!opened) {
            // A port or a file has changed since the check. Keep the unchanged listeners.
            Listeners kept = before;
            std::erase_if(kept.all, [&](const auto& each) { return !next.find(each.name); });
            TRY(open(std::move(kept)));
        }
        return opened;
    }();
    if (!updated) {
        log_error("listener", "the listeners in the settings are not in force: {}",
                  updated.error().message);
    }
    return registered_endpoints(x_listeners) != registered_endpoints(before);
}

void ListenerSet::reconfigure_security() {
    const auto exemption = allow_reading_security_files();
    x_tls.reconfigure(config());
    if (!x_is_serving) {
        return;
    }
    if (const Status loaded = load_logins(); !loaded) {
        log_warning("sasl", "the new settings are not used, the earlier ones stay: {}",
                    loaded.error().message);
    }
}

void ListenerSet::stop() {
    x_runtime.loop.cancel(x_certificate_timer);
    x_is_serving = false;
    x_acceptor->stop();
}

}  // namespace millrace::broker::server
