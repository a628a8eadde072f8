#include "operator/reconcile/nodes/nodes.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "lib/base/collections.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/progress.h"
#include "operator/reconcile/model/scheduling.h"
#include "operator/reconcile/model/windows.h"
#include "operator/reconcile/nodes/claim_sizes.h"
#include "operator/reconcile/nodes/lost_nodes.h"
#include "operator/reconcile/nodes/machine_values.h"
#include "operator/reconcile/nodes/sidecars.h"
#include "operator/reconcile/nodes/take_over.h"
#include "operator/resources/existing_claims.h"
#include "operator/resources/placement.h"

namespace millrace::kube_operator::reconcile {

using resources::Node;

const PodView* find_pod(const std::vector<PodView>& pods, const std::string& name) {
    return find_by(pods, name, &PodView::name);
}

const api::ClusterNode* find_record(const std::vector<api::ClusterNode>& records,
                                    const std::string& name) {
    return find_by(records, name, [](const api::ClusterNode& one) { return one.metadata.name; });
}

std::string restart_request(const api::Metadata& resource) {
    return value_or(resource.annotations, std::string(api::kAnnotationRestart), "");
}

bool is_cut_off(const PodView& pod, WallTime now) {
    constexpr std::int64_t kLateMillis = 30'000;
    return pod.is_machine_silent ||
           (pod.deleting && pod.gone_by && now.millis > pod.gone_by->millis + kLateMillis);
}

std::string choose_image(const std::string& wanted, const std::string& in_use,
                         const Environment& environment) {
    return !wanted.empty() ? wanted : !in_use.empty() ? in_use : environment.default_image;
}

bool serves(const PodView& pod) {
    return pod.ready && !pod.deleting;
}

bool has_ready_server(const PodView& pod) {
    return !pod.deleting && (pod.ready || !pod.sidecar_problem.empty());
}

bool are_same(const std::vector<PodView>& before, const std::vector<PodView>& after) {
    const auto state = [](const PodView& pod) {
        return std::tie(pod.uid, pod.restarts, pod.ready, pod.deleting);
    };
    return std::ranges::equal(before, after, {}, state, state);
}

bool ended(const PodView& pod) {
    return !pod.deleting && (pod.phase == "Failed" || pod.phase == "Succeeded");
}

namespace {

// A pod that does not get going by itself, and says why: its container ends again and again, its image cannot be pulled.
bool is_stuck(const PodView& pod) {
    return !pod.ready && !pod.waiting_reason.empty() && pod.waiting_reason != "ContainerCreating" &&
           pod.waiting_reason != "PodInitializing";
}

// node: one of resources::per_claim. Null when it is not there yet.
const ClaimView* find_claim(const Node& node, const NodeKnowledge& known) {
    return find_value(known.claims, resources::claim_name(node));
}

std::vector<Node> all_claims(const std::vector<Node>& nodes) {
    std::vector<Node> claims;
    for (const Node& node : nodes) {
        std::ranges::move(resources::per_claim(node), std::back_inserter(claims));
    }
    return claims;
}

// The files that the node's pod is to find. One that runs other settings than wanted keeps its own until its turn comes: its container may
// start again at any time, with the old program and the old arguments.
resources::Node with_present_files(const Node& node, const PodView* pod,
                                   const NodeKnowledge& known) {
    Node present = node;
    const auto stored = known.stored_settings.find(node.name());
    const bool stays = pod != nullptr && !pod->deleting && !ended(*pod);
    if (stays && pod->settings_hash != node.settings_hash() &&
        stored != known.stored_settings.end()) {
        for (auto& [name, text] : present.files) {
            text = stored->second;
        }
    }
    return present;
}

// How long the node had been away when its pod was made.
std::int64_t millis_away(const PodView& pod, const api::ClusterNode* record) {
    const api::Condition* ready =
        record == nullptr ? nullptr : api::find_condition(record->status.conditions, "Ready");
    const std::optional<WallTime> away_since = ready == nullptr || ready->status == "True"
                                                   ? std::nullopt
                                                   : api::parse_time(ready->last_transition_time);
    return away_since ? pod.created.millis - away_since->millis : 0;
}

// Whether a pod that ended is replaced now. Where pods end as soon as they are made, because their machine refuses them, the pause grows
// with the time that the node has been away.
bool may_replace(const PodView& pod, const api::ClusterNode* record, WallTime now) {
    constexpr std::int64_t kShortestMillis = 10'000;
    constexpr std::int64_t kLongestMillis = 300'000;
    return now.millis - pod.created.millis >=
           std::clamp(millis_away(pod, record), kShortestMillis, kLongestMillis);
}

}  // namespace

std::vector<Action> build_node(const Node& node, const PodView* pod, const api::ClusterNode* record,
                               const NodeKnowledge& known, WallTime now) {
    std::vector<Action> actions;
    const std::string name = node.name();
    actions.emplace_back(ApplyObject{resources::cluster_node(node), name});
    actions.emplace_back(
        ApplyObject{resources::config_map(with_present_files(node, pod, known)), name});
    for (Node& claim : resources::per_claim(node)) {
        if (find_claim(claim, known) == nullptr &&
            resources::existing_claim(claim, claim.volume_id) == nullptr) {
            // The replacement of a disk gets its data from the other nodes, not from an old snapshot.
            if (node.claim_generation > 0 ||
                (record != nullptr && !record->status.served_hash.empty())) {
                claim.storage.claim.snapshot_name.clear();
            }
            actions.emplace_back(ApplyObject{resources::volume_claim(claim), name});
        }
    }
    if (pod == nullptr && !may_mount_claims(node, known)) {
        return actions;
    }
    if (pod == nullptr) {
        actions.emplace_back(ApplyObject{resources::pod(node), name});
        actions.emplace_back(
            Announce{false, record == nullptr ? "NodeCreated" : "PodCreated",
                     fmt::format("{} {} is started as pod {}.", record == nullptr ? "A new" : "The",
                                 resources::name_of(node.role), name),
                     node.pool, name});
    } else if (ended(*pod) && may_replace(*pod, record, now)) {
        actions.emplace_back(
            Announce{true, "PodReplaced",
                     fmt::format("Pod {} ended ({}); it is replaced.", pod->name, pod->phase),
                     node.pool, name});
        actions.emplace_back(DeletePod{pod->name, pod->uid});
    } else if (!pod->deleting && pod->machine.values.empty() && !node.machine_values.empty()) {
        actions.emplace_back(
            PatchMetadata{.kind = "Pod",
                          .name = name,
                          .uid = pod->uid,
                          .annotations = resources::machine_values_annotation(node),
                          .node = name});
    }
    return actions;
}

Node with_fixed_fields(Node node, const ClaimView& claim) {
    api::Storage& storage = node.storage;
    storage.claim.selector = claim.given.selector;
    storage.claim.snapshot_name = claim.given.snapshot_name;
    if (storage.claim.attributes_class.empty()) {
        storage.claim.attributes_class = claim.given.attributes_class;
    }
    // A restore may have mapped the storage class to another one.
    if (!storage.storage_class.empty() && !claim.storage_class.empty()) {
        storage.storage_class = claim.storage_class;
    }
    return node;
}

std::vector<Action> update_claims(const std::vector<Node>& nodes, const NodeKnowledge& known,
                                  const std::map<std::string, std::string>& growing) {
    std::vector<Action> actions;
    for (const Node& node : all_claims(nodes)) {
        if (const ClaimView* claim = find_claim(node, known)) {
            Node claimed = with_fixed_fields(node, *claim);
            claimed.storage.size = size_for_now(*claim, node);
            const auto grown = growing.find(resources::claim_name(node));
            const std::string owner = grown == growing.end() ? node.name() : grown->first;
            actions.emplace_back(ApplyObject{resources::volume_claim(claimed), owner});
            if (grown != growing.end()) {
                claimed.storage.size = grown->second;
                actions.emplace_back(ApplyObject{resources::volume_claim(claimed), owner});
            }
        }
    }
    return actions;
}

namespace {

std::string phase_of(const PodView& pod, const std::string& wanted_hash) {
    if (pod.deleting) {
        return "Restarting";
    }
    if (is_stuck(pod)) {
        return "Stuck";
    }
    if (!pod.ready) {
        return "Starting";
    }
    return pod.settings_hash == wanted_hash ? "Running" : "Outdated";
}

}  // namespace

api::ClusterNodeStatus node_status(const api::ClusterNode* before, const PodView* pod,
                                   const std::string& wanted_hash, WallTime now) {
    api::ClusterNodeStatus status;
    status.phase = "Pending";
    if (before != nullptr) {
        status.conditions = before->status.conditions;
        status.observed_generation = before->metadata.generation;
        status.served_hash = before->status.served_hash;
        status.live_keys = before->status.live_keys;
        status.claim_generation = before->status.claim_generation;
    }
    if (pod != nullptr) {
        status.phase = phase_of(*pod, wanted_hash);
        status.pod = pod->name;
        status.address = pod->ip;
        status.observed_hash = pod->settings_hash;
        status.restarts = pod->restarts;
        status.last_restart_reason = pod->message;
    }
    status.rack = machine_rack(before, pod);
    const bool ready = pod != nullptr && serves(*pod);
    if (ready) {
        status.served_hash = pod->settings_hash;
    }
    std::string why = pod == nullptr ? "there is no pod" : trouble(*pod);
    if (is_lost(before, pod, now)) {
        status.phase = "Lost";
        why = "its machine is lost";
    }
    stamp(status.conditions,
          condition("Ready", ready, status.phase, ready ? "the node serves" : why),
          status.observed_generation, now);
    return status;
}

std::string trouble(const PodView& pod) {
    if (serves(pod)) {
        return "";
    }
    if (pod.is_machine_silent) {
        return fmt::format("the machine of {} does not answer", pod.name);
    }
    if (pod.origin.is_being_filled && !pod.gone_by) {
        return fmt::format("{} waits for Velero to restore its volumes", pod.name);
    }
    if (pod.deleting) {
        return fmt::format("{} is stopping", pod.name);
    }
    if (waits_for_room(pod)) {
        return fmt::format("{} waits for room and keeps its volumes: {}", pod.name, pod.message);
    }
    if (is_stuck(pod)) {
        return fmt::format("{}: {}{}{}", pod.name, pod.waiting_reason,
                           pod.message.empty() ? "" : ": ", pod.message);
    }
    if (!pod.init_container.empty()) {
        return pod.name + " waits for its init container " + pod.init_container;
    }
    return pod.name + (pod.sidecar_problem.empty() ? " is starting" : ": " + pod.sidecar_problem);
}

namespace {

// Whether the file system of a node's disk waits for another pod to grow. Most drivers let it grow under the present one, and get the
// time for it.
bool waits_for_disk(const RollInput& input, const Node& node, const PodView& pod) {
    constexpr std::int64_t kGrowthMillis = 300'000;
    return std::ranges::any_of(resources::per_claim(node), [&](const Node& one) {
        const ClaimView* claim = find_claim(one, *input.known);
        return claim != nullptr && claim->resized_at && !one.is_drained &&
               pod.created.millis < claim->resized_at->millis &&
               input.now.millis - claim->resized_at->millis > kGrowthMillis;
    });
}

// Whether somebody has asked for the pod's restart. An annotation that is taken away asks for none.
bool is_requested(const Node& node, const PodView& pod) {
    return pod.is_restart_requested ||
           (!node.cluster_restart.empty() && node.cluster_restart != pod.cluster_restart) ||
           (!node.pool_restart.empty() && node.pool_restart != pod.pool_restart);
}

const PodView& pod_of(const RollInput& input, const Node* node) {
    return *find_pod(*input.pods, node->name());
}

bool has_other_settings(const RollInput& input, const Node* node) {
    const PodView& pod = pod_of(input, node);
    return pod.settings_hash != node->settings_hash() || has_other_size_limit(*node, pod);
}

NodeList requested_nodes(const RollInput& input, NodeList nodes) {
    std::erase_if(nodes,
                  [&input](const Node* node) { return !is_requested(*node, pod_of(input, node)); });
    return nodes;
}

// Why nodes are restarted; the weightiest of their reasons.
std::string restart_reason(const RollInput& input, const NodeList& nodes, std::string_view disks) {
    if (std::ranges::any_of(
            nodes, [&input](const Node* node) { return has_other_settings(input, node); })) {
        return "settings changed";
    }
    return std::string(requested_nodes(input, nodes).empty() ? disks : "somebody asked for it");
}

// Whether a pod has all that is wanted of it.
bool is_current(const RollInput& input, const Node& node, const PodView& pod) {
    return pod.settings_hash == node.settings_hash() && !has_other_size_limit(node, pod) &&
           !waits_for_disk(input, node, pod) && !is_requested(node, pod);
}

// Nodes whose pods are to be made anew: for other settings, for a larger disk, or on request. Those that ended are replaced without a roll.
NodeList outdated_nodes(const RollInput& input) {
    NodeList outdated;
    for (const Node& node : input.nodes) {
        const PodView* pod = find_pod(*input.pods, node.name());
        const bool stays = pod != nullptr && !pod->deleting && !ended(*pod);
        if (stays && !is_current(input, node, *pod)) {
            outdated.push_back(&node);
        }
    }
    return outdated;
}

// By id; observers first, the controller or leader last.
Turn next_turn(const RollInput& input, NodeList allowed, const NodeList& outdated) {
    if (!input.blocked_by.empty()) {
        return {.blocked_by = input.blocked_by};
    }
    std::ranges::sort(allowed, {}, [&](const Node* node) {
        return std::tuple(!node->observes, input.last_id == node->id, node->id);
    });
    return input.choose ? input.choose(allowed, outdated) : Turn{.nodes = {allowed.front()}};
}

// Which node is not serving, and why; empty when all do.
std::string missing_node(const RollInput& input) {
    for (const std::vector<Node>* nodes : {&input.nodes, &input.kept}) {
        for (const Node& node : *nodes) {
            const PodView* pod = find_pod(*input.pods, node.name());
            if (pod == nullptr) {
                return fmt::format("{} is being replaced", node.name());
            }
            if (!serves(*pod)) {
                return trouble(*pod);
            }
        }
    }
    return "";
}

// Returns what is to come of it. The disruption budget allows one eviction: the first node takes it, and the others are deleted only
// if it did. Nobody else can evict a node until all are back.
std::string restart(const RollInput& input, const Turn& turn, std::vector<Action>& actions) {
    const std::string first = turn.nodes.front()->name();
    for (const Node* node : turn.nodes) {
        const PodView* pod = find_pod(*input.pods, node->name());
        const bool is_first = pod->name == first;
        actions.emplace_back(DeletePod{pod->name, pod->uid,
                                       is_first && input.evicts && serves(*pod),
                                       resources::pod(*node), is_first ? "" : first});
        actions.emplace_back(
            Announce{false, "NodeRestarting",
                     fmt::format("{} is restarted{}: {}.", pod->name,
                                 is_first ? "" : " together with " + first,
                                 restart_reason(input, {node}, "its disk has grown")),
                     "", first});
    }
    if (!turn.outage.empty()) {
        actions.emplace_back(Announce{true, "RestartOutage",
                                      fmt::format("While {} restarts, {}.", first, turn.outage), "",
                                      first});
    }
    return first + " to stop";
}

// Whether a node cannot be expected to serve with the settings that it has: it is stuck, or never did. Any other that is not ready may be
// recovering its data or electing a leader, and a restart would throw it back.
bool needs_other_settings(const RollInput& input, const PodView& pod) {
    const auto has_served = [&pod](const api::ClusterNode& record) {
        return record.metadata.name == pod.name && record.status.served_hash == pod.settings_hash;
    };
    return !serves(pod) && pod.sidecar_problem.empty() &&
           (is_stuck(pod) || std::ranges::none_of(*input.records, has_served));
}

// Why the wanted settings go to no further node yet; empty: they may. Each node that is about to start with them may be the one that shows that
// they are wrong.
std::string unproven_settings(const RollInput& input) {
    for (const Node& node : input.nodes) {
        const PodView* pod = find_pod(*input.pods, node.name());
        if (pod == nullptr) {
            return fmt::format("{} is being replaced", node.name());
        }
        const bool has_them = is_current(input, node, *pod);
        if (pod->deleting ? needs_other_settings(input, *pod)
                          : has_them && (is_stuck(*pod) || pod->phase == "Pending")) {
            return trouble(*pod);
        }
    }
    return "";
}

// What a roll waits for.
struct Wait {
    std::string what;
    bool is_deferred = false;  // a person or a window: it may take any time
};

// Takes out the nodes that spec.rollout lets nobody restart now, and says what they wait for. A request overrules it.
std::string hold_back(const RollInput& input, NodeList& nodes) {
    const api::Rollout& rollout = *input.rollout;
    const std::string first = nodes.front()->name();
    const std::optional<WallTime> opens = next_window(rollout.windows, input.now);
    std::erase_if(nodes, [&](const Node* node) {
        const bool is_last = input.last_id.value_or(node->id) == node->id;
        return !is_requested(*node, pod_of(input, node)) &&
               (opens || rollout.strategy == "OnDelete" ||
                (rollout.strategy == "Supervised" && is_last));
    });
    if (opens && rollout.strategy != "OnDelete") {
        return "the maintenance window at " + to_iso8601(*opens);
    }
    return fmt::format("somebody to delete {}, or to annotate it with {} (strategy {})", first,
                       api::kAnnotationRestart, rollout.strategy);
}

// Restarts what may be restarted now.
Wait advance(const RollInput& input, const NodeList& outdated, std::vector<Action>& actions) {
    if (outdated.empty()) {
        return {missing_node(input)};
    }
    NodeList allowed = outdated;
    const Wait deferred{hold_back(input, allowed), true};
    const NodeList& mendable = input.rollout->strategy == "OnDelete" ? allowed : outdated;
    if (mendable.empty()) {
        return deferred;
    }
    if (std::string unproven = unproven_settings(input); !unproven.empty()) {
        return {unproven};
    }
    // Whatever the others lack: that is how a bad setting is mended.
    const auto lost = std::ranges::find_if(mendable, [&](const Node* node) {
        return needs_other_settings(input, pod_of(input, node));
    });
    if (lost != mendable.end()) {
        return {restart(input, {.nodes = {*lost}}, actions)};
    }
    if (std::string missing = missing_node(input); !missing.empty()) {
        allowed = with_broken_sidecars(input, outdated, mendable);
        if (allowed.empty()) {
            return {missing};
        }
    }
    if (allowed.empty()) {
        return deferred;
    }
    const Turn turn = next_turn(input, allowed, outdated);
    if (turn.blocked_by.empty()) {
        return {restart(input, turn, actions)};
    }
    if (input.before->waiting_for != turn.blocked_by) {
        actions.emplace_back(
            Announce{false, "RollBlocked", "The roll waits: " + turn.blocked_by + "."});
    }
    return {turn.blocked_by};
}

bool is_rolling(const api::RolloutStatus& rollout) {
    return !rollout.phase.empty() && rollout.phase != "Idle";
}

// Whether a node serves with the wanted settings, or has another pod, since progress was noted. That one was asked to stop is none: the API may
// refuse it each time. Nor are further pods of a node that has been away for long: they may all end at once.
bool has_progressed(const RollInput& input, std::int64_t current) {
    const std::string& noted = input.before->last_progress;
    const std::int64_t long_millis = input.rollout->stall_timeout_s * kMillisPerSecond;
    return noted.empty() || current != input.before->done ||
           std::ranges::any_of(input.nodes, [&](const Node& node) {
               const PodView* pod = find_pod(*input.pods, node.name());
               // Times are written alike, so they compare as texts.
               return pod != nullptr && to_iso8601(pod->created) > noted &&
                      millis_away(*pod, find_record(*input.records, node.name())) < long_millis;
           });
}

// Notes progress; without any for too long the roll is stalled.
void watch_progress(const RollInput& input, bool progressed, RollDecision& decision) {
    api::RolloutStatus& status = decision.status;
    status.last_progress = progressed ? to_iso8601(input.now) : input.before->last_progress;
    const WallTime limit{input.now.millis - input.rollout->stall_timeout_s * kMillisPerSecond};
    if (status.phase == "Deferred" || status.last_progress >= to_iso8601(limit)) {
        return;
    }
    status.phase = "Stalled";
    if (input.before->phase != "Stalled") {
        decision.actions.emplace_back(
            Announce{true, "RollStalled",
                     fmt::format("No progress for {} s: waiting for {}.",
                                 input.rollout->stall_timeout_s, status.waiting_for)});
    }
}

}  // namespace

RollDecision decide_roll(const RollInput& input) {
    RollDecision decision;
    const NodeList outdated = outdated_nodes(input);
    api::RolloutStatus& status = decision.status;
    std::int64_t current = 0;
    for (const Node& node : input.nodes) {
        const PodView* pod = find_pod(*input.pods, node.name());
        current += pod != nullptr && serves(*pod) && is_current(input, node, *pod);
    }
    const bool was_rolling = is_rolling(*input.before);
    const auto total = static_cast<std::int64_t>(input.nodes.size());
    const bool are_back = outdated.empty() && was_rolling && current == total;
    const std::string unfinished = are_back && input.finish ? input.finish() : "";
    if (outdated.empty() && (!was_rolling || are_back) && unfinished.empty()) {
        if (was_rolling) {
            decision.actions.emplace_back(
                Announce{false, "RollCompleted",
                         fmt::format("All {} nodes run the desired configuration.", total)});
        }
        status.phase = "Idle";
        status.summary = "-";
        return decision;
    }
    status.total = total;
    status.done = current;
    // Without anybody left to restart it is what it was.
    status.reason = outdated.empty() ? input.before->reason
                                     : restart_reason(input, outdated, "disks have grown");
    status.summary = fmt::format("{}/{}", current, total);
    if (!was_rolling) {
        decision.actions.emplace_back(
            Announce{false, "RollPlanned",
                     fmt::format("{} of {} nodes are to be restarted.", outdated.size(), total)});
    }
    const Wait wait = are_back ? Wait{unfinished} : advance(input, outdated, decision.actions);
    status.waiting_for = wait.what;
    const bool restarts = std::ranges::any_of(decision.actions, [](const Action& action) {
        return std::holds_alternative<DeletePod>(action);
    });
    status.phase = restarts || outdated.empty() ? "Rolling" : "Waiting";
    const bool was_deferred = input.before->phase == "Deferred";
    if (wait.is_deferred) {
        status.phase = "Deferred";
        if (!was_deferred) {
            decision.actions.emplace_back(
                Announce{false, "RollDeferred", "The roll waits for " + wait.what + "."});
        }
    }
    const bool begins = !was_rolling || input.is_new_spec || (was_deferred && !wait.is_deferred);
    watch_progress(input, begins || has_progressed(input, current), decision);
    return decision;
}

void mark_stalled(const api::RolloutStatus& rollout, std::vector<api::Condition>& conditions,
                  std::int64_t generation, WallTime now) {
    if (rollout.phase == "Stalled") {
        stamp(conditions, condition("Stalled", true, std::string(kNoProgress), rollout.waiting_for),
              generation, now);
    } else if (const api::Condition* before = api::find_condition(conditions, "Stalled");
               before != nullptr && before->reason == kNoProgress) {
        withdraw(conditions, "Stalled");
    }
}

}  // namespace millrace::kube_operator::reconcile
