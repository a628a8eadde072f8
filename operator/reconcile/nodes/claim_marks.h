// Reads and writes the annotations of a node's claims, which outlive the statuses of resources.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// The annotation of the claim that resources::claim_name gives; empty if either does not exist.
std::string mark_of(const NodeKnowledge& known, const resources::Node& node, std::string_view key);

// Adds the action that sets it, if the claim exists and has another value.
void set_mark(const NodeKnowledge& known, const resources::Node& node, std::string_view key,
              const std::string& value, std::vector<Action>& actions);

}  // namespace millrace::kube_operator::reconcile
