#include "operator/reconcile/cluster/plan_registry.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "operator/api/password_logins.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/listener_services.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/nodes/network.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/resources/registry.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Registry;

constexpr const char* kRegistryCondition = "Registry";

resources::ServiceSpec registry_service(const api::Metadata& cluster) {
    return {.name = resources::registry_name(cluster.name),
            .namespace_name = cluster.namespace_name};
}

// Pods that a new spec could not replace keep their scheme.
std::string registry_url_at(const ClusterInput& input, const std::string& host) {
    const auto& running = input.registry.access;
    const bool has_tls = running.empty() ? has_registry_tls(input.cluster.spec)
                                         : running.begin()->second.starts_with("https");
    return (has_tls ? "https://" : "http://") + host_and_port(host, resources::kRegistryPort);
}

bool restricts_access(const api::KafkaClusterSpec& spec) {
    return !spec.security.authorization.empty() ||
           !std::ranges::all_of(spec.listeners, std::ranges::empty,
                                &api::ListenerSpec::authentication);
}

// Whether a client without a login can write the registry's topic anyway.
bool has_open_listener(const api::KafkaClusterSpec& spec) {
    return spec.security.authorization.empty() &&
           std::ranges::count(listeners_of(spec), "", &api::ListenerSpec::authentication) > 0;
}

std::string registry_secret_file(std::string_view entry) {
    return fmt::format("{}/{}", resources::kCertificatesPath, entry);
}

void add_registry_option(Registry& registry, std::string_view name, std::string_view value) {
    registry.arguments.push_back(fmt::format("--{}={}", name, value));
}

// The bootstrap Service lacks the listener between brokers. Scaling seldom changes the lowest IDs.
std::string first_brokers(const ClusterInput& input, std::int64_t port) {
    constexpr std::size_t kBrokersMax = 3;
    std::map<std::int64_t, std::string> pools;
    for (const api::ClusterNode& record : input.nodes) {
        pools[record.spec.node_id] = record.spec.pool;
    }
    std::vector<std::string> addresses;
    for (auto at = pools.begin(); at != pools.end() && addresses.size() < kBrokersMax; ++at) {
        addresses.push_back(host_and_port(
            resources::node_host({.id = at->first,
                                  .namespace_name = input.cluster.metadata.namespace_name,
                                  .cluster = input.cluster.metadata.name,
                                  .pool = at->second}),
            port));
    }
    return fmt::format("{}", fmt::join(addresses, ","));
}

// The registry keeps its topic over the listener between brokers, so it needs no KafkaUser.
void connect_registry(const ClusterInput& input, Registry& registry) {
    const ListenerLayout layout = listener_layout(input);
    const api::ListenerSpec& inner = layout.listeners.front();
    std::map<std::string, std::string> properties{{"security.protocol", "PLAINTEXT"}};
    if (inner.tls) {
        properties = {{"security.protocol", "SSL"},
                      {"ssl.keystore.type", "PEM"},
                      {"ssl.keystore.location", registry_secret_file(kKeyStoreEntry)},
                      {"ssl.truststore.type", "PEM"},
                      {"ssl.truststore.location", registry_secret_file(kClusterCaEntry)}};
    }
    registry.mounts_secret = layout.needs_certificates;
    registry.secret_version = registry.mounts_secret ? input.registry.secret_version : "";
    registry.files["client.properties"] = resources::properties_text(properties);
    add_registry_option(registry, "bootstrap-server", first_brokers(input, inner.port));
    add_registry_option(registry, "command-config",
                        fmt::format("{}/client.properties", resources::kConfigPath));
}

// A certificate of the user's may name only the addresses under which clients know the listener.
std::string login_server(const ClusterInput& input, const api::ListenerSpec& listener) {
    if (listener.type == "internal" || listener.certificate.secret.empty()) {
        return first_brokers(input, listener.port);
    }
    const auto* shown =
        find_by(input.cluster.status.listeners, listener.name, &api::ListenerStatus::name);
    return shown == nullptr ? "" : shown->bootstrap;
}

void check_logins_at(const ClusterInput& input, const api::ListenerSpec& listener,
                     Registry& registry) {
    std::map<std::string, std::string> properties{{"security.protocol", "PLAINTEXT"}};
    if (listener.tls) {
        properties = {{"security.protocol", "SSL"},
                      {"ssl.truststore.type", "PEM"},
                      {"ssl.truststore.location", registry_secret_file(kClusterCaEntry)}};
    }
    if (listener.tls && !listener.certificate.secret.empty()) {
        registry.files["listener.crt"] = value_or(input.console.listener_trust, listener.name, "");
        properties["ssl.truststore.location"] =
            fmt::format("{}/listener.crt", resources::kConfigPath);
    }
    registry.files["login.properties"] = resources::properties_text(properties);
    add_registry_option(
        registry, "login-mechanism",
        listener.authentication == "oauth" ? "OAUTHBEARER" : upper_case(listener.authentication));
    add_registry_option(registry, "login-server", login_server(input, listener));
    add_registry_option(registry, "login-config",
                        fmt::format("{}/login.properties", resources::kConfigPath));
}

void require_logins(const ClusterInput& input, const api::ListenerSpec& listener,
                    Registry& registry) {
    registry.has_logins = true;
    if (listener.authentication != "tls") {
        check_logins_at(input, listener, registry);
    }
    if (takes_client_certificates(input.cluster)) {
        const std::string more = value_or(input.cluster.spec.config, "super.users", "");
        add_registry_option(registry, "tls-client-ca", registry_secret_file(kClientsCaEntry));
        add_registry_option(registry, "super-users", super_users(input.cluster, more));
    }
    add_registry_option(registry, "admin-login-file",
                        registry_secret_file(resources::kOperatorLoginEntry));
}

Registry wanted_registry(const ClusterInput& input, const std::string& image) {
    const api::Metadata& cluster = input.cluster.metadata;
    const api::RegistrySpec& spec = input.cluster.spec.registry;
    Registry registry{.namespace_name = cluster.namespace_name,
                      .owner = {"KafkaCluster", cluster.name, cluster.uid},
                      .image = image,
                      .replicas = spec.replicas,
                      .pod = spec.pod,
                      .ip = input.cluster.spec.services.ip,
                      .resources = spec.resources,
                      .has_tls = has_registry_tls(input.cluster.spec)};
    if (!input.pools.empty()) {
        registry.broker_resources = input.pools.front().spec.resources;
    }
    connect_registry(input, registry);
    add_registry_option(registry, "listen", resources::kAnyAddress);
    if (registry.has_tls) {
        // The two files form one key store, from which a client's host name chooses a key.
        const std::string_view second =
            spec.certificate.secret.empty() ? kKeyStoreEntry : resources::kOwnCertificateEntry;
        add_registry_option(registry, "tls-certificate", registry_secret_file(second));
        add_registry_option(registry, "tls-key", registry_secret_file(kKeyStoreEntry));
        add_registry_option(registry, "tls-ca", registry_secret_file(kClusterCaEntry));
    }
    const auto login = registry_login_listener(input.cluster);
    if (const auto listener = login.value_or(std::nullopt)) {
        require_logins(input, *listener, registry);
    } else if (login) {
        registry.arguments.emplace_back("--no-login");
    } else {
        registry.has_logins = restricts_access(input.cluster.spec);
    }
    if (!spec.compatibility.empty()) {
        add_registry_option(registry, "compatibility", spec.compatibility);
    }
    return registry;
}

// What a person has to change in the spec; empty: nothing.
std::string registry_fault(const ClusterInput& input) {
    const api::KafkaCluster& cluster = input.cluster;
    const api::RegistrySpec& spec = cluster.spec.registry;
    const auto login = registry_login_listener(cluster);
    if (!login) {
        return login.error().message;
    }
    if (!has_registry_tls(cluster.spec) &&
        !(spec.certificate.secret.empty() && spec.alternative_names.empty() &&
          spec.route_type.empty())) {
        return "certificate, alternativeNames and route of spec.registry need HTTPS; add a "
               "listener with TLS, and remove spec.registry.plaintext";
    }
    if (!*login && !spec.allows_anonymous && !spec.route_type.empty()) {
        return "spec.registry.route needs a listener with authentication, or allowAnonymous";
    }
    if (takes_client_certificates(cluster) &&
        (!*login || cluster.spec.config.contains("ssl.principal.mapping.rules"))) {
        return "the registry accepts client certificates only with a listener that has "
               "authentication, and without allowAnonymous and ssl.principal.mapping.rules";
    }
    for (const api::BrokerPool& pool : input.pools) {
        if (pool.metadata.name == "registry") {
            return "the pods of the BrokerPool registry have the names that the registry needs";
        }
    }
    for (const std::string& alias : cluster.spec.services.aliases) {
        if (alias == resources::registry_name(cluster.metadata.name) ||
            alias == resources::registry_pods_service(cluster.metadata.name)) {
            return fmt::format("the registry needs the name of the alias {}; remove it", alias);
        }
    }
    if (!cluster.spec.registry.peers.empty() && !input.environment.network.has_policies) {
        return peers_not_enforced("spec.registry.networkPolicyPeers").message;
    }
    return input.registry.template_problem;
}

// Why no pod is created or restarted now; empty: it may be.
std::string registry_wait(const ClusterInput& input, const Registry& registry) {
    if (registry.mounts_secret &&
        (registry.secret_version.empty() || !input.certificates_problem.empty())) {
        return "its certificate";
    }
    if (!input.registry.certificate_problem.empty()) {
        return "spec.registry.certificate: " + input.registry.certificate_problem;
    }
    if (const auto login = registry_login_listener(input.cluster).value_or(std::nullopt)) {
        const auto offers = [port = resources::Port{login->name, login->port}](const PodView& pod) {
            return std::ranges::count(pod.ports, port) > 0;
        };
        if (std::ranges::none_of(input.pods, offers) || login_server(input, *login).empty()) {
            return "a broker with the listener " + login->name;
        }
    }
    if (awaits_restore(input.cluster)) {
        return "the restore to end";
    }
    return input.nodes.empty() || std::ranges::none_of(input.pods, serves) ? "a broker to serve"
                                                                           : "";
}

// Kafka fences a former writer, so a pod on a lost machine can be replaced at once.
void remove_registry_pod(const PodView& pod, WallTime now, std::vector<Action>& actions) {
    if (!pod.deleting || is_cut_off(pod, now)) {
        actions.emplace_back(DeletePod{.name = pod.name, .uid = pod.uid, .force = pod.deleting});
    }
}

// Deletes the pods that must go, and returns the others. While no successor can be created, a pod
// with other access goes only if it is the last way into the cluster without a login.
std::vector<PodView> weed_registry_pods(const ClusterInput& input, const Registry& registry,
                                        std::vector<Action>& actions) {
    constexpr std::int64_t kShortestLifeMillis = 10'000;
    const WallTime now = input.environment.now;
    std::set<std::string> names;
    for (std::int64_t index = 0; index < registry.replicas; ++index) {
        names.insert(resources::registry_pod_name(registry.owner.name, index));
    }
    const bool can_create = registry_fault(input).empty() && registry_wait(input, registry).empty();
    const bool must_close = registry.has_logins && !has_open_listener(input.cluster.spec);
    std::vector<PodView> kept;
    for (const PodView& pod : input.registry_pods) {
        const std::string access = value_or(input.registry.access, pod.name, "");
        if (pod.deleting || !names.contains(pod.name) ||
            (can_create ? access != registry.access() : must_close && !access.ends_with("login")) ||
            (ended(pod) && now.millis - pod.created.millis >= kShortestLifeMillis)) {
            remove_registry_pod(pod, now, actions);
        } else {
            kept.push_back(pod);
        }
    }
    return kept;
}

// Creates the missing pods, and replaces the outdated ones. One that serves goes only while all do.
api::Condition run_registry(const ClusterInput& input, const Registry& registry,
                            const std::vector<PodView>& kept, std::vector<Action>& actions) {
    const std::string hash = resources::registry_hash(registry);
    const std::int64_t serving = std::ranges::count_if(kept, serves);
    bool may_disrupt = serving == registry.replicas;
    std::string awaited;
    for (std::int64_t index = 0; index < registry.replicas; ++index) {
        const std::string name = resources::registry_pod_name(registry.owner.name, index);
        const PodView* pod = find_pod(kept, name);
        if (find_pod(input.registry_pods, name) == nullptr) {
            actions.emplace_back(ApplyObject{resources::registry_pod(registry, index),
                                             resources::registry_name(registry.owner.name)});
        }
        if (pod == nullptr) {
            awaited = name + " is being created";
        } else if ((pod->settings_hash != hash || !pod->origin.has_owner) &&
                   (may_disrupt || !pod->ready)) {
            actions.emplace_back(DeletePod{
                .name = name, .uid = pod->uid, .next = resources::registry_pod(registry, index)});
            may_disrupt = false;
            awaited = name + " is being replaced";
        } else if (!pod->ready) {
            awaited = trouble(*pod);
        }
    }
    if (!awaited.empty()) {
        return condition(kRegistryCondition, serving > 0,
                         serving > 0 ? "RegistryRolling" : "RegistryStarting", awaited);
    }
    return condition(kRegistryCondition, true, "RegistryServing",
                     fmt::format("{0} of {0} replicas serve {1}", serving,
                                 registry.has_logins ? "callers who log in" : "all callers"));
}

void plan_registry_route(const ClusterInput& input, ClusterPlan& plan) {
    const api::RegistrySpec& spec = input.cluster.spec.registry;
    resources::ServiceSpec backend =
        listener_service(input.cluster, {.name = resources::kRegistryRoute,
                                         .port = resources::kRegistryPort,
                                         .type = spec.route_type,
                                         .routes = spec.route});
    backend.name = resources::registry_name(input.cluster.metadata.name);
    plan_route(input, backend, plan);
}

api::Condition build_registry(const ClusterInput& input, const Registry& registry,
                              const std::vector<PodView>& kept, ClusterPlan& plan) {
    std::vector<Action>& actions = plan.actions;
    if (const std::string fault = registry_fault(input); !fault.empty()) {
        return condition(kRegistryCondition, false, "RegistryInvalid", fault);
    }
    if (const std::string wait = registry_wait(input, registry); !wait.empty()) {
        return condition(kRegistryCondition, false, "RegistryStarting",
                         "the registry waits for " + wait);
    }
    // The registry's name in the place of a node's keeps a refusal from holding up the brokers.
    const std::string name = resources::registry_name(registry.owner.name);
    if (input.environment.network.has_policies) {
        actions.emplace_back(
            ApplyObject{resources::registry_policy(registry, input.cluster.spec.registry.peers,
                                                   input.environment.operator_namespace),
                        name});
    }
    for (std::string& object : resources::registry_objects(registry)) {
        actions.emplace_back(ApplyObject{std::move(object), name});
    }
    plan_registry_route(input, plan);
    const auto login = registry_login_listener(input.cluster).value_or(std::nullopt);
    plan.status.registry.listener = login ? login->name : "";
    return run_registry(input, registry, kept, actions);
}

// The local mode has no Service addresses, so clients get those of the pods.
std::string shown_registry_url(const ClusterInput& input, const std::vector<PodView>& pods) {
    if (input.environment.addressing == Addressing::dns) {
        return registry_url(input);
    }
    std::vector<std::string> urls;
    for (const PodView& pod : pods) {
        if (serves(pod)) {
            urls.push_back(registry_url_at(input, pod.ip));
        }
    }
    return fmt::format("{}", fmt::join(urls, ","));
}

}  // namespace

Result<std::optional<api::ListenerSpec>> registry_login_listener(const api::KafkaCluster& cluster) {
    const std::string& named = cluster.spec.registry.listener;
    std::optional<api::ListenerSpec> chosen;
    if (cluster.spec.registry.allows_anonymous) {
        return chosen;
    }
    // A new listener with passwords does not displace tokens or certificates that are in use.
    const auto rank = [&in_use = cluster.status.registry.listener](const api::ListenerSpec& one) {
        return api::is_password_login(one.authentication) ? 1 : one.name == in_use ? 2 : 0;
    };
    for (const api::ListenerSpec& listener : cluster.spec.listeners) {
        if (!listener.authentication.empty() && (!chosen || rank(listener) > rank(*chosen)) &&
            (named.empty() ? listener.type == "internal" : listener.name == named)) {
            chosen = listener;
        }
    }
    if (!chosen && (!named.empty() || restricts_access(cluster.spec))) {
        return fail(Errc::not_found,
                    "the registry has no listener whose logins it could use; name one with "
                    "authentication in spec.registry.listener, or set allowAnonymous there");
    }
    return chosen;
}

bool takes_client_certificates(const api::KafkaCluster& cluster) {
    const auto login = registry_login_listener(cluster).value_or(std::nullopt);
    return cluster.spec.registry.takes_certificates || (login && login->authentication == "tls");
}

bool has_registry_tls(const api::KafkaClusterSpec& spec) {
    return is_secured(spec) && !spec.registry.is_plaintext;
}

std::string registry_url(const ClusterInput& input) {
    const api::Metadata& cluster = input.cluster.metadata;
    return registry_url_at(
        input, input.environment.addressing == Addressing::dns
                   ? resources::service_host(registry_service(cluster))
                   : resources::registry_pod_host(resources::registry_pod_name(cluster.name, 0),
                                                  cluster.name, cluster.namespace_name));
}

std::set<std::string> registry_names(const ClusterInput& input) {
    const api::Metadata& cluster = input.cluster.metadata;
    std::set<std::string> names =
        service_names(registry_service(cluster), {}, input.environment.network);
    names.insert(resources::registry_pod_host("*", cluster.name, cluster.namespace_name));
    const api::RegistrySpec& spec = input.cluster.spec.registry;
    names.insert(spec.alternative_names.begin(), spec.alternative_names.end());
    if (!spec.route_type.empty() && spec.certificate.secret.empty()) {
        names.insert(spec.route.bootstrap_host);
    }
    return names;
}

void plan_registry(const ClusterInput& input, ClusterPlan& plan) {
    const bool is_wanted = input.cluster.spec.registry.is_wanted();
    for (const auto& [kind, name, uid] : input.registry.objects) {
        // The NetworkPolicy protects the pods until they are gone.
        if ((!is_wanted && input.registry_pods.empty()) ||
            (kind == "NetworkPolicy" && !input.environment.network.has_policies)) {
            plan.actions.emplace_back(DeleteObject{kind, name, uid});
        }
    }
    if (!is_wanted) {
        for (const PodView& pod : input.registry_pods) {
            remove_registry_pod(pod, input.environment.now, plan.actions);
        }
        plan.status.registry = {};
        withdraw(plan.status.conditions, kRegistryCondition);
        return;
    }
    const Registry registry = wanted_registry(input, plan.status.image);
    const std::vector<PodView> kept = weed_registry_pods(input, registry, plan.actions);
    plan.status.registry = {
        shown_registry_url(input, kept),
        fmt::format("{}/{}", std::ranges::count_if(kept, serves), registry.replicas),
        input.cluster.status.registry.listener};
    stamp(plan.status.conditions, build_registry(input, registry, kept, plan),
          input.cluster.metadata.generation, input.environment.now);
}

}  // namespace millrace::kube_operator::reconcile
