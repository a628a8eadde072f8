// The client properties for a KafkaCluster and a KafkaUser.
#pragma once

#include <map>
#include <string>

#include "cli/frame/options.h"

namespace millrace::cli {

using ProfileEntries = std::map<std::string, std::string>;

// Reads --kafka-cluster, --kafka-user and their Secrets with kubectl. Without --listener, it takes
// a listener with the user's authentication, and prefers one that is exposed outside Kubernetes.
Result<ProfileEntries> kubernetes_profile(const Options& options);

}  // namespace millrace::cli
