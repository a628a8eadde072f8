#include <nlohmann/json.hpp>

#include "lib/base/log.h"
#include "operator/clients/backup_admin.h"
#include "operator/clients/broker_admin.h"
#include "operator/clients/broker_settings.h"
#include "operator/clients/bucket_access.h"
#include "operator/clients/coordinator_access.h"
#include "operator/clients/stored_holds.h"
#include "operator/kube/json_text.h"
#include "operator/pki/cluster_certificates.h"
#include "operator/pki/encoder_secret.h"
#include "operator/pki/node_keys.h"
#include "operator/reconcile/cluster/bucket_choice.h"
#include "operator/reconcile/cluster/capacity.h"
#include "operator/reconcile/cluster/cluster_restore.h"
#include "operator/reconcile/cluster/empty_start.h"
#include "operator/reconcile/cluster/feature_levels.h"
#include "operator/reconcile/cluster/listener_services.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/cluster/retention_hold.h"
#include "operator/reconcile/cluster/scaling.h"
#include "operator/reconcile/cluster/state_owner.h"
#include "operator/reconcile/model/spec_check.h"
#include "operator/reconcile/nodes/budget.h"
#include "operator/reconcile/nodes/machine_values.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/reconcile/nodes/restore.h"
#include "operator/server/name_access.h"
#include "operator/server/pass.h"
#include "operator/server/settings_check.h"
#include "operator/server/take_over.h"
#include "operator/state/console_reader.h"
#include "operator/state/network_reader.h"
#include "operator/state/registry_reader.h"
#include "operator/state/resource_types.h"

namespace millrace::kube_operator::server {
namespace {

using kube::ObjectName;
using reconcile::BrokerReport;
using reconcile::ClusterPlan;

// The pools to plan for. Their finalizers are changed on the side: a refusal holds up nothing else, and a later pass tries again.
std::vector<api::BrokerPool> settle_pools(World& world, const ObjectName& cluster,
                                          const std::vector<api::ClusterNode>& nodes,
                                          bool has_cluster) {
    const std::vector<api::BrokerPool> pools = pools_of(world.caches, cluster);
    reconcile::PoolDeletions plan = reconcile::plan_pool_deletions(pools, nodes, has_cluster);
    for (const auto& [pool, present] : plan.finalizers) {
        set_finalizer(world, "BrokerPool", pool, {reconcile::kDrainFinalizer, present},
                      [name = pool.name](const Status& set) {
                          if (!set && set.error().code != Errc::conflict) {
                              log_warning("apply", "finalizer of BrokerPool {}: {}", name,
                                          set.error().message);
                          }
                      });
    }
    return std::move(plan.pools);
}

std::map<std::string, reconcile::ServiceView> listener_services(const Caches& caches,
                                                                const ObjectName& cluster) {
    std::map<std::string, reconcile::ServiceView> services;
    for (const kube::JsonPtr& object : caches.all("Service", cluster.name_space, cluster.name)) {
        reconcile::ServiceView view = read_service(*object);
        if (!view.listener.empty()) {
            services[kube::name_of(*object).name] = std::move(view);
        }
    }
    return services;
}

// Returns the older cluster that uses the same coordinators and chroot, or an empty string.
std::string state_owner(const Caches& caches, const nlohmann::json& object,
                        const api::KafkaCluster& cluster) {
    const auto created = [](const nlohmann::json& of) {
        return kube::text_at(of, {"metadata", "creationTimestamp"});
    };
    std::vector<reconcile::DatedCluster> candidates;
    for (const kube::JsonPtr& other : caches.all("KafkaCluster", "")) {
        // Two ensembles are two sets of servers, but a connect string may name any of them.
        const kube::ObjectName ensemble{kube::name_of(*other).name_space,
                                        kube::text_at(*other, {"spec", "ensembleRef", "name"})};
        if (!ensemble.name.empty() && !cluster.spec.ensemble.empty() &&
            ensemble != kube::ObjectName{cluster.metadata.namespace_name, cluster.spec.ensemble}) {
            continue;
        }
        if (Result<api::KafkaCluster> read = read_resource<api::KafkaCluster>(other)) {
            candidates.push_back({std::move(*read), created(*other)});
        }
    }
    return reconcile::find_state_owner({cluster, created(object)}, candidates);
}

// The pod of the broker that says it is the controller; null: none does, or several.
const reconcile::PodView* controller_pod(const reconcile::ClusterInput& input) {
    std::vector<const reconcile::PodView*> pods;
    for (const BrokerReport& report : input.reports) {
        const auto pod =
            std::ranges::find(input.pods, report.broker_id, &reconcile::PodView::node_id);
        if (report.controller_id == report.broker_id && pod != input.pods.end()) {
            pods.push_back(&*pod);
        }
    }
    return pods.size() == 1 ? pods.front() : nullptr;
}

// One reconciliation of a KafkaCluster. Each step calls a later one, at once or from a callback
// that keeps the pass alive. The pass ends in apply() or requeue().
class ClusterPass : public std::enable_shared_from_this<ClusterPass> {
 public:
    ClusterPass(World& world, kube::JsonPtr object, api::KafkaCluster cluster, PassDone done)
        : x_world(world),
          x_object(std::move(object)),
          x_name(kube::name_of(*x_object)),
          x_done(std::move(done)) {
        x_input.cluster = std::move(cluster);
    }

    // Reads the cluster's pools, nodes, pods, Services and ensemble from the informer caches.
    void run() {
        const Caches& caches = x_world.caches;
        const api::KafkaCluster& cluster = x_input.cluster;
        x_input.nodes = nodes_of(caches, x_name, resources::Role::broker);
        x_input.pools = settle_pools(x_world, x_name, x_input.nodes, !cluster.metadata.deleting());
        x_input.known = knowledge_of(caches, x_name, resources::Role::broker, "server.properties");
        x_input.pods = caches.pods(x_name, resources::Role::broker);
        x_input.rebalances = own_rebalances(caches, cluster.metadata);
        x_input.services = listener_services(caches, x_name);
        x_input.console = read_console(caches, cluster);
        x_input.registry_pods = read_registry(caches, x_name, x_input.registry);
        x_input.encoder_version = encoder_version(caches, x_name);
        x_input.risks.emplace();
        x_input.environment = x_world.environment();
        x_input.advice = x_world.loads[x_name].advice;
        reconcile::recall_replicas(x_input);
        reconcile::screen_specs(x_input);
        reconcile::recall_state(x_input);
        reconcile::screen_restore(x_input);
        reconcile::screen_empty_start(x_input);
        x_input.state_owner = state_owner(caches, *x_object, cluster);
        x_input.ensemble = find_resource<api::CoordinatorEnsemble>(
            caches, "CoordinatorEnsemble", {x_name.name_space, cluster.spec.ensemble});
        take_over();
    }

 private:
    // Labels the claims that the pools take over, and checks that no other pod uses them.
    void take_over() {
        take_over_claims(x_world, x_object, reconcile::take_over_request(x_input), x_input.known,
                         [self = shared_from_this()](Status asked) {
                             asked ? self->check_machines() : self->x_done({std::move(asked)});
                         });
    }

    // Reads Nodes before a new rack key or address type may restart any broker.
    void check_machines() {
        const reconcile::NodeCheck check = reconcile::wanted_node_check(x_input);
        if (check == reconcile::NodeCheck::none) {
            validate_settings();
            return;
        }
        x_world.machines.check(
            check == reconcile::NodeCheck::labels ? x_input.pods : Machines::Pods(),
            [self = shared_from_this()](Status checked) {
                if (!checked) {
                    self->x_done({std::move(checked), {}});
                    return;
                }
                self->x_input.nodes_problem = self->x_world.machines.problem();
                self->validate_settings();
            });
    }

    // Validates the configuration of each pool before any pod gets it.
    void validate_settings() {
        SettingsTexts texts;
        for (const api::BrokerPool& pool : x_input.pools) {
            texts[pool.metadata.name] = reconcile::settings_text(x_input, pool);
        }
        const api::KafkaCluster& cluster = x_input.cluster;
        const std::string image = reconcile::broker_image(x_input);
        check_settings(x_world.config_check,
                       {resources::Role::broker, x_world.has_own_programs(image), image,
                        cluster.status.version, std::move(texts), x_input.known.stored_settings},
                       [self = shared_from_this()](std::map<std::string, std::string> refused) {
                           self->x_input.known.refused_settings.merge(refused);
                           self->load_secrets();
                       });
    }

    // Reads the Secrets that spec.coordinator refers to. A cluster that is paused or terminating
    // skips this step and the next six.
    void load_secrets() {
        if (is_left_alone()) {
            probe_brokers();
            return;
        }
        load_access(x_world, x_input.cluster,
                    [self = shared_from_this()](Result<std::vector<reconcile::Action>> actions) {
                        if (actions) {
                            self->x_access_actions = std::move(*actions);
                        } else if (kube::is_overload(actions.error())) {
                            self->requeue();
                            return;
                        } else {
                            self->x_input.access_problem =
                                "spec.coordinator: " + actions.error().message;
                        }
                        self->examine_chroot();
                    });
    }

    // Looks for the metadata of an earlier cluster, before brokers start empty for a restore.
    void examine_chroot() {
        const auto servers = coordinators_of(x_world, x_input.cluster);
        const bool can_ask = x_input.chroot_obstacle && servers;
        const auto access = can_ask ? watch_access(x_world.caches, x_input.cluster) : std::nullopt;
        const auto take = [self = shared_from_this()](const Status& checked) {
            reconcile::choose_chroot(checked, self->x_input);
            self->read_routes();
        };
        access ? check_chroot_is_empty(x_world.runtime, *servers, *access, take) : read_routes();
    }

    // Lists the Ingresses and other routes, if the cluster has any.
    void read_routes() {
        list_routes(x_world.client, x_name, reconcile::route_kinds(x_input.cluster),
                    [self = shared_from_this()](Result<ListedRoutes> listed) {
                        if (!listed) {
                            self->x_done({fail(listed.error()), {}});
                            return;
                        }
                        self->x_input.routes = std::move(listed->by_kind);
                        self->x_routes = std::move(listed->objects);
                        self->reconcile_certificates();
                    });
    }

    // Reconciles the CA Secrets and reads the listeners' certificates. Requeues if the cache was
    // stale.
    void reconcile_certificates() {
        if (!reconcile::listener_layout(x_input).needs_certificates) {
            read_settings();
            return;
        }
        load_certificates(x_world, x_object, x_input.cluster,
                          [self = shared_from_this()](Result<ClusterCertificates> loaded) {
                              if (loaded) {
                                  self->x_input.known.key_replacement = loaded->key_replacement;
                                  self->x_input.console.listener_trust = loaded->listener_trust;
                                  if (const auto& store = loaded->registry_store; !store) {
                                      self->x_input.registry.certificate_problem =
                                          store.error().message;
                                  }
                                  self->x_certificates = std::move(*loaded);
                                  self->choose_keys();
                              } else if (is_stale_read(loaded.error())) {
                                  self->requeue();
                              } else {
                                  self->x_input.certificates_problem = loaded.error().message;
                                  self->read_settings();
                              }
                          });
    }

    // Decides which keys the brokers get, and refuses cipher suites that cannot work with them.
    void choose_keys() {
        check_keys(x_world, x_input, *x_certificates, [self = shared_from_this()](NodeKeys keys) {
            self->x_certificates->key_algorithm = keys.algorithm;
            self->x_input.known.refused_settings.merge(keys.refused);
            self->x_awaited_keys = std::move(keys.awaited);
            self->read_settings();
        });
    }

    // Reads the overrides of the brokers that serve.
    void read_settings() {
        reconcile::NodeIds brokers;
        for (const reconcile::PodView& pod : x_input.pods) {
            if (reconcile::serves(pod)) {
                brokers.push_back(pod.node_id);
            }
        }
        const std::shared_ptr<TopicLink> link = link_to(x_world, x_input.cluster);
        if (!link || brokers.empty()) {
            probe_brokers();
            return;
        }
        describe_brokers(x_world.loop, link, brokers,
                         [self = shared_from_this(), link](SettingsByBroker settings) {
                             self->x_input.settings = std::move(settings);
                             self->read_backup(link);
                         });
    }

    // Asks the controller about the backup and the restore, if the cluster has either.
    void read_backup(const std::shared_ptr<TopicLink>& link) {
        if (!reconcile::needs_backup_view(x_input.cluster)) {
            probe_brokers();
            return;
        }
        describe_backup(x_world.loop, link, [self = shared_from_this()](auto view) {
            self->x_input.backup = std::move(view);
            self->probe_brokers();
        });
    }

    // Asks each running pod for its status.
    void probe_brokers() {
        ask_nodes(x_world, x_name, resources::Role::broker, x_input.pods, x_input.known,
                  [self = shared_from_this()](const NodeProbe::Answers& answers) {
                      for (const auto& [host, answer] : answers) {
                          self->x_input.reports.push_back(read_broker_report(*answer));
                      }
                      self->is_left_alone() ? self->plan_first() : self->load_bucket();
                  });
    }

    // Reads the Secrets of the bucket that the brokers are to get, and the key of the backup.
    void load_bucket() {
        const api::Bucket bucket = reconcile::choose_bucket(x_input).in_effect;
        load_bucket_access(x_world, x_world.key, bucket_needs(x_input, bucket),
                           [self = shared_from_this()](Result<BucketAccess> access) {
                               if (!access) {
                                   self->requeue();
                                   return;
                               }
                               self->x_bucket_actions = std::move(access->actions);
                               self->x_input.bucket_problem = std::move(access->problem);
                               self->x_input.backup_key = std::move(access->key);
                               self->plan_first();
                           });
    }

    // Applies the plan if it needs no other answers.
    void plan_first() {
        ClusterPlan plan = make_plan();
        if (plan.risk_questions.empty() && plan.requests.empty() && plan.held_starts.empty()) {
            apply(std::move(plan));
            return;
        }
        x_risk_questions = std::move(plan.risk_questions);
        prepare_held_starts(plan);
    }

    // Removes what would switch the hold off in the brokers that are about to start.
    void prepare_held_starts(const ClusterPlan& plan) {
        const auto coordinators = coordinators_of(x_world, x_input.cluster);
        const auto access = watch_access(x_world.caches, x_input.cluster);
        if (plan.held_starts.empty()) {
            send_broker_requests(plan.requests);
            return;
        }
        if (!coordinators || !access || !x_world.may_act()) {
            x_start_obstacle = "the operator cannot connect to the coordinators";
            send_broker_requests(plan.requests);
            return;
        }
        remove_stored_releases(
            x_world.runtime, *coordinators, *access, plan.held_starts,
            [self = shared_from_this(), requests = plan.requests](const Status& removed) {
                self->x_start_obstacle = removed ? "" : removed.error().message;
                self->send_broker_requests(requests);
            });
    }

    // Sends the plan's admin requests to the brokers, if this operator still holds the Lease.
    void send_broker_requests(const reconcile::BrokerRequests& requests) {
        const api::KafkaCluster& cluster = x_input.cluster;
        const std::shared_ptr<TopicLink> link =
            requests.empty() ? nullptr : link_to(x_world, cluster);
        if (!link || !x_world.may_act()) {
            ask_restart_risks();
            return;
        }
        send_requests(link, requests,
                      static_cast<std::size_t>(cluster.spec.move_limits.moves_per_broker),
                      [self = shared_from_this()](reconcile::BrokerAnswers answers) {
                          // A request may have changed what brokers report, even without an answer.
                          self->x_world.probe.outdate();
                          self->x_input.answers = std::move(answers);
                          self->x_risk_questions = self->make_plan().risk_questions;
                          self->ask_restart_risks();
                      });
    }

    // Asks the Kafka controller which pods can be restarted safely. This is the last question,
    // because its answers are the first to become stale.
    void ask_restart_risks() {
        const reconcile::PodView* pod = controller_pod(x_input);
        if (x_risk_questions.empty() || pod == nullptr || pod->ip.empty()) {
            plan_with_answers();
            return;
        }
        NodeProbe::Question question =
            admin_question(x_world.caches, x_name.name_space, *pod, "/v1/restart-risk");
        question.query = {{"brokers", fmt::format("{}", fmt::join(x_risk_questions.back(), ","))}};
        x_world.probe.ask_now(question,
                              [self = shared_from_this()](const Result<kube::JsonPtr>& answer) {
                                  self->take_restart_risk(answer);
                              });
    }

    // Records one answer, which may lead to further questions. None is asked twice.
    void take_restart_risk(const Result<kube::JsonPtr>& answer) {
        if (const auto risk = answer ? read_restart_risk(**answer) : std::nullopt) {
            x_input.risks->emplace(x_risk_questions.back(), *risk);
            x_risk_questions.pop_back();
            if (x_risk_questions.empty()) {
                x_risk_questions = make_plan().risk_questions;
            }
            ask_restart_risks();
            return;
        }
        // The failure may have taken long, so the earlier answers are stale.
        x_input.risks->clear();
        if (!answer && answer.error().code == Errc::unsupported) {
            x_input.risks.reset();
        }
        plan_with_answers();
    }

    // Makes the final plan, or requeues if a pod has changed since the brokers answered.
    void plan_with_answers() {
        if (reconcile::are_same(x_world.caches.pods(x_name, resources::Role::broker),
                                x_input.pods)) {
            apply(make_plan());
        } else {
            requeue();
        }
    }

    // Computes the desired state from all that is known so far. It writes nothing.
    ClusterPlan make_plan() {
        const WorkKey key{Subject::cluster, x_name};
        x_input.roll_blocked_by = x_input.ensemble ? x_world.rolls.blocker(key, *x_input.ensemble)
                                                   : x_world.rolls.blocker(key);
        if (x_input.roll_blocked_by.empty()) {
            x_input.roll_blocked_by = x_awaited_keys;
        }
        if (x_input.roll_blocked_by.empty() &&
            !reconcile::are_evictions_held(x_input.cluster.status.conditions)) {
            x_input.roll_blocked_by =
                budget_blocker(x_world.caches, x_name, resources::Role::broker);
        }
        return reconcile::plan_cluster(x_input);
    }

    // Applies the Secrets first, then the plan's other objects, and then updates the statuses.
    void apply(ClusterPlan plan) {
        if (!x_start_obstacle.empty()) {
            reconcile::defer_held_starts(x_input, x_start_obstacle, plan);
        }
        x_world.rolls.update({Subject::cluster, x_name},
                             x_input.cluster.spec.paused ? "" : plan.status.rollout.phase);
        const bool is_quiet = x_start_obstacle.empty() && x_input.answers.confirmation != "";
        const Duration again =
            is_quiet ? reconcile::requeue_after(plan) : reconcile::kWhileUnsettled;
        std::vector<reconcile::Action> actions = reconcile::repair_objects(x_input, plan.status);
        std::ranges::move(plan.actions, std::back_inserter(actions));
        if (x_certificates && !plan.certificates.empty()) {
            const auto first =
                certificate_actions(x_world, x_input.cluster, *x_certificates, plan.certificates);
            actions.insert(actions.begin(), first.begin(), first.end());
            std::ranges::move(registry_secret_actions(x_world, x_input, *x_certificates),
                              std::back_inserter(actions));
        }
        actions.insert(actions.begin(), x_access_actions.begin(), x_access_actions.end());
        actions.insert(actions.begin(), x_bucket_actions.begin(), x_bucket_actions.end());
        for (std::string& route : plan.routes) {
            if (!x_world.applier.is_applied(route, x_routes)) {
                actions.emplace_back(reconcile::ApplyObject{std::move(route)});
            }
        }
        auto report = [self = shared_from_this(), plan = std::move(plan)](
                          const std::vector<reconcile::Refusal>& refusals) mutable {
            return self->status_updates(plan, refusals);
        };
        finish_pass(x_world, {x_object, std::move(actions), std::move(report), again},
                    std::move(x_done));
    }

    // Records what the API server rejected, and returns the statuses that have changed.
    std::vector<Applier::StatusWrite> status_updates(
        ClusterPlan& plan, const std::vector<reconcile::Refusal>& refusals) {
        record_event(x_world, *x_object, report_refusals(x_input, refusals, plan));
        const Caches& caches = x_world.caches;
        std::vector<Applier::StatusWrite> writes;
        add_status_write<api::KafkaCluster>(caches, "KafkaCluster", x_name, plan.status, writes);
        for (const auto& [pool, status] : plan.pools) {
            add_status_write<api::BrokerPool>(caches, "BrokerPool", {x_name.name_space, pool},
                                              status, writes);
        }
        add_node_statuses(caches, x_name.name_space, plan.nodes, writes);
        return writes;
    }

    bool is_left_alone() const {
        return x_input.cluster.spec.paused || x_input.cluster.metadata.deleting();
    }
    void requeue() { x_done({{}, reconcile::kWhileUnsettled}); }

    World& x_world;
    kube::JsonPtr x_object;
    ObjectName x_name;
    PassDone x_done;
    std::string x_start_obstacle;  // why held brokers may not start; empty: they may
    reconcile::ClusterInput x_input;
    std::optional<ClusterCertificates> x_certificates;  // private keys stay out of the plan
    std::string x_awaited_keys;
    std::vector<reconcile::Action> x_access_actions;
    std::vector<reconcile::Action> x_bucket_actions;
    std::vector<kube::JsonPtr> x_routes;
    std::vector<reconcile::NodeIds> x_risk_questions;  // not answered yet
};

// Stops the brokers of one pool whose cluster is gone.
void stop_orphans(World& world, const ObjectName& cluster, const kube::JsonPtr& object,
                  PassDone done) {
    const Result<api::BrokerPool> pool = read_resource<api::BrokerPool>(object);
    if (!pool) {
        done({fail(pool.error()), {}});
        return;
    }
    reconcile::OrphanPlan plan = reconcile::plan_orphan(
        *pool, nodes_of(world.caches, cluster, resources::Role::broker),
        world.caches.pods(cluster, resources::Role::broker), world.environment().now);
    std::vector<reconcile::Action> actions = std::move(plan.actions);
    // What was refused here is in the log; brokers that are to stop have no other trouble.
    auto report = [&world, object, plan = std::move(plan)](const auto&) {
        const ObjectName name = kube::name_of(*object);
        std::vector<Applier::StatusWrite> writes;
        add_status_write<api::BrokerPool>(world.caches, "BrokerPool", name, plan.status, writes);
        add_node_statuses(world.caches, name.name_space, plan.nodes, writes);
        return writes;
    };
    finish_pass(world, {object, std::move(actions), std::move(report), {}}, std::move(done));
}

// again: what the pools before asked for.
void stop_next(World& world, const ObjectName& cluster, std::vector<kube::JsonPtr> pools,
               Duration again, PassDone done) {
    if (pools.empty()) {
        done({{}, again});
        return;
    }
    const kube::JsonPtr pool = pools.back();
    pools.pop_back();
    stop_orphans(world, cluster, pool,
                 [&world, cluster, again, pools = std::move(pools),
                  done = std::move(done)](PassEnd end) mutable {
                     end.status ? stop_next(world, cluster, std::move(pools),
                                            std::max(again, end.again), std::move(done))
                                : done(std::move(end));
                 });
}

// A cluster that is not cached. Before anything is stopped the API itself is asked: a cache may be behind.
void settle_absence(World& world, const ObjectName& cluster, PassDone done) {
    std::vector<kube::JsonPtr> pools = world.caches.referring("BrokerPool", cluster);
    const bool is_named = !pools.empty();
    std::erase_if(pools, [](const kube::JsonPtr& pool) {
        return !kube::text_at(*pool, {"metadata", "deletionTimestamp"}).empty();
    });
    world.links.forget(cluster);
    world.registries.erase(cluster);
    world.rolls.forget({Subject::cluster, cluster});
    if (!is_named) {
        done({});
        return;
    }
    world.client.get(type_of("KafkaCluster"), cluster,
                     [&world, cluster, pools = std::move(pools),
                      done = std::move(done)](const Result<kube::JsonPtr>& found) mutable {
                         if (found) {
                             done({});  // the watch is about to report it
                         } else if (found.error().code != Errc::not_found) {
                             done({fail(found.error()), {}});
                         } else {
                             settle_pools(world, cluster, {}, false);
                             stop_next(world, cluster, std::move(pools), {}, std::move(done));
                         }
                     });
}

}  // namespace

void run_cluster_pass(World& world, const ObjectName& name, PassDone done) {
    const kube::JsonPtr object = world.caches.find("KafkaCluster", name);
    if (!object) {
        settle_absence(world, name, std::move(done));
        return;
    }
    start_pass<api::KafkaCluster, ClusterPass>(world, object, std::move(done));
}

}  // namespace millrace::kube_operator::server
