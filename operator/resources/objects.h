// From a node (or a cluster) to the Kubernetes objects it needs, as JSON text ready for server-side apply. Pure: equal input
// gives equal bytes.
#pragma once

#include <optional>
#include <string>

#include "operator/api/kafka_cluster.h"
#include "operator/resources/node.h"

namespace millrace::kube_operator::resources {

std::string config_map_name(const Node& node);
std::string config_map(const Node& node);
// Only for storage of type PersistentClaim. Owned by the resource only when storage.delete_claim says so.
std::string volume_claim(const Node& node);
std::string pod(const Node& node);
// What the subresource resize of its pod is given.
std::string pod_resize(const Node& node);
// The ClusterNode that records the identity.
std::string cluster_node(const Node& node);

// A Rebalance that belongs to the cluster and needs no approval. spec.action is left to people.
std::string rebalance(const api::KafkaCluster& cluster, const std::string& name,
                      std::string_view mode, const std::vector<std::int64_t>& brokers);
// A run of balancing.mode. It has the annotation, and needs approval unless the mode is Auto.
inline constexpr const char* kAnnotationBalanceRun = "millrace.dev/balance-run";
std::string balance_run(const api::KafkaCluster& cluster, const std::string& name,
                        const std::string& reason, std::optional<std::int64_t> bytes_max);
// On the Rebalance of a KafkaTopic of another namespace, which cannot be its owner: "namespace/name".
inline constexpr std::string_view kAnnotationTopic = "millrace.dev/kafka-topic";
// Of a pod with Ephemeral storage: the size that was asked for. An admission policy may change the limit itself.
inline constexpr std::string_view kAnnotationSizeLimit = "millrace.dev/size-limit";
// A Rebalance for the replication factor of a topic. owner: the KafkaTopic.
std::string topic_rebalance(const api::KafkaCluster& cluster, const std::string& name,
                            const api::Metadata& owner, const std::string& topic,
                            std::int64_t replicas);

// The Ingress, TLSRoute or OpenShift Route in front of a Service.
struct RouteSpec {
    std::string kind;
    std::string host;       // empty: OpenShift chooses one
    std::int64_t port = 0;  // of the controller or gateway
    std::string ingress_class;
    std::string parents;  // JSON list of ParentReference
    api::MetadataTemplate metadata;
};

// What the Service of one listener has beside the others.
struct Exposure {
    std::string listener;
    std::string type;                       // ClusterIP, NodePort or LoadBalancer
    std::optional<std::int64_t> node_id{};  // the one broker behind it; none: all
    std::int64_t node_port = 0;             // 0: Kubernetes chooses
    std::string traffic_policy;
    std::string load_balancer_class;
    std::vector<std::string> source_ranges;
    std::string load_balancer_ip{};
    bool allocates_node_ports = true;
    std::optional<RouteSpec> route{};
};

struct ServiceSpec {
    std::string name;
    std::string namespace_name;
    std::string cluster;
    Role role = Role::broker;
    Owner owner;
    std::vector<Port> ports;
    bool headless = false;
    std::optional<Exposure> exposure{};
    bool is_alias = false;
    api::MetadataTemplate metadata{};
    api::IpFamilies ip{};
};
std::string service(const ServiceSpec& spec);

// At most one node of the role may be evicted at a time. nodes: how many there are. (maxUnavailable would count from the number that is
// wanted, which may be lower.) Observers do not count: no quorum needs them. A pod that is not ready may always go,
// unless guards_unready is set.
std::string pod_disruption_budget(const ServiceSpec& spec, std::int64_t nodes,
                                  bool guards_unready = false);

// Who may reach some ports of the nodes. A rule that names nobody admits everybody.
struct Ingress {
    std::vector<Port> ports;
    std::string peers{};               // JSON list of NetworkPolicyPeer
    bool from_own_nodes = false;       // those of the same cluster and role
    bool from_brokers = false;         // those of any cluster in the namespace
    std::string operator_namespace{};  // the operators that run there
    bool admits_mesh = true;           // the same peers may use the tunnel of Istio's ambient mode
};
// Ports without a rule are closed.
std::string network_policy(const ServiceSpec& spec, const std::vector<Ingress>& rules);

// The address clients inside the cluster use: "<service>.<namespace>.svc".
std::string service_host(const ServiceSpec& spec);

}  // namespace millrace::kube_operator::resources
