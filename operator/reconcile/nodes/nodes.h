// What ensembles and clusters do alike: bring up one node after the other, restart what is outdated, say where a node stands.
#pragma once

#include <functional>

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

const PodView* find_pod(const std::vector<PodView>& pods, const std::string& name);

// The image that nodes are to run. The one in use stays when the operator becomes another: its upgrade restarts nobody.
std::string choose_image(const std::string& wanted, const std::string& in_use,
                         const Environment& environment);

// A pod that serves and is not going away.
bool serves(const PodView& pod);
// The same, but whatever the state of its sidecars is.
bool has_ready_server(const PodView& pod);

// Whether no pod has come, gone, been restarted or changed its readiness between two looks.
bool are_same(const std::vector<PodView>& before, const std::vector<PodView>& after);

// A pod that ended for good: only a new one helps.
bool ended(const PodView& pod);

// Applies a node's objects. The pod is applied only when it is not there: pods cannot be changed, they are replaced. A claim is made when there
// is none.
// record: the ClusterNode as it is; null when there is none yet.
std::vector<Action> build_node(const resources::Node& node, const PodView* pod,
                               const api::ClusterNode* record, const NodeKnowledge& known,
                               WallTime now);

// Returns one of resources::per_claim with the fields that its existing claim cannot change or lose.
resources::Node with_fixed_fields(resources::Node node, const ClaimView& claim);

// Applies the claims that are there, never with less than they have. It comes behind everything else: whatever the API says of their size, pods run
// and are restarted.
// A claim in `growing` then asks for that size. Its actions have its own name as their node, so
// they keep their order, and a refusal holds back nothing else.
std::vector<Action> update_claims(const std::vector<resources::Node>& nodes,
                                  const NodeKnowledge& known,
                                  const std::map<std::string, std::string>& growing = {});

// before: the ClusterNode as it is, for its conditions; null when it was not seen yet.
api::ClusterNodeStatus node_status(const api::ClusterNode* before, const PodView* pod,
                                   const std::string& wanted_hash, WallTime now);

// One line that says why a pod does not serve; empty when it does.
std::string trouble(const PodView& pod);

// Whether a pod's machine does not answer: Kubernetes says so, or the pod is still there well after the end of its grace period.
bool is_cut_off(const PodView& pod, WallTime now);

// The value of api::kAnnotationRestart; empty: none.
std::string restart_request(const api::Metadata& resource);

// Null when there is none.
const api::ClusterNode* find_record(const std::vector<api::ClusterNode>& records,
                                    const std::string& name);

using NodeList = std::vector<const resources::Node*>;

// The nodes that are restarted next, together.
struct Turn {
    NodeList nodes;
    std::string blocked_by;  // why not now; empty: now
    std::string outage;      // what clients lose meanwhile; empty: nothing
};

// The state of a roll over the wanted nodes.
struct RollInput {
    std::vector<resources::Node> nodes;
    std::vector<resources::Node> kept{};  // not to be restarted; they have to serve all the same
    const std::vector<PodView>* pods = nullptr;
    const std::vector<api::ClusterNode>* records = nullptr;
    const NodeKnowledge* known = nullptr;
    std::optional<std::int64_t> last_id;  // restarted after all others: the controller
    std::string blocked_by;               // why nothing may be restarted now; empty: it may
    const api::Rollout* rollout = nullptr;
    const api::RolloutStatus* before = nullptr;
    WallTime now;
    bool is_new_spec = false;  // it may fix a stalled rollout, so the stall timeout starts again
    bool evicts = true;        // false: the disruption budget is closed, so pods are deleted
    // Chooses from the nodes that may go, which come in their order, once nothing else holds the roll. Absent: the first one goes.
    std::function<Turn(const NodeList& in_turn, const NodeList& outdated)> choose{};
    // Called when all nodes are back. Returns what the roll still waits for; empty: it is complete.
    std::function<std::string()> finish{};
};
struct RollDecision {
    std::vector<Action> actions;
    api::RolloutStatus status;
};
RollDecision decide_roll(const RollInput& input);

// Sets or withdraws the condition "Stalled" with the reason "NoProgress".
void mark_stalled(const api::RolloutStatus& rollout, std::vector<api::Condition>& conditions,
                  std::int64_t generation, WallTime now);

}  // namespace millrace::kube_operator::reconcile
