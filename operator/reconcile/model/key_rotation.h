// Decides when the rotation of a CA key may take its next step. operator/pki reads the Secrets,
// checks the certificates and performs the step.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "lib/base/time.h"

namespace millrace::kube_operator::reconcile {

inline constexpr std::int64_t kAuthorityDays = 3650;  // the validity of a generated CA

// What the rotation waits for, as the reason and part of the message of condition ReplacingCaKey.
struct RotationWait {
    std::string_view reason;
    std::string what;
};

// How far the result of the last step has spread.
struct RotationProgress {
    bool ca_has_expired = false;
    std::optional<RotationWait> outdated_secret{};
    std::string outdated_nodes{};  // empty: every node has loaded its stores, or cannot report them
    bool has_older_image = false;  // a node cannot report which stores it has loaded
    std::optional<std::int64_t> overlap_s{};  // unset: clients need no time before the next step
    std::optional<WallTime> overlap_end{};    // as stored in the Secret; unset: it has not begun
};

struct TakeNextStep {};
struct BeginOverlap {
    WallTime end;
};
using RotationDecision = std::variant<TakeNextStep, BeginOverlap, RotationWait>;

RotationDecision decide_rotation(const RotationProgress& progress, WallTime now);

}  // namespace millrace::kube_operator::reconcile
