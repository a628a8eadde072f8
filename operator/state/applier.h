// Performs what plans decide: applies objects, deletes pods, records events, writes statuses. What belongs to one node is done in
// order, one call after the other; a few nodes are worked on at once.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "operator/kube/events.h"
#include "operator/state/apply_memory.h"
#include "operator/state/caches.h"

namespace millrace::kube_operator::server {

class Applier {
 public:
    using Done = std::move_only_function<void(Status)>;

    // All outlive the applier.
    Applier(kube::Client& client, Caches& caches, kube::EventRecorder& events)
        : x_client(client), x_caches(caches), x_events(events) {}

    // about: the resource that events are recorded for. Objects that hold what is to be applied are left alone.
    // done gets what the API refused; what is left out then stands at reconcile::Action. Errors: connection_lost, timed_out:
    // nobody answers; shutting_down: another operator may lead; overloaded: the server asks for a pause. The rest was not tried.
    using Performed = std::move_only_function<void(Result<std::vector<reconcile::Refusal>>)>;
    void perform(kube::JsonPtr about, std::vector<reconcile::Action> actions, Performed done);

    struct StatusWrite {
        kube::JsonPtr object;  // as cached
        std::string status;    // JSON text
    };
    // An object that is gone, or was replaced by another of its name, needs no status: that is no failure.
    void write_statuses(std::vector<StatusWrite> writes, Done done);

    // For kinds that are not cached: whether the object is among those present, and up to date.
    bool is_applied(const std::string& text, const std::vector<kube::JsonPtr>& present) const;

    // The watch reported the object removed.
    void forget(const ObjectId& id) { x_memory.forget(id); }

 private:
    struct Plan;
    struct Run;
    struct StatusRun;
    using PlanPtr = std::shared_ptr<Plan>;
    using RunPtr = std::shared_ptr<Run>;

    void start_next(const PlanPtr& plan);
    static void finish_run(Plan& plan, Result<std::vector<reconcile::Refusal>> ended);
    void step(const RunPtr& run);
    std::function<void(const Result<kube::JsonPtr>&)> step_after(const RunPtr& run,
                                                                 const std::string& node,
                                                                 const std::string& failure);
    void refused(const RunPtr& run, const std::string& node, const Error& error);
    bool apply(const RunPtr& run, const reconcile::ApplyObject& action);
    void check_owner(const kube::JsonPtr& wanted, Done then);
    void apply_own(const kube::JsonPtr& wanted, kube::Client::Reply reply);
    void replace_pod(const RunPtr& run, const reconcile::DeletePod& pod);
    void delete_pod(const RunPtr& run, const reconcile::DeletePod& pod);
    void resize_pod(const RunPtr& run, const reconcile::ResizePod& pod);
    void adopt(const RunPtr& run, const reconcile::PatchMetadata& patch);
    void patch_metadata(const RunPtr& run, const reconcile::PatchMetadata& patch);
    void delete_object(const RunPtr& run, const reconcile::DeleteObject& object);
    void next_status(const std::shared_ptr<StatusRun>& run);
    void look_again(const std::shared_ptr<StatusRun>& run, const ObjectId& id);

    kube::Client& x_client;
    Caches& x_caches;
    kube::EventRecorder& x_events;
    ApplyMemory x_memory;
};

}  // namespace millrace::kube_operator::server
