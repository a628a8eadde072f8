// Which listeners brokers have, and their settings.
#include <fmt/format.h>

#include <algorithm>

#include "lib/base/text.h"
#include "operator/api/password_logins.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/listeners.h"

namespace millrace::kube_operator::reconcile {
namespace {

using api::ListenerSpec;
using resources::Port;

constexpr std::int64_t kInterPlainPort = 9091;
constexpr std::int64_t kInterTlsPort = 9090;

// A listener that brokers may use among themselves.
ListenerSpec listener_at(const Port& port) {
    const bool has_tls = port.name == kInterTls;
    return {.name = port.name,
            .port = port.number,
            .type = "internal",
            .tls = has_tls,
            .authentication = has_tls ? "tls" : ""};
}

// Whether brokers can share a listener with clients.
bool is_bare(const ListenerSpec& listener) {
    return listener.type == "internal" && listener.host_template.empty() &&
           listener.port_template.empty() && listener.brokers.empty() && listener.peers.empty();
}

// The listeners over which the pods speak to other brokers, each once.
std::vector<Port> ports_in_use(const ClusterInput& input) {
    std::vector<Port> used;
    for (const PodView& pod : input.pods) {
        if (!pod.ports.empty() && std::ranges::find(used, pod.ports.front()) == used.end()) {
            used.push_back(pod.ports.front());
        }
    }
    return used;
}

bool all_offer(const ClusterInput& input, const ListenerSpec& listener) {
    return std::ranges::all_of(input.pods, [&listener](const PodView& pod) {
        return std::ranges::find(pod.ports, Port{listener.name, listener.port}) != pod.ports.end();
    });
}

// The listener that brokers are to use in the end. They never go back from their own listener to a shared one. With an older image they
// keep TLS once they have it, as under the operator of that image.
ListenerSpec wanted_between(const ClusterInput& input, const std::vector<Port>& used) {
    const api::KafkaClusterSpec& spec = input.cluster.spec;
    const std::vector<ListenerSpec> declared = listeners_of(spec);
    if (is_secured(spec) || (std::ranges::find(used, kInterTls, &Port::name) != used.end() &&
                             !knows_admin_tls(input))) {
        return listener_at({std::string(kInterTls), kInterTlsPort});
    }
    for (const ListenerSpec& listener : declared) {
        const bool is_shared = used.empty()
                                   ? spec.listeners.empty()
                                   : used == std::vector<Port>{{listener.name, listener.port}};
        if (is_shared && std::ranges::all_of(declared, is_bare)) {
            return listener;
        }
    }
    return listener_at({std::string(kInterPlain), kInterPlainPort});
}

std::string_view protocol_of(const ListenerSpec& listener) {
    if (!listener.authentication.empty() && listener.authentication != "tls") {
        return listener.tls ? "SASL_SSL" : "SASL_PLAINTEXT";
    }
    return listener.tls ? "SSL" : "PLAINTEXT";
}

void add_oauth_settings(const ListenerSpec& listener, const auto& set) {
    constexpr std::string_view kPackage = "org.apache.kafka.common.security.oauthbearer";
    const api::ListenerOAuth& oauth = listener.oauth;
    const std::string trust =
        oauth.trusted_secret.empty()
            ? ""
            : fmt::format(R"( ssl.truststore.type="PEM" ssl.truststore.location="{}/{}")",
                          resources::kCertificatesPath, oauth_entry(listener));
    set("sasl.enabled.mechanisms", "OAUTHBEARER");
    set("oauthbearer.sasl.jaas.config",
        fmt::format("{}.OAuthBearerLoginModule required{};", kPackage, trust));
    set("oauthbearer.sasl.server.callback.handler.class",
        fmt::format("{}.OAuthBearerValidatorCallbackHandler", kPackage));
    set("sasl.oauthbearer.jwks.endpoint.url", oauth.keys_url);
    set("sasl.oauthbearer.expected.issuer", oauth.issuer);
    set("sasl.oauthbearer.expected.audience", fmt::format("{}", fmt::join(oauth.audiences, ",")));
    set("sasl.oauthbearer.sub.claim.name", oauth.user_claim.empty() ? "sub" : oauth.user_claim);
}

void add_login_settings(const ListenerSpec& listener, std::map<std::string, std::string>& entries) {
    const auto set = [&](std::string_view key, std::string value) {
        entries[fmt::format("listener.name.{}.{}", listener.name, key)] = std::move(value);
    };
    const auto set_store = [&set](std::string_view store, std::string_view entry) {
        set(fmt::format("ssl.{}.type", store), "PEM");
        set(fmt::format("ssl.{}.location", store),
            fmt::format("{}/{}", resources::kCertificatesPath, entry));
    };
    if (listener.tls) {
        set_store("keystore", listener.certificate.secret.empty() ? std::string(kKeyStoreEntry)
                                                                  : listener.name + ".pem");
        set("ssl.client.auth", listener.authentication == "tls" ? "required" : "none");
    }
    if (listener.authentication == "tls") {
        set_store("truststore", listener.name == kInterTls ? kClusterCaEntry : kClientsCaEntry);
    } else if (listener.authentication == "oauth") {
        add_oauth_settings(listener, set);
    } else if (!listener.authentication.empty()) {
        const std::string& type = listener.authentication;
        set("sasl.enabled.mechanisms", upper_case(type));
        set(type + ".sasl.jaas.config",
            fmt::format("{} required{};", api::login_module_of(type),
                        type == api::kPlainLogin ? R"( scramCredentials="SCRAM-SHA-512")" : ""));
    }
    if (listener.name == kInterTls) {
        // super.users names brokers by their whole subject, whatever spec.config does with those of users.
        set("ssl.principal.mapping.rules", "DEFAULT");
    }
}

}  // namespace

std::string broker_common_name(const api::KafkaCluster& cluster) {
    return cluster.metadata.name + "-kafka";
}

std::string operator_common_name(const api::KafkaCluster& cluster) {
    return cluster.metadata.name + "-operator";
}

std::string oauth_entry(const ListenerSpec& listener) {
    return listener.name + "-oauth.crt";
}

std::vector<ListenerSpec> listeners_of(const api::KafkaClusterSpec& spec) {
    return spec.listeners.empty() ? std::vector{listener_at({"plaintext", 9092})} : spec.listeners;
}

ListenerLayout listener_layout(const ClusterInput& input) {
    const std::vector<Port> used = ports_in_use(input);
    const ListenerSpec wanted = wanted_between(input, used);
    ListenerLayout layout;
    layout.has_own_listener = wanted.name == kInterPlain || wanted.name == kInterTls;
    layout.listeners = {wanted};
    for (const Port& port : used) {
        if (port.name != wanted.name) {
            layout.former.push_back(listener_at(port));
            layout.listeners.push_back(layout.former.back());
        }
    }
    layout.needs_certificates = std::ranges::any_of(layout.listeners, &ListenerSpec::tls);
    const auto common = std::ranges::find_if(
        layout.listeners, [&input](const ListenerSpec& one) { return all_offer(input, one); });
    if (common != layout.listeners.end()) {
        std::iter_swap(layout.listeners.begin(), common);
    }
    // A declared listener waits while a former one has its name or its port.
    for (const ListenerSpec& listener : listeners_of(input.cluster.spec)) {
        if (std::ranges::none_of(layout.listeners, [&listener](const ListenerSpec& other) {
                return other.name == listener.name || other.port == listener.port;
            })) {
            layout.listeners.push_back(listener);
        }
    }
    return layout;
}

std::string super_users(const api::KafkaCluster& cluster, std::string_view more) {
    std::string users =
        fmt::format("User:CN={0},O={2};User:CN={1},O={2}", broker_common_name(cluster),
                    operator_common_name(cluster), kOrganization);
    for (const std::string& user : cluster.spec.security.super_users) {
        users += (user.starts_with("User:") ? ";" : ";User:") + user;
    }
    return more.empty() ? users : fmt::format("{};{}", users, more);
}

std::map<std::string, std::string> listener_settings(const api::KafkaCluster& cluster,
                                                     const ListenerLayout& layout,
                                                     std::string_view more_super_users) {
    std::map<std::string, std::string> entries;
    std::vector<std::string> protocols;
    for (const ListenerSpec& listener : layout.listeners) {
        protocols.push_back(fmt::format("{}:{}", upper_case(listener.name), protocol_of(listener)));
        add_login_settings(listener, entries);
    }
    entries["listener.security.protocol.map"] = fmt::format("{}", fmt::join(protocols, ","));
    entries["inter.broker.listener.name"] = upper_case(layout.listeners.front().name);
    // A broker that still speaks plain text has no name, and the authorizer would refuse it.
    if (!cluster.spec.security.authorization.empty() && layout.former.empty()) {
        entries["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer";
        entries["super.users"] = super_users(cluster, more_super_users);
    }
    return entries;
}

}  // namespace millrace::kube_operator::reconcile
