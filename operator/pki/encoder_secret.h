// The Secret with the generated password.encoder.secret of a cluster. The first ClusterLink with
// credentials creates it, so that no other cluster is restarted for it. It has no owner, because
// the passwords that it encrypts stay in the coordinators when the KafkaCluster is deleted.
#pragma once

#include "operator/pki/secrets.h"

namespace millrace::kube_operator::server {

// A digest of the value in the cached Secret, or an empty string if the cluster has none.
std::string encoder_version(const Caches& caches, const kube::ObjectName& cluster);

// Creates the Secret unless it exists. Errors: those of kube::Client; invalid_argument if another
// Secret has the name.
void create_encoder_secret(PkiContext& context, const kube::ObjectName& cluster,
                           std::move_only_function<void(Status)> then);

}  // namespace millrace::kube_operator::server
