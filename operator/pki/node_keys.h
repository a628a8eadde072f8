// Reads which keys the nodes have, for the decision in reconcile/key_algorithm.h.
#pragma once

#include "operator/pki/cluster_certificates.h"
#include "operator/reconcile/model/key_algorithm.h"

namespace millrace::kube_operator::server {

struct NodeKeys {
    api::KeyAlgorithm algorithm = api::KeyAlgorithm::ecdsa;  // for ClusterCertificates
    std::map<std::string, std::string> refused;              // as NodeKnowledge::refused_settings
    std::string awaited;  // what a roll waits for; empty: nothing
};
using KeysChecked = std::move_only_function<void(NodeKeys)>;

void check_keys(PkiContext& context, const reconcile::ClusterInput& input,
                const ClusterCertificates& certificates, KeysChecked then);
void check_keys(PkiContext& context, const reconcile::EnsembleInput& input, KeysChecked then);

}  // namespace millrace::kube_operator::server
