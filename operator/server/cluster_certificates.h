// The CAs of a KafkaCluster, and the Secrets that its brokers and the operator get from them. Brokers read their files again when they
// change, so nothing here asks for a restart.
#pragma once

#include "operator/server/secrets.h"

namespace millrace::kube_operator::server {

struct ClusterCertificates {
    Authority cluster_ca;
    SecretEntries for_all_brokers;  // trust stores, and key stores with certificates of the user
};

// Reads the CAs and the certificates that listeners name. The CAs that the operator generates are made or renewed first. An error says
// what a person has to change, or what the API has answered.
void load_certificates(World& world, const api::KafkaCluster& cluster,
                       std::move_only_function<void(Result<ClusterCertificates>)> then);

// What brings the Secrets of the brokers and of the operator up to date, and deletes those of brokers that are gone.
std::vector<reconcile::Action> certificate_actions(
    const World& world, const api::KafkaCluster& cluster, const ClusterCertificates& certificates,
    const std::vector<reconcile::WantedCertificate>& wanted);

// What the operator shows and trusts at the brokers' own listener. None: it is not issued yet.
std::optional<LinkCredentials> operator_credentials(const Caches& caches,
                                                    const kube::ObjectName& cluster);

}  // namespace millrace::kube_operator::server
