#include "operator/importer/bitnami/listeners.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::bitnami {
namespace {

using conversion::LossKind;
using nlohmann::json;

// One entry of the setting listeners.
class FormerListener {
 public:
    FormerListener(const Workload& kafka, const Settings& settings, const std::string& address)
        : x_kafka(kafka),
          x_settings(settings),
          x_name(address.substr(0, address.find(':'))),
          x_port(java::parse_int32(address.substr(address.rfind(':') + 1)).value_or(0)) {}

    const std::string& name() const { return x_name; }

    bool is_external() const { return x_name == "EXTERNAL" || port_name().ends_with("external"); }

    // The port of the Service that leads to this listener.
    std::optional<std::int64_t> port_in(const json& service) const {
        for (const json& port : kube::value_at(service, {"spec", "ports"})) {
            const json& target = kube::value_at(port, {"targetPort"});
            const std::int64_t number = kube::number_at(port, {"port"});
            if (target.is_string() ? target == port_name()
                                   : kube::number_at(target, {}, number) == x_port) {
                return number;
            }
        }
        return std::nullopt;
    }

    json convert(const json& service) const {
        std::string own_name = lower_case(x_name);
        std::erase_if(own_name, [](char c) { return c == '_' || c == '-'; });
        json listener = {{"name", own_name.substr(0, 11)},
                         {"port", port_in(service).value_or(x_port)}};
        add_security(listener);
        check_advertised();
        return listener;
    }

    void lose(LossKind kind, std::string_view what) const {
        x_kafka.lose(kind, fmt::format("listener {}: {}", x_name, what));
    }

 private:
    std::string port_name() const {
        for (const json& port : kube::value_at(x_kafka.container(), {"ports"})) {
            if (kube::number_at(port, {"containerPort"}) == x_port) {
                return kube::text_at(port, {"name"});
            }
        }
        return "";
    }

    std::string own_value(std::string_view key) const {
        return value_of(x_settings, fmt::format("listener.name.{}.{}", lower_case(x_name), key));
    }

    // The setting of this listener, or else the general one.
    std::string value(const std::string& key) const {
        const std::string own = own_value(key);
        return own.empty() ? value_of(x_settings, key) : own;
    }

    // What follows "NAME:" in a setting that is a list with an entry for each listener.
    std::string entry_in(const std::string& key) const {
        for (const std::string& entry : words_of(value_of(x_settings, key), ", ")) {
            if (upper_case(entry).starts_with(upper_case(x_name) + ":")) {
                return entry.substr(x_name.size() + 1);
            }
        }
        return "";
    }

    // The charts advertise the names of the pods. Any other address leads through something that
    // the user has built for the former pods.
    void check_advertised() const {
        const std::string address = entry_in("advertised.listeners");
        if (address.starts_with("//") && !address.starts_with("//:") &&
            !address.contains("advertised-address-") && !address.contains("-headless")) {
            lose(LossKind::addresses,
                 fmt::format("brokers advertise the names of their pods instead of {}; set the "
                             "listener's type and advertised in the result",
                             address.substr(2)));
        }
    }

    void add_security(json& listener) const {
        const std::string mapped = entry_in("listener.security.protocol.map");
        const std::string protocol = upper_case(mapped.empty() ? x_name : mapped);
        const std::string client_auth =
            lower_case(protocol == "SSL" ? value("ssl.client.auth") : own_value("ssl.client.auth"));
        listener["tls"] = protocol.ends_with("SSL");
        if (protocol.ends_with("SSL")) {
            lose(LossKind::certificates,
                 "a new CA issues the brokers' certificates, and clients do not trust it yet. To "
                 "keep your own, name a Secret with PEM files in the listener's certificate");
        }
        if (protocol == "SSL") {
            add_client_certificates(client_auth, listener);
        } else if (protocol != "PLAINTEXT") {
            listener["authentication"]["type"] = "scram-sha-512";
            check_mechanisms();
        }
        if (protocol == "SASL_SSL" && client_auth == "required") {
            x_kafka.refuse(fmt::format(
                "listener {} requires both a certificate and a password, and a listener here has "
                "one kind of authentication; remove one of the two from the input",
                x_name));
        }
    }

    void add_client_certificates(const std::string& client_auth, json& listener) const {
        if (client_auth == "requested") {
            lose(LossKind::authentication,
                 "client certificates cannot be optional, so all clients become ANONYMOUS; set "
                 "authentication.type to tls if all of them have one");
        } else if (client_auth == "required") {
            listener["authentication"]["type"] = "tls";
            lose(LossKind::certificates,
                 "a new clients CA is trusted. To keep the clients' certificates, name their CA in "
                 "certificates.clientsCa");
            if (!own_value("ssl.principal.mapping.rules").empty()) {
                lose(LossKind::authorization,
                     "its ssl.principal.mapping.rules are left out, so users get other names; set "
                     "them in config, where they apply to all listeners");
            }
        }
    }

    void check_mechanisms() const {
        const std::vector<std::string> mechanisms =
            words_of(upper_case(value("sasl.enabled.mechanisms")), ", ");
        if (std::ranges::count(mechanisms, "SCRAM-SHA-512") == 0 ||
            !own_value("scram-sha-512.sasl.server.callback.handler.class").empty()) {
            lose(LossKind::authentication,
                 "it now uses SCRAM-SHA-512 with the users in ZooKeeper. Create a KafkaUser for "
                 "each user, and switch the clients to that mechanism");
        } else if (mechanisms.size() > 1) {
            lose(LossKind::authentication,
                 fmt::format("of {}, only SCRAM-SHA-512 remains. Switch all clients to it before "
                             "you stop the brokers",
                             fmt::join(mechanisms, ", ")));
        }
    }

    const Workload& x_kafka;
    const Settings& x_settings;
    std::string x_name;
    std::int64_t x_port;
};

}  // namespace

json import_listeners(const Workload& kafka, const Settings& settings, const json& service) {
    const std::vector<std::string> declared =
        words_of(value_of(settings, "listeners", "PLAINTEXT://:9092"), ", ");
    json listeners = json::array();
    for (const std::string& address : declared) {
        const FormerListener former(kafka, settings, address);
        const bool is_internal =
            former.name() == value_of(settings, "inter.broker.listener.name") ||
            former.name() == value_of(settings, "control.plane.listener.name");
        if (former.is_external()) {
            former.lose(LossKind::listeners,
                        "left out (externalAccess); add a listener of type nodeport or "
                        "loadbalancer to the result");
        } else if (is_internal && declared.size() > 1 && !former.port_in(service)) {
            kafka.note(fmt::format(
                "listener {}: the operator's own listener replaces it, and admits only brokers",
                former.name()));
        } else {
            listeners.push_back(former.convert(service));
        }
    }
    if (listeners.empty()) {
        kafka.refuse("it has no listener for clients inside Kubernetes; add one first");
    }
    return listeners;
}

}  // namespace millrace::kube_operator::bitnami
