// Which listeners brokers have, and their settings.
#include <fmt/format.h>

#include <algorithm>

#include "operator/reconcile/listeners.h"

namespace millrace::kube_operator::reconcile {
namespace {

using api::ListenerSpec;
using resources::Port;

constexpr std::int64_t kInterPlainPort = 9091;
constexpr std::int64_t kInterTlsPort = 9090;

ListenerSpec plain_listener(const Port& port) {
    return {.name = port.name, .port = port.number, .type = "internal"};
}

// Whether brokers can share a listener with clients.
bool is_bare(const ListenerSpec& listener) {
    return listener.type == "internal" && listener.host_template.empty() &&
           listener.port_template.empty() && listener.brokers.empty() && listener.peers.empty();
}

bool is_protected(const ListenerSpec& listener) {
    return listener.tls || !listener.authentication.empty();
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

// The listener that brokers are to use in the end. They never go back from TLS to plain text, nor from their own listener to a shared one.
ListenerSpec wanted_between(const api::KafkaClusterSpec& spec, const std::vector<Port>& used) {
    const std::vector<ListenerSpec> declared = listeners_of(spec);
    if (std::ranges::any_of(declared, is_protected) || !spec.security.authorization.empty() ||
        std::ranges::find(used, kInterTls, &Port::name) != used.end()) {
        return {.name = std::string(kInterTls),
                .port = kInterTlsPort,
                .type = "internal",
                .tls = true,
                .authentication = "tls"};
    }
    for (const ListenerSpec& listener : declared) {
        const bool is_shared = used.empty()
                                   ? spec.listeners.empty()
                                   : used == std::vector<Port>{{listener.name, listener.port}};
        if (is_shared && std::ranges::all_of(declared, is_bare)) {
            return listener;
        }
    }
    return plain_listener({std::string(kInterPlain), kInterPlainPort});
}

std::string_view protocol_of(const ListenerSpec& listener) {
    if (listener.authentication == "scram-sha-512") {
        return listener.tls ? "SASL_SSL" : "SASL_PLAINTEXT";
    }
    return listener.tls ? "SSL" : "PLAINTEXT";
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
    } else if (!listener.authentication.empty()) {
        set("sasl.enabled.mechanisms", "SCRAM-SHA-512");
        set("scram-sha-512.sasl.jaas.config",
            "org.apache.kafka.common.security.scram.ScramLoginModule required;");
    }
    if (listener.name == kInterTls) {
        // super.users names brokers by their whole subject, whatever spec.config does with those of users.
        set("ssl.principal.mapping.rules", "DEFAULT");
    }
}

std::string super_users(const api::KafkaCluster& cluster) {
    std::string users =
        fmt::format("User:CN={0},O={2};User:CN={1},O={2}", broker_common_name(cluster),
                    operator_common_name(cluster), kOrganization);
    for (const std::string& user : cluster.spec.security.super_users) {
        users += (user.starts_with("User:") ? ";" : ";User:") + user;
    }
    return users;
}

}  // namespace

std::string broker_common_name(const api::KafkaCluster& cluster) {
    return cluster.metadata.name + "-kafka";
}

std::string operator_common_name(const api::KafkaCluster& cluster) {
    return cluster.metadata.name + "-operator";
}

std::string kafka_name(const ListenerSpec& listener) {
    std::string name = listener.name;
    for (char& c : name) {
        c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
    }
    return name;
}

std::vector<ListenerSpec> listeners_of(const api::KafkaClusterSpec& spec) {
    return spec.listeners.empty() ? std::vector{plain_listener({"plaintext", 9092})}
                                  : spec.listeners;
}

ListenerLayout listener_layout(const ClusterInput& input) {
    const std::vector<Port> used = ports_in_use(input);
    const ListenerSpec wanted = wanted_between(input.cluster.spec, used);
    ListenerLayout layout;
    layout.has_own_listener = wanted.name == kInterPlain || wanted.name == kInterTls;
    layout.needs_certificates = wanted.tls;
    layout.listeners = {wanted};
    for (const Port& port : used) {
        if (port.name != wanted.name) {
            layout.former.push_back(plain_listener(port));
            layout.listeners.push_back(layout.former.back());
        }
    }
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

std::map<std::string, std::string> listener_settings(const api::KafkaCluster& cluster,
                                                     const ListenerLayout& layout) {
    std::map<std::string, std::string> entries;
    std::vector<std::string> protocols;
    for (const ListenerSpec& listener : layout.listeners) {
        protocols.push_back(fmt::format("{}:{}", kafka_name(listener), protocol_of(listener)));
        add_login_settings(listener, entries);
    }
    entries["listener.security.protocol.map"] = fmt::format("{}", fmt::join(protocols, ","));
    entries["inter.broker.listener.name"] = kafka_name(layout.listeners.front());
    // A broker that still speaks plain text has no name, and the authorizer would refuse it.
    if (!cluster.spec.security.authorization.empty() && layout.former.empty()) {
        entries["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer";
        entries["super.users"] = super_users(cluster);
    }
    return entries;
}

}  // namespace millrace::kube_operator::reconcile
