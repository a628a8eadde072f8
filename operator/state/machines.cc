#include "operator/state/machines.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/runtime/count_down.h"
#include "operator/kube/json_text.h"
#include "operator/reconcile/model/scheduling.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::VolumeReach;

constexpr Duration kAnswerReusedFor = 5s;
constexpr Duration kAnswerKeptFor = 30s;
constexpr std::size_t kNodesInListMax = 100;
// The selector of a list that tests the permission. No Node has such a name.
constexpr const char* kNoNode = "metadata.name=-";

// Whether the server has rejected the request, and would reject it again.
bool is_rejection(const Error& error) {
    return error.code == Errc::invalid_argument || error.code == Errc::not_found;
}

std::string nodes_problem(const Error& error) {
    return is_rejection(error) ? fmt::format(
                                     "the operator may not list Nodes; set the chart value "
                                     "rbac.nodes=true ({:.200})",
                                     error.message)
                               : fmt::format("Nodes could not be read: {:.200}", error.message);
}

std::string by_name(const reconcile::PodView& pod) {
    return "metadata.name=" + pod.machine.name;
}

}  // namespace

const Machines::QueryResult* Machines::find(const Query& query, Queries& used) const {
    used.insert(query);
    return find_value(x_answers, query);
}

VolumeReach Machines::reach_of(const reconcile::ClaimView& claim, Queries& used) const {
    const auto without = [&claim](const QueryResult* answer) {
        if (answer == nullptr || !is_rejection(*answer->error)) {
            return VolumeReach::unanswered;
        }
        return reconcile::creates_network_disks(claim.provisioner) ? VolumeReach::reachable
                                                                   : VolumeReach::unreadable;
    };
    const QueryResult* volume = find({.volume = claim.volume_name}, used);
    if (volume == nullptr || volume->error) {
        return without(volume);
    }
    const auto lists =
        to_vector<const QueryResult*>(volume->affinity.terms, [&](const kube::ListScope& term) {
            return find({"", term.label_selector, term.field_selector}, used);
        });
    std::vector<reconcile::MachineView> machines;
    for (const QueryResult* list : lists) {
        if (list == nullptr || list->error) {
            return without(list);
        }
        if (list->is_partial) {
            return VolumeReach::reachable;
        }
        machines.insert(machines.end(), list->machines.begin(), list->machines.end());
    }
    return lists.empty()
               ? VolumeReach::reachable
               : reconcile::volume_reach(machines, volume->affinity.is_local, x_loop.wall_now());
}

void Machines::describe_volumes(reconcile::PodView& pod, const Claims& claims,
                                Queries& used) const {
    if (pod.deleting || (!pod.is_stranded && pod.waiting_reason != "Unschedulable")) {
        return;
    }
    reconcile::PodMachine& machine = pod.machine;
    for (const std::string& name : machine.claims) {
        const auto claim = claims.find(name);
        if (claim != claims.end() && !claim->second.volume_name.empty()) {
            const VolumeReach reach = reach_of(claim->second, used);
            machine.reach = machine.has_bound_claim ? std::max(machine.reach, reach) : reach;
            machine.has_bound_claim = true;
        }
    }
}

void Machines::describe(Pods& pods, const Claims& claims) const {
    Queries used;
    for (reconcile::PodView& pod : pods) {
        describe_volumes(pod, claims, used);
        const QueryResult* answer =
            x_answers.empty() ? nullptr : find({.fields = by_name(pod)}, used);
        if (answer != nullptr && answer->error) {
            pod.machine.problem = nodes_problem(*answer->error);
            pod.machine.is_denied = is_rejection(*answer->error);
        } else if (answer != nullptr && !answer->machines.empty()) {
            pod.machine.node = answer->machines.front();
        }
    }
}

std::string Machines::problem() const {
    const auto found = x_answers.find({.fields = kNoNode});
    return found != x_answers.end() && found->second.error ? nodes_problem(*found->second.error)
                                                           : "";
}

Machines::Queries Machines::queries_for(Pods pods, const Claims& claims) const {
    Queries queries;
    for (reconcile::PodView& pod : pods) {
        describe_volumes(pod, claims, queries);
        const reconcile::PodMachine& machine = pod.machine;
        if (!machine.name.empty() && !machine.needs.empty() && machine.values.empty()) {
            queries.insert({.fields = by_name(pod)});
        }
    }
    return queries;
}

void Machines::read(const Pods& pods, const Claims& claims, runtime::Task then) {
    Queries first = queries_for(pods, claims);
    if (first.empty()) {
        send({}, std::move(then));
        return;
    }
    // The second round lists the Nodes that the volumes of the first one name.
    send(std::move(first), [this, pods, claims, then = std::move(then)]() mutable {
        send(queries_for(pods, claims), std::move(then));
    });
}

void Machines::check(const Pods& pods, std::move_only_function<void(Status)> then) {
    Queries queries{{.fields = kNoNode}};
    for (const reconcile::PodView& pod : pods) {
        if (!pod.machine.name.empty()) {
            queries.insert({.fields = by_name(pod)});
        }
    }
    send(queries, [this, queries, then = std::move(then)]() mutable {
        for (const auto& [query, answer] : x_answers) {
            if (queries.contains(query) && answer.error && kube::is_overload(*answer.error)) {
                then(fail(*answer.error));
                return;
            }
        }
        then({});
    });
}

void Machines::send(Queries queries, runtime::Task then) {
    const Instant now = x_loop.now();
    std::erase_if(x_answers, [now](const auto& entry) {
        return now - entry.second.received > kAnswerKeptFor;
    });
    std::erase_if(queries, [&](const Query& query) {
        const auto found = x_answers.find(query);
        return found != x_answers.end() && now - found->second.received < kAnswerReusedFor;
    });
    runtime::CountDown replies;
    for (const Query& query : queries) {
        const auto finish = replies.add();
        auto take = x_life.guard([this, query, finish](const Result<kube::JsonPtr>& reply) {
            store(query, reply);
            finish();
        });
        if (query.volume.empty()) {
            x_client.list({"", "v1", "nodes", "Node", false},
                          {"", query.labels, query.fields, kNodesInListMax}, std::move(take));
        } else {
            x_client.get({"", "v1", "persistentvolumes", "PersistentVolume", false},
                         {"", query.volume}, std::move(take));
        }
    }
    std::move(replies).wait(std::move(then));
}

void Machines::store(const Query& query, const Result<kube::JsonPtr>& reply) {
    QueryResult answer{.received = x_loop.now()};
    if (!reply) {
        answer.error = reply.error();
    } else if (!query.volume.empty()) {
        answer.affinity = read_volume_affinity(**reply);
    } else {
        for (const nlohmann::json& node : kube::value_at(**reply, {"items"})) {
            answer.machines.push_back(read_machine(node));
        }
        answer.is_partial = !kube::text_at(**reply, {"metadata", "continue"}).empty();
    }
    x_answers[query] = std::move(answer);
}

}  // namespace millrace::kube_operator::server
