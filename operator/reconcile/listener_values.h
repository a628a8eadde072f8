// What the plan of a cluster reads and gives for its listeners.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "operator/resources/node.h"

namespace millrace::kube_operator::reconcile {

// A Service of one listener.
struct ServiceView {
    std::string uid;
    std::string listener;
    std::optional<std::int64_t> node_id;  // none: clients start from it
    std::int64_t node_port = 0;           // 0: it has none
    std::string ingress;                  // name or address of its load balancer; empty: none
};

// The certificate that a node needs.
struct WantedCertificate {
    resources::Node node;
    std::set<std::string> names;  // DNS names and addresses
};

}  // namespace millrace::kube_operator::reconcile
