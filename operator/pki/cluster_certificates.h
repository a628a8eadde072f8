// The certificates of a KafkaCluster or a CoordinatorEnsemble: the Secrets that its nodes and the operator get from its CAs. Nodes read their
// files again when they change, so nothing here asks for a restart.
#pragma once

#include "operator/pki/secrets.h"

namespace millrace::kube_operator::server {

struct ClusterCertificates {
    Authority authority;          // that issues for the nodes
    SecretEntries for_all_nodes;  // trust stores, and key stores with certificates of the user
    std::optional<api::Condition> key_replacement{};             // as in reconcile::NodeKnowledge
    api::KeyAlgorithm key_algorithm = api::KeyAlgorithm::ecdsa;  // of the nodes; see node_keys.h
    std::map<std::string, std::string> listener_trust{};         // as in reconcile::ConsoleView
    Result<std::string> registry_store{};  // of spec.registry.certificate; an error stops no broker
};
using CertificatesLoaded = std::move_only_function<void(Result<ClusterCertificates>)>;

// Brings the CAs up to date, and reads them and the certificates that listeners name. object: the resource, for Events. An error says what a
// person has to change, or what the API has answered.
void load_certificates(PkiContext& context, const kube::JsonPtr& object,
                       const api::KafkaCluster& cluster, CertificatesLoaded then);
void load_certificates(PkiContext& context, const kube::JsonPtr& object,
                       const api::CoordinatorEnsemble& ensemble, CertificatesLoaded then);

// Whether such an error only says that the cache was behind.
bool is_stale_read(const Error& error);

// What brings the Secrets of the nodes and of the operator up to date, and deletes those of nodes that are gone.
std::vector<reconcile::Action> certificate_actions(
    const PkiContext& context, const api::KafkaCluster& cluster,
    const ClusterCertificates& certificates,
    const std::vector<reconcile::WantedCertificate>& wanted);
std::vector<reconcile::Action> certificate_actions(
    const PkiContext& context, const api::CoordinatorEnsemble& ensemble,
    const ClusterCertificates& certificates,
    const std::vector<reconcile::WantedCertificate>& wanted);

// What brings the Secret of the cluster's schema registry up to date. Its certificate has the
// operator's subject, which is a super user already, so a new registry restarts no broker.
std::vector<reconcile::Action> registry_secret_actions(const PkiContext& context,
                                                       const reconcile::ClusterInput& input,
                                                       const ClusterCertificates& certificates);

// What the operator shows and trusts at the nodes of a role. None: it is not issued yet.
std::optional<LinkCredentials> operator_credentials(const Caches& caches,
                                                    const kube::ObjectName& cluster,
                                                    resources::Role role);

// The same for the port for clients of an ensemble. Empty until every member takes TLS.
LinkCredentials ensemble_credentials(const Caches& caches, const kube::ObjectName& ensemble);

// A question to the admin port of a pod, with TLS if the pod has it.
NodeProbe::Question admin_question(const Caches& caches, const std::string& name_space,
                                   const reconcile::PodView& pod, std::string path);
// The one for what a node says of itself.
NodeProbe::Question status_question(const Caches& caches, const std::string& name_space,
                                    const reconcile::PodView& pod);

}  // namespace millrace::kube_operator::server
