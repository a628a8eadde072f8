// A spec.restoreFrom has either been carried out on the nodes' data, or its resource is stalled. The
// status and the claims record which one it was.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Of a claim: nothing is restored onto it any more. It outlives the status, and its value is
// status.restore.request, or "true" if there is none.
inline constexpr std::string_view kAnnotationRestored = "millrace.dev/restored";

// The fields that decide which data a restore gives, such as "ID at cut 7".
std::string request_of(const api::RestoreFrom& from);

// The request that the claims record; empty: none.
std::string recorded_request(const NodeKnowledge& known);
void record_request(const api::RestoreStatus& restore, const NodeKnowledge& known,
                    const std::vector<resources::Node>& nodes, std::vector<Action>& actions);

// The condition RestoreIgnored of a resource of this kind; none: its restore is under way or done.
std::optional<api::Condition> ignored_restore(std::string_view kind, const api::RestoreFrom& from,
                                              const api::RestoreStatus& restore);

}  // namespace millrace::kube_operator::reconcile
