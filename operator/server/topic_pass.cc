#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/progress.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/stop_state.h"
#include "operator/resources/objects.h"
#include "operator/server/name_access.h"
#include "operator/server/pass.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {
namespace {

using kube::JsonPtr;
using kube::ObjectName;
using nlohmann::json;
using reconcile::topic_name;
using reconcile::TopicAction;
using reconcile::TopicInput;
using reconcile::TopicPlan;

// The cluster may take this long until all brokers show a change.
constexpr Duration kAfterChange = 300ms;
// Between changes that had no lasting effect, for example because another program undoes them.
constexpr Duration kAfterVainChange = 5s;
constexpr Duration kWhileNoBrokerServes = 30s;
constexpr Duration kWhileLinked = 30s;

// A broker of the topic's cluster that has not served yet; empty: none.
std::string find_new_broker(const Caches& caches, const ObjectName& cluster) {
    for (const JsonPtr& node : caches.referring("ClusterNode", cluster)) {
        if (kube::text_at(*node, {"spec", "role"}) == "broker" &&
            kube::text_at(*node, {"status", "servedHash"}).empty()) {
            return kube::name_of(*node).name;
        }
    }
    return "";
}

// Null if the cluster is missing or cannot be read.
const ClusterView* view_of(World& world, const ObjectName& name) {
    if (const auto found = world.cluster_views.find(name); found != world.cluster_views.end()) {
        return &found->second;
    }
    auto cluster = find_resource<api::KafkaCluster>(world.caches, "KafkaCluster", name);
    if (!cluster) {
        return nullptr;
    }
    std::shared_ptr<TopicLink> link = link_to(world, *cluster);
    return &(world.cluster_views[name] = {std::move(*cluster), std::move(link),
                                          find_new_broker(world.caches, name)});
}

// Whether a Rebalance moves partitions of the topic's cluster.
bool is_rebalancing(const Caches& caches, const ObjectName& cluster) {
    return std::ranges::any_of(caches.referring("Rebalance", cluster), [](const JsonPtr& one) {
        return kube::text_at(*one, {"status", "phase"}) == "Executing";
    });
}

// The Rebalances that were made for a KafkaTopic in another namespace. name_space: empty for all.
std::vector<JsonPtr> marked_rebalances(const Caches& caches, const std::string& name_space,
                                       const ObjectName& topic) {
    std::vector<JsonPtr> found = caches.all("Rebalance", name_space);
    std::erase_if(found, [&topic](const JsonPtr& one) {
        return kube::text_at(*one, {"metadata", "annotations", resources::kAnnotationTopic}) !=
               topic.to_string();
    });
    return found;
}

// Does the work of the garbage collector for a KafkaTopic that is gone. Each deletion leads to
// another pass.
void delete_marked_rebalance(World& world, const ObjectName& topic, PassDone done) {
    for (const JsonPtr& one : marked_rebalances(world.caches, "", topic)) {
        if (kube::text_at(*one, {"metadata", "deletionTimestamp"}).empty()) {
            world.client.remove(type_of("Rebalance"), kube::name_of(*one),
                                {.uid = kube::text_at(*one, {"metadata", "uid"})},
                                [done = std::move(done)](const Result<JsonPtr>& answer) mutable {
                                    done({answer ? Status() : fail(answer.error()), {}});
                                });
            return;
        }
    }
    done({});
}

// One pass over one topic; kept alive by the callbacks under way.
class TopicPass : public std::enable_shared_from_this<TopicPass> {
 public:
    TopicPass(World& world, JsonPtr object, api::KafkaTopic topic, PassDone done)
        : x_world(world), x_object(std::move(object)), x_done(std::move(done)) {
        x_input.topic = std::move(topic);
    }

    void run() {
        x_input.environment = x_world.environment();
        x_input.name_proof = name_proof(x_world.key, *x_object);
        // A team can create a Rebalance with any name and owner in its own namespace.
        if (cluster_name().name_space == x_input.topic.metadata.namespace_name) {
            x_input.rebalances = own_rebalances(x_world.caches, x_input.topic.metadata);
        }
        const auto marked =
            marked_rebalances(x_world.caches, cluster_name().name_space, kube::name_of(*x_object));
        std::ranges::move(read_resources<api::Rebalance>(marked),
                          std::back_inserter(x_input.rebalances));
        if (const ClusterView* view = view_of(x_world, cluster_name())) {
            x_input.cluster = view->cluster;
            x_cluster_object = x_world.caches.find("KafkaCluster", cluster_name());
            x_input.access = claim_name(x_world.caches, x_world.key, *x_object, *x_input.cluster);
            const bool waits =
                reconcile::awaits_restore(view->cluster) || reconcile::stop_wait(view->cluster);
            x_link = is_denied() || waits ? nullptr : view->link;
        }
        if (!x_link) {
            decide();
            return;
        }
        x_link->observe(topic_name(x_input.topic), [self = shared_from_this()](auto observed) {
            self->check_links(std::move(observed));
        });
    }

 private:
    ObjectName cluster_name() const { return cluster_of(*x_object); }
    bool is_denied() const {
        return !x_input.access.refusal.empty() || !x_input.access.owner.empty();
    }

    // The brokers are asked for their links only if they can have any.
    void check_links(TopicLink::Observation observed) {
        std::vector<api::ClusterLink> declared = declared_links(x_world.caches, cluster_name());
        if (!observed || (declared.empty() &&
                          !x_input.cluster->status.features.levels.has(kafka::Feature::link))) {
            take(observed);
            return;
        }
        x_link->observe_links([self = shared_from_this(), observed = std::move(observed),
                               declared = std::move(declared)](const auto& links) mutable {
            if (!links && links.error().code != Errc::unsupported) {
                self->decide();
                return;
            }
            const auto known =
                links ? std::span(*links) : std::span<const reconcile::ObservedLink>();
            const auto mirroring =
                reconcile::mirroring_of(topic_name(self->x_input.topic), known, declared);
            self->x_input.mirrored_by = mirroring.mirrored_by;
            self->x_input.expected_from = mirroring.expected_from;
            self->x_input.mirror_stop = mirroring.stop;
            self->take(observed);
        });
    }

    void take(TopicLink::Observation& observed) {
        if (observed) {
            x_world.links.seen(cluster_name())[topic_name(x_input.topic)] = digest_of(*observed);
            x_input.cluster_reachable = true;
            x_input.observed = std::move(*observed);
            if (!x_input.observed) {
                const ClusterView* view = view_of(x_world, cluster_name());
                x_input.new_broker = view == nullptr ? "" : view->new_broker;
            }
            // A partition that is moving lists its old and its new replicas.
            if (x_input.observed && x_input.topic.status.replicas &&
                is_rebalancing(x_world.caches, cluster_name())) {
                x_input.observed->replicas = *x_input.topic.status.replicas;
                x_input.observed->is_uneven = false;
            }
        } else if (!observed.error().unreachable) {
            x_refusal = std::move(observed).error();
        }
        decide();
    }

    void decide() {
        x_plan = reconcile::plan_topic(x_input);
        x_next = 0;
        if (x_refusal) {
            x_plan.actions.clear();
        }
        x_acts = std::ranges::any_of(x_plan.actions, [](const TopicAction& action) {
            // The watch of a Rebalance leads to the next pass.
            return !std::holds_alternative<reconcile::Announce>(action) &&
                   !std::holds_alternative<reconcile::SetFinalizer>(action) &&
                   !std::holds_alternative<reconcile::ApplyObject>(action);
        });
        next_action();
    }

    void next_action() {
        if (x_refusal || x_next == x_plan.actions.size()) {
            !x_refusal&& std::exchange(x_has_created, false) ? look_at_created() : finish();
            return;
        }
        // Brokers do not know who leads.
        if (!x_world.may_act()) {
            x_done({fail(Errc::shutting_down, "another operator may hold the Lease by now"), {}});
            return;
        }
        std::visit([this](const auto& action) { perform(action); }, x_plan.actions[x_next++]);
    }

    // The controller usually shows a new topic at once. Then its first status is the final one, which saves a write and a pass.
    void look_at_created() {
        x_link->observe(topic_name(x_input.topic), [self = shared_from_this()](auto observed) {
            if (!observed || !*observed) {
                self->finish();
                return;
            }
            self->x_input.topic.status = self->x_plan.status;
            self->take(observed);
        });
    }

    TopicLink::Callback<void> answer() {
        return [self = shared_from_this()](const std::expected<void, TopicRefusal>& result) {
            if (!result) {
                self->x_refusal = result.error();
            }
            self->next_action();
        };
    }

    void perform(const reconcile::CreateTopic& action) {
        x_has_created = true;
        // A topic that did not exist cannot belong to a namespace that has not been read.
        if (!std::exchange(x_input.access.unread, "").empty()) {
            x_world.caches.claims("KafkaTopic").assume_holding(*x_object, true);
        }
        x_link->create(action, answer());
    }
    void perform(const reconcile::AddPartitions& action) {
        x_link->add_partitions(action, answer());
    }
    void perform(const reconcile::AlterTopicConfig& action) {
        x_link->alter_config(action, answer());
    }
    void perform(const reconcile::DeleteTopic& action) {
        x_link->remove(action, [then = answer()](std::expected<void, TopicRefusal> result) mutable {
            if (!result && !result.error().unreachable) {
                std::string& message = result.error().message;
                message.erase(message.find_last_not_of('.') + 1);
                message +=
                    "; to remove the resource and keep the topic, set spec.deletionPolicy: Retain";
            }
            then(std::move(result));
        });
    }
    void perform(const reconcile::Announce& action) {
        x_news.push_back(action);
        next_action();
    }
    void perform(const reconcile::ApplyObject& action) { change_object(action); }
    void perform(const reconcile::DeleteObject& action) { change_object(action); }
    void change_object(reconcile::Action action) {
        x_world.applier.perform(x_cluster_object, {std::move(action)},
                                [self = shared_from_this()](const auto& refusals) {
                                    if (!refusals) {
                                        self->x_done({fail(refusals.error()), {}});
                                        return;
                                    }
                                    for (const reconcile::Refusal& refusal : *refusals) {
                                        self->x_refusal = {false, refusal.reason, refusal.message};
                                    }
                                    self->next_action();
                                });
    }
    void perform(const reconcile::SetFinalizer& action) {
        // A second plan in this pass must not ask for it again.
        api::Metadata& metadata = x_input.topic.metadata;
        std::erase(metadata.finalizers, reconcile::kTopicFinalizer);
        if (action.present) {
            metadata.finalizers.emplace_back(reconcile::kTopicFinalizer);
        }
        set_finalizer(x_world, "KafkaTopic", metadata, {reconcile::kTopicFinalizer, action.present},
                      [self = shared_from_this()](const Status& set) {
                          set ? self->next_action() : self->x_done({set, {}});
                      });
    }

    void finish() {
        if (x_refusal) {
            record_event(x_world, *x_object,
                         reconcile::Announce{true, x_refusal->reason, x_refusal->message});
            reconcile::stamp(x_plan.status.conditions,
                             reconcile::not_ready(x_refusal->reason, x_refusal->message),
                             x_input.topic.metadata.generation, x_input.environment.now);
            // The spec has not been carried out: it still counts as new.
            x_plan.status.applied_generation = api::applied_generation(x_input.topic.status);
        } else {
            for (const reconcile::Announce& news : x_news) {
                record_event(x_world, *x_object, news);
            }
        }
        reconcile::mark_progress(x_plan.status, x_input.topic.metadata.generation,
                                 x_input.environment.now);
        std::vector<Applier::StatusWrite> writes;
        if (!is_replaced(x_world.caches, *x_object)) {
            add_status_write<api::KafkaTopic>(x_world.caches, "KafkaTopic",
                                              kube::name_of(*x_object), x_plan.status, writes);
        }
        x_world.applier.write_statuses(
            std::move(writes), [self = shared_from_this()](Status written) {
                self->x_done({self->x_refusal && written
                                  ? Status(fail(Errc::invalid_argument, self->x_refusal->message))
                                  : std::move(written),
                              self->pause()});
            });
    }

    Duration pause() const {
        if (x_acts) {
            const api::Condition* before =
                api::find_condition(x_input.topic.status.conditions, "Ready");
            const bool vain = before != nullptr && before->reason == "Altering" &&
                              before->observed_generation == x_input.topic.metadata.generation;
            return vain ? kAfterVainChange : kAfterChange;
        }
        // Only the topic that waits for a new broker looks again: that broker may never come.
        const api::Condition* ready = api::find_condition(x_plan.status.conditions, "Ready");
        if (!x_input.new_broker.empty() && ready != nullptr && ready->reason == "Creating") {
            return reconcile::kWhileUnsettled;
        }
        if (!x_input.access.unread.empty()) {
            return reconcile::kWhileSettled;
        }
        // A link that has no resource can end without any change that is watched.
        if (ready != nullptr &&
            (!x_input.mirrored_by.empty() || ready->reason == "WaitingForLink")) {
            return kWhileLinked;
        }
        // What others change is found by the drift pass.
        return x_input.cluster_reachable || is_denied() ? Duration{}
               : x_link                                 ? reconcile::kWhileUnsettled
                                                        : kWhileNoBrokerServes;
    }

    World& x_world;
    JsonPtr x_object;
    JsonPtr x_cluster_object;  // null: the cluster is missing
    PassDone x_done;
    TopicInput x_input;
    TopicPlan x_plan;
    std::shared_ptr<TopicLink> x_link;
    std::optional<TopicRefusal> x_refusal;
    std::vector<reconcile::Announce> x_news;  // told once what they announce was done
    std::size_t x_next = 0;
    bool x_acts = false;
    bool x_has_created = false;
};

}  // namespace

void run_topic_pass(World& world, const ObjectName& name, PassDone done) {
    const JsonPtr object = world.caches.find("KafkaTopic", name);
    if (!object) {
        delete_marked_rebalance(world, name, std::move(done));
        return;
    }
    start_pass<api::KafkaTopic, TopicPass>(world, object, std::move(done));
}

}  // namespace millrace::kube_operator::server
