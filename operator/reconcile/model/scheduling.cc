#include "operator/reconcile/model/scheduling.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "operator/reconcile/model/conditions.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr const char* kWaitingForRoom = "WaitingForRoom";

// The wording differs between versions of Kubernetes.
constexpr auto kVolumeConflicts = std::to_array<std::string_view>(
    {"volume node affinity conflict", "PersistentVolume's node affinity",
     "satisfy plugin(s) [VolumeBinding]", "nodeinfo not found"});

// Reasons for which the scheduler rejects machines that are dead or not meant for the pod.
constexpr auto kLastingReasons = std::to_array<std::string_view>(
    {"didn't match Pod's node affinity", "didn't match node selector",
     "{node.kubernetes.io/unreachable:", "{node.kubernetes.io/out-of-service:"});

template <std::size_t N>
bool contains_any(std::string_view text, const std::array<std::string_view, N>& phrases) {
    return std::ranges::any_of(phrases, [text](auto phrase) { return text.contains(phrase); });
}

// A message such as "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) had ... conflict.
// preemption: ..." sums up all machines, and gives each the first reason that rules it out. So any
// reason that is not known to last may stand for a healthy machine that has the pod's volumes.
bool has_passing_reason(std::string_view message) {
    std::string_view rest = message.substr(0, message.find(". "));
    while (!rest.empty()) {
        // Each reason begins with a number. Older versions have a comma inside some reasons.
        std::size_t end = rest.find(", ");
        while (end != std::string_view::npos && rest.substr(end).starts_with(", that ")) {
            end = rest.find(", ", end + 1);
        }
        const std::string_view reason = rest.substr(0, end);
        if (!contains_any(reason, kVolumeConflicts) && !contains_any(reason, kLastingReasons)) {
            return true;
        }
        rest = end == std::string_view::npos ? "" : rest.substr(end + 2);
    }
    return false;
}

}  // namespace

bool names_volume_conflict(std::string_view message) {
    return contains_any(message, kVolumeConflicts);
}

VolumeReach volume_reach(const std::vector<MachineView>& machines, bool is_local, WallTime now) {
    // The time that the cluster autoscaler gives a new machine to become ready.
    constexpr std::int64_t kBootMillis = 900'000;
    const bool is_any_expected = std::ranges::any_of(machines, [&](const MachineView& machine) {
        const bool is_booting =
            !is_local && !machine.is_silent && now.millis - machine.created.millis < kBootMillis;
        return machine.is_ready || machine.is_cordoned || is_booting;
    });
    // A zone without machines may be scaled to zero. Its disks are there for the next machine.
    if (is_any_expected || (machines.empty() && !is_local)) {
        return VolumeReach::reachable;
    }
    if (!is_local) {
        return VolumeReach::zone_down;
    }
    return machines.empty() ? VolumeReach::machine_gone : VolumeReach::machine_down;
}

bool creates_network_disks(std::string_view provisioner) {
    constexpr auto kProvisioners = std::to_array<std::string_view>(
        {"ebs.csi.", "aws-ebs", "pd.csi.storage.gke.io", "gce-pd", "disk.csi.azure.com",
         "azure-disk", "cinder", "csi.vsphere.vmware.com", "dobs.csi.digitalocean.com",
         "csi.hetzner.cloud", "blockvolume.csi.oraclecloud.com", "diskplugin.csi.alibabacloud.com",
         "vpc.block.csi.ibm.io", "csi.scaleway.com", "linodebs.csi.linode.com"});
    return contains_any(provisioner, kProvisioners);
}

bool are_volumes_lost(const PodView& pod) {
    // The volumes of a terminating pod are not read, so its message must not decide in their place.
    if (pod.deleting) {
        return false;
    }
    switch (pod.machine.reach) {
        case VolumeReach::reachable:
        case VolumeReach::unanswered:
            return false;
        case VolumeReach::unreadable:
            return pod.is_stranded && !has_passing_reason(pod.message);
        case VolumeReach::zone_down:
        case VolumeReach::machine_down:
            // The machine may come back, so its volumes are kept while no other one has room.
            return pod.is_stranded;
        case VolumeReach::machine_gone:
            return true;
    }
    return false;
}

bool waits_for_room(const PodView& pod) {
    return !pod.deleting && pod.waiting_reason == "Unschedulable" &&
           (pod.is_stranded || pod.machine.has_bound_claim) &&
           pod.machine.reach != VolumeReach::unanswered && !are_volumes_lost(pod);
}

void report_room(const PodView* pod, api::ClusterNodeStatus& status, std::vector<Action>& actions,
                 WallTime now) {
    const api::Condition* before = api::find_condition(status.conditions, kWaitingForRoom);
    std::optional<api::Condition> room;
    if (pod != nullptr && waits_for_room(*pod)) {
        const bool is_guess = pod->is_stranded && pod->machine.reach == VolumeReach::unreadable;
        room = condition(
            kWaitingForRoom, true, "Unschedulable",
            fmt::format("{} waits for room and keeps its volumes: {}{}", pod->name, pod->message,
                        is_guess ? " The operator cannot read the Nodes and PersistentVolumes to "
                                   "tell whether its machine is lost; see the chart value "
                                   "rbac.nodes."
                                 : ""));
        if (before == nullptr || before->status != "True") {
            actions.emplace_back(Announce{false, kWaitingForRoom, room->message});
        }
    } else if (before != nullptr && pod != nullptr && pod->waiting_reason == "Unschedulable") {
        room = condition(kWaitingForRoom, false, "Unschedulable",
                         "no working machine is known that can mount its volumes");
    }
    stamp_or_withdraw(status.conditions, kWaitingForRoom, room, status.observed_generation, now);
}

WallTime stranded_since(const PodView& pod, const api::ClusterNodeStatus& status) {
    const api::Condition* room = api::find_condition(status.conditions, kWaitingForRoom);
    const auto ended = room == nullptr ? std::nullopt : api::parse_time(room->last_transition_time);
    return ended && ended->millis > pod.created.millis ? *ended : pod.created;
}

}  // namespace millrace::kube_operator::reconcile
