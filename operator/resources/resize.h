// Which changes of a container's resources a running pod is given (KEP-1287). Pure.
#pragma once

#include <string>

namespace millrace::kube_operator::resources {

// from, to: as Node::resources. False where an entry is removed, which Kubernetes cannot do, and where the memory limit is new or lower: that
// may end a server, and all pods are resized at once.
bool is_resizable(const std::string& from, const std::string& to);

}  // namespace millrace::kube_operator::resources
