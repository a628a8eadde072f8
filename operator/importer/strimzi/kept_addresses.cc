#include "operator/importer/strimzi/kept_addresses.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "operator/importer/strimzi/metadata.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using conversion::LossKind;
using nlohmann::json;

constexpr std::string_view kReadLive = "read the live Kafka before you pause it";

// One listener of Strimzi, and ours that replaces it.
class KeptListener {
 public:
    KeptListener(const Source& kafka, Source source, std::string name, json& made)
        : x_kafka(kafka), x_source(std::move(source)), x_name(std::move(name)), x_made(made) {}

    void keep(const BrokerIds& ids, json& aliases) {
        const std::string type = kube::text_at(x_made, {"type"});
        if (type == "cluster-ip") {
            keep_service(aliases);
        } else if (type == "nodeport") {
            keep_node_port();
        } else if (type == "loadbalancer") {
            keep_load_balancer();
        } else if (type == "route") {
            keep_route();
        }
        if (type != "internal" && type != "cluster-ip") {
            x_source.note(fmt::format("inside Kubernetes, the name {} ends", service_name()));
        }
        if (type == "route" || type == "ingress") {
            x_source.note(fmt::format(
                "delete Strimzi's {} before you apply the result, because they hold the same hosts",
                type == "route" ? "Routes" : "Ingresses"));
        }
        for (const auto& [old_id, id] : ids) {
            check_broker(type, id);
        }
    }

 private:
    // The first bootstrap address in the status. Before 0.28 the name of a listener is in `type`.
    const json& address() const {
        for (const json& entry : kube::value_at(x_kafka.value(), {"status", "listeners"})) {
            const json& addresses = kube::value_at(entry, {"addresses"});
            if (kube::text_at(entry, {entry.contains("name") ? "name" : "type"}) == x_name &&
                addresses.is_array() && !addresses.empty()) {
                return addresses.front();
            }
        }
        static const json kUnknown;
        return kUnknown;
    }

    std::string service_name() const {
        return fmt::format("{}-kafka-{}-bootstrap", name_of(x_kafka), x_name);
    }

    void keep_service(json& aliases) {
        constexpr std::size_t kAliasesMax = 8;
        if (aliases.size() < kAliasesMax) {
            aliases.push_back(service_name());
        } else {
            x_source.lose(
                LossKind::addresses,
                fmt::format("the Service {} ends, because a cluster has at most {} aliases",
                            service_name(), kAliasesMax));
        }
    }

    void keep_node_port() {
        if (!kube::value_at(x_made, {"services", "bootstrapNodePort"}).is_null()) {
            return;
        }
        if (const std::int64_t port = kube::number_at(address(), {"port"}); port > 0) {
            x_made["services"]["bootstrapNodePort"] = port;
            x_source.note(fmt::format("it keeps the bootstrap node port {}", port));
        } else {
            x_source.lose(
                LossKind::addresses,
                fmt::format("its bootstrap node port is unknown, and would change; {}, or "
                            "set configuration.bootstrap.nodePort",
                            kReadLive));
        }
    }

    void keep_route() {
        if (!kube::text_at(x_made, {"routes", "bootstrapHost"}).empty()) {
            return;
        }
        if (const std::string host = kube::text_at(address(), {"host"}); !host.empty()) {
            x_made["routes"]["bootstrapHost"] = host;
            x_source.note(fmt::format("it keeps the bootstrap host {}", host));
        } else {
            x_source.lose(LossKind::addresses,
                          fmt::format("its bootstrap host is unknown, and would change; {}, or set "
                                      "configuration.bootstrap.host",
                                      kReadLive));
        }
    }

    // A cloud releases an address with its Service unless it is reserved, and a Service that asks for
    // an address that is gone never gets one. So only the user can say that an address may be kept.
    void keep_load_balancer() {
        if (!kube::text_at(x_made, {"services", "bootstrapLoadBalancerIP"}).empty()) {
            return;
        }
        const std::string host = kube::text_at(address(), {"host"});
        x_source.lose(LossKind::addresses,
                      fmt::format("a new load balancer replaces the bootstrap address{}{}; to keep "
                                  "an IP address, reserve it and set "
                                  "configuration.bootstrap.loadBalancerIP",
                                  host.empty() ? "" : " ", host));
    }

    // Whether our listener fixes a field for this broker, by its entry or by a template.
    bool fixes(std::int64_t id, std::string_view field, std::string_view pattern = "") const {
        return !kube::value_at(x_made, {"advertised", pattern}).is_null() ||
               std::ranges::any_of(kube::value_at(x_made, {"brokers"}), [&](const json& entry) {
                   return kube::number_at(entry, {"id"}, -1) == id && entry.contains(field);
               });
    }

    // Something outside Kubernetes leads an advertised host or port to the Service of the broker.
    void check_broker(const std::string& type, std::int64_t id) const {
        const bool has_host = fixes(id, "host", "hostTemplate");
        if (type == "nodeport" && !fixes(id, "nodePort")) {
            if (fixes(id, "port", "portTemplate")) {
                x_source.lose(LossKind::addresses,
                              "the node ports behind the advertised ports change; set nodePort in "
                              "configuration.brokers to those of Strimzi's Services");
            } else {
                x_source.note(
                    "the node ports of the brokers change; if a firewall names them, set nodePort "
                    "in configuration.brokers");
            }
        } else if (type == "loadbalancer" && has_host && !fixes(id, "loadBalancerIP")) {
            x_source.lose(LossKind::addresses,
                          "the load balancers behind the advertised hosts change; update the DNS "
                          "records, or set loadBalancerIP in configuration.brokers");
        }
        if (has_host || type == "nodeport" || fixes(id, "loadBalancerIP")) {
            return;
        }
        if (x_made.contains("certificate")) {
            x_source.lose(LossKind::certificates,
                          "the hosts of the brokers change, and brokerCertChainAndKey may not have "
                          "the new ones; add them to the certificate");
        } else {
            x_source.note(
                "the hosts of the brokers change; clients learn them when they bootstrap");
        }
    }

    const Source& x_kafka;
    Source x_source;
    std::string x_name;  // in Strimzi
    json& x_made;
};

}  // namespace

void keep_addresses(const Source& kafka, const BrokerIds& ids, json& spec) {
    const Source listeners = kafka["spec"]["kafka"]["listeners"];
    for (json& made : spec["listeners"]) {
        const auto keep = [&](const Source& source, std::string name) {
            KeptListener(kafka, source, std::move(name), made)
                .keep(ids, spec["services"]["aliases"]);
        };
        for (const Source& source : listeners.items()) {
            if (source["port"].value() == kube::value_at(made, {"port"})) {
                keep(source, source["name"].text());
            }
        }
        // Releases before 0.20 have an object with a field for each listener.
        if (const std::string name = kube::text_at(made, {"name"}); listeners[name].exists()) {
            keep(listeners[name], name);
        }
    }
}

}  // namespace millrace::kube_operator::strimzi
