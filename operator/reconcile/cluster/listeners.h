// The listeners of a cluster's brokers: which they have now, how clients reach them, and what protects them.
#pragma once

#include "operator/reconcile/cluster/broker_nodes.h"

namespace millrace::kube_operator::reconcile {

// The listeners that brokers keep for each other and for the operator. No listener of a user can have these names or ports.
inline constexpr std::string_view kInterPlain = "inter-plain";
inline constexpr std::string_view kInterTls = "inter-tls";  // both sides show a certificate

// The organization in the certificates of brokers and of the operator. Those of users have none.
inline constexpr std::string_view kOrganization = "millrace.dev";
std::string broker_common_name(const api::KafkaCluster& cluster);
std::string operator_common_name(const api::KafkaCluster& cluster);

// Entries of the Secret that a broker mounts, beside "<listener>.pem" for each certificate of the user's own.
inline constexpr std::string_view kKeyStoreEntry = "key-store.pem";  // key, then chain
inline constexpr std::string_view kClusterCaEntry = "cluster-ca.crt";
inline constexpr std::string_view kClientsCaEntry = "clients-ca.crt";

// The entry with the CA of a listener's OAuth provider.
std::string oauth_entry(const api::ListenerSpec& listener);

// The declared listeners. Without any: plaintext on 9092.
std::vector<api::ListenerSpec> listeners_of(const api::KafkaClusterSpec& spec);

// What brokers are to listen on now. The listener between them changes in three rolls: all open the next one, all use it, all close the
// former one. The ports of the pods tell how far that has come; the first is the one that a broker uses.
struct ListenerLayout {
    std::vector<api::ListenerSpec> listeners;  // the first is between brokers
    std::vector<api::ListenerSpec> former;     // those of them that are about to be closed
    bool has_own_listener = false;             // false: brokers share one with clients
    bool needs_certificates = false;
};
ListenerLayout listener_layout(const ClusterInput& input);

// The value of super.users. more: that of spec.config.
std::string super_users(const api::KafkaCluster& cluster, std::string_view more);
// The settings that give the listeners their protocols, stores and logins, and those of the authorizer. more_super_users: a value of
// super.users that holds too.
std::map<std::string, std::string> listener_settings(const api::KafkaCluster& cluster,
                                                     const ListenerLayout& layout,
                                                     std::string_view more_super_users);

// Gives a node its ports, its certificates and the arguments with its addresses. A listener whose address is not known is left out. Returns
// what the node waits for; empty: nothing.
std::string give_listeners(const ClusterInput& input, const ListenerLayout& layout,
                           resources::Node& node);

// The Services, the NetworkPolicy, the certificates that are needed, status.listeners and
// the conditions "Unprotected" and "NetworkWarning".
void plan_listeners(const ClusterInput& input, const std::vector<PoolNodes>& pools,
                    ClusterPlan& plan);

// The Service that clients inside Kubernetes start from, without its ports.
resources::ServiceSpec bootstrap_service(const api::KafkaCluster& cluster);

}  // namespace millrace::kube_operator::reconcile
