#include "operator/strimzi/listeners.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

constexpr int kIngressPort = 443;

void import_brokers(const Source& brokers, bool by_ingress, json& listener) {
    for (const Source& broker : brokers.items()) {
        json own = {{"id", broker["broker"].take()}};
        if (by_ingress) {
            broker["host"].move_to(own, {"host"});
        }
        broker["advertisedHost"].move_to(own, {"host"});
        broker["advertisedPort"].move_to(own, {"port"});
        broker["nodePort"].move_to(own, {"nodePort"});
        if (!by_ingress) {
            broker["annotations"].move_to(own, {"annotations"});
        }
        listener["brokers"].push_back(std::move(own));
    }
}

void import_services(const Source& configuration, const std::string& type, json& listener) {
    const Source bootstrap = configuration["bootstrap"];
    if (type == "cluster-ip" || type == "nodeport" || type == "loadbalancer") {
        bootstrap["annotations"].move_to(listener, {"services", "bootstrapAnnotations"});
    }
    if (type == "nodeport" || type == "loadbalancer") {
        bootstrap["nodePort"].move_to(listener, {"services", "bootstrapNodePort"});
        configuration["externalTrafficPolicy"].move_to(listener,
                                                       {"services", "externalTrafficPolicy"});
    }
    if (type == "loadbalancer") {
        configuration["class"].move_to(listener, {"services", "loadBalancerClass"});
        configuration["loadBalancerSourceRanges"].move_to(listener,
                                                          {"services", "loadBalancerSourceRanges"});
    }
}

void import_configuration(const Source& configuration, const std::string& type, json& listener) {
    const bool by_ingress = type == "ingress" || type == "route";
    const Source bootstrap = configuration["bootstrap"];
    if (by_ingress) {
        listener["advertised"]["portTemplate"] = std::to_string(kIngressPort);
        configuration["hostTemplate"].move_to(listener, {"advertised", "hostTemplate"});
        if (bootstrap["host"].exists()) {
            listener["alternativeNames"].push_back(bootstrap["host"].take());
        }
    }
    for (const Source& name : bootstrap["alternativeNames"].items()) {
        listener["alternativeNames"].push_back(name.take());
    }
    configuration["advertisedHostTemplate"].move_to(listener, {"advertised", "hostTemplate"});
    import_brokers(configuration["brokers"], by_ingress, listener);
    import_services(configuration, type, listener);
    if (listener["tls"] == json(true)) {
        configuration["brokerCertChainAndKey"].move_to(listener, {"certificate"});
    }
}

// Why a login cannot be carried over; empty: it can.
std::string login_obstacle(const Source& authentication) {
    const std::string type = authentication["type"].text();
    if (type != "oauth") {
        return type.empty() || type == "tls" || type == "scram-sha-512"
                   ? ""
                   : "there is no authentication of type " + type;
    }
    if (!authentication["jwksEndpointUri"].exists() || !authentication["validIssuerUri"].exists()) {
        return "tokens are checked by jwksEndpointUri and validIssuerUri only";
    }
    if (authentication["checkAudience"].text() == "true" && !authentication["clientId"].exists()) {
        return "checkAudience needs clientId";
    }
    return authentication["customClaimCheck"].exists() ? "there is no customClaimCheck" : "";
}

void import_oauth(const Source& oauth, json& listener) {
    for (const char* field : {"validIssuerUri", "jwksEndpointUri", "userNameClaim"}) {
        oauth[field].move_to(listener, {"authentication", field});
    }
    if (oauth["checkAudience"].take_text() == "true") {
        listener["authentication"]["audiences"].push_back(oauth["clientId"].take());
    } else {
        oauth.note("tokens that name an audience are refused until you list it in audiences");
    }
    const std::vector<Source> trusted = oauth["tlsTrustedCertificates"].items();
    if (!trusted.empty()) {
        for (const char* field : {"secretName", "certificate"}) {
            trusted.front()[field].move_to(listener,
                                           {"authentication", "trustedCertificate", field});
        }
    } else if (listener["authentication"]["jwksEndpointUri"].dump().contains("https://")) {
        oauth.note("the image trusts no CA: name that of jwksEndpointUri in trustedCertificate");
    }
}

// listener: what the source does not say itself.
void import_listener(const Source& source, json listener, json& all) {
    if (const std::string why = login_obstacle(source["authentication"]); !why.empty()) {
        source.drop(why + ", and without it the listener would let others in");
        return;
    }
    const std::string login = source["authentication"]["type"].take_text();
    for (const char* field : {"name", "port", "tls"}) {
        source[field].move_to(listener, {field});
    }
    const std::string type = source["type"].take_text();
    listener["type"] = type.empty() ? "internal" : type;
    if (type == "ingress" || type == "route") {
        listener["type"] = "cluster-ip";
        source["type"].note(fmt::format(
            "{} became cluster-ip: make one with TLS passthrough for each of its Services, and "
            "name the hosts in advertised.hostTemplate or brokers",
            type));
    }
    if (!login.empty()) {
        listener["authentication"]["type"] = login;
    }
    if (login == "oauth") {
        import_oauth(source["authentication"], listener);
    }
    source["networkPolicyPeers"].move_to(listener, {"networkPolicyPeers"});
    import_configuration(source["configuration"], type, listener);
    import_configuration(source["overrides"], type, listener);
    all.push_back(std::move(listener));
}

}  // namespace

json import_listeners(const Source& listeners) {
    json all = json::array();
    for (const Source& listener : listeners.items()) {
        import_listener(listener, {{"tls", false}}, all);
    }
    for (const auto& [name, port] : {std::pair("plain", 9092), {"tls", 9093}, {"external", 9094}}) {
        if (listeners[name].exists()) {
            import_listener(listeners[name],
                            {{"name", name}, {"port", port}, {"tls", port != 9092}}, all);
            // `plain: {}` says all by being there.
            if (listeners[name].keys().empty()) {
                listeners[name].take();
            }
        }
    }
    return all;
}

}  // namespace millrace::kube_operator::strimzi
