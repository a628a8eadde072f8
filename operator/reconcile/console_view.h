// What exists of a cluster's web console.
#pragma once

#include <string>

namespace millrace::kube_operator::reconcile {

// A UID is empty if the object is not there.
struct ConsoleView {
    std::string pod_uid;
    std::string config_map_uid;
    std::string service_uid;
    std::string hash;  // of the pod
    bool is_ready = false;
    bool is_deleting = false;
    bool has_ended = false;       // for example by an eviction
    std::string secret_versions;  // of the Secrets of the operator's that the console reads
};

}  // namespace millrace::kube_operator::reconcile
