// What exists of a cluster's web console.
#pragma once

#include <map>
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
    std::map<std::string, std::string> unowned{};  // UIDs of the objects without an owner, by kind
    // By listener with a certificate of the user's: the PEM certificates that verify it.
    std::map<std::string, std::string> listener_trust{};
};

}  // namespace millrace::kube_operator::reconcile
