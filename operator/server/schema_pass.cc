#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/progress.h"
#include "operator/reconcile/topics/link_report.h"
#include "operator/server/name_access.h"
#include "operator/server/pass.h"

namespace millrace::kube_operator::server {
namespace {

// Null if no replica of the cluster's registry serves.
std::shared_ptr<RegistryClient> registry_of(World& world, const kube::ObjectName& cluster) {
    const auto target = RegistryClient::find_target(world.caches, cluster);
    if (!target) {
        world.registries.erase(cluster);
        return nullptr;
    }
    std::shared_ptr<RegistryClient>& link = world.registries[cluster];
    if (!link || link->target() != *target) {
        link = std::make_shared<RegistryClient>(world.loop, world.runtime.network, *target);
    }
    return link;
}

// One pass over one KafkaSchema. The request under way keeps it alive.
class SchemaPass : public std::enable_shared_from_this<SchemaPass> {
 public:
    SchemaPass(World& world, kube::JsonPtr object, api::KafkaSchema schema, PassDone done)
        : x_world(world),
          x_object(std::move(object)),
          x_input{.schema = std::move(schema)},
          x_done(std::move(done)) {}

    void run() {
        x_registry = registry_of(x_world, cluster_of(*x_object));
        if (x_registry && x_registry->is_busy()) {
            x_done({{}, reconcile::kWhileUnsettled});
            return;
        }
        x_input.is_registry_serving = x_registry != nullptr;
        x_input.cluster =
            find_resource<api::KafkaCluster>(x_world.caches, "KafkaCluster", cluster_of(*x_object));
        if (!x_input.cluster) {
            decide();
            return;
        }
        const api::KafkaCluster& cluster = *x_input.cluster;
        x_input.access = claim_name(x_world.caches, x_world.key, *x_object, cluster);
        x_links = declared_links(x_world.caches, cluster_of(*x_object));
        const bool has_links =
            !x_links.empty() || cluster.status.features.levels.has(kafka::Feature::link);
        x_registry&& has_links ? find_topic(link_to(x_world, cluster)) : decide();
    }

 private:
    // Links matter only while the registry's topic does not exist.
    void find_topic(const std::shared_ptr<TopicLink>& brokers) {
        if (!brokers) {
            wait_for_brokers();
            return;
        }
        brokers->observe(api::kSchemasTopic, [self = shared_from_this(),
                                              brokers](const TopicLink::Observation& observed) {
            if (!observed) {
                self->wait_for_brokers();
            } else if (observed->has_value()) {
                self->decide();
            } else {
                brokers->observe_links(
                    [self, brokers](const TopicLink::Links& links) { self->take_links(links); });
            }
        });
    }

    void take_links(const TopicLink::Links& links) {
        if (!links) {
            wait_for_brokers();
            return;
        }
        const auto found = reconcile::mirroring_of(api::kSchemasTopic, *links, x_links);
        x_input.expected_from = found.mirrored_by.empty() ? found.expected_from : found.mirrored_by;
        decide();
    }

    void wait_for_brokers() {
        x_input.is_registry_serving = false;
        decide();
    }

    void decide() {
        x_input.now = x_world.loop.wall_now();
        reconcile::SchemaPlan plan = reconcile::plan_schema(x_input);
        if (plan.finalizer) {
            // The change leads to the next pass.
            set_finalizer(
                x_world, "KafkaSchema", x_input.schema.metadata,
                {reconcile::kSchemaFinalizer, *plan.finalizer},
                [self = shared_from_this()](const Status& set) { self->x_done({set, {}}); });
        } else if (!plan.request) {
            finish(plan.status, plan.again);
        } else if (x_world.may_act()) {
            x_registry->send(*plan.request, x_input.schema,
                             [self = shared_from_this(),
                              request = *plan.request](reconcile::SchemaAnswer answer) {
                                 self->x_input.answers[request] = std::move(answer);
                                 self->decide();
                             });
        } else {
            x_done({fail(Errc::shutting_down, "another operator may hold the Lease by now"), {}});
        }
    }

    void finish(api::KafkaSchemaStatus& status, Duration again) {
        if (is_replaced(x_world.caches, *x_object)) {
            x_done({});
            return;
        }
        // A team may have written status.subject itself, so only an allowed pass signs it.
        if (x_input.answers.contains(reconcile::SchemaRequest::add_version)) {
            status.name_proof = name_proof(x_world.key, *x_object);
        }
        for (const auto& event :
             reconcile::news(x_input.schema.status.conditions, status.conditions, "")) {
            if (event.warning) {
                record_event(x_world, *x_object, event);
            }
        }
        reconcile::mark_progress(status.conditions, status.observed_generation, x_input.now);
        std::vector<Applier::StatusWrite> writes;
        add_status_write<api::KafkaSchema>(x_world.caches, "KafkaSchema", kube::name_of(*x_object),
                                           status, writes);
        x_world.applier.write_statuses(std::move(writes),
                                       [done = std::move(x_done), again](Status written) mutable {
                                           done({std::move(written), again});
                                       });
    }

    World& x_world;
    kube::JsonPtr x_object;
    reconcile::SchemaInput x_input;
    PassDone x_done;
    std::vector<api::ClusterLink> x_links;
    std::shared_ptr<RegistryClient> x_registry;  // null: no replica serves
};

}  // namespace

void run_schema_pass(World& world, const kube::ObjectName& name, PassDone done) {
    const kube::JsonPtr object = world.caches.find("KafkaSchema", name);
    start_pass<api::KafkaSchema, SchemaPass>(world, object, std::move(done));
}

}  // namespace millrace::kube_operator::server
