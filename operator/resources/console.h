// The Kubernetes objects of a cluster's web console. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "operator/resources/node.h"

namespace millrace::kube_operator::resources {

// Its value is the cluster. The console lacks kLabelCluster, by which pods are taken for nodes.
inline constexpr std::string_view kLabelConsole = "millrace.dev/console";
// The name is fixed, so that the author of a KafkaCluster cannot get the token of another account.
inline constexpr std::string_view kConsoleAccount = "millrace-console";
inline constexpr std::int64_t kConsolePort = 8080;

struct Console {
    std::string namespace_name;
    Owner owner;
    std::string image;
    api::PodTemplate pod;
    std::string resources;         // JSON; empty: the defaults
    std::string broker_resources;  // JSON of a pool; the defaults follow its CPU limit
    std::vector<std::string> arguments;
    std::map<std::string, std::string> variables;
    std::map<std::string, std::string> files;    // by their names under kConfigPath
    std::map<std::string, std::string> secrets;  // names, by the paths at which they are mounted
    std::string secret_versions;                 // a change of it replaces the pod
    bool has_account = false;
    bool has_service = false;
};

// The name of the pod, the ConfigMap and the Service.
std::string console_name(std::string_view cluster);

// It changes when the pod has to be replaced, and is the pod's kAnnotationHash.
std::string console_hash(const Console& console);
std::string console_config_map(const Console& console);
std::string console_pod(const Console& console);
std::string console_service(const Console& console);

}  // namespace millrace::kube_operator::resources
