#include "operator/reconcile/nodes/claim_marks.h"

namespace millrace::kube_operator::reconcile {

std::string mark_of(const NodeKnowledge& known, const resources::Node& node, std::string_view key) {
    const auto claim = known.claims.find(resources::claim_name(node));
    if (claim == known.claims.end()) {
        return "";
    }
    const auto mark = claim->second.marks.find(std::string(key));
    return mark == claim->second.marks.end() ? "" : mark->second;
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
