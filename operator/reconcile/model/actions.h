// What a plan asks of the API server, and what comes back if it is refused.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <variant>

#include "operator/resources/node.h"

namespace millrace::kube_operator::reconcile {

// Actions are carried out in the order given. When the API refuses an object that belongs to a node, the later actions of that node
// are left out; when it refuses to let go of a pod, only later objects of the node are applied. Those of other nodes, and those that belong to
// none, go on.
struct ApplyObject {
    std::string json;
    std::string node{};  // its ClusterNode, or its own name if nothing needs it; empty: none
};
struct DeletePod {
    std::string name;  // the node's name too
    std::string uid;
    bool evict = false;  // it serves: it goes only if disruption budgets allow it
    // The pod that is to take its place, as JSON: it goes only if the API would take that one. Empty: it goes in any case.
    std::string next{};
    std::string after{};  // another node: this is one of its actions, and is left out with them
    bool force = false;   // its machine is not waited for
};
// Gives a running pod other resources. If the API refuses, the pod is marked as one that needs a restart for them.
struct ResizePod {
    std::string name;
    std::string uid;
    std::string json;           // resources::pod_resize
    std::string resources;      // for its annotations afterwards
    std::string settings_hash;  // the same
};
// Changes the metadata of an object, which also works for a running pod.
struct PatchMetadata {
    std::string kind;
    std::string name;
    std::string uid{};  // empty: whichever has the name
    std::map<std::string, std::string> annotations{};
    std::string removed_label{};
    // The new owner. Nothing is changed unless the API server confirms that it exists and stays.
    std::optional<resources::Owner> owner{};
    std::string node{};  // as in ApplyObject
};
struct DeleteObject {
    std::string kind;
    std::string name;
    std::string uid;            // empty: whichever has the name
    std::string node{};         // as in ApplyObject
    std::string api_version{};  // for a kind that has several
};
struct Announce {
    bool warning = false;
    std::string reason;   // UpperCamelCase
    std::string message;  // a sentence
    std::string pool{};   // the BrokerPool it is about; empty: the resource of the plan
    std::string node{};   // said only when the actions of this node went well so far
};
using Action =
    std::variant<ApplyObject, DeletePod, ResizePod, PatchMetadata, DeleteObject, Announce>;

// The API would not do what was asked, or the ensemble. It is asked again in later passes.
struct Refusal {
    std::string node;     // as in the action; empty: none
    std::string reason;   // UpperCamelCase
    std::string message;  // names the object, and has the API's own sentence
};

}  // namespace millrace::kube_operator::reconcile
