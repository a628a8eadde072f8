#include "operator/server/resource_metrics.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <ranges>

#include "operator/api/kinds.h"
#include "operator/kube/json_text.h"
#include "operator/pki/secrets.h"
#include "operator/reconcile/model/stop_state.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/state/registry_reader.h"
#include "operator/state/resource_reader.h"

namespace millrace::kube_operator::server {
namespace {

bool counts_as_ready(const nlohmann::json& object) {
    const nlohmann::json& ready = condition_of(object, "Ready");
    return ready.is_null() ? kube::text_at(object, {"status", "phase"}) == "Running"
                           : kube::text_at(ready, {"status"}) == "True";
}

bool is_stopped_on_purpose(const nlohmann::json& object) {
    return kube::text_at(condition_of(object, "Ready"), {"reason"}) == reconcile::kClusterStopped;
}

// Prometheus gives the label "namespace" to the operator's own pod.
runtime::MetricLabels resource_labels(std::string_view kind, const kube::ObjectName& name) {
    return {{"kind", std::string(kind)},
            {"resource_namespace", name.name_space},
            {"resource_name", name.name}};
}

std::string_view kind_with_nodes(resources::Role role) {
    return role == resources::Role::broker ? "KafkaCluster" : "CoordinatorEnsemble";
}

// The cluster or ensemble that keeps a Secret current. Brokers also mount one of their ensemble.
runtime::MetricLabels issuer_labels(const nlohmann::json& secret) {
    const nlohmann::json& labels = kube::value_at(secret, {"metadata", "labels"});
    const bool is_of_ensemble =
        kube::text_at(labels, {resources::kLabelRole}) == name_of(resources::Role::coordinator);
    return resource_labels(
        kind_with_nodes(is_of_ensemble ? resources::Role::coordinator : resources::Role::broker),
        {kube::name_of(secret).name_space, kube::text_at(labels, {resources::kLabelCluster})});
}

std::int64_t desired_nodes(const Caches& caches, const nlohmann::json& resource,
                           resources::Role role) {
    if (is_stopped_on_purpose(resource) ||
        kube::text_at(condition_of(resource, "Ready"), {"reason"}) == reconcile::kClusterStopping) {
        return 0;
    }
    if (role == resources::Role::coordinator) {
        return kube::number_at(resource, {"spec", "members"}) +
               kube::number_at(resource, {"spec", "observers"});
    }
    std::int64_t brokers = 0;
    for (const kube::JsonPtr& pool : caches.referring("BrokerPool", kube::name_of(resource))) {
        if (kube::text_at(*pool, {"metadata", "deletionTimestamp"}).empty()) {
            brokers += kube::number_at(*pool, {"status", "autoscaledReplicas"},
                                       kube::number_at(*pool, {"spec", "replicas"}));
        }
    }
    return brokers;
}

std::int64_t registry_pods(const Caches& caches, const nlohmann::json& cluster, bool serving) {
    if (reconcile::RegistryView view; serving) {
        return std::ranges::count_if(read_registry(caches, kube::name_of(cluster), view),
                                     reconcile::serves);
    }
    const bool has_brokers = desired_nodes(caches, cluster, resources::Role::broker) > 0;
    return has_brokers ? kube::number_at(cluster, {"spec", "registry", "replicas"}) : 0;
}

std::vector<runtime::MetricSample> blocked_pools(const Caches& caches) {
    std::vector<runtime::MetricSample> samples;
    for (const kube::JsonPtr& pool : caches.all("BrokerPool", "")) {
        for (const auto& [type, what] : {std::pair(reconcile::kGrowthBlocked, "volume"),
                                         std::pair(reconcile::kScalingBlocked, "brokers")}) {
            const bool holds =
                !condition_of(*pool, type).is_null() && !is_stopped_on_purpose(*pool);
            samples.push_back(
                {resource_labels("BrokerPool", kube::name_of(*pool)), holds ? 1. : 0});
            samples.back().labels.emplace_back("what", what);
        }
    }
    return samples;
}

// The settings and arguments of a pod, which name every file that its server reads.
std::string settings_and_arguments(const Caches& caches, const nlohmann::json& pod) {
    const kube::ObjectName name = kube::name_of(pod);
    const kube::JsonPtr map = caches.find("ConfigMap", {name.name_space, name.name + "-config"});
    return kube::to_text(kube::value_at(pod, {"spec", "containers"})) +
           (map ? kube::to_text(kube::value_at(*map, {"data"})) : "");
}

}  // namespace

ResourceMetrics::ResourceMetrics(const Caches& caches, runtime::Metrics& metrics)
    : x_caches(caches) {
    for (const api::Kind& kind : api::all_kinds()) {
        x_kinds.try_emplace(std::string(kind.kind));
    }
    constexpr auto kGauge = runtime::MetricKind::gauge;
    metrics.family_callback(kGauge, "millrace_operator_resources",
                            "Resources by kind and readiness.",
                            [this] { return resource_counts(); });
    metrics.family_callback(
        kGauge, "millrace_operator_resource_not_ready",
        "1 for a resource that is neither ready nor stopped; at most 20 of each kind in a namespace.",
        [this] { return not_ready(); });
    metrics.family_callback(
        kGauge, "millrace_operator_nodes_desired",
        "Brokers of a cluster, members and observers of an ensemble, or registry pods that should run.",
        [this] { return node_counts(false); });
    metrics.family_callback(kGauge, "millrace_operator_nodes_serving",
                            "Pods of a cluster, an ensemble or a registry that are ready.",
                            [this] { return node_counts(true); });
    metrics.family_callback(
        kGauge, "millrace_operator_certificate_expiry_timestamp_seconds",
        "When a certificate of a cluster, an ensemble or a user expires, in seconds since 1970.",
        [this] { return certificate_expiries(); });
    metrics.family_callback(kGauge, "millrace_operator_capacity_blocked",
                            "1 for a pool whose volumes or brokers cannot follow its load.",
                            [this] { return blocked_pools(x_caches); });
}

void ResourceMetrics::take_change(const kube::JsonPtr& before, const kube::JsonPtr& after) {
    const std::string kind = kube::text_at(after ? *after : *before, {"kind"});
    const kube::ObjectName name = kube::name_of(after ? *after : *before);
    if (kind == "Secret") {
        x_secret_expiries.erase(name);
    }
    const auto found = x_kinds.find(kind);
    if (found == x_kinds.end()) {
        return;
    }
    Readiness& readiness = found->second;
    const bool is_ready = after && counts_as_ready(*after);
    readiness.ready += (is_ready ? 1 : 0) - (before && counts_as_ready(*before) ? 1 : 0);
    const bool is_stopped = after && is_stopped_on_purpose(*after);
    readiness.stopped += (is_stopped ? 1 : 0) - (before && is_stopped_on_purpose(*before) ? 1 : 0);
    std::set<std::string>& names = readiness.not_ready[name.name_space];
    if (after && !is_ready && !is_stopped) {
        names.insert(name.name);
    } else if (names.erase(name.name); names.empty()) {
        readiness.not_ready.erase(name.name_space);
    }
    if (kind == "KafkaUser") {
        x_user_expiries.erase(name);
        if (const auto end =
                api::parse_time(after ? kube::text_at(*after, {"status", "expires"}) : "")) {
            x_user_expiries[name] = *end;
        }
    }
}

ResourceMetrics::Samples ResourceMetrics::resource_counts() const {
    Samples samples;
    for (const auto& [kind, readiness] : x_kinds) {
        double others = readiness.stopped;
        for (const auto& [name_space, names] : readiness.not_ready) {
            others += static_cast<double>(names.size());
        }
        samples.push_back({{{"kind", kind}, {"ready", "true"}}, readiness.ready});
        samples.push_back({{{"kind", kind}, {"ready", "false"}}, others});
    }
    return samples;
}

ResourceMetrics::Samples ResourceMetrics::not_ready() const {
    Samples samples;
    for (const auto& [kind, readiness] : x_kinds) {
        for (const auto& [name_space, names] : readiness.not_ready) {
            for (const std::string& name : names | std::views::take(kNamedMax)) {
                samples.push_back({resource_labels(kind, {name_space, name}), 1});
            }
        }
    }
    return samples;
}

ResourceMetrics::Samples ResourceMetrics::node_counts(bool serving) const {
    Samples samples;
    for (const resources::Role role : {resources::Role::coordinator, resources::Role::broker}) {
        for (const kube::JsonPtr& resource : x_caches.all(kind_with_nodes(role), "")) {
            const kube::ObjectName name = kube::name_of(*resource);
            if (x_caches.is_unread(name.name_space)) {
                continue;  // Its pods may not have been listed yet.
            }
            const std::int64_t count =
                serving ? std::ranges::count_if(x_caches.pods(name, role), reconcile::serves)
                        : desired_nodes(x_caches, *resource, role);
            samples.push_back(
                {resource_labels(kind_with_nodes(role), name), static_cast<double>(count)});
            if (kube::flag_at(*resource, {"spec", "registry", "enabled"})) {
                samples.push_back(
                    {resource_labels("Registry", name),
                     static_cast<double>(registry_pods(x_caches, *resource, serving))});
            }
        }
    }
    return samples;
}

// A chain is valid until its first certificate expires, and a trust store until its last one does.
const ResourceMetrics::Expiries& ResourceMetrics::expiries_in(const kube::ObjectName& secret) {
    static const Expiries kNone;
    const kube::JsonPtr object = x_caches.find("Secret", secret);
    if (!object) {
        return kNone;
    }
    const auto [slot, is_new] = x_secret_expiries.try_emplace(secret);
    for (const auto& [entry, text] : is_new ? read_secret(*object).entries : SecretEntries()) {
        if (const std::vector<WallTime> ends = certificate_ends(text); !ends.empty()) {
            slot->second[entry] = text.contains("PRIVATE KEY") ? ends.front() : ends.back();
        }
    }
    return slot->second;
}

// Only files that a pod uses count. The operator does not renew the others.
ResourceMetrics::Samples ResourceMetrics::certificate_expiries() {
    std::map<runtime::MetricLabels, std::int64_t> earliest;
    const auto add = [&earliest](runtime::MetricLabels labels, std::string entry, WallTime end) {
        labels.emplace_back("certificate", std::move(entry));
        std::int64_t& millis = earliest.try_emplace(std::move(labels), end.millis).first->second;
        millis = std::min(millis, end.millis);
    };
    for (const auto& [user, end] : x_user_expiries) {
        add(resource_labels("KafkaUser", user), "user.crt", end);
    }
    for (const kube::JsonPtr& pod : x_caches.all("Pod", "")) {
        const std::string name_space = kube::name_of(*pod).name_space;
        std::string settings;
        for (const nlohmann::json& volume : kube::value_at(*pod, {"spec", "volumes"})) {
            const kube::ObjectName secret{name_space,
                                          kube::text_at(volume, {"secret", "secretName"})};
            for (const auto& [entry, end] : expiries_in(secret)) {
                settings = settings.empty() ? settings_and_arguments(x_caches, *pod) : settings;
                if (settings.contains("/" + entry)) {
                    add(issuer_labels(*x_caches.find("Secret", secret)), entry, end);
                }
            }
        }
    }
    Samples samples;
    for (const auto& [labels, millis] : earliest) {
        samples.push_back({labels, static_cast<double>(millis) / reconcile::kMillisPerSecond});
    }
    return samples;
}

}  // namespace millrace::kube_operator::server
