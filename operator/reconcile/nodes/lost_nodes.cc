#include "operator/reconcile/nodes/lost_nodes.h"

#include <fmt/format.h>

#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/scheduling.h"
#include "operator/reconcile/nodes/nodes.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr const char* kLost = "Lost";
// A pod is stranded for so long before that is believed: the scheduler may not know of a machine yet.
constexpr std::int64_t kStrandedSeconds = 30;

// None: it is not lost, as far as its status says.
std::optional<WallTime> lost_since(const api::ClusterNode* record) {
    const api::Condition* lost =
        record == nullptr ? nullptr : api::find_condition(record->status.conditions, kLost);
    return lost == nullptr ? std::nullopt : api::parse_time(lost->last_transition_time);
}

// How long a pod is stranded before it gets new claims. A storage class may put those out of reach too, and every claim stays. So each
// further attempt waits as long as all before it have taken.
std::int64_t stranded_millis(const api::LostNodes& policy, const PodView& pod, WallTime lost) {
    // An autoscaler starts a machine in the volume's zone only once the new pod is pending.
    const bool may_get_machine = pod.machine.reach == VolumeReach::zone_down;
    const std::int64_t shortest =
        (may_get_machine ? policy.after_s : std::min(kStrandedSeconds, policy.after_s)) *
        kMillisPerSecond;
    const std::int64_t spent = pod.created.millis - lost.millis - policy.after_s * kMillisPerSecond;
    return pod.claim_generation == 0 ? shortest : std::max(shortest, spent);
}

// What is done about a lost node, or waited for.
struct Step {
    std::string reason;
    std::string text;
};

Step waiting(const std::string& what) {
    return {"ReplacementBlocked", "its replacement waits for " + what};
}

Step replace_pod(const LossInput& input, std::vector<Action>& actions) {
    const LossGates gates = input.gates();
    if (!gates.process.empty()) {
        return waiting(gates.process);
    }
    if (input.node.storage.type == "Ephemeral" && !gates.data.empty()) {
        return waiting(gates.data);
    }
    const std::string& name = input.pod->name;
    actions.emplace_back(DeletePod{.name = name, .uid = input.pod->uid, .force = true});
    actions.emplace_back(Announce{
        true, "PodAbandoned",
        fmt::format("Pod {} is force-deleted because its machine is lost, and will be recreated.",
                    name),
        "", name});
    return {"Replacing", "its pod is replaced"};
}

// The new generation is in the status before the pod goes, since the next pod is made by it. It is withdrawn in any pass that finds a
// reason against it.
Step replace_claims(const LossInput& input, api::ClusterNodeStatus& status,
                    std::vector<Action>& actions) {
    if (input.node.keeps_claims) {
        return waiting("its claims to be removed from spec.takeOver");
    }
    const LossGates gates = input.gates();
    if (!gates.process.empty() || !gates.data.empty()) {
        return waiting(gates.process.empty() ? gates.data : gates.process);
    }
    const PodView& pod = *input.pod;
    status.claim_generation = pod.claim_generation + 1;
    if (input.record->status.claim_generation == status.claim_generation) {
        actions.emplace_back(DeletePod{pod.name, pod.uid});
        actions.emplace_back(Announce{
            true, "ClaimsReplaced",
            fmt::format("{} gets new claims and copies its data from the other nodes. Claim {} "
                        "stays; delete it when you no longer need it.",
                        pod.name, resources::claim_name(input.node)),
            "", pod.name});
    }
    return {"Replacing", "it gets new claims"};
}

Step next_step(const LossInput& input, api::ClusterNodeStatus& status,
               std::vector<Action>& actions) {
    const api::LostNodes& policy = input.policy;
    if (policy.policy == "Wait") {
        return {"Waiting", "lostNodes.policy is Wait; if its machine is gone, delete the Node"};
    }
    const std::optional<WallTime> since = lost_since(input.record);
    if (!is_lost_for(input.record, policy.after_s, input.now)) {
        const WallTime due{since.value_or(input.now).millis + policy.after_s * kMillisPerSecond};
        return {"Waiting", "unless its machine comes back, it is replaced at " + to_iso8601(due)};
    }
    const PodView* pod = input.pod;
    if (pod != nullptr && is_cut_off(*pod, input.now)) {
        return replace_pod(input, actions);
    }
    if (pod == nullptr || pod->deleting) {
        return {"Replacing", "its pod is replaced"};
    }
    if (are_volumes_lost(*pod) && input.now.millis - stranded_since(*pod, status).millis >=
                                      stranded_millis(policy, *pod, *since)) {
        return replace_claims(input, status, actions);
    }
    return {"Replacing", std::string("its new pod waits for ") +
                             (waits_for_room(*pod) ? "room" : "a machine") +
                             (pod->message.empty() ? "" : ": " + pod->message)};
}

}  // namespace

bool is_lost(const api::ClusterNode* record, const PodView* pod, WallTime now) {
    const std::optional<WallTime> since = lost_since(record);
    if (pod == nullptr) {
        return since.has_value();
    }
    // A loss that was concluded from this pod's scheduling is over when the pod waits for room.
    const bool was_lost = since && !(waits_for_room(*pod) && pod->created.millis <= since->millis);
    const bool has_served = record != nullptr && !record->status.served_hash.empty();
    const bool has_no_machine = pod->phase == "Pending" && pod->host_ip.empty();
    return is_cut_off(*pod, now) || (was_lost && (pod->deleting || has_no_machine)) ||
           (has_served && are_volumes_lost(*pod));
}

bool is_lost_for(const api::ClusterNode* record, std::int64_t seconds, WallTime now) {
    const std::optional<WallTime> since = lost_since(record);
    return since && now.millis - since->millis >= seconds * kMillisPerSecond;
}

std::int64_t claim_generation(const resources::Node& node, const std::vector<PodView>& pods,
                              const std::vector<api::ClusterNode>& records,
                              const NodeKnowledge& known) {
    if (const PodView* pod = find_pod(pods, node.name())) {
        return pod->claim_generation;
    }
    const api::ClusterNode* record = find_record(records, node.name());
    std::int64_t latest = record == nullptr ? 0 : record->status.claim_generation;
    for (const auto& [name, claim] : known.claims) {
        if (claim.pool == node.pool && claim.node_id == node.id) {
            latest = std::max(latest, claim.generation + (claim.is_abandoned ? 1 : 0));
        }
    }
    return latest;
}

void plan_loss(const LossInput& input, api::ClusterNodeStatus& status,
               std::vector<Action>& actions) {
    if (input.pod != nullptr && !input.pod->deleting) {
        status.claim_generation = input.pod->claim_generation;
    }
    report_room(input.pod, status, actions, input.now);
    const std::string name = input.node.name();
    const api::Condition* before = api::find_condition(status.conditions, kLost);
    if (status.phase != kLost) {
        if (before != nullptr && (input.pod == nullptr || !waits_for_room(*input.pod))) {
            actions.emplace_back(Announce{false, "NodeBack", name + " has a machine again."});
        }
        withdraw(status.conditions, kLost);
        return;
    }
    const Step step = next_step(input, status, actions);
    const std::string message = fmt::format("{} is lost; {}", name, step.text);
    const bool is_blocked = step.reason == "ReplacementBlocked";
    if (before == nullptr || (is_blocked && before->reason != step.reason)) {
        actions.emplace_back(Announce{true, is_blocked ? step.reason : "NodeLost", message + "."});
    }
    stamp(status.conditions, condition(kLost, true, step.reason, message),
          status.observed_generation, input.now);
}

std::optional<api::Condition> loss_condition(
    const std::vector<std::pair<std::string, api::ClusterNodeStatus>>& nodes) {
    for (const auto& [name, status] : nodes) {
        const api::Condition* lost = api::find_condition(status.conditions, kLost);
        if (lost != nullptr && status.phase == kLost) {
            return not_ready("MachineLost", lost->message);
        }
    }
    return std::nullopt;
}

}  // namespace millrace::kube_operator::reconcile
