// The size to request for a claim that exists, and what to report if it does not get that size.
#pragma once

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

inline constexpr std::string_view kClaimsLarger = "ClaimsLarger";  // a reason of "Warning"

// Whether the claim has to keep its request, because Kubernetes would reject the wanted size. A
// request can be lowered only to a size above the capacity, which corrects a failed expansion.
bool keeps_larger_request(const ClaimView& claim, const std::string& wanted);

// The size to apply. The API takes marks and size together or not at all, so a claim is marked
// before it grows.
std::string size_for_now(const ClaimView& claim, const resources::Node& node);

// The condition Warning for claims that fail to grow or are larger than wanted.
std::optional<api::Condition> claims_warning(const std::vector<resources::Node>& nodes,
                                             const NodeKnowledge& known, WallTime now);

// Whether the emptyDir of a pod with Ephemeral storage has another sizeLimit than wanted. The limit
// is compared and not hashed, so that the hashes of existing pods stay valid.
bool has_other_size_limit(const resources::Node& node, const PodView& pod);

}  // namespace millrace::kube_operator::reconcile
