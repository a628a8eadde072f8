#include "operator/reconcile/cluster/members.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "lib/base/ip_address.h"
#include "lib/base/properties.h"
#include "operator/reconcile/cluster/ensemble_restore.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/nodes/lost_nodes.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/reconcile/nodes/take_over.h"

namespace millrace::kube_operator::reconcile {
namespace {

using resources::Node;
using resources::Role;

using Ids = std::vector<std::int64_t>;

// An empty disk may begin a new tree only until a member has served, here or in an earlier ensemble whose claims are there. Afterwards it
// is a lost one: its member waits for the others and gets everything from them. One member without a claim has nobody to ask; its
// storage type says that its data goes with the pod. An observer never begins anything.
bool may_begin(const EnsembleInput& input, std::size_t voters, const Node& node) {
    const bool loses_nothing = voters == 1 && input.ensemble.spec.storage.type == "Ephemeral";
    return !node.observes && (loses_nothing || !has_served(input));
}

std::string host_of(const api::CoordinatorEnsemble& ensemble, std::int64_t id) {
    return resources::node_host({.role = Role::coordinator,
                                 .id = id,
                                 .namespace_name = ensemble.metadata.namespace_name,
                                 .cluster = ensemble.metadata.name});
}

const Ids& voters_known(const Members& members) {
    return members.are_known() ? members.voters.present : members.voters.all;
}

// What stands behind the ports in the line of an observer.
std::string_view role_in_line(const Node& node) {
    return node.observes ? ":observer" : "";
}

// The servers that a member knows at its first start; later it keeps the list that reconfigurations give it. One that is to join knows the
// voters and itself: it can have no quorum without them. While nobody says who votes, the list stays.
std::map<std::string, std::string> servers(const EnsembleInput& input, const Members& members,
                                           const Node& node) {
    std::map<std::string, std::string> lines;
    const auto stored = input.known.stored_settings.find(node.name());
    if (!members.are_known() && stored != input.known.stored_settings.end()) {
        for (Property& setting :
             parse_properties(stored->second).value_or(std::vector<Property>())) {
            if (setting.key.starts_with(resources::kServerKeys)) {
                lines[setting.key] = std::move(setting.value);
            }
        }
    }
    if (!lines.empty()) {
        return lines;
    }
    Ids known = voters_known(members);
    known.push_back(node.id);
    for (const std::int64_t id : known) {
        lines[fmt::format("server.{}", id)] =
            fmt::format("{}:{}:{}{}", host_of(input.ensemble, id), resources::kQuorumPort,
                        resources::kElectionPort, id == node.id ? role_in_line(node) : "");
    }
    return lines;
}

// Members keep their list under the name of their ensemble: a copy of their data that another one gets does not follow the original.
std::string folder_of_lists(const api::Metadata& metadata) {
    return fmt::format("{}/members/{}.{}", resources::kDataPath, metadata.namespace_name,
                       metadata.name);
}

// has_lists: the image knows how members change. Others keep the settings that they run with, and their pods.
std::map<std::string, std::string> member_settings(const EnsembleInput& input, std::int64_t id,
                                                   bool has_lists) {
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    // The 4-letter words are answered to all: monitoring tools live on them, and the pod network is private.
    std::map<std::string, std::string> entries{
        {"tickTime", "2000"},    {"initLimit", "10"},
        {"syncLimit", "5"},      {"4lw.commands.whitelist", "*"},
        {"maxClientCnxns", "0"}, {"autopurge.purgeInterval", "1"}};
    for (const auto& [key, value] : ensemble.spec.config) {
        entries[key] = value;
    }
    entries["dataDir"] = resources::kDataPath;
    if (has_lists) {
        entries["reconfigDir"] = folder_of_lists(ensemble.metadata);
        entries["operator.superDigest"] = input.operator_digest;
    }
    entries["clientPort"] = std::to_string(resources::kClientPort);
    entries["admin.serverPort"] = std::to_string(resources::kCoordinatorAdminPort);
    entries["serverId"] = std::to_string(id);
    // One member is an ensemble too: it can get others later.
    entries["standaloneEnabled"] = "false";
    // A pod's own name may not be known yet when it starts. Pods of one machine have addresses of their own instead.
    entries["quorumListenOnAllIPs"] =
        input.environment.addressing == Addressing::dns ? "true" : "false";
    return entries;
}

// Without TLS the admin port, which is open to every pod for its metrics, would let anyone download
// or replace the whole tree.
constexpr std::array kBackupCommandsOff{"admin.snapshot.enabled=false",
                                        "admin.restore.enabled=false"};

// Defaults that spec.config overrides. A change restarts no pod: it counts from the next start.
std::string start_defaults(const EnsembleInput& input, std::size_t voters, const Node& node) {
    std::string lines = fmt::format("db.autocreate={}", may_begin(input, voters, node));
    if (node.tls == resources::TlsStep::off) {
        lines += fmt::format(" {}", fmt::join(kBackupCommandsOff, " "));
    }
    return lines;
}

// networkPolicyPeers promises that no other pod reaches the tree. Arguments restart the members,
// and spec.config cannot override them.
void enforce_closed_backup_commands(const api::CoordinatorEnsembleSpec& spec, Node& node) {
    if (node.tls == resources::TlsStep::off && !spec.peers.empty()) {
        for (const char* const setting : kBackupCommandsOff) {
            node.arguments.insert(node.arguments.end(), {"-D", setting});
        }
    }
}

Ids ids_in(std::string_view list) {
    Ids ids;
    while (!list.empty()) {
        const std::size_t end = std::min(list.find(','), list.size());
        std::int64_t id = 0;
        std::from_chars(list.data(), list.data() + end, id);
        ids.push_back(id);
        list.remove_prefix(std::min(end + 1, list.size()));
    }
    return ids;
}

// The members that an ensemble begins with: those of an earlier one of its name that left its data, or as many as are wanted. Their claims
// say who they were. Removed members keep an older list, which can have a majority too; then the list of the wanted size is taken.
Ids founders(const EnsembleInput& input) {
    std::map<std::string, std::int64_t> lists;
    for (const auto& [name, claim] : input.known.claims) {
        lists[claim.members] += std::ranges::count(ids_in(claim.members), claim.node_id);
    }
    const auto most = std::ranges::max_element(lists, {}, [&input](const auto& list) {
        const std::int64_t size = std::ssize(ids_in(list.first));
        const bool has_majority = 2 * list.second > size;
        return std::tuple(has_majority, has_majority && size == input.ensemble.spec.members,
                          list.second);
    });
    if (most != lists.end() && !most->first.empty()) {
        return ids_in(most->first);
    }
    Ids ids;
    for (std::int64_t id = 1; id <= input.ensemble.spec.members; ++id) {
        ids.push_back(id);
    }
    return ids;
}

// The group with another size. The lowest ids stay, and are given first.
Group resized(const Ids& present, std::int64_t wanted, std::int64_t first_id) {
    const auto size = static_cast<std::size_t>(wanted);
    std::set<std::int64_t> ids(present.begin(), present.end());
    while (ids.size() > size) {
        ids.erase(std::prev(ids.end()));
    }
    for (std::int64_t id = first_id; ids.size() < size; ++id) {
        ids.insert(id);
    }
    Group group{.present = present, .wanted = {ids.begin(), ids.end()}, .all = {}};
    std::ranges::set_union(group.present, group.wanted, std::back_inserter(group.all));
    return group;
}

Ids without(const Ids& ids, const Ids& others) {
    Ids rest;
    std::ranges::set_difference(ids, others, std::back_inserter(rest));
    return rest;
}

// What a member lacks to be one of the voters from now on; empty: nothing.
std::string lacks(const EnsembleInput& input, const Node& node) {
    const PodView* pod = find_pod(input.pods, node.name());
    if (pod == nullptr || !serves(*pod)) {
        return pod == nullptr ? node.name() + " is being created" : trouble(*pod);
    }
    // One that serves has what the leader had, and nothing depends on it.
    if (node.observes) {
        return "";
    }
    // A voter may have to wait for the others before it can be restarted, and an only one holds up all restarts until they vote too.
    const Ids voters = members_of(input).voters.present;
    const bool votes = std::ranges::binary_search(voters, node.id);
    if (!votes && voters.size() > 1 && pod->settings_hash != node.settings_hash()) {
        return node.name() + " runs outdated settings";
    }
    if (!leader_of(input)->synced.contains(node.id)) {
        return node.name() + " is not synced with the leader yet";
    }
    // While no leader answers, those on record are kept running: whoever may vote has to be among them.
    return std::ranges::binary_search(input.ensemble.status.member_ids, node.id)
               ? ""
               : node.name() + " is not on record yet";
}

// The line of a new server, with the place for clients that a reconfiguration asks for.
std::string joining_line(const EnsembleInput& input, const Node& node) {
    const bool has_names = input.environment.addressing == Addressing::dns;
    const std::string address = find_pod(input.pods, node.name())->ip;
    return fmt::format(
        "server.{}={}:{}{};{}", node.id,
        host_and_port(has_names ? host_of(input.ensemble, node.id) : address,
                      resources::kQuorumPort),
        resources::kElectionPort, role_in_line(node),
        host_and_port(has_names ? resources::kAnyAddress : address, resources::kClientPort));
}

}  // namespace

bool member_serves(const EnsembleInput& input, const PodView& pod) {
    return serves(pod) || (has_ready_server(pod) && std::ranges::count(input.reports, pod.node_id,
                                                                       &MemberReport::node_id) > 0);
}

std::string bootstrapped_at(const EnsembleInput& input) {
    const std::string& known = input.ensemble.status.bootstrapped_at;
    return known.empty() && std::ranges::any_of(input.pods, has_ready_server)
               ? to_iso8601(input.environment.now)
               : known;
}

bool has_served(const EnsembleInput& input) {
    return !bootstrapped_at(input).empty() ||
           std::ranges::any_of(input.known.claims,
                               [](const auto& claim) { return !claim.second.data_since.empty(); });
}

const MemberReport* leader_of(const EnsembleInput& input) {
    const MemberReport* leader = nullptr;
    for (const MemberReport& report : input.reports) {
        if (report.leads && (leader == nullptr || report.config > leader->config)) {
            leader = &report;
        }
    }
    return leader;
}

Members members_of(const EnsembleInput& input) {
    const MemberReport* leader = leader_of(input);
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    if (leader == nullptr || !leader->config) {
        const Ids& recorded = ensemble.status.member_ids;
        Members members;
        members.voters.all = recorded.empty() ? founders(input) : recorded;
        members.observers.all = ensemble.status.observer_ids;
        return members;
    }
    Members members;
    members.voters = resized(leader->voters, ensemble.spec.members, 1);
    if (leader->tells_observers) {
        members.observers =
            resized(leader->observers, ensemble.spec.observers, api::kFirstObserver);
    } else {  // what was done would be asked for again
        members.observers.all = ensemble.status.observer_ids;
    }
    return members;
}

bool Members::has_to_run(std::int64_t id) const {
    return std::ranges::binary_search(voters.all, id) ||
           std::ranges::binary_search(observers.all, id);
}

std::vector<Node> wanted_members(const EnsembleInput& input) {
    const api::CoordinatorEnsemble& ensemble = input.ensemble;
    const Members members = members_of(input);
    Node node;
    node.role = Role::coordinator;
    node.namespace_name = ensemble.metadata.namespace_name;
    node.cluster = ensemble.metadata.name;
    node.owner = {"CoordinatorEnsemble", ensemble.metadata.name, ensemble.metadata.uid};
    node.image = choose_image(ensemble.spec.image, ensemble.status.image, input.environment);
    node.storage = ensemble.spec.storage;
    node.resources = ensemble.spec.resources;
    node.pod = ensemble.spec.pod;
    node.cluster_restart = restart_request(ensemble.metadata);
    node.arguments = {fmt::format("{}/zoo.cfg", resources::kConfigPath), "-D",
                      fmt::format("clientPortAddress={}", resources::kAnyAddress), "-D",
                      fmt::format("admin.serverAddress={}", resources::kAnyAddress)};
    give_member_tls(tls_step(input), node);
    enforce_closed_backup_commands(ensemble.spec, node);
    node.ports = {{"client", resources::kClientPort}};
    std::ranges::copy(peer_ports(), std::back_inserter(node.ports));
    // An image that has kept its list once can do so, whatever the operator's own image is by now.
    const bool is_restored = ensemble.status.bootstrapped_at.empty() &&
                             input.known.stored_settings.empty() && has_served(input);
    const bool has_lists = !ensemble.spec.image.empty() || is_restored ||
                           node.image == input.environment.default_image ||
                           std::ranges::any_of(input.known.stored_settings, [](const auto& stored) {
                               return stored.second.find("\nreconfigDir=") != std::string::npos;
                           });
    Ids ids = members.voters.all;
    std::ranges::copy(members.observers.all, std::back_inserter(ids));
    std::vector<Node> nodes;
    for (const std::int64_t id : ids) {
        node.id = id;
        node.claim_generation = claim_generation(node, input.pods, input.nodes, input.known);
        give_existing_claims(ensemble.spec.take_over, input.known, node);
        node.observes = nodes.size() >= members.voters.all.size();
        node.variables = {
            {"ZOO_CFG_EXTRA", start_defaults(input, members.voters.all.size(), node)}};
        // A member that serves has the data. Applied without its mark, a claim would lose it.
        const auto claim = input.known.claims.find(resources::claim_name(node));
        const bool is_marked =
            claim != input.known.claims.end() && !claim->second.data_since.empty();
        const PodView* pod = find_pod(input.pods, node.name());
        node.data_since = is_marked                                  ? claim->second.data_since
                          : pod != nullptr && has_ready_server(*pod) ? bootstrapped_at(input)
                                                                     : "";
        node.data_members = is_marked && !members.are_known() && !claim->second.members.empty()
                                ? claim->second.members
                                : fmt::format("{}", fmt::join(voters_known(members), ","));
        std::map<std::string, std::string> entries = member_settings(input, id, has_lists);
        fit_member_to_claims(input.known, node, entries);
        give_member_backup(input, entries, node);
        entries.merge(servers(input, members, node));
        node.files = {{"zoo.cfg", resources::properties_text(entries)}};
        nodes.push_back(node);
        give_member_mounts(input, nodes.back());
    }
    return nodes;
}

std::span<const Node> voting(const std::vector<Node>& nodes) {
    return {nodes.begin(), std::ranges::find(nodes, true, &Node::observes)};
}

std::optional<MembersStep> next_step(const EnsembleInput& input, const std::vector<Node>& nodes) {
    const Members members = members_of(input);
    const bool is_vote = members.voters.present != members.voters.wanted;
    const Group& group = is_vote ? members.voters : members.observers;
    if (group.present == group.wanted) {
        return std::nullopt;
    }
    MembersStep step;
    step.aim = fmt::format("the number of {} becomes {}", is_vote ? "members" : "observers",
                           group.wanted.size());
    MembersChange change;
    change.config = *leader_of(input)->config;
    std::vector<std::string> joining;
    const Ids joins = without(group.wanted, group.present);
    const Ids leaves = without(group.present, group.wanted);
    for (const Node& node : nodes) {
        const bool is_new = std::ranges::binary_search(joins, node.id);
        // Who leaves may be lost already, and nobody waits for observers that are there.
        if (!is_new && (node.observes || std::ranges::binary_search(leaves, node.id))) {
            continue;
        }
        step.waiting_for = lacks(input, node);
        if (!step.waiting_for.empty()) {
            return step;
        }
        if (is_new) {
            joining.push_back(joining_line(input, node));
        } else {
            change.hosts.push_back(find_pod(input.pods, node.name())->ip);
        }
    }
    change.joining = fmt::format("{}", fmt::join(joining, ","));
    change.leaving = fmt::format("{}", fmt::join(leaves, ","));
    step.change = std::move(change);
    return step;
}

std::string settings_text(const EnsembleInput& input) {
    // member_backup_fault() checks these in the words of the spec.
    EnsembleInput plain = input;
    plain.ensemble.spec.bucket = {};
    return wanted_members(plain).front().files.at("zoo.cfg");
}

std::string connect_string(const api::CoordinatorEnsemble& ensemble) {
    std::vector<std::string> members;
    for (const std::int64_t id : ensemble.status.member_ids) {
        members.push_back(fmt::format("{}:{}", host_of(ensemble, id), resources::kClientPort));
    }
    return fmt::format("{}", fmt::join(members, ","));
}

resources::ServiceSpec client_service(const api::CoordinatorEnsemble& ensemble) {
    return {.name = ensemble.metadata.name + "-client",
            .namespace_name = ensemble.metadata.namespace_name,
            .cluster = ensemble.metadata.name,
            .role = Role::coordinator,
            .owner = {"CoordinatorEnsemble", ensemble.metadata.name, ensemble.metadata.uid},
            .ports = {{"client", resources::kClientPort}}};
}

std::vector<resources::Port> client_ports(const api::CoordinatorEnsembleSpec& spec) {
    std::vector<resources::Port> ports{{"client", resources::kClientPort},
                                       {"admin", resources::kCoordinatorAdminPort}};
    if (!spec.config.contains("metricsProvider.className")) {
        return ports;
    }
    const auto found = spec.config.find("metricsProvider.httpPort");
    const std::string text = found == spec.config.end() ? "7000" : found->second;
    std::uint16_t number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    if (number > 0) {
        ports.push_back({"metrics", number});
    }
    return ports;
}

std::vector<resources::Port> peer_ports() {
    return {{"quorum", resources::kQuorumPort}, {"election", resources::kElectionPort}};
}

}  // namespace millrace::kube_operator::reconcile
