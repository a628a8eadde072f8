#include "operator/importer/strimzi/listeners.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "operator/importer/strimzi/metadata.h"
#include "operator/importer/strimzi/oauth.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

// Adds the labels and annotations of `metadata` to the maps for the bootstrap object.
void import_bootstrap_metadata(const Source& metadata, const char* group, json& listener) {
    import_entries(metadata["labels"], listener, {group, "bootstrapLabels"});
    import_entries(metadata["annotations"], listener, {group, "bootstrapAnnotations"});
}

// The labels and annotations of the listener itself come last, so that they win over the templates.
void import_object_metadata(const Source& configuration, const Source& templates,
                            const Brokers& brokers, json& listener) {
    import_bootstrap_metadata(templates["externalBootstrapService"]["metadata"], "services",
                              listener);
    import_metadata(templates["perPodService"]["metadata"], listener, {"services"});
    const char* group = has_routes(listener) ? "routes" : "services";
    if (has_routes(listener)) {
        const std::string kind = listener["type"] == "ingress" ? "Ingress" : "Route";
        import_bootstrap_metadata(templates["externalBootstrap" + kind]["metadata"], group,
                                  listener);
        import_metadata(templates["perPod" + kind]["metadata"], listener, {group});
    }
    import_bootstrap_metadata(configuration["bootstrap"], group, listener);
    for (const auto& [from, to] : {std::pair("perBrokerLabelsTemplate", "labels"),
                                   {"perBrokerAnnotationsTemplate", "annotations"}}) {
        json entries;
        import_entries(configuration[from], entries, {});
        for (const auto& [key, value] : entries.items()) {
            listener[group][to][key] = take_name_template(configuration[from][key], brokers);
        }
    }
}

void import_services(const Source& configuration, json& listener) {
    const json type = listener["type"];
    const Source bootstrap = configuration["bootstrap"];
    configuration.move_fields({"ipFamilyPolicy", "ipFamilies"}, listener, {"services"});
    if (type == "nodeport" || type == "loadbalancer") {
        bootstrap["nodePort"].move_to(listener, {"services", "bootstrapNodePort"});
        configuration.move_fields({"externalTrafficPolicy"}, listener, {"services"});
    }
    if (type == "loadbalancer") {
        configuration["class"].move_to(listener, {"services", "loadBalancerClass"});
        bootstrap["loadBalancerIP"].move_to(listener, {"services", "bootstrapLoadBalancerIP"});
        configuration.move_fields({"loadBalancerSourceRanges", "allocateLoadBalancerNodePorts"},
                                  listener, {"services"});
    } else if (type == "nodeport") {
        // Strimzi's default. Without the field, brokers would advertise the node's private address.
        listener["preferredNodePortAddressType"] = "ExternalDNS";
        configuration.move_fields({"preferredNodePortAddressType"}, listener);
        configuration["preferredAddressType"].move_to(listener, {"preferredNodePortAddressType"});
    } else if (type == "ingress") {
        configuration["class"].move_to(listener, {"routes", "ingressClassName"});
    } else if (type == "tlsroute") {
        configuration.move_fields({"parentRefs"}, listener, {"routes"});
    }
}

void import_configuration(const Source& configuration, const Source& templates,
                          const Brokers& brokers, json& listener) {
    import_addresses(configuration, brokers, listener);
    if (listener["type"] != "internal") {
        import_services(configuration, listener);
        import_object_metadata(configuration, templates, brokers, listener);
    }
    if (listener["tls"] == true) {
        configuration["brokerCertChainAndKey"].move_fields({"secretName", "certificate", "key"},
                                                           listener, {"certificate"});
    }
    configuration["maxConnections"].drop(
        "set max.connections in config, where it applies to all listeners together");
    configuration["maxConnectionCreationRate"].drop(
        "set max.connection.creation.rate in config, where it applies to all listeners together");
}

// Strimzi also allows names that begin with a digit, and the name of our admin listener.
void import_name(const Source& name, json& listener) {
    name.move_to(listener, {"name"});
    const std::string text = name.text();
    if (text == "admin" || text.find_first_of("0123456789") == 0) {
        listener["name"] = ("l" + text).substr(0, 11);
        name.note(
            fmt::format("{} became {}: a name must begin with a letter, and admin is reserved",
                        text, kube::text_at(listener, {"name"})));
    }
}

// `listener` has the fields that the source may leave out.
void import_listener(const Source& source, const Source& templates, const Brokers& brokers,
                     json listener, json& all) {
    const Source authentication = source["authentication"];
    if (const std::string type = authentication["type"].take_text();
        type == "tls" || type == "scram-sha-512") {
        listener["authentication"]["type"] = type;
    } else if (!authentication.value().empty()) {
        Result<json> oauth =
            type == "oauth" || type == "custom"
                ? import_oauth(authentication, templates)
                : fail(Errc::unsupported, "set authentication.type to tls, scram-sha-512 or oauth");
        if (!oauth) {
            source.drop_with_loss(
                conversion::LossKind::listeners,
                "its authentication cannot be carried over: " + oauth.error().message);
            return;
        }
        listener["authentication"] = std::move(*oauth);
    }
    listener["type"] = "internal";
    import_name(source["name"], listener);
    source.move_fields({"port", "tls", "type", "networkPolicyPeers"}, listener);
    import_configuration(source["configuration"], templates, brokers, listener);
    if (source["overrides"].exists()) {
        import_configuration(source["overrides"], templates, brokers, listener);
    }
    if (listener["type"] == "ingress") {
        source["class"].move_to(listener, {"routes", "ingressClassName"});
    }
    all.push_back(std::move(listener));
}

}  // namespace

json import_listeners(const Source& kafka, const Brokers& brokers) {
    const Source listeners = kafka["listeners"];
    json all = json::array();
    for (const Source& listener : listeners.items()) {
        import_listener(listener, kafka["template"], brokers, {{"tls", false}}, all);
    }
    for (const auto& [name, port] : {std::pair("plain", 9092), {"tls", 9093}, {"external", 9094}}) {
        if (listeners[name].exists()) {
            import_listener(listeners[name], kafka["template"], brokers,
                            {{"name", name}, {"port", port}, {"tls", port != 9092}}, all);
        }
    }
    if (all.empty()) {
        // A cluster without listeners would get one that is open to all clients.
        all.push_back({{"name", "tls"},
                       {"port", 9093},
                       {"tls", true},
                       {"authentication", {{"type", "tls"}}}});
        listeners.note("no listener remains, so one that requires client certificates was added");
    }
    return all;
}

}  // namespace millrace::kube_operator::strimzi
