// The Kubernetes objects of a cluster's schema registry. Pure.
#pragma once

#include "operator/api/services.h"
#include "operator/resources/node.h"

namespace millrace::kube_operator::resources {

// Its value is the cluster. The registry lacks kLabelCluster, by which pods are taken for nodes.
inline constexpr std::string_view kLabelRegistry = "millrace.dev/registry";
// Of a pod: Registry::access.
inline constexpr std::string_view kAnnotationAccess = "millrace.dev/access";
inline constexpr std::int64_t kRegistryPort = 8081;
// The entry of the registry's Secret with the operator's "user:password".
inline constexpr std::string_view kOperatorLoginEntry = "operator.login";
// The entry with the key and the chain of spec.registry.certificate.
inline constexpr std::string_view kOwnCertificateEntry = "own.pem";
// The kLabelListener of the registry's route. No listener can have this name.
inline constexpr const char* kRegistryRoute = "schema-registry";

struct Registry {
    std::string namespace_name;
    Owner owner;
    std::string image;
    std::int64_t replicas = 0;
    api::PodTemplate pod;
    api::IpFamilies ip;
    std::string resources;         // JSON; empty: the defaults
    std::string broker_resources;  // JSON of a pool; the defaults follow its CPU limit
    std::vector<std::string> arguments;
    std::map<std::string, std::string> files;  // by their names under kConfigPath
    bool mounts_secret = false;                // at kCertificatesPath
    std::string secret_version;                // a change of it replaces the pods
    bool has_tls = false;
    bool has_logins = false;

    // Replicas that differ in this cannot forward requests to each other.
    std::string access() const;
};

// The name of the Service, the ConfigMap, the disruption budget and the NetworkPolicy.
std::string registry_name(std::string_view cluster);
std::string registry_secret_name(std::string_view cluster);
std::string registry_pod_name(std::string_view cluster, std::int64_t index);
// The headless Service that gives the pods their DNS names.
std::string registry_pods_service(std::string_view cluster);
// The DNS name of a pod. The name "*" gives the wildcard for all of them.
std::string registry_pod_host(std::string_view pod, std::string_view cluster,
                              std::string_view namespace_name);

// It changes when the pods have to be replaced, and is their kAnnotationHash.
std::string registry_hash(const Registry& registry);
std::string registry_pod(const Registry& registry, std::int64_t index);
// The ConfigMap, both Services and the disruption budget.
std::vector<std::string> registry_objects(const Registry& registry);
// peers: a JSON list of NetworkPolicyPeer; empty: everybody.
std::string registry_policy(const Registry& registry, const std::string& peers,
                            const std::string& operator_namespace);

}  // namespace millrace::kube_operator::resources
