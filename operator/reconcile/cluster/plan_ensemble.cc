#include <fmt/format.h>

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/base/ip_address.h"
#include "operator/reconcile/cluster/backup_status.h"
#include "operator/reconcile/cluster/ensemble_restore.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/members.h"
#include "operator/reconcile/cluster/plan_console.h"
#include "operator/reconcile/cluster/stopping.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/progress.h"
#include "operator/reconcile/nodes/budget.h"
#include "operator/reconcile/nodes/claim_sizes.h"
#include "operator/reconcile/nodes/lost_nodes.h"
#include "operator/reconcile/nodes/network.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/reconcile/nodes/resize.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;

// Where clients connect. Addresses belong to names of pods: they outlive a pod that is being replaced.
std::string endpoint(const EnsembleInput& input, std::span<const Node> nodes) {
    if (input.environment.addressing == Addressing::dns) {
        return fmt::format("{}:{}", resources::service_host(client_service(input.ensemble)),
                           resources::kClientPort);
    }
    std::vector<std::string> addresses;
    for (const Node& node : nodes) {
        const PodView* pod = find_pod(input.pods, node.name());
        if (pod == nullptr || pod->ip.empty()) {
            return input.ensemble.status.client_endpoint;
        }
        addresses.push_back(host_and_port(pod->ip, resources::kClientPort));
    }
    return fmt::format("{}", fmt::join(addresses, ","));
}

std::int64_t count_serving(const EnsembleInput& input, std::span<const Node> nodes) {
    return std::ranges::count_if(nodes, [&](const Node& node) {
        const PodView* pod = find_pod(input.pods, node.name());
        return pod != nullptr && member_serves(input, *pod);
    });
}

// Why the leader may not be restarted yet: those that stay have to find each other. The name of a pod that was made anew may lead to the
// former one for as long as somebody remembers that.
std::string succession_blocker(const EnsembleInput& input, std::span<const Node> members,
                               const MemberReport& leader) {
    const auto may_succeed = [&leader](std::int64_t id) {
        return id != leader.node_id && std::ranges::binary_search(leader.voters, id);
    };
    for (const MemberReport& report : input.reports) {
        for (const Node& other : members) {
            const bool concerns = report.linked && may_succeed(report.node_id) &&
                                  may_succeed(other.id) && report.node_id != other.id;
            if (concerns && !report.linked->contains(other.id)) {
                return fmt::format("member {} to be connected with {}", report.node_id,
                                   other.name());
            }
        }
    }
    return "";
}

// Why no member of several can be spared: that needs all others at the leader's side.
std::string sync_blocker(const EnsembleInput& input, std::span<const Node> members) {
    const MemberReport* leader = leader_of(input);
    if (leader == nullptr) {
        return "a leader that answers on its admin port";
    }
    const auto synced = std::ranges::count_if(
        members, [leader](const Node& node) { return leader->synced.contains(node.id); });
    if (!std::cmp_equal(synced, members.size())) {
        return fmt::format("all members to be synced ({} of {} are)", synced, members.size());
    }
    return "";
}

// Why no member may be evicted now, though all serve. It may be the leader.
std::string eviction_blocker(const EnsembleInput& input, std::span<const Node> members) {
    if (members.size() == 1) {
        return "";
    }
    const std::string unsynced = sync_blocker(input, members);
    return unsynced.empty() ? succession_blocker(input, members, *leader_of(input)) : unsynced;
}

// What speaks against the replacement of a lost member. A majority that is synced with the leader has everything that was committed.
LossGates loss_gates(const EnsembleInput& input, std::int64_t id) {
    const MemberReport* leader = leader_of(input);
    if (leader == nullptr) {
        return {.process = "a leader to confirm that a quorum goes on without it"};
    }
    if (leader->synced.contains(id) ||
        std::ranges::count(input.reports, id, &MemberReport::node_id) > 0) {
        return {.process = "it to leave the ensemble: the member still runs"};
    }
    const auto synced = std::ranges::count_if(
        leader->voters, [leader](std::int64_t voter) { return leader->synced.contains(voter); });
    return {.data = 2 * synced > std::ssize(leader->voters)
                        ? ""
                        : "a majority of members to be synced with the leader"};
}

// Why no member that serves may be restarted now.
std::string member_roll_blocker(const EnsembleInput& input, std::span<const Node> members) {
    if (input.known.take_over.problem) {
        return std::string(kTakeOverBlocker);
    }
    if (!input.roll_blocked_by.empty() || members.size() == 1) {
        return input.roll_blocked_by;
    }
    return sync_blocker(input, members);
}

// The leader usually goes last, but a request to restart it can make it the first.
Turn turn_of_member(const EnsembleInput& input, std::span<const Node> members, const Node* next) {
    const MemberReport* leader = leader_of(input);
    const bool leads = leader != nullptr && leader->node_id == next->id;
    return {.nodes = {next},
            .blocked_by = leads ? succession_blocker(input, members, *leader) : ""};
}

// Pods of members and observers that the ensemble has left out.
std::vector<const PodView*> former_pods(const EnsembleInput& input) {
    const Members members = members_of(input);
    std::vector<const PodView*> former;
    for (const PodView& pod : input.pods) {
        if (members.are_known() && !members.has_to_run(pod.node_id)) {
            former.push_back(&pod);
        }
    }
    return former;
}

// The disks that hold nothing though the ensemble has served: what former ones held is with the other members. Without claims, a disk is as
// new as its pod.
std::vector<std::string> empty_disks(const EnsembleInput& input, std::span<const Node> nodes) {
    const api::Condition* available =
        api::find_condition(input.ensemble.status.conditions, "Available");
    std::vector<std::string> empty;
    for (const Node& node : nodes) {
        const auto claim = input.known.claims.find(resources::claim_name(node));
        const PodView* pod = find_pod(input.pods, node.name());
        const bool is_new =
            pod == nullptr ||
            (available != nullptr && to_iso8601(pod->created) >= available->last_transition_time);
        if (node.storage.type == "Ephemeral" && is_new) {
            empty.push_back(node.name());
        } else if (claim != input.known.claims.end() && claim->second.data_since.empty()) {
            empty.push_back(claim->first);
        }
    }
    return has_served(input) ? empty : std::vector<std::string>();
}

// Whether the ensemble has served nobody for a minute: what takes longer than restarts and elections.
bool is_long_away(const EnsembleInput& input) {
    constexpr std::int64_t kMillis = 60'000;
    const api::Condition* before =
        api::find_condition(input.ensemble.status.conditions, "Available");
    return before != nullptr && before->status == "False" &&
           before->last_transition_time < to_iso8601({input.environment.now.millis - kMillis});
}

// A member serves only with a quorum, so one is enough to say that the ensemble does.
api::Condition availability(const EnsembleInput& input, std::span<const Node> nodes,
                            std::int64_t serving) {
    if (serving > 0) {
        return condition("Available", true, "Serving",
                         fmt::format("{} of {} members serve", serving, nodes.size()));
    }
    const std::vector<std::string> empty = empty_disks(input, nodes);
    if (empty.size() > nodes.size() / 2 && is_long_away(input)) {
        return condition(
            "Available", false, "DataLost",
            fmt::format("the disks of most members are empty, and a new ensemble is not "
                        "bootstrapped in their place: {}. Restore their data, or delete the "
                        "resource and its claims and recreate it, which discards the data",
                        fmt::join(empty, ", ")));
    }
    return condition(
        "Available", false, "NoQuorum",
        fmt::format("no member serves: it takes {} of {} that reach each other and have "
                    "their data",
                    nodes.size() / 2 + 1, nodes.size()));
}

api::Condition ensemble_readiness(const EnsembleInput& input, const std::vector<Node>& nodes) {
    for (const Node& node : nodes) {
        if (input.known.foreign_nodes.contains(node.name())) {
            return not_ready("NameTaken",
                             fmt::format("ClusterNode {} already exists and belongs to "
                                         "something else; choose another name",
                                         node.name()));
        }
    }
    if (input.known.take_over.problem) {
        return *input.known.take_over.problem;
    }
    if (!input.known.refused_settings.empty()) {
        return not_ready("ConfigRefused", input.known.refused_settings.begin()->second);
    }
    for (const Node& node : nodes) {
        const PodView* pod = find_pod(input.pods, node.name());
        if (pod == nullptr) {
            return not_ready("Creating", fmt::format("{} is being created", node.name()));
        }
        if (!serves(*pod)) {
            return not_ready(pod->waiting_reason.empty() ? "Starting" : pod->waiting_reason,
                             trouble(*pod));
        }
    }
    const api::Condition* before = api::find_condition(input.ensemble.status.conditions, "Ready");
    const bool was_ready = before != nullptr && before->status == "True" &&
                           before->observed_generation == input.ensemble.metadata.generation;
    if (leader_of(input) == nullptr && !was_ready) {
        return not_ready("Starting", "no leader answers on its admin port yet");
    }
    if (const std::optional<MembersStep> step = next_step(input, nodes)) {
        return not_ready("MembersChange", fmt::format("{}: {}", step->aim,
                                                      step->change ? "the ensemble is asked for it"
                                                                   : step->waiting_for));
    }
    if (const std::vector<const PodView*> former = former_pods(input); !former.empty()) {
        return not_ready(
            "MembersChange",
            fmt::format("{} has left the ensemble and is shutting down", former.front()->name));
    }
    const std::size_t members = voting(nodes).size();
    return condition("Ready", true, "Serving",
                     fmt::format("{0} of {0} members serve{1}", members,
                                 members == nodes.size()
                                     ? ""
                                     : fmt::format(", and {} observers", nodes.size() - members)));
}

// Gives the members the settings that they have when the program would refuse the wanted ones. Those that have none are not built.
void keep_settings(const EnsembleInput& input, std::vector<Node>& nodes) {
    if (input.known.refused_settings.empty()) {
        return;
    }
    std::erase_if(nodes, [&](Node& node) {
        const auto stored = input.known.stored_settings.find(node.name());
        if (stored == input.known.stored_settings.end()) {
            return true;
        }
        node.files["zoo.cfg"] = stored->second;
        give_member_mounts(input, node);
        return false;
    });
}

void build_members(const EnsembleInput& input, std::vector<Node>& nodes, EnsemblePlan& plan) {
    for (Node& node : nodes) {
        const PodView* pod = find_pod(input.pods, node.name());
        if (input.known.refused_settings.empty()) {
            node = plan_resize(std::move(node), pod, input.known, plan.actions);
        }
        const api::ClusterNode* before = find_record(input.nodes, node.name());
        std::ranges::move(build_node(node, pod, before, input.known, input.environment.now),
                          std::back_inserter(plan.actions));
        api::ClusterNodeStatus status =
            node_status(before, pod, node.settings_hash(), input.environment.now);
        report_resize(pod, status, plan.actions, input.environment.now);
        plan_loss({input.ensemble.spec.lost_nodes, node, pod, before, input.environment.now,
                   [&] { return loss_gates(input, node.id); }},
                  status, plan.actions);
        status.version = before == nullptr ? "" : before->status.version;
        const auto report = std::ranges::find(input.reports, node.id, &MemberReport::node_id);
        if (report != input.reports.end()) {
            if (!report->version.empty()) {  // members of the first release do not tell it
                status.version = report->version;
            }
            plan.status.version = status.version;
        }
        plan.nodes.emplace_back(node.name(), std::move(status));
    }
}

// Why no member may be restarted while others are about to join or leave; empty: it may. When the ensemble refuses to change, outdated
// settings may be the reason, such as another key of the operator: a restart mends that.
std::string change_blocker(const EnsembleInput& input, const EnsemblePlan& plan) {
    const api::Condition* refused =
        api::find_condition(input.ensemble.status.conditions, "Refused");
    const bool was_refused = refused != nullptr && refused->reason == kMembersChangeFailed;
    // Who votes alone has the only copy that counts, until the others have joined.
    const Group voters = members_of(input).voters;
    const bool is_alone = voters.present.size() == 1 && voters.wanted.size() > 1;
    const bool goes_with_pod = input.ensemble.spec.storage.type == "Ephemeral";
    const bool waits = was_refused ? is_alone && goes_with_pod : plan.change || is_alone;
    return waits ? "the members to have changed" : "";
}

// Whether an observer is missing for want of a machine: none takes it, or its own is lost. A roll goes on without it. One that fails with the
// wanted settings holds the roll up: that spares the members the same.
bool lacks_machine(const Node& node, const PodView* pod, WallTime now) {
    if (!node.observes || pod == nullptr) {
        return false;
    }
    return is_cut_off(*pod, now) || (!pod->deleting && pod->waiting_reason == "Unschedulable" &&
                                     pod->settings_hash == node.settings_hash());
}

void roll_members(const EnsembleInput& input, const std::vector<Node>& nodes, EnsemblePlan& plan) {
    if (!input.known.refused_settings.empty()) {
        return;
    }
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    const MemberReport* leader = leader_of(input);
    const std::string changing = change_blocker(input, plan);
    std::vector<Node> rolled = nodes;
    std::erase_if(rolled, [&input](const Node& node) {
        return lacks_machine(node, find_pod(input.pods, node.name()), input.environment.now);
    });
    RollDecision roll = decide_roll(
        {.nodes = std::move(rolled),
         .pods = &input.pods,
         .records = &input.nodes,
         .known = &input.known,
         .last_id = leader == nullptr ? std::nullopt : std::optional(leader->node_id),
         .blocked_by = changing.empty() ? member_roll_blocker(input, voting(nodes)) : changing,
         .rollout = &ensemble.spec.rollout,
         .before = &ensemble.status.rollout,
         .now = input.environment.now,
         .is_new_spec = ensemble.status.observed_generation != ensemble.metadata.generation,
         .evicts = !are_evictions_held(ensemble.status.conditions),
         .choose = [&](const NodeList& in_turn, const NodeList&) {
             return turn_of_member(input, voting(nodes), in_turn.front());
         }});
    // One after the other: the members that a restart counts on must not change under it.
    if (takes_down(roll.actions, input.pods)) {
        plan.change.reset();
    }
    std::ranges::move(roll.actions, std::back_inserter(plan.actions));
    plan.status.rollout = roll.status;
    mark_stalled(roll.status, plan.status.conditions, ensemble.metadata.generation,
                 input.environment.now);
}

// What is asked for and not done, while all that runs goes on.
void warn(const EnsembleInput& input, const std::vector<Node>& nodes, EnsemblePlan& plan) {
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    std::optional<api::Condition> warning =
        claims_warning(nodes, input.known, input.environment.now);
    const MemberReport* leader = leader_of(input);
    const std::size_t members = voting(nodes).size();
    const std::size_t observers = nodes.size() - members;
    const bool keeps_members = leader != nullptr && !leader->config;
    const bool keeps_observers = keeps_members || (leader != nullptr && !leader->tells_observers);
    const bool has_members = !keeps_members || std::cmp_equal(ensemble.spec.members, members);
    const bool has_observers =
        !keeps_observers || std::cmp_equal(ensemble.spec.observers, observers);
    if (!has_members || !has_observers) {
        warning = condition(
            "Warning", true, "MembersFixed",
            fmt::format("{} {} differs from the {} that there are, and {} runs an image or "
                        "settings that keep them: all of them go on. Name a newer spec.image",
                        has_members ? "observers" : "members",
                        has_members ? ensemble.spec.observers : ensemble.spec.members,
                        has_members ? observers : members, plan.status.leader));
    }
    stamp_or_withdraw(plan.status.conditions, "Warning", warning, ensemble.metadata.generation,
                      input.environment.now);
}

// The data and the record of a member that was left out stay, for when it is wanted again.
void end_former(const EnsembleInput& input, EnsemblePlan& plan) {
    for (const PodView* pod : former_pods(input)) {
        const bool is_gone = is_cut_off(*pod, input.environment.now);
        if (is_gone || !pod->deleting) {
            plan.actions.emplace_back(
                Announce{false, "MemberLeft",
                         fmt::format("{} has left the ensemble. Its claim stays.", pod->name), "",
                         pod->name});
            plan.actions.emplace_back(
                DeletePod{.name = pod->name, .uid = pod->uid, .force = is_gone});
        }
    }
    const Members members = members_of(input);
    for (const api::ClusterNode& record : input.nodes) {
        if (members.has_to_run(record.spec.node_id)) {
            continue;
        }
        api::ClusterNodeStatus status;
        status.phase = "Left";
        status.conditions = record.status.conditions;
        status.observed_generation = record.metadata.generation;
        stamp(status.conditions, not_ready("Left", "the ensemble goes on without this member"),
              status.observed_generation, input.environment.now);
        plan.nodes.emplace_back(record.metadata.name, std::move(status));
    }
}

std::vector<resources::Ingress> ingress_rules(const EnsembleInput& input) {
    resources::Ingress clients{.ports = client_ports(input.ensemble.spec)};
    const resources::Ingress members{.ports = peer_ports(), .from_own_nodes = true};
    if (input.ensemble.spec.peers.empty()) {
        return {clients, members};
    }
    // The ports with metrics stay open. wanted_members() keeps the tree from being served there.
    const resources::Ingress named{.ports = {clients.ports.front()},
                                   .peers = input.ensemble.spec.peers,
                                   .from_brokers = true,
                                   .operator_namespace = input.environment.operator_namespace};
    clients.ports.erase(clients.ports.begin());
    clients.admits_mesh = false;
    std::vector<resources::Ingress> rules{named, clients, members};
    for (const std::string& cluster : input.users.consoles) {
        rules.push_back(console_ingress(cluster, named.ports.front()));
    }
    return rules;
}

void plan_ensemble_services(const EnsembleInput& input, EnsemblePlan& plan) {
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    const NetworkOptions& network = input.environment.network;
    std::vector<resources::Port> all_ports = peer_ports();
    std::ranges::copy(client_ports(ensemble.spec), std::back_inserter(all_ports));
    plan_common_services(client_service(ensemble), all_ports, ensemble.spec.services,
                         input.known.network, plan.actions);
    plan_network_policy(client_service(ensemble), ingress_rules(input), network,
                        input.known.network, plan.actions);
    stamp_or_withdraw(plan.status.conditions, kNetworkWarning,
                      network.has_policies || ensemble.spec.peers.empty()
                          ? std::nullopt
                          : std::optional(peers_not_enforced("spec.networkPolicyPeers")),
                      ensemble.metadata.generation, input.environment.now);
}

void plan_member_evictions(const EnsembleInput& input, std::span<const Node> members,
                           EnsemblePlan& plan) {
    auto names = to_set<std::string>(members, [](const Node& node) { return node.name(); });
    plan_budget({client_service(input.ensemble), std::move(names), input.pods, input.nodes,
                 [&] { return eviction_blocker(input, members); },
                 input.ensemble.metadata.generation, input.environment.now},
                plan.status.conditions, plan.actions);
}

// ClusterNodes also name the members that had left before status.usedIds was kept.
std::vector<std::int64_t> used_ids(const EnsembleInput& input, const std::vector<Node>& nodes) {
    const api::CoordinatorEnsembleStatus& status = input.ensemble.status;
    std::set<std::int64_t> ids(status.used_ids.begin(), status.used_ids.end());
    for (const Node& node : nodes) {
        ids.insert(node.id);
    }
    for (const api::ClusterNode& record : input.nodes) {
        ids.insert(record.spec.node_id);
    }
    return {ids.begin(), ids.end()};
}

void build_ensemble(const EnsembleInput& input, std::vector<Node> nodes, EnsemblePlan& plan) {
    const std::string clients = endpoint(input, voting(nodes));
    const std::vector<Node> voters(nodes.begin(), nodes.begin() + std::ssize(voting(nodes)));
    keep_settings(input, nodes);
    if (nodes.empty()) {
        return;
    }
    const Members members = members_of(input);
    plan.status.member_ids = members.voters.all;
    plan.status.observer_ids = members.observers.all;
    plan.status.used_ids = used_ids(input, nodes);
    plan.status.client_endpoint = clients;
    plan_ensemble_services(input, plan);
    report_tls(input, plan.status);
    build_members(input, nodes, plan);
    end_former(input, plan);
    if (std::optional<MembersStep> step = next_step(input, nodes);
        step && input.known.refused_settings.empty()) {
        plan.change = std::move(step->change);
    }
    roll_members(input, nodes, plan);
    std::ranges::move(update_claims(nodes, input.known), std::back_inserter(plan.actions));
    warn(input, nodes, plan);
    plan_member_evictions(input, voters, plan);
    if (const std::optional<api::Condition> loss = loss_condition(plan.nodes)) {
        stamp(plan.status.conditions, *loss, input.ensemble.metadata.generation,
              input.environment.now);
    }
}

}  // namespace

std::optional<Announce> report_refusals(const EnsembleInput& input,
                                        const std::vector<Refusal>& refusals, EnsemblePlan& plan) {
    const WallTime now = input.environment.now;
    for (auto& [name, status] : plan.nodes) {
        mark_refused(status.conditions, refusals_of(refusals, name), status.observed_generation,
                     now);
    }
    std::optional<Announce> event =
        mark_refused(plan.status.conditions, refusals, plan.status.observed_generation, now);
    mark_progress(plan, now);
    return event;
}

EnsemblePlan plan_ensemble(const EnsembleInput& input) {
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    const WallTime now = input.environment.now;
    EnsemblePlan plan;
    api::CoordinatorEnsembleStatus& status = plan.status;
    status = ensemble.status;
    if (ensemble.metadata.deleting()) {
        return plan;
    }
    status.observed_generation = ensemble.metadata.generation;
    status.image = choose_image(ensemble.spec.image, ensemble.status.image, input.environment);
    mark_paused(status.conditions, ensemble.spec.paused, ensemble.metadata.generation, now);
    stamp_or_withdraw(status.conditions, kReplacingCaKey, input.known.key_replacement,
                      ensemble.metadata.generation, now);
    if (plan_stop(input, plan)) {
        std::ranges::move(news(ensemble.status.conditions, status.conditions, ""),
                          std::back_inserter(plan.actions));
        return plan;
    }
    std::vector<Node> nodes = wanted_members(input);
    const std::span<const Node> members = voting(nodes);
    const std::span<const Node> observers = std::span(nodes).subspan(members.size());
    const std::int64_t serving = count_serving(input, members);
    const api::Condition ready =
        plan_restore(input, nodes, plan).value_or(ensemble_readiness(input, nodes));
    stamp(status.conditions, availability(input, members, serving), ensemble.metadata.generation,
          now);
    stamp(status.conditions, ready, ensemble.metadata.generation, now);
    status.members_summary = fmt::format("{}/{}", serving, members.size());
    status.observers_summary =
        observers.empty() ? "-"
                          : fmt::format("{}/{}", count_serving(input, observers), observers.size());
    if (serving == 0) {
        status.leader.clear();
    } else if (const MemberReport* leader = leader_of(input)) {
        const auto node = std::ranges::find(nodes, leader->node_id, &Node::id);
        status.leader = node == nodes.end() ? "" : node->name();
    }
    status.bootstrapped_at = bootstrapped_at(input);
    if (!ensemble.spec.paused) {
        report_backup(input, plan);
    }
    const bool awaits_claims = input.known.take_over.problem && input.nodes.empty();
    if (!ensemble.spec.paused && !awaits_claims && !input.is_restore_new &&
        ready.reason != "NameTaken") {
        build_ensemble(input, std::move(nodes), plan);
    }
    std::ranges::move(news(ensemble.status.conditions, status.conditions, ""),
                      std::back_inserter(plan.actions));
    return plan;
}

}  // namespace millrace::kube_operator::reconcile
