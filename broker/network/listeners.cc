#include "broker/network/listeners.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/ip_address.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::broker::server {
namespace {

using controller::SecurityProtocol;

constexpr std::string_view kPlaintext = "PLAINTEXT";
constexpr std::string_view kAllowed = "allowed: PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL";

struct NamedEndpoint {
    std::string name;
    runtime::Endpoint endpoint;
};
using NamedEndpoints = std::vector<NamedEndpoint>;

// The fault of a key, or of the key that needs it, with the place where it is set.
std::unexpected<Error> refuse(const Config& config, std::string_view key, std::string_view value,
                              std::string_view why) {
    const auto found = config.values().find(key);
    const std::string_view origin =
        found == config.values().end() ? "default" : std::string_view(found->second.origin);
    return fail(Errc::invalid_argument, fmt::format("{}: {}: '{}': {}", origin, key, value, why));
}

std::string in_capitals(std::string_view text) {
    return upper_case(java::trim(text));
}

// "NAME://host:port"
Result<NamedEndpoint> parse_listener(const Config& config, std::string_view key,
                                     const std::string& text) {
    const std::size_t mark = text.find("://");
    if (mark == std::string::npos || mark == 0) {
        return refuse(config, key, text, "allowed: NAME://host:port");
    }
    auto endpoint = runtime::Endpoint::parse(with_brackets(text.substr(mark + 3)));
    if (!endpoint) {
        return refuse(config, key, text, endpoint.error().message);
    }
    return NamedEndpoint{in_capitals(text.substr(0, mark)), std::move(*endpoint)};
}

Result<NamedEndpoints> parse_listeners(const Config& config, std::string_view key) {
    NamedEndpoints listeners;
    for (const std::string& text : config.list(key)) {
        NamedEndpoint listener = TRY(parse_listener(config, key, text));
        if (std::ranges::find(listeners, listener.name, &NamedEndpoint::name) != listeners.end()) {
            return refuse(config, key, text, "each listener needs a name of its own");
        }
        listeners.push_back(std::move(listener));
    }
    return listeners;
}

Result<SecurityProtocol> protocol_of(const Config& config, const std::string& name) {
    for (const std::string& entry : config.list("listener.security.protocol.map")) {
        const std::size_t colon = entry.rfind(':');
        if (colon == std::string::npos || in_capitals(entry.substr(0, colon)) != name) {
            continue;
        }
        if (const auto protocol =
                controller::security_protocol_of(in_capitals(entry.substr(colon + 1)))) {
            return *protocol;
        }
        return refuse(config, "listener.security.protocol.map", entry, kAllowed);
    }
    return refuse(config, "listeners", name,
                  fmt::format("the listener is missing in listener.security.protocol.map; add "
                              "{}:PLAINTEXT there",
                              name));
}

// What is told of a listener: a host that clients can connect to.
runtime::Endpoint shown(runtime::Endpoint endpoint, const std::function<std::string()>& host_name) {
    if (endpoint.host.empty()) {
        endpoint.host = host_name();
    }
    return endpoint;
}

Result<std::string> find_inter_broker(const Config& config, const Listeners& listeners) {
    const auto is_told = [&](std::string_view name) {
        return std::ranges::any_of(listeners.all, [&](const ListenerAddress& listener) {
            return listener.name == name && listener.advertised;
        });
    };
    if (config.is_set("inter.broker.listener.name")) {
        const std::string& name = config.text("inter.broker.listener.name");
        if (!is_told(in_capitals(name))) {
            return refuse(config, "inter.broker.listener.name", name,
                          "there is no such listener in advertised.listeners");
        }
        return in_capitals(name);
    }
    const std::string& protocol = config.text("security.inter.broker.protocol");
    if (!controller::security_protocol_of(in_capitals(protocol))) {
        return refuse(config, "security.inter.broker.protocol", protocol, kAllowed);
    }
    if (is_told(in_capitals(protocol))) {
        return in_capitals(protocol);
    }
    if (in_capitals(protocol) != kPlaintext) {
        return refuse(
            config, "security.inter.broker.protocol", protocol,
            "advertised.listeners has no listener of this name; add it, or set inter.broker.listener.name instead");
    }
    return std::ranges::find_if(listeners.all,
                                [](const auto& each) { return each.advertised.has_value(); })
        ->name;
}

}  // namespace

Result<Listeners> read_listeners(const Config& config,
                                 const std::function<std::string()>& host_name) {
    const NamedEndpoints bound = TRY(parse_listeners(config, "listeners"));
    if (bound.empty()) {
        return refuse(config, "listeners", "", "at least one is needed");
    }
    const bool is_told =
        config.is_set("advertised.listeners") && !config.list("advertised.listeners").empty();
    NamedEndpoints advertised;
    if (is_told) {
        advertised = TRY(parse_listeners(config, "advertised.listeners"));
    }
    for (const NamedEndpoint& listener : advertised) {
        if (std::ranges::find(bound, listener.name, &NamedEndpoint::name) == bound.end()) {
            return refuse(config, "advertised.listeners", listener.name,
                          "there is no such listener; add it to listeners");
        }
        if (listener.endpoint.host == "0.0.0.0") {
            return refuse(config, "advertised.listeners", listener.endpoint.to_string(),
                          "clients cannot connect to it; name a host that they reach");
        }
    }
    Listeners result;
    for (NamedEndpoint listener : bound) {
        runtime::Endpoint bind = listener.endpoint;
        if (is_wildcard_host(bind.host)) {
            listener.endpoint.host.clear();
        }
        ListenerAddress& address = result.all.emplace_back(listener.name, std::move(bind));
        address.protocol = TRY(protocol_of(config, listener.name));
        const auto told = std::ranges::find(advertised, listener.name, &NamedEndpoint::name);
        if (!is_told) {
            address.advertised = shown(std::move(listener.endpoint), host_name);
        } else if (told != advertised.end()) {
            address.advertised = shown(told->endpoint, host_name);
        }
    }
    result.inter_broker = TRY(find_inter_broker(config, result));
    return result;
}

const ListenerAddress* Listeners::find(std::string_view name) const {
    const auto found = std::ranges::find(all, name, &ListenerAddress::name);
    return found == all.end() ? nullptr : &*found;
}

Result<Listeners> change_listeners(const Listeners& present, Listeners wanted) {
    const ListenerAddress* const inner = wanted.find(present.inter_broker);
    if (inner == nullptr || !inner->advertised) {
        return fail(Errc::invalid_argument,
                    fmt::format("Advertised listener must be specified for inter-broker listener "
                                "{}; brokers take another one only at a restart",
                                present.inter_broker));
    }
    if (wanted.inter_broker != present.inter_broker) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} would become the inter-broker listener; set "
                                "inter.broker.listener.name={} in the broker's file first",
                                wanted.inter_broker, present.inter_broker));
    }
    for (ListenerAddress& listener : wanted.all) {
        const ListenerAddress* const known = present.find(listener.name);
        if (known == nullptr) {
            continue;
        }
        if (listener.protocol != known->protocol) {
            return fail(Errc::invalid_argument,
                        fmt::format("Security protocol cannot be updated for existing listener {}; "
                                    "add a listener of another name",
                                    listener.name));
        }
        const bool moves = listener.bind.port != 0 && listener.bind.port != known->bind.port;
        if (listener.advertised && moves) {
            listener.advertised = known->advertised;
        } else if (listener.advertised && listener.advertised->port == 0) {
            listener.advertised->port = known->bind.port;
        }
        listener.bind = known->bind;
    }
    return wanted;
}

runtime::Endpoint own_address(const Listeners& listeners) {
    const ListenerAddress& own = *listeners.find(listeners.inter_broker);
    if (own.protocol != SecurityProtocol::plaintext) {
        return *own.advertised;
    }
    runtime::Endpoint address = own.bind;
    if (is_wildcard_host(address.host)) {
        address.host = "127.0.0.1";
    }
    return address;
}

std::vector<controller::Endpoint> registered_endpoints(const Listeners& listeners) {
    std::vector<controller::Endpoint> endpoints;
    for (const ListenerAddress& listener : listeners.all) {
        if (listener.advertised) {
            endpoints.push_back({.listener = listener.name,
                                 .host = listener.advertised->host,
                                 .port = listener.advertised->port,
                                 .protocol = listener.protocol});
        }
    }
    return endpoints;
}

}  // namespace millrace::broker::server
