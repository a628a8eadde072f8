#include "operator/reconcile/cluster/plan_console.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/text.h"
#include "operator/api/password_logins.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/cluster/plan_registry.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/nodes/network.h"
#include "operator/resources/companion.h"
#include "operator/resources/console.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr const char* kConsoleCondition = "Console";
constexpr const char* kConsoleUserPath = "/etc/millrace-user";
constexpr const char* kConsoleTrustPath = "/etc/millrace-trust";
constexpr const char* kConsoleLoginPath = "/etc/millrace-login";

void add_console_option(resources::Console& console, std::string_view name,
                        std::string_view value) {
    console.arguments.push_back(fmt::format("--{}={}", name, value));
}

void add_console_file(resources::Console& console, std::string_view option, const std::string& name,
                      std::string text) {
    console.files[name] = std::move(text);
    add_console_option(console, option, fmt::format("{}/{}", resources::kConfigPath, name));
}

Result<api::ListenerSpec> console_listener(const ClusterInput& input) {
    const api::ConsoleSpec& spec = input.cluster.spec.console;
    const std::vector<api::ListenerSpec> listeners = listeners_of(input.cluster.spec);
    auto found = std::ranges::find_if(listeners, [&spec](const api::ListenerSpec& one) {
        return spec.listener.empty() ? one.type == "internal" : one.name == spec.listener;
    });
    if (found == listeners.end()) {
        return fail(Errc::not_found, "spec.console.listener must name one of spec.listeners");
    }
    if (found->authentication == "oauth") {
        return fail(
            Errc::unsupported,
            fmt::format(
                "the console cannot log in to the OAuth listener {}; set spec.console.listener to another",
                found->name));
    }
    if (found->authentication.empty() != spec.user.empty()) {
        return fail(
            Errc::invalid_argument,
            fmt::format("the listener {} has {}", found->name,
                        spec.user.empty() ? "authentication; set spec.console.user to a KafkaUser"
                                          : "no authentication; remove spec.console.user"));
    }
    return *found;
}

// The local mode has no Service addresses, but it resolves the names of pods.
std::string console_bootstrap(const ClusterInput& input, const api::ListenerSpec& listener) {
    if (input.environment.addressing == Addressing::dns) {
        return fmt::format("{}:{}", resources::service_host(bootstrap_service(input.cluster)),
                           listener.port);
    }
    std::string addresses;
    for (const api::ClusterNode& record : input.nodes) {
        const resources::Node node{.id = record.spec.node_id,
                                   .namespace_name = input.cluster.metadata.namespace_name,
                                   .cluster = input.cluster.metadata.name,
                                   .pool = record.spec.pool};
        addresses += fmt::format("{}{}:{}", addresses.empty() ? "" : ",",
                                 resources::node_host(node), listener.port);
    }
    return addresses;
}

// A reference to an entry of the user's Secret, which needs add_directory_provider.
std::string user_entry(const char* entry) {
    return fmt::format("${{directory:{}:{}}}", kConsoleUserPath, entry);
}

void add_directory_provider(std::map<std::string, std::string>& properties) {
    properties["config.providers"] = "directory";
    properties["config.providers.directory.class"] =
        "org.apache.kafka.common.config.provider.DirectoryConfigProvider";
}

void add_user_key(const std::string& prefix, std::map<std::string, std::string>& properties) {
    add_directory_provider(properties);
    properties[prefix + "ssl.keystore.type"] = "PKCS12";
    properties[prefix + "ssl.keystore.location"] = fmt::format("{}/user.p12", kConsoleUserPath);
    properties[prefix + "ssl.keystore.password"] = user_entry("user.password");
}

void connect_to_brokers(const ClusterInput& input, const api::ListenerSpec& listener,
                        resources::Console& console) {
    const bool has_password = api::is_password_login(listener.authentication);
    std::map<std::string, std::string> properties{
        {"security.protocol",
         fmt::format("{}{}", has_password ? "SASL_" : "", listener.tls ? "SSL" : "PLAINTEXT")}};
    // The Secret with a certificate of the user's is not mounted, because it holds the key too.
    if (listener.tls && !listener.certificate.secret.empty()) {
        console.files["listener.crt"] = input.console.listener_trust.at(listener.name);
        properties["ssl.truststore.type"] = "PEM";
        properties["ssl.truststore.location"] =
            fmt::format("{}/listener.crt", resources::kConfigPath);
    } else if (listener.tls) {
        console.secrets[kConsoleTrustPath] = input.cluster.metadata.name + "-cluster-ca-cert";
        properties["ssl.truststore.type"] = "PEM";
        properties["ssl.truststore.location"] = fmt::format("{}/ca.crt", kConsoleTrustPath);
    }
    if (!listener.authentication.empty()) {
        console.secrets[kConsoleUserPath] = input.cluster.spec.console.user;
        add_directory_provider(properties);
    }
    if (has_password) {
        properties["sasl.mechanism"] = upper_case(listener.authentication);
        properties["sasl.jaas.config"] = user_entry("sasl.jaas.config");
    } else if (!listener.authentication.empty()) {
        add_user_key("", properties);
    }
    add_console_option(console, "bootstrap-server", console_bootstrap(input, listener));
    add_console_file(console, "command-config", "client.properties",
                     resources::properties_text(properties));
}

// A console whose user has no login that the registry accepts goes without it.
void connect_to_registry(const ClusterInput& input, const api::ListenerSpec& listener,
                         resources::Console& console) {
    const api::KafkaClusterSpec& spec = input.cluster.spec;
    const auto login = registry_login_listener(input.cluster);
    const auto asked = login.value_or(std::nullopt);
    const bool has_password = asked && api::is_password_login(asked->authentication) &&
                              api::is_password_login(listener.authentication);
    const bool has_key =
        listener.authentication == "tls" && takes_client_certificates(input.cluster);
    if (!spec.registry.is_wanted() || !login || (asked && !has_password && !has_key)) {
        return;
    }
    add_console_option(console, "registry", registry_url(input));
    if (!has_registry_tls(spec)) {
        return;
    }
    console.secrets[kConsoleTrustPath] = input.cluster.metadata.name + "-cluster-ca-cert";
    std::map<std::string, std::string> properties{
        {"schema.registry.ssl.truststore.type", "PEM"},
        {"schema.registry.ssl.truststore.location", fmt::format("{}/ca.crt", kConsoleTrustPath)}};
    if (has_key) {
        add_user_key("schema.registry.", properties);
    } else if (has_password) {
        add_directory_provider(properties);
        properties["basic.auth.credentials.source"] = "USER_INFO";
        properties["basic.auth.user.info"] = spec.console.user + ":" + user_entry("password");
    }
    add_console_file(console, "registry-config", "registry.properties",
                     resources::properties_text(properties));
}

void connect_to_ensemble(const ClusterInput& input, const std::string& connect,
                         resources::Console& console) {
    const bool is_closed = input.ensemble ? input.ensemble->status.tls == "Required" ||
                                                !input.ensemble->spec.peers.empty()
                                          : input.cluster.spec.access.needs_secrets();
    if (!input.cluster.spec.console.uses_broker_identity) {
        if (!is_closed) {
            add_console_option(console, "zookeeper", connect);
        }
        return;
    }
    add_console_option(console, "zookeeper", connect);
    resources::Node broker;
    give_broker_tls(input, broker);
    std::erase(broker.arguments, "--override");
    add_console_file(console, "zk-tls-config-file", "zookeeper.properties",
                     fmt::format("{}\n", fmt::join(broker.arguments, "\n")));
    console.variables = broker.variables;
    if (!broker.coordinator_secret.empty()) {
        console.secrets[std::string(resources::kCoordinatorSecretPath)] = broker.coordinator_secret;
    }
}

void open_to_browsers(const ClusterInput& input, resources::Console& console) {
    const api::ConsoleSpec& spec = input.cluster.spec.console;
    console.has_service = !spec.login_secret.empty();
    // In the local mode all pods share the machine's loopback address.
    if (console.has_service || input.environment.addressing == Addressing::dns) {
        add_console_option(console, "port", std::to_string(resources::kConsolePort));
    }
    if (!console.has_service) {
        return;
    }
    add_console_option(console, "listen", resources::kAnyAddress);
    console.secrets[kConsoleLoginPath] = spec.login_secret;
    add_console_option(console, "login-file", fmt::format("{}/logins", kConsoleLoginPath));
    if (spec.tls_secret.empty()) {
        console.arguments.emplace_back("--no-tls");
    } else {
        console.secrets[std::string(resources::kCertificatesPath)] = spec.tls_secret;
        add_console_option(console, "tls-certificate",
                           fmt::format("{}/tls.crt", resources::kCertificatesPath));
        add_console_option(console, "tls-key",
                           fmt::format("{}/tls.key", resources::kCertificatesPath));
    }
    for (const std::string& host : spec.hosts) {
        add_console_option(console, "allowed-host", host);
    }
    for (const std::string& host :
         service_names({.name = resources::console_name(console.owner.name),
                        .namespace_name = console.namespace_name},
                       {}, input.environment.network)) {
        add_console_option(console, "allowed-host", host);
    }
}

Result<resources::Console> wanted_console(const ClusterInput& input, const std::string& connect,
                                          const std::string& image) {
    const api::Metadata& cluster = input.cluster.metadata;
    const api::ConsoleSpec& spec = input.cluster.spec.console;
    resources::Console console{.namespace_name = cluster.namespace_name,
                               .owner = {"KafkaCluster", cluster.name, cluster.uid},
                               .image = image,
                               .resources = spec.resources,
                               .secret_versions = input.console.secret_versions};
    // The console runs the brokers' image, so it needs what they need to pull and run it.
    console.pod.defaults_to_platform_ids = input.environment.platform_user_ids;
    if (!input.pools.empty()) {
        console.broker_resources = input.pools.front().spec.resources;
        resources::inherit_template(input.pools.front().spec.pod, console.pod);
    }
    const api::ListenerSpec listener = TRY(console_listener(input));
    connect_to_brokers(input, listener, console);
    connect_to_registry(input, listener, console);
    connect_to_ensemble(input, connect, console);
    open_to_browsers(input, console);
    if (spec.allows_changes) {
        console.arguments.emplace_back("--allow-changes");
    }
    // The local mode has no service accounts. The console of `millrace up` shows its operator.
    console.has_account = spec.shows_operator && input.environment.addressing == Addressing::dns;
    if (console.has_account) {
        add_console_option(console, "kubernetes-cluster",
                           cluster.namespace_name + "/" + cluster.name);
    }
    for (const auto& [path, secret] : console.secrets) {
        if (secret == input.environment.key_secret &&
            cluster.namespace_name == input.environment.operator_namespace) {
            return fail(
                Errc::invalid_argument,
                "spec.console names the Secret with the operator's key; name another Secret");
        }
    }
    return console;
}

api::Condition run_console(const resources::Console& console, const ConsoleView& present,
                           std::vector<Action>& actions) {
    const std::string name = resources::console_name(console.owner.name);
    const bool is_outdated = present.has_ended || present.hash != resources::console_hash(console);
    // The console's name in the place of a node's keeps a refusal from holding up the brokers.
    actions.emplace_back(ApplyObject{resources::console_config_map(console), name});
    if (present.pod_uid.empty()) {
        actions.emplace_back(ApplyObject{resources::console_pod(console), name});
    } else if (is_outdated && !present.is_deleting) {
        actions.emplace_back(DeleteObject{"Pod", name, present.pod_uid});
    }
    if (console.has_service) {
        actions.emplace_back(ApplyObject{resources::console_service(console), name});
    }
    if (!present.is_ready || is_outdated || present.is_deleting) {
        return condition(kConsoleCondition, false, "ConsoleStarting",
                         fmt::format("the pod {} is not ready yet", name));
    }
    return condition(
        kConsoleCondition, true, "ConsoleServing",
        console.has_service
            ? fmt::format("the Service {} serves the console on port {}", name,
                          resources::kConsolePort)
            : fmt::format(
                  "run `kubectl port-forward pod/{0} {1}`, and open the address that `kubectl logs {0}` prints",
                  name, resources::kConsolePort));
}

// Whether the certificate of the console's listener could not be read in this pass.
bool lacks_listener_trust(const ClusterInput& input) {
    const Result<api::ListenerSpec> listener = console_listener(input);
    return listener && listener->tls && !listener->certificate.secret.empty() &&
           !input.console.listener_trust.contains(listener->name);
}

}  // namespace

std::string console_listener_name(const ClusterInput& input) {
    if (!input.cluster.spec.console.enabled) {
        return "";
    }
    const Result<api::ListenerSpec> listener = console_listener(input);
    return listener ? listener->name : "";
}

resources::Ingress console_ingress(std::string_view cluster, const resources::Port& port) {
    return labelled_ingress(resources::kLabelConsole, cluster, port);
}

void plan_console(const ClusterInput& input, const std::string& connect, ClusterPlan& plan) {
    const ConsoleView& present = input.console;
    std::optional<api::Condition> outcome;
    // With an invalid spec it stays as it is.
    const bool runs = input.cluster.spec.console.enabled && !input.nodes.empty();
    const bool has_service = runs && !input.cluster.spec.console.login_secret.empty();
    if (runs) {
        // The condition Ready has the reason. A console that runs is left as it is.
        if (lacks_listener_trust(input)) {
            return;
        }
        const auto console = wanted_console(input, connect, plan.status.image);
        outcome = console ? run_console(*console, present, plan.actions)
                          : condition(kConsoleCondition, false, "ConsoleInvalid",
                                      console.error().message);
    }
    const auto remove = [&](const char* kind, const std::string& uid, bool stays) {
        if (!stays && !uid.empty()) {
            plan.actions.emplace_back(
                DeleteObject{kind, resources::console_name(input.cluster.metadata.name), uid});
        }
    };
    remove("Service", present.service_uid, has_service);
    remove("Pod", present.pod_uid, runs || present.is_deleting);
    remove("ConfigMap", present.config_map_uid, runs);
    stamp_or_withdraw(plan.status.conditions, kConsoleCondition, outcome,
                      input.cluster.metadata.generation, input.environment.now);
}

}  // namespace millrace::kube_operator::reconcile
