// What the plans know about machines (Kubernetes Nodes), and about the place of a pod on them.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/base/time.h"

namespace millrace::kube_operator::reconcile {

// A Kubernetes Node.
struct MachineView {
    std::map<std::string, std::string> labels{};
    std::map<std::string, std::string> addresses{};  // by type, such as ExternalIP
    WallTime created{};
    bool is_ready = false;
    bool is_silent = false;  // its kubelet has reported, and no longer does
    bool is_cordoned = false;
};

// The state of the machines that can mount a volume. The highest value of a pod's volumes counts.
enum class VolumeReach {
    reachable,     // a machine that can mount it works, or is expected to
    unreadable,    // the operator may not read its PersistentVolume or the Nodes
    unanswered,    // the API server has not answered
    zone_down,     // it belongs to a zone in which no Node is ready
    machine_down,  // it belongs to one machine, whose Node is not ready
    machine_gone,  // it belongs to one machine, whose Node was deleted
};

struct PodMachine {
    std::string name;  // of the Node; empty while the pod is not scheduled
    // As resources::Node::machine_needs and machine_values, from the annotations of the pod.
    std::map<std::string, std::string> needs;
    std::map<std::string, std::string> values;
    std::vector<std::string> claims;  // the names of those that the pod mounts

    // The following members are set only for pods for which Nodes or volumes were read.
    std::optional<MachineView> node;
    std::string problem;     // why the Node could not be read
    bool is_denied = false;  // the problem is a missing permission
    bool has_bound_claim = false;
    VolumeReach reach = VolumeReach::unreadable;
};

}  // namespace millrace::kube_operator::reconcile
