#include "operator/importer/strimzi/other_kinds.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

namespace millrace::kube_operator::strimzi {
namespace {

// Notes each bootstrapServers below `source` that names the bootstrap Service of an imported Kafka.
void note_bootstrap_servers(const Source& source, const std::vector<Cluster>& clusters) {
    for (const Source& item : source.items()) {
        note_bootstrap_servers(item, clusters);
    }
    for (const std::string& key : source.keys()) {
        note_bootstrap_servers(source[key], clusters);
    }
    const Source servers = source["bootstrapServers"];
    const std::string address = servers.text();
    if (address.empty()) {
        return;
    }
    const auto named = std::ranges::find_if(clusters, [&address](const Cluster& cluster) {
        return address.contains(cluster.name + "-kafka-bootstrap");
    });
    if (named == clusters.end()) {
        servers.note(fmt::format("if {} is a cluster that you migrate, point it to the new cluster",
                                 address));
        return;
    }
    const std::size_t colon = address.rfind(':');
    servers.note(fmt::format("the new cluster is at {}-kafka-bootstrap.{}.svc{}", named->name,
                             named->namespace_name.empty() ? "NAMESPACE" : named->namespace_name,
                             colon == std::string::npos ? "" : address.substr(colon)));
}

}  // namespace

void advise_on(const Source& resource, const std::vector<Cluster>& clusters) {
    const std::string kind = resource["kind"].text();
    const std::string version = resource["apiVersion"].text();
    if (kind.empty() || version.empty()) {
        resource.drop("it has no kind or no apiVersion; if it is a template, render it first");
    } else if (version.starts_with("core.strimzi.io/")) {
        resource.drop("Strimzi generated it, and nothing needs to replace it");
    } else if (kind == "Template" && resource["objects"].exists()) {
        resource.drop("it is an OpenShift template; import the output of oc process");
    } else if (!version.starts_with("kafka.strimzi.io/")) {
        resource.drop("it is not a Strimzi resource; apply it unchanged if you still need it");
    } else if (kind == "KafkaRebalance") {
        resource.drop("it is a single operation; create a Rebalance when you need one");
    } else if (kind == "KafkaConnector") {
        resource.drop("keep it with its KafkaConnect, which Strimzi continues to run");
    } else if (starts_with_any(kind, {"KafkaConnect", "KafkaMirrorMaker", "KafkaBridge"})) {
        resource.drop(
            "it works as a client of the new cluster; keep Strimzi's operator installed to run it");
        note_bootstrap_servers(resource["spec"], clusters);
    } else {
        resource["kind"].refuse(
            "it is not a known kind of Strimzi; correct it or remove the resource");
    }
}

}  // namespace millrace::kube_operator::strimzi
