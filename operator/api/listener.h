// The part of a KafkaCluster that says where clients connect, and who they have to be.
#pragma once

#include <array>

#include "operator/api/certificates.h"
#include "operator/api/services.h"

namespace millrace::kube_operator::api {

// What one broker has in place of the templates of its listener. Empty or absent: as the templates say.
struct BrokerAddress {
    std::int64_t id = 0;
    std::string host;
    std::optional<std::int64_t> port;
    std::optional<std::int64_t> node_port;
    MetadataTemplate metadata;  // of its route if the listener has routes, else of its Service
    std::string load_balancer_ip;
};

// The Services of a listener that is not internal: one to start from, and one for each broker.
struct ListenerServices {
    MetadataTemplate brokers;  // values can contain {nodeId} and {nodePodName}
    MetadataTemplate bootstrap;
    std::optional<std::int64_t> bootstrap_node_port;
    std::string node_port_template;
    std::string traffic_policy;  // Cluster or Local; empty: the default of Kubernetes
    std::string load_balancer_class;
    std::vector<std::string> source_ranges;  // CIDR
    std::string bootstrap_ip;                // of its load balancer
    bool allocates_node_ports = true;        // for load balancers
    IpFamilies ip;
};

// The Ingresses, TLSRoutes or OpenShift Routes of a listener: one for each of its Services.
struct ListenerRoutes {
    std::string bootstrap_host;
    std::string ingress_class;
    std::string parents;       // JSON list of ParentReference
    MetadataTemplate brokers;  // values can contain {nodeId} and {nodePodName}
    MetadataTemplate bootstrap;
};

// A certificate and its key in a Secret of the user.
struct ListenerCertificate {
    std::string secret;  // empty: the cluster CA issues one for each broker
    std::string certificate_key;
    std::string private_key_key;
};

// The provider whose tokens a listener takes.
struct ListenerOAuth {
    std::string issuer;
    std::string keys_url;  // of its JWKS
    std::vector<std::string> audiences;
    std::string user_claim;      // empty: sub
    std::string trusted_secret;  // with the CA of keys_url; empty: those of the image
    std::string trusted_entry;   // empty: ca.crt
};

// The types of a Node's addresses, beginning with those that most likely work from outside.
inline constexpr std::array<std::string_view, 5> kNodeAddressTypes{
    "ExternalDNS", "ExternalIP", "InternalDNS", "InternalIP", "Hostname"};

struct ListenerSpec {
    std::string name;
    std::int64_t port = 9092;
    std::string type;  // internal, cluster-ip, nodeport, loadbalancer, ingress, tlsroute or route
    bool tls = false;
    std::string authentication{};  // tls, oauth or a password login; empty: none
    std::string host_template{};
    std::string port_template{};
    std::vector<BrokerAddress> brokers{};
    ListenerServices services{};
    ListenerRoutes routes{};
    bool uses_cluster_domain = false;  // in the advertised names of Services and pods
    ListenerCertificate certificate{};
    std::vector<std::string> alternative_names{};  // more names in the brokers' certificates
    std::string peers{};  // JSON list of NetworkPolicyPeer; empty: everybody
    ListenerOAuth oauth{};
    std::string address_type{};  // of kNodeAddressTypes, for nodeport; empty: status.hostIP
};

struct ListenerStatus {
    std::string name;
    std::string bootstrap;  // "host:port,host:port"; empty while the address is not known
};

struct ClusterSecurity {
    std::string authorization;  // simple; empty: everybody may do everything
    std::vector<std::string> super_users;
    CertificateTerms terms;
    AuthoritySpec cluster_ca;
    AuthoritySpec clients_ca;
};

// The object "certificate".
void describe_certificate(FieldVisitor& visitor, ListenerCertificate& certificate,
                          std::string_view doc);
// The object "trustedCertificate": a Secret, and its entry.
void describe_trusted(FieldVisitor& visitor, std::string& secret, std::string& entry,
                      const ObjectField& field);

void describe(FieldVisitor& visitor, std::vector<ListenerSpec>& listeners);
void describe(FieldVisitor& visitor, std::vector<ListenerStatus>& listeners);
// Its fields go into the object that is open.
void describe(FieldVisitor& visitor, ClusterSecurity& security);

}  // namespace millrace::kube_operator::api
