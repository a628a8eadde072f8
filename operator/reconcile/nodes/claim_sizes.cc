#include "operator/reconcile/nodes/claim_sizes.h"

#include <fmt/format.h>

#include "operator/api/quantity.h"
#include "operator/reconcile/model/conditions.h"

namespace millrace::kube_operator::reconcile {
namespace {

// False if either text is not a quantity.
bool is_above(const std::string& size, const std::string& other) {
    const auto first = api::Quantity::parse(size);
    const auto second = api::Quantity::parse(other);
    return first && second && *first > *second;
}

// node: one of resources::per_claim.
std::string size_field(const resources::Node& node) {
    if (!node.storage.grow_limit.empty()) {
        return "storage.autoGrow.limit, and any size above it,";
    }
    return node.volume_id == 0
               ? "storage.size " + node.storage.size
               : fmt::format("size {} of volume {}", node.storage.size, node.volume_id);
}

// Why a claim does not grow; empty if nothing is wrong. Older drivers report their errors only in
// Events, and leave the condition Resizing in place.
std::string resize_failure(const ClaimView& claim, WallTime now) {
    constexpr std::int64_t kLongestMillis = 600'000;
    if (claim.resize_error.empty() && claim.resizing_since &&
        now.millis - claim.resizing_since->millis > kLongestMillis) {
        return fmt::format("it has been resizing since {}; see its Events",
                           to_iso8601(*claim.resizing_since));
    }
    return claim.resize_error;
}

}  // namespace

bool keeps_larger_request(const ClaimView& claim, const std::string& wanted) {
    return is_above(claim.size, wanted) && !is_above(wanted, claim.capacity);
}

std::string size_for_now(const ClaimView& claim, const resources::Node& node) {
    const bool is_marked = node.data_since.empty() || (claim.data_since == node.data_since &&
                                                       claim.members == node.data_members);
    return keeps_larger_request(claim, node.storage.size) || !is_marked ? claim.size
                                                                        : node.storage.size;
}

std::optional<api::Condition> claims_warning(const std::vector<resources::Node>& nodes,
                                             const NodeKnowledge& known, WallTime now) {
    std::vector<std::string> larger;
    std::string field;
    for (const resources::Node& whole : nodes) {
        for (const resources::Node& node : resources::per_claim(whole)) {
            const auto found = known.claims.find(resources::claim_name(node));
            if (found == known.claims.end()) {
                continue;
            }
            const auto& [name, claim] = *found;
            if (const std::string failure = resize_failure(claim, now); !failure.empty()) {
                return condition(
                    "Warning", true, "ResizeFailed",
                    fmt::format("claim {0} has {1} and does not grow to {2} ({3}); fix the cause, "
                                "or change {4} to a size above {1} that the storage can provide",
                                name, claim.capacity, claim.size, failure, size_field(node)));
            }
            if (node.storage.grow_limit.empty() && keeps_larger_request(claim, node.storage.size)) {
                larger.push_back(fmt::format("{} ({})", name, claim.size));
                field = size_field(node);
            }
        }
    }
    if (larger.empty()) {
        return std::nullopt;
    }
    return condition("Warning", true, std::string(kClaimsLarger),
                     fmt::format("{} is below what claims have, and claims cannot shrink: {}",
                                 field, fmt::join(larger, ", ")));
}

bool has_other_size_limit(const resources::Node& node, const PodView& pod) {
    // The API server rewrites quantities, such as 1024Mi to 1Gi. A size that is removed waits for
    // the next restart: it may be the default of an earlier CRD, which an apply has dropped.
    return node.storage.type == "Ephemeral" && pod.size_limit && !node.storage.size.empty() &&
           api::Quantity::parse(*pod.size_limit) != api::Quantity::parse(node.storage.size);
}

}  // namespace millrace::kube_operator::reconcile
