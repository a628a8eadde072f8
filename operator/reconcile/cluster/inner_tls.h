// TLS within a cluster: on all ports of coordinators, from brokers to them, and on admin ports. The annotations of the pods tell how far a
// change has come. The listener between brokers is in listeners.h.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// In the Secrets of members and of their clients, beside kKeyStoreEntry.
inline constexpr std::string_view kCoordinatorCaEntry = "coordinator-ca.crt";

// The Secret with the one identity that the clients of an ensemble share: brokers, the operator, and whoever else may read it.
std::string client_secret_name(std::string_view ensemble);

// The Secret that brokers mount for coordinators of others, a copy of what spec.coordinator names; and its entries.
std::string access_secret_name(std::string_view cluster);
inline constexpr std::string_view kAccessCaEntry = "zookeeper-ca.crt";
inline constexpr std::string_view kAccessKeyStoreEntry = "zookeeper-client.pem";
inline constexpr std::string_view kAccessJaasEntry = "zookeeper-client.jaas";

// The step that members are to be started with now. It is next to the step of every pod, so that all of them understand each other.
resources::TlsStep tls_step(const EnsembleInput& input);

// Gives a member the certificates and the arguments of a step.
void give_member_tls(resources::TlsStep step, resources::Node& node);

// What the members need; empty while none of them has TLS or is to get it.
std::vector<WantedCertificate> member_certificates(const EnsembleInput& input);

// Sets status.tls and the condition "Unprotected".
void report_tls(const EnsembleInput& input, api::CoordinatorEnsembleStatus& status);

// Whether a cluster has TLS, a login or authorization. Then nothing within it is to speak plain text.
bool is_secured(const api::KafkaClusterSpec& spec);

// Whether the image of the brokers can guard their admin port. An older one keeps the settings that it runs with, and its pods.
bool knows_admin_tls(const ClusterInput& input);

// Gives a broker the arguments for its admin port, and its TLS and login towards the coordinators. It has its listeners already.
void give_broker_tls(const ClusterInput& input, resources::Node& node);

// Why the first brokers of a secured cluster are not started yet: they would speak plain text to their ensemble. Empty: they are.
std::string awaited_tls(const ClusterInput& input);

}  // namespace millrace::kube_operator::reconcile
