#include <nlohmann/json.hpp>

#include "lib/rebalance/admin.h"
#include "operator/kube/json_text.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/stop_state.h"
#include "operator/reconcile/topics/plan_rebalance.h"
#include "operator/server/pass.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {
namespace {

using kube::JsonPtr;
using kube::ObjectName;
using nlohmann::json;

// One pass over the Rebalances of one cluster; kept alive by the callbacks under way.
class RebalancePass : public std::enable_shared_from_this<RebalancePass> {
 public:
    RebalancePass(World& world, ObjectName cluster, PassDone done)
        : x_world(world), x_cluster(std::move(cluster)), x_done(std::move(done)) {}

    // The API is read, not the cache: an outdated status would let a second plan replace the one that is being carried out.
    void run() {
        x_world.client.list(type_of("Rebalance"), {x_cluster.name_space, "", ""},
                            [self = shared_from_this()](const Result<JsonPtr>& list) {
                                const Status read = self->read(list);
                                read ? self->settle_finalizers() : self->x_done({read, {}});
                            });
    }

 private:
    Status read(const Result<JsonPtr>& answer) {
        const JsonPtr list = TRY(answer);
        for (const json& item : kube::value_at(*list, {"items"})) {
            if (kube::text_at(item, {"spec", "clusterRef", "name"}) == x_cluster.name) {
                x_objects.emplace_back(list, &item);
                x_input.rebalances.push_back(TRY(read_resource<api::Rebalance>(x_objects.back())));
            }
        }
        return {};
    }

    // A finalizer that has to change is all that the pass does.
    void settle_finalizers() {
        for (const api::Rebalance& resource : x_input.rebalances) {
            const bool is_needed = resource.status.phase == "Executing";
            if (is_needed != reconcile::has_finalizer(resource) &&
                !(is_needed && resource.metadata.deleting())) {
                set_finalizer(x_world, "Rebalance", resource.metadata,
                              {reconcile::kRebalanceFinalizer, is_needed},
                              [self = shared_from_this()](Status set) {
                                  self->x_done({std::move(set), 1ms});
                              });
                return;
            }
        }
        observe();
    }

    Status connect() {
        const JsonPtr object = x_world.caches.find("KafkaCluster", x_cluster);
        if (!object || !kube::text_at(*object, {"metadata", "deletionTimestamp"}).empty()) {
            return fail(Errc::not_found, "there is no KafkaCluster " + x_cluster.to_string());
        }
        for (const api::ClusterNode& node :
             nodes_of(x_world.caches, x_cluster, resources::Role::broker)) {
            x_input.brokers.push_back(node.spec.node_id);
        }
        for (const JsonPtr& found : x_world.caches.referring("BrokerPool", x_cluster)) {
            const Result<api::BrokerPool> pool = read_resource<api::BrokerPool>(found);
            x_input.has_autoscale |= pool && pool->spec.replicas_max;
            x_input.is_draining_volumes |=
                pool && api::find_condition(pool->status.conditions, "DrainingVolumes") != nullptr;
        }
        const api::KafkaCluster cluster = TRY(read_resource<api::KafkaCluster>(object));
        if (cluster.spec.paused) {
            return fail(Errc::busy, "the KafkaCluster is paused");
        }
        if (const std::optional<api::Condition> wait = reconcile::stop_wait(cluster)) {
            return fail(Errc::busy, wait->message);
        }
        if (reconcile::awaits_restore(cluster)) {
            return fail(Errc::busy, "the KafkaCluster is not restored yet");
        }
        x_link = link_to(x_world, cluster);
        return x_link ? Status() : fail(Errc::busy, "no broker serves");
    }

    void observe() {
        x_is_active = std::ranges::any_of(x_input.rebalances, reconcile::is_active);
        const Status connected =
            x_is_active ? connect() : fail(Errc::busy, "nothing is to be done");
        if (!connected) {
            report_failure(connected.error());
            return;
        }
        const bool with_directories =
            std::ranges::any_of(x_input.rebalances, [](const api::Rebalance& one) {
                return one.spec.mode == "Disks" && reconcile::is_active(one);
            });
        rebalance::observe(
            x_link->client(),
            [self = shared_from_this()](Result<rebalance::Snapshot> snapshot) {
                snapshot ? self->act(std::move(*snapshot)) : self->report_failure(snapshot.error());
            },
            with_directories);
    }

    void decide(Result<rebalance::Snapshot> snapshot) {
        x_input.snapshot = std::move(snapshot);
        x_input.now = x_world.loop.wall_now();
        x_plan = reconcile::plan_rebalances(x_input);
    }

    // Whether a plan was just made in a mode that weighs traffic.
    bool needs_traffic() const {
        for (std::size_t i = 0; i < x_objects.size(); ++i) {
            const api::Rebalance& before = x_input.rebalances[i];
            const std::string& mode = before.spec.mode;
            if (x_plan.statuses[i].proposal.revision != before.status.proposal.revision &&
                (mode == "Full" || mode == "AddBrokers" || mode == "Leaders")) {
                return true;
            }
        }
        return false;
    }

    // Plans and throttles depend on the load.
    void act(rebalance::Snapshot snapshot) {
        x_pause = rebalance::step_pause(snapshot);
        observe_load(x_link->client(), std::move(snapshot),
                     std::bind_front(&RebalancePass::plan, shared_from_this(), false));
    }

    // An estimate takes many requests, so it is made only when a plan turns out to be due, which is then made again.
    void plan(bool is_final, rebalance::Snapshot snapshot) {
        if (std::ranges::none_of(x_input.rebalances, [](const api::Rebalance& one) {
                return reconcile::is_active(one) && one.status.proposal.moves.empty();
            })) {
            decide(std::move(snapshot));
            send();
            return;
        }
        x_input.snapshot = std::move(snapshot);
        x_input.now = x_world.loop.wall_now();
        x_input.resting = x_world.loads[x_cluster].resting;
        const auto self = shared_from_this();
        x_world.runtime.disk.submit_to(
            x_world.planners, [self] { self->x_plan = reconcile::plan_rebalances(self->x_input); },
            [this, self, is_final, alive = x_world.alive] {
                if (alive.expired()) {
                    return;
                }
                is_final || x_input.snapshot->is_measured || !needs_traffic()
                    ? send()
                    : observe_traffic(x_link->client(), std::move(*x_input.snapshot), x_input.now,
                                      std::bind_front(&RebalancePass::plan, self, true));
            });
    }

    void send() {
        if (!x_world.may_act()) {
            x_done({fail(Errc::shutting_down, "another operator may hold the Lease by now"), {}});
            return;
        }
        rebalance::apply(x_link->client(), x_plan.changes,
                         [self = shared_from_this()](const Status& applied) {
                             applied ? self->report() : self->report_failure(applied.error());
                         });
    }

    void report_failure(const Error& error) {
        decide(fail(error));
        report();
    }

    void report() {
        std::vector<Applier::StatusWrite> writes;
        bool executes = false;
        for (std::size_t i = 0; i < x_objects.size(); ++i) {
            const api::RebalanceStatus& before = x_input.rebalances[i].status;
            const api::RebalanceStatus& status = x_plan.statuses[i];
            executes = executes || status.phase == "Executing";
            if (status.phase != before.phase) {
                record_event(
                    x_world, *x_objects[i],
                    reconcile::Announce{status.phase == "Blocked", "Rebalance" + status.phase,
                                        api::find_condition(status.conditions, "Ready")->message});
            }
            if (std::string text = text_of(status); text != text_of(before)) {
                writes.push_back({x_objects[i], std::move(text)});
            }
        }
        constexpr int kSlowerWhileWaiting = 4;
        const Duration again =
            x_is_active ? x_pause * (executes ? 1 : kSlowerWhileWaiting) : Duration{};
        x_world.applier.write_statuses(std::move(writes),
                                       [self = shared_from_this(), again](Status written) {
                                           self->x_done({std::move(written), again});
                                       });
    }

    World& x_world;
    ObjectName x_cluster;
    PassDone x_done;
    std::vector<JsonPtr> x_objects;  // in the order of x_input.rebalances
    reconcile::RebalanceInput x_input;
    reconcile::RebalancePlan x_plan;
    std::shared_ptr<TopicLink> x_link;
    Duration x_pause = reconcile::kWhileUnsettled;
    bool x_is_active = false;
};

}  // namespace

void run_rebalance_pass(World& world, const ObjectName& cluster, PassDone done) {
    std::make_shared<RebalancePass>(world, cluster, std::move(done))->run();
}

}  // namespace millrace::kube_operator::server
