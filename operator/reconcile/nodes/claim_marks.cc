#include "operator/reconcile/nodes/claim_marks.h"

#include "lib/base/collections.h"

namespace millrace::kube_operator::reconcile {

std::string mark_of(const NodeKnowledge& known, const resources::Node& node, std::string_view key) {
    const auto* claim = find_value(known.claims, resources::claim_name(node));
    return claim == nullptr ? "" : value_or(claim->marks, std::string(key), "");
}

void set_mark(const NodeKnowledge& known, const resources::Node& node, std::string_view key,
              const std::string& value, std::vector<Action>& actions) {
    const auto claim = known.claims.find(resources::claim_name(node));
    if (claim != known.claims.end() && mark_of(known, node, key) != value) {
        actions.emplace_back(PatchMetadata{.kind = "PersistentVolumeClaim",
                                           .name = claim->first,
                                           .uid = claim->second.uid,
                                           .annotations = {{std::string(key), value}}});
    }
}

}  // namespace millrace::kube_operator::reconcile
