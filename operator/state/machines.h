// Reads Nodes and PersistentVolumes when a pod needs it, and keeps the answers for a few seconds.
// They are not watched: a large cluster has thousands, and the permission on them is optional.
#pragma once

#include "lib/runtime/life.h"
#include "operator/reconcile/model/plan.h"
#include "operator/state/machine_reader.h"

namespace millrace::kube_operator::server {

class Machines {
 public:
    using Pods = std::vector<reconcile::PodView>;
    using Claims = std::map<std::string, reconcile::ClaimView>;  // by name

    // Loop and client outlive this object.
    Machines(runtime::Loop& loop, kube::Client& client) : x_loop(loop), x_client(client) {}

    // Reads the Nodes of pods that wait for their machine values, and the volumes of pods that
    // cannot be scheduled. If there is nothing to read, then runs at once.
    void read(const Pods& pods, const Claims& claims, runtime::Task then);
    // Reads the Nodes of all these pods, and tests the permission to do so. It fails only if the
    // API server is overloaded.
    void check(const Pods& pods, std::move_only_function<void(Status)> then);

    // Completes the pods with what was read. It sends no request.
    void describe(Pods& pods, const Claims& claims) const;
    // Why the last check could not read Nodes; empty if it could.
    std::string problem() const;

 private:
    // A PersistentVolume if volume is set, and a list of Nodes otherwise.
    struct Query {
        std::string volume{};
        std::string labels{};
        std::string fields{};

        auto operator<=>(const Query&) const = default;
    };
    struct QueryResult {
        Instant received{};
        std::optional<Error> error{};
        VolumeAffinity affinity{};
        std::vector<reconcile::MachineView> machines{};
        bool is_partial = false;  // more Nodes match
    };
    using Queries = std::set<Query>;

    // These three add the queries whose answers they use or lack to `used`.
    const QueryResult* find(const Query& query, Queries& used) const;
    reconcile::VolumeReach reach_of(const reconcile::ClaimView& claim, Queries& used) const;
    void describe_volumes(reconcile::PodView& pod, const Claims& claims, Queries& used) const;

    Queries queries_for(Pods pods, const Claims& claims) const;
    void send(Queries queries, runtime::Task then);
    void store(const Query& query, const Result<kube::JsonPtr>& reply);

    runtime::Loop& x_loop;
    kube::Client& x_client;
    std::map<Query, QueryResult> x_answers;  // a few for each pod, and none that is older than 30 s
    runtime::Life x_life;
};

}  // namespace millrace::kube_operator::server
