// Keeps the keys of the nodes and their cipher suites compatible. A suite of TLS 1.2 needs either
// an RSA or an ECDSA key. Nodes load a new key while they run, but new suites only at a restart.
#pragma once

#include <map>
#include <set>
#include <string>

#include "operator/api/certificates.h"
#include "operator/resources/node.h"

namespace millrace::kube_operator::reconcile {

using SettingsFiles = std::map<std::string, std::string>;  // the text of each, by pool or by node

struct KeyInput {
    resources::Role role = resources::Role::broker;
    api::KeyAlgorithm wanted = api::KeyAlgorithm::ecdsa;
    std::set<api::KeyAlgorithm> issued;  // of the keys in the Secrets of the nodes
    SettingsFiles settings;              // that the pools are to have; "" for an ensemble
    SettingsFiles running;               // that the pods were started with
    // For a cluster: the keys in the user's Secrets, by listener, and those of its ensemble.
    std::map<std::string, api::KeyAlgorithm> listener_keys;
    std::set<api::KeyAlgorithm> ensemble_keys;
    SettingsFiles brokers;  // for an ensemble: the running brokers that connect to it with TLS
};

struct KeyPlan {
    api::KeyAlgorithm algorithm = api::KeyAlgorithm::ecdsa;  // that the nodes' keys have from now
    std::map<std::string, std::string> refused;              // as NodeKnowledge::refused_settings
    // The new settings work only with this algorithm: no restart until every node has loaded it.
    bool holds_roll = false;
};

// The keys change only when every running node can use them, and only to an accepted spec.
KeyPlan plan_keys(const KeyInput& input);

}  // namespace millrace::kube_operator::reconcile
