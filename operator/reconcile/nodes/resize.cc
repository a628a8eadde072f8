#include "operator/reconcile/nodes/resize.h"

#include <fmt/format.h>

#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/resources/resize.h"

namespace millrace::kube_operator::reconcile {

resources::Node plan_resize(resources::Node node, const PodView* pod, const NodeKnowledge& known,
                            std::vector<Action>& actions) {
    if (pod == nullptr || !serves(*pod) || !pod->resources || *pod->resources == node.resources ||
        !resources::is_resizable(*pod->resources, node.resources)) {
        return node;
    }
    resources::Node started = node;
    started.resources = *pod->resources;
    // A broker may have taken settings while it runs: its hash is then that of the file in its ConfigMap.
    const auto stored = known.stored_settings.find(pod->name);
    if (started.settings_hash() != pod->settings_hash && stored != known.stored_settings.end()) {
        started.files.begin()->second = stored->second;
    }
    if (started.settings_hash() != pod->settings_hash) {
        return node;
    }
    started.resources = node.resources;
    actions.emplace_back(ResizePod{pod->name, pod->uid, resources::pod_resize(node), node.resources,
                                   started.settings_hash()});
    node.resources = *pod->resources;
    return node;
}

void report_resize(const PodView* pod, api::ClusterNodeStatus& status, std::vector<Action>& actions,
                   WallTime now) {
    constexpr const char* kPending = "ResizePending";
    if (pod == nullptr || pod->resize_problem.empty()) {
        withdraw(status.conditions, kPending);
        return;
    }
    const std::string message = fmt::format(
        "{} keeps its former resources: {}. Request less, or annotate it with {} to move it",
        pod->name, pod->resize_problem, api::kAnnotationRestart);
    if (api::find_condition(status.conditions, kPending) == nullptr) {
        actions.emplace_back(Announce{true, kPending, message + "."});
    }
    stamp(status.conditions, condition(kPending, true, "NoRoom", message),
          status.observed_generation, now);
}

}  // namespace millrace::kube_operator::reconcile
