// What one pass has found out about the claims that are taken over (take_over.h).
#pragma once

#include <optional>
#include <set>

#include "operator/api/metadata.h"

namespace millrace::kube_operator::reconcile {

struct TakeOverState {
    std::optional<api::Condition> problem{};  // the condition Ready, while a claim cannot be used
    std::set<std::string> free_claims{};      // taken over, and mounted by no pod of somebody else
};

// What a rollout waits for while there is a problem, since a new pod might not get its claims.
inline constexpr std::string_view kTakeOverBlocker = "the claims of spec.takeOver";

}  // namespace millrace::kube_operator::reconcile
