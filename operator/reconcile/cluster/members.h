// Which members an ensemble has, which it is to have, and with which settings.
#pragma once

#include <span>

#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::reconcile {

// Whether the member takes part in the ensemble, even if a sidecar keeps its pod unready. A lost
// machine does not change the status of such a pod, so the member has to answer too.
bool member_serves(const EnsembleInput& input, const PodView& pod);

// When the first member served; empty: none ever did. It counts from the moment that one is seen to serve, whatever becomes of the status.
std::string bootstrapped_at(const EnsembleInput& input);
// Whether one did here, or in an earlier ensemble whose claims are there.
bool has_served(const EnsembleInput& input);

// The member that leads, if it answers. One that is cut off from the others may say so for a while: the later configuration counts.
const MemberReport* leader_of(const EnsembleInput& input);

// Voters or observers, by myid, in rising order.
struct Group {
    std::vector<std::int64_t> present;  // in the configuration of the ensemble
    std::vector<std::int64_t> wanted;   // who is to be there
    std::vector<std::int64_t> all;      // who has to run
};
// The ensemble itself knows who belongs to it. While no leader says so, and where its members cannot change, nobody is present or wanted, and
// those on record have to run; at first the voters whose data is there, or 1 to spec.members.
struct Members {
    Group voters;
    Group observers;

    bool are_known() const { return !voters.present.empty(); }
    bool has_to_run(std::int64_t id) const;
};
Members members_of(const EnsembleInput& input);

// All members and observers as they are to be built, by id: observers come last.
std::vector<resources::Node> wanted_members(const EnsembleInput& input);

// The voters among them.
std::span<const resources::Node> voting(const std::vector<resources::Node>& nodes);

// The way from the members that there are to those that are wanted. New ones follow first, without a vote; then one request makes voters or
// observers of them, or leaves others out; the pods of those end last. Observers change when the voters are as they are wanted.
struct MembersStep {
    std::string aim;
    std::optional<MembersChange> change;
    std::string waiting_for;  // while there is no change
};
// Nothing when the members are as the spec has them, cannot change, or no leader says who they are.
std::optional<MembersStep> next_step(const EnsembleInput& input,
                                     const std::vector<resources::Node>& nodes);

// "host:port,host:port" with the names of all members' pods, for clients inside the cluster. Without observers: those come and go, and
// brokers are restarted for another list.
std::string connect_string(const api::CoordinatorEnsemble& ensemble);

// What belongs to clients and to monitoring, and what members have among themselves.
std::vector<resources::Port> client_ports(const api::CoordinatorEnsembleSpec& spec);
std::vector<resources::Port> peer_ports();

// The Service that clients connect to.
resources::ServiceSpec client_service(const api::CoordinatorEnsemble& ensemble);

}  // namespace millrace::kube_operator::reconcile
