#include "operator/importer/bitnami/zookeeper.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <ranges>

#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "operator/importer/bitnami/settings.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::bitnami {
namespace {

using conversion::LossKind;
using nlohmann::json;

// Whether the image takes the variable as switched on.
bool is_on(const Workload& zookeeper, const std::string& name) {
    const std::string value = lower_case(zookeeper.variable(name).text);
    return value == "yes" || value == "true" || value == "1";
}

bool is_managed_zookeeper_key(std::string_view key) {
    return std::ranges::any_of(
        std::array{"server.", "dataDir", "dataLogDir", "clientPort", "secureClientPort", "admin.",
                   "dynamicConfigFile", "standaloneEnabled", "reconfigEnabled", "quorumListenOn",
                   "quorum.auth", "ssl", "serverCnxnFactory", "client.secure", "peerType",
                   "metricsProvider.", "authProvider", "requireClientAuthScheme"},
        [key](std::string_view prefix) { return key.starts_with(prefix); });
}

void add_zookeeper_config(const Workload& zookeeper, const Settings& settings, json& spec) {
    std::vector<std::string> dropped;
    for (const auto& [key, value] : settings) {
        if (is_managed_zookeeper_key(key)) {
            dropped.push_back(key);
        } else {
            spec["config"][key] = value;
        }
    }
    if (!dropped.empty()) {
        zookeeper.note(fmt::format("left out, because the operator manages them: {}",
                                   fmt::join(dropped, ", ")));
    }
}

void check_client_ports(const Workload& zookeeper, const Settings& settings) {
    std::string port = value_of(settings, "clientPort", "2181");
    for (const json& entry :
         kube::value_at(zookeeper.find("Service", zookeeper.name()), {"spec", "ports"})) {
        if (kube::text_at(entry, {"name"}) == "tcp-client") {
            port = std::to_string(kube::number_at(entry, {"port"}));
        }
    }
    if (port != "2181") {
        zookeeper.lose(LossKind::addresses,
                       fmt::format("clients must connect to port 2181, not {}", port));
    }
}

// Returns whether clients authenticate with SASL. Other providers are a loss.
bool read_providers(const Workload& zookeeper, const Settings& settings) {
    bool has_sasl = is_on(zookeeper, "ZOO_ENABLE_AUTH");
    for (const auto& [key, value] : settings) {
        if (key.starts_with("authProvider") && value.ends_with(".SASLAuthenticationProvider")) {
            has_sasl = true;
        } else if (key.starts_with("authProvider") && !value.starts_with("org.apache.zookeeper.")) {
            zookeeper.lose(
                LossKind::authentication,
                fmt::format("{} is left out, because Java plug-ins cannot be loaded", key));
        }
    }
    return has_sasl;
}

void add_zookeeper_security(const Workload& zookeeper, const Settings& settings, bool serves_kafka,
                            json& spec) {
    const bool has_sasl = read_providers(zookeeper, settings);
    if (has_sasl && serves_kafka) {
        // The image restricts the root znode to its SASL users, and our brokers have certificates.
        spec["config"]["skipACL"] = "yes";
        spec["tls"] = "Required";
        spec["networkPolicyPeers"] = json::array();
        zookeeper.lose(
            LossKind::authentication,
            "mutual TLS replaces SASL. The ACLs of znodes are kept but not checked, and only the "
            "brokers and the operator can connect; move other applications to another ZooKeeper");
        return;
    }
    if (has_sasl) {
        const std::string secret = zookeeper.name() + "-jaas";
        json& pod = spec["podTemplate"];
        pod["env"].push_back({{"name", "JVMFLAGS"},
                              {"value", "-Djava.security.auth.login.config=/etc/jaas/jaas.conf"}});
        pod["volumes"].push_back({{"name", "jaas"}, {"secret", {{"secretName", secret}}}});
        pod["volumeMounts"].push_back({{"name", "jaas"}, {"mountPath", "/etc/jaas"}});
        zookeeper.note(fmt::format(
            "create the Secret {} with the key jaas.conf, from the file "
            "/opt/bitnami/zookeeper/conf/zoo_jaas.conf of a running pod; the members wait for it",
            secret));
    }
    if (is_on(zookeeper, "ZOO_TLS_CLIENT_ENABLE") || settings.contains("secureClientPort")) {
        spec["tls"] = "Required";
        zookeeper.lose(
            LossKind::certificates,
            fmt::format(
                "a new CA replaces yours. Clients must use TLS on port 2181, with the certificate in the Secret {}-client-tls",
                zookeeper.name()));
    } else if (is_on(zookeeper, "ZOO_TLS_QUORUM_ENABLE") ||
               is_on(zookeeper, "ZOO_ENABLE_QUORUM_AUTH")) {
        spec["tls"] = "Optional";
        zookeeper.note("the members authenticate each other with certificates of their own CA");
    } else if (serves_kafka) {
        zookeeper.note("if other applications use this ZooKeeper too, set spec.tls to Optional");
    }
}

// Entries such as host:2888:3888::1, which stay while the StatefulSet is scaled to 0.
std::vector<std::string> servers_of(const Workload& zookeeper, const Settings& settings) {
    std::map<std::int64_t, std::string> lines;
    for (const auto& [key, value] : settings) {
        if (const auto id = java::parse_int64(key.starts_with("server.") ? key.substr(7) : "")) {
            lines[*id] = fmt::format("{}::{}", value, *id);
        }
    }
    if (lines.empty()) {
        return words_of(zookeeper.variable("ZOO_SERVERS").text, " ,;\n");
    }
    const auto servers = std::views::values(lines);
    return {servers.begin(), servers.end()};
}

void take_over_zookeeper(const Workload& zookeeper, const std::vector<std::string>& servers,
                         const std::vector<std::string>& directories, std::int64_t members,
                         json& spec) {
    const bool has_observers = std::ranges::any_of(
        servers, [](const std::string& server) { return server.contains(":observer"); });
    if (has_observers || (!servers.empty() && std::ssize(servers) != members)) {
        zookeeper.refuse(
            "ZOO_SERVERS or zoo.cfg names observers or servers outside the StatefulSet; remove them first, "
            "or write spec.takeOver by hand");
    }
    std::optional<std::int64_t> first_id = zookeeper.first_id_in_script("ORD + ");
    if (!first_id && !servers.empty() && servers.front().contains("::")) {
        first_id = java::parse_int64(servers.front().substr(servers.front().rfind(':') + 1));
    }
    zookeeper.add_take_over(directories, first_id.value_or(1), members, spec);
}

}  // namespace

json import_zookeeper(const Workload& zookeeper, EnsembleOptions options) {
    Settings settings = zookeeper_settings(zookeeper);
    const std::vector<std::string> servers = servers_of(zookeeper, settings);
    const std::int64_t members =
        zookeeper.replicas() > 0 ? zookeeper.replicas() : std::ssize(servers);
    json ensemble = zookeeper.resource("CoordinatorEnsemble", zookeeper.name());
    json& spec = ensemble["spec"];
    spec["members"] = members | 1;
    if (members == 0) {
        zookeeper.refuse("it has no replicas; import what `helm get manifest` prints");
    } else if (members % 2 == 0) {
        zookeeper.note(fmt::format("{} servers become {}: an ensemble has 1, 3, 5 or 7 members",
                                   members, members | 1));
    }
    spec["services"]["aliases"].push_back(zookeeper.name());
    zookeeper.check_service(zookeeper.name());
    check_client_ports(zookeeper, settings);
    add_zookeeper_config(zookeeper, settings, spec);
    zookeeper.add_pod_settings(spec);
    add_zookeeper_security(zookeeper, settings, options.serves_kafka, spec);
    std::vector<std::string> directories{
        settings.emplace("dataDir", "/bitnami/zookeeper/data").first->second};
    if (settings.contains("dataLogDir") && settings["dataLogDir"] != directories.front()) {
        directories.push_back(settings["dataLogDir"]);
    }
    const json storage = zookeeper.claim_settings(directories.front());
    spec["storage"] = storage.is_null() ? json{{"type", "Ephemeral"}} : storage;
    if (options.takes_over) {
        take_over_zookeeper(zookeeper, servers, directories, members, spec);
    }
    return ensemble;
}

}  // namespace millrace::kube_operator::bitnami
