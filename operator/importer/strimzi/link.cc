#include "operator/importer/strimzi/link.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "operator/api/kinds.h"
#include "operator/importer/strimzi/metadata.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

bool runs_kraft(const json& kafka) {
    return kube::value_at(kafka, {"spec", "zookeeper"}).is_null() ||
           kube::text_at(kafka, {"metadata", "annotations", "strimzi.io/kraft"}) == "enabled";
}

// A listener of the bootstrap Service. With an authorizer the link needs a user that ACLs can name.
const json* source_listener(const json& kafka) {
    const json& listeners = kube::value_at(kafka, {"listeners"});
    const bool wants_login = !kube::value_at(kafka, {"authorization"}).is_null();
    const json* chosen = nullptr;
    for (std::size_t i = 0; listeners.is_array() && i < listeners.size(); ++i) {
        const json& listener = listeners[i];
        const std::string login = kube::text_at(listener, {"authentication", "type"});
        const bool fits = login.empty() || login == "scram-sha-512" ||
                          (login == "tls" && kube::flag_at(listener, {"tls"}));
        if (!fits || kube::text_at(listener, {"type"}) != "internal") {
            continue;
        }
        if (login.empty() != wants_login) {
            return &listener;
        }
        chosen = chosen == nullptr ? &listener : chosen;
    }
    return chosen;
}

// Fills in the credentials, and returns what the reader has to prepare for them.
std::string add_source_access(const Cluster& cluster, const json& listener, json& source) {
    std::string steps;
    if (kube::flag_at(listener, {"tls"})) {
        const std::string secret = cluster.name + "-source-ca";
        source["tls"]["trustedCertificate"]["secretName"] = secret;
        steps = fmt::format("; put the CA of that listener into the Secret {} as ca.crt", secret);
    }
    const std::string login = kube::text_at(listener, {"authentication", "type"});
    const std::string user = cluster.name + "-link";
    if (login == "tls") {
        source["tls"]["certificate"] = {
            {"secretName", user}, {"certificate", "user.crt"}, {"key", "user.key"}};
    } else if (!login.empty()) {
        source["authentication"] = {{"type", login}, {"username", user}, {"secretName", user}};
    }
    if (!login.empty()) {
        steps += fmt::format(
            "; create the user {} in Strimzi, with Read and DescribeConfigs on the topics and "
            "Describe on the groups and the cluster, and copy its Secret",
            user);
    }
    return steps;
}

}  // namespace

std::optional<json> propose_link(const Cluster& cluster) {
    if (!cluster.kafka.exists() || !runs_kraft(cluster.kafka.value())) {
        return std::nullopt;
    }
    const Source listeners = cluster.kafka["spec"]["kafka"]["listeners"];
    const json* listener =
        source_listener(kube::value_at(cluster.kafka.value(), {"spec", "kafka"}));
    if (listener == nullptr) {
        listeners.note(
            "a ClusterLink can copy the records with their offsets; none is proposed, because no "
            "internal listener has tls, scram-sha-512 or no authentication");
        return std::nullopt;
    }
    const std::string home = namespace_of(cluster.kafka);
    json link = {
        {"apiVersion", api::kApiVersion},
        {"kind", "ClusterLink"},
        {"metadata", {{"name", cluster.name}}},
        {"spec", {{"clusterRef", {{"name", cluster.name}}}, {"topics", ".*"}, {"groups", ".*"}}}};
    if (!cluster.namespace_name.empty()) {
        link["metadata"]["namespace"] = cluster.namespace_name;
    }
    json& source = link["spec"]["source"];
    source["bootstrapServers"] =
        fmt::format("{}-kafka-bootstrap.{}.svc:{}", cluster.name, home.empty() ? "NAMESPACE" : home,
                    kube::number_at(*listener, {"port"}));
    std::string steps = add_source_access(cluster, *listener, source);
    if (home.empty()) {
        steps += "; replace NAMESPACE with Strimzi's namespace";
    } else if (home == cluster.namespace_name) {
        steps += "; import again with --namespace, because both clusters would have that address";
    }
    listeners.note(fmt::format(
        "the result has a ClusterLink in comments, which copies the records and the groups' offsets "
        "from the listener {}; to use it, remove the comment signs before you apply the result{}",
        kube::text_at(*listener, {"name"}), steps));
    return link;
}

}  // namespace millrace::kube_operator::strimzi
