#include "lib/rebalance/admin.h"
#include "operator/reconcile/cluster/capacity.h"
#include "operator/server/name_access.h"
#include "operator/server/pass.h"

namespace millrace::kube_operator::server {
namespace {

// One look at the load of a cluster. It writes nothing: the pass over the cluster follows its advice.
class LoadPass : public std::enable_shared_from_this<LoadPass> {
 public:
    LoadPass(World& world, const kube::JsonPtr& /*object*/, api::KafkaCluster cluster,
             PassDone done)
        : x_world(world),
          x_name{cluster.metadata.namespace_name, cluster.metadata.name},
          x_done(std::move(done)) {
        x_input.cluster = std::move(cluster);
    }

    void run() {
        const Caches& caches = x_world.caches;
        x_input.pools = pools_of(caches, x_name);
        x_input.nodes = nodes_of(caches, x_name, resources::Role::broker);
        x_input.pods = caches.pods(x_name, resources::Role::broker);
        x_input.known = knowledge_of(caches, x_name, resources::Role::broker, "");
        x_input.rebalances =
            read_resources<api::Rebalance>(caches.all("Rebalance", x_name.name_space));
        std::erase_if(x_input.rebalances,
                      [&](auto& one) { return one.spec.cluster != x_name.name; });
        x_input.environment = x_world.environment();
        reconcile::recall_replicas(x_input);
        x_link = link_to(x_world, x_input.cluster);
        if (!x_link) {
            judge({.load_problem = "no broker serves"});
            return;
        }
        const auto measure = [self = shared_from_this()](Result<rebalance::Snapshot> found) {
            found ? observe_load(self->x_link->client(), std::move(*found),
                                 std::bind_front(&LoadPass::judge, self))
                  : self->judge({.load_problem = found.error().message});
        };
        const auto grows = [](const auto& pool) { return !pool.spec.storage.grow_limit.empty(); };
        rebalance::observe(x_link->client(), measure, std::ranges::any_of(x_input.pools, grows));
    }

 private:
    // The pass owns the adviser while another thread works with it.
    void judge(rebalance::Snapshot snapshot) {
        x_link.reset();
        x_adviser = std::move(x_world.loads[x_name].adviser);
        const Duration pause = std::max(reconcile::look_pause(x_input), step_pause(snapshot));
        if (snapshot.brokers.empty()) {  // There is nothing to plan.
            x_advice = x_adviser.advise(x_input, snapshot, x_world.loop.now());
            publish(pause);
            return;
        }
        x_world.runtime.disk.submit_to(
            x_world.planners,
            [self = shared_from_this(), snapshot = std::move(snapshot), now = x_world.loop.now()] {
                self->x_advice = self->x_adviser.advise(self->x_input, snapshot, now);
            },
            [self = shared_from_this(), pause, alive = x_world.alive] {
                if (!alive.expired()) {
                    self->publish(pause);
                }
            });
    }

    void publish(Duration pause) {
        LoadWatch& watch = x_world.loads[x_name];
        if (!x_advice.run.empty()) {
            watch.resting = x_adviser.take_resting();
        }
        watch.adviser = std::move(x_adviser);
        PassEnd end{{}, pause};
        if (std::exchange(watch.advice, x_advice) != x_advice) {
            x_world.idle.wake(end.enqueue.emplace_back(Subject::cluster, x_name));
        }
        x_done(std::move(end));
    }

    World& x_world;
    kube::ObjectName x_name;
    PassDone x_done;
    reconcile::ClusterInput x_input;
    std::shared_ptr<TopicLink> x_link;
    reconcile::Adviser x_adviser;
    reconcile::Advice x_advice;
};

}  // namespace

void run_load_pass(World& world, const kube::ObjectName& cluster, PassDone done) {
    const kube::JsonPtr object = world.caches.find("KafkaCluster", cluster);
    if (!object) {
        world.loads.erase(cluster);
    }
    start_pass<api::KafkaCluster, LoadPass>(world, object, std::move(done));
}

}  // namespace millrace::kube_operator::server
