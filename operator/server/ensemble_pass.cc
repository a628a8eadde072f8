#include <charconv>
#include <nlohmann/json.hpp>

#include "lib/base/log.h"
#include "lib/zk/acl.h"
#include "operator/clients/backup_admin.h"
#include "operator/clients/bucket_access.h"
#include "operator/kube/json_text.h"
#include "operator/pki/cluster_certificates.h"
#include "operator/pki/node_keys.h"
#include "operator/reconcile/cluster/ensemble_restore.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/state_owner.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/spec_check.h"
#include "operator/reconcile/model/stop_state.h"
#include "operator/reconcile/nodes/budget.h"
#include "operator/reconcile/nodes/nodes.h"
#include "operator/reconcile/nodes/restore.h"
#include "operator/server/pass.h"
#include "operator/server/settings_check.h"
#include "operator/server/take_over.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::EnsemblePlan;

// What a pass has gathered. Keys are kept out of the plan.
struct EnsembleInput : reconcile::EnsembleInput {
    std::optional<ClusterCertificates> certificates;
    NodeKeys keys;  // they count only if the members have certificates
    std::vector<reconcile::Action> bucket_actions;
};

reconcile::EnsembleUsers users_of(const Caches& caches, const kube::ObjectName& ensemble) {
    reconcile::EnsembleUsers users;
    for (const kube::JsonPtr& object : caches.referring("KafkaCluster", ensemble)) {
        const Result<api::KafkaCluster> cluster = read_resource<api::KafkaCluster>(object);
        users.clusters += cluster ? 1 : 0;
        users.is_secured |= cluster && reconcile::is_secured(cluster->spec);
        if (cluster && cluster->spec.console.enabled &&
            cluster->spec.console.uses_broker_identity) {
            users.consoles.insert(cluster->metadata.name);
        }
        const auto brokers = caches.pods(kube::name_of(*object), resources::Role::broker);
        users.has_brokers |= !brokers.empty();
        if (!cluster || !cluster->spec.stopped || !brokers.empty() ||
            !reconcile::is_out_of_service(cluster->status.conditions)) {
            users.running_cluster = kube::name_of(*object).name;
        } else {
            users.has_stopped_cluster = true;
        }
        for (const auto& pod : brokers) {
            (pod.has_coordinator_secret ? users.has_tls_brokers : users.has_plain_brokers) = true;
        }
    }
    return users;
}

// Clusters without an ensembleRef, also those of other namespaces, keep the ensemble running too.
void add_connected_clusters(const Caches& caches, EnsembleInput& input) {
    if (!input.ensemble.spec.stopped && !input.users.has_stopped_cluster) {
        return;
    }
    for (const kube::JsonPtr& object : caches.all("KafkaCluster", "")) {
        if (kube::value_at(*object, {"spec", "coordinator"}).is_null()) {
            continue;
        }
        const Result<api::KafkaCluster> cluster = read_resource<api::KafkaCluster>(object);
        if (cluster && reconcile::connects_to(*cluster, input.ensemble.metadata) &&
            (!cluster->spec.stopped ||
             !caches.pods(kube::name_of(*object), resources::Role::broker).empty())) {
            input.users.running_cluster = kube::name_of(*object).to_string();
        }
    }
}

// A cluster that is applied together with its ensemble arrives a moment later. Members that began in plain text would need four rolls.
bool awaits_cluster(const nlohmann::json& object, const EnsembleInput& input) {
    constexpr std::int64_t kMillis = 2000;  // the time of creation is cut to whole seconds
    const auto created = api::parse_time(kube::text_at(object, {"metadata", "creationTimestamp"}));
    return input.ensemble.spec.tls == "Auto" && input.users.clusters == 0 && input.nodes.empty() &&
           created && std::abs(input.environment.now.millis - created->millis) < kMillis;
}

struct Decided {
    kube::JsonPtr object;
    std::shared_ptr<EnsembleInput> input;
    EnsemblePlan plan;
    // Why the ensemble did not change its members; none: it did, or was not asked to.
    std::optional<reconcile::Refusal> refused;
};

void perform(World& world, Decided decided, PassDone done) {
    const kube::JsonPtr object = decided.object;
    const Duration again = reconcile::requeue_after(decided.plan);
    std::vector<reconcile::Action> actions =
        reconcile::repair_objects(*decided.input, decided.plan.status);
    std::ranges::move(decided.plan.actions, std::back_inserter(actions));
    if (const EnsembleInput& input = *decided.input; input.certificates) {
        const auto first = certificate_actions(world, input.ensemble, *input.certificates,
                                               reconcile::member_certificates(input));
        actions.insert(actions.begin(), first.begin(), first.end());
    }
    const std::vector<reconcile::Action>& secrets = decided.input->bucket_actions;
    actions.insert(actions.begin(), secrets.begin(), secrets.end());
    auto report = [&world,
                   decided = std::move(decided)](std::vector<reconcile::Refusal> refusals) mutable {
        EnsemblePlan& plan = decided.plan;
        if (decided.refused) {
            refusals.insert(refusals.begin(), std::move(*decided.refused));
        }
        record_event(world, *decided.object, report_refusals(*decided.input, refusals, plan));
        const kube::ObjectName name = kube::name_of(*decided.object);
        std::vector<Applier::StatusWrite> writes;
        add_status_write<api::CoordinatorEnsemble>(world.caches, "CoordinatorEnsemble", name,
                                                   plan.status, writes);
        add_node_statuses(world.caches, name.name_space, plan.nodes, writes);
        return writes;
    };
    finish_pass(world, {object, std::move(actions), std::move(report), again}, std::move(done));
}

void plan_and_apply(World& world, const kube::JsonPtr& object,
                    const std::shared_ptr<EnsembleInput>& input, PassDone done) {
    const WorkKey key{Subject::ensemble, kube::name_of(*object)};
    input->roll_blocked_by = world.rolls.blocker(key);
    if (input->roll_blocked_by.empty() && input->certificates) {
        input->roll_blocked_by = input->keys.awaited;
    }
    if (input->roll_blocked_by.empty() &&
        !reconcile::are_evictions_held(input->ensemble.status.conditions)) {
        input->roll_blocked_by =
            budget_blocker(world.caches, key.name, resources::Role::coordinator);
    }
    Decided decided{object, input, reconcile::plan_ensemble(*input), std::nullopt};
    world.rolls.update(key, input->ensemble.spec.paused ? "" : decided.plan.status.rollout.phase);
    if (!decided.plan.change || !world.may_act()) {
        perform(world, std::move(decided), std::move(done));
        return;
    }
    const reconcile::MembersChange change = *decided.plan.change;
    log_info("operator", "{}: members join: [{}], leave: [{}]", key.name.to_string(),
             change.joining, change.leaving);
    change_members(world.runtime, change, world.key.login(key.name),
                   ensemble_credentials(world.caches, key.name),
                   [&world, decided = std::move(decided),
                    done = std::move(done)](const Status& changed) mutable {
                       // What members said before is outdated.
                       world.probe.outdate();
                       if (!changed) {
                           decided.refused = {"", std::string(reconcile::kMembersChangeFailed),
                                              changed.error().message};
                       }
                       perform(world, std::move(decided), std::move(done));
                   });
}

std::vector<std::int64_t> ids_in(const nlohmann::json& list) {
    std::vector<std::int64_t> ids;
    for (const nlohmann::json& id : list) {
        if (id.is_number_integer()) {
            ids.push_back(id.get<std::int64_t>());
        }
    }
    std::ranges::sort(ids);
    return ids;
}

// Members that do not serve have no report.
std::vector<reconcile::MemberReport> reports_of(const std::vector<reconcile::PodView>& pods,
                                                const NodeProbe::Answers& answers) {
    std::vector<reconcile::MemberReport> reports;
    for (const reconcile::PodView& pod : pods) {
        const auto found = answers.find(pod.ip);
        if (found == answers.end() || !kube::flag_at(*found->second, {"ready"})) {
            continue;
        }
        const nlohmann::json& told = *found->second;
        reconcile::MemberReport report{.node_id = pod.node_id,
                                       .version = kube::text_at(told, {"version"}),
                                       .leads = kube::text_at(told, {"role"}) == "leader",
                                       .voters = ids_in(kube::value_at(told, {"voters"})),
                                       .observers = ids_in(kube::value_at(told, {"observers"}))};
        for (const nlohmann::json& member : kube::value_at(told, {"synced"})) {
            report.synced.insert(kube::number_at(member, {"id"}));
        }
        if (const nlohmann::json& linked = kube::value_at(told, {"linked"}); linked.is_array()) {
            const std::vector<std::int64_t> ids = ids_in(linked);
            report.linked.emplace(ids.begin(), ids.end());
        }
        std::erase_if(report.observers, [](std::int64_t id) { return id < api::kFirstObserver; });
        report.tells_observers = told.contains("observers");
        if (told.contains("plainClients")) {
            report.plain_clients = kube::number_at(told, {"plainClients"});
        }
        const std::string config = kube::text_at(told, {"config"});
        if (config.starts_with("0x")) {
            std::int64_t version = 0;
            std::from_chars(config.data() + 2, config.data() + config.size(), version, 16);
            report.config = version;
        }
        reports.push_back(std::move(report));
    }
    return reports;
}

// It comes last, since what members say decides whether they are to have TLS. Without certificates they go on as with refused settings.
void load_member_certificates(World& world, const kube::JsonPtr& object,
                              const std::shared_ptr<EnsembleInput>& input, PassDone done) {
    const api::CoordinatorEnsemble& ensemble = input->ensemble;
    if (ensemble.spec.paused || ensemble.metadata.deleting() ||
        reconcile::member_certificates(*input).empty()) {
        plan_and_apply(world, object, input, std::move(done));
        return;
    }
    auto take = [&world, object, input,
                 done = std::move(done)](Result<ClusterCertificates> loaded) mutable {
        // What members said holds only for the pods as they were.
        const auto pods = world.caches.pods(kube::name_of(*object), resources::Role::coordinator);
        if (!reconcile::are_same(pods, input->pods) || (!loaded && is_stale_read(loaded.error()))) {
            done({{}, reconcile::kWhileUnsettled});
            return;
        }
        if (loaded) {
            input->known.key_replacement = loaded->key_replacement;
            input->known.refused_settings.merge(input->keys.refused);
            input->certificates = std::move(*loaded);
            input->certificates->key_algorithm = input->keys.algorithm;
        } else {
            input->known.refused_settings.emplace("", loaded.error().message);
        }
        plan_and_apply(world, object, input, std::move(done));
    };
    load_certificates(world, object, ensemble, std::move(take));
}

void ask_members(World& world, const kube::JsonPtr& object,
                 const std::shared_ptr<EnsembleInput>& input, PassDone done) {
    ask_nodes(
        world, kube::name_of(*object), resources::Role::coordinator, input->pods, input->known,
        [&world, object, input, done = std::move(done)](const NodeProbe::Answers& answers) mutable {
            input->reports = reports_of(input->pods, answers);
            load_member_certificates(world, object, input, std::move(done));
        });
}

// Only one member uploads or reads the bucket, and it need not serve.
void ask_about_backup(World& world, const kube::JsonPtr& object,
                      const std::shared_ptr<EnsembleInput>& input, PassDone done) {
    const api::CoordinatorEnsemble& ensemble = input->ensemble;
    const bool is_wanted =
        ensemble.spec.backup.is_set() || reconcile::is_restore_pending(ensemble.status.restore);
    std::vector<NodeProbe::Question> questions;
    for (const reconcile::PodView& pod : input->pods) {
        if (is_wanted && pod.node_id < api::kFirstObserver && pod.phase == "Running" &&
            !pod.ip.empty() && !pod.deleting) {
            questions.push_back(
                admin_question(world.caches, ensemble.metadata.namespace_name, pod, "/v1/backup"));
        }
    }
    const auto end_one = [&world, object, input,
                          open = std::make_shared<std::size_t>(questions.size() + 1),
                          then = std::make_shared<PassDone>(std::move(done))] {
        if (--*open == 0) {
            ask_members(world, object, input, std::move(*then));
        }
    };
    for (const NodeProbe::Question& question : questions) {
        world.probe.ask_now(question, [input, end_one](const Result<kube::JsonPtr>& answer) {
            if (answer) {
                add_member_backup(**answer, input->backup);
            } else if (answer.error().code == Errc::unsupported && !input->backup) {
                input->backup = {.is_supported = false};
            }
            end_one();
        });
    }
    end_one();
}

void load_member_bucket(World& world, const kube::JsonPtr& object,
                        const std::shared_ptr<EnsembleInput>& input, PassDone done) {
    auto take = [&world, object, input,
                 done = std::move(done)](Result<BucketAccess> access) mutable {
        if (!access) {
            done({{}, reconcile::kWhileUnsettled});
            return;
        }
        if (!input->ensemble.spec.paused && !input->ensemble.metadata.deleting()) {
            input->bucket_actions = std::move(access->actions);
        }
        input->bucket_problem = std::move(access->problem);
        input->backup_key = std::move(access->key);
        if (std::string fault = reconcile::member_backup_fault(*input); !fault.empty()) {
            input->known.refused_settings.emplace("", std::move(fault));
        }
        ask_about_backup(world, object, input, std::move(done));
    };
    load_bucket_access(world, world.key, bucket_needs(*input), std::move(take));
}

void choose_member_keys(World& world, const kube::JsonPtr& object,
                        const std::shared_ptr<EnsembleInput>& input, PassDone done) {
    check_keys(world, *input,
               [&world, object, input, done = std::move(done)](NodeKeys keys) mutable {
                   input->keys = std::move(keys);
                   load_member_bucket(world, object, input, std::move(done));
               });
}

void take_over_member_claims(World& world, const kube::JsonPtr& object,
                             const std::shared_ptr<EnsembleInput>& input, PassDone done) {
    take_over_claims(world, object, reconcile::take_over_request(*input), input->known,
                     [&world, object, input, done = std::move(done)](Status asked) mutable {
                         asked ? choose_member_keys(world, object, input, std::move(done))
                               : done({std::move(asked)});
                     });
}

}  // namespace

void run_ensemble_pass(World& world, const kube::ObjectName& name, PassDone done) {
    const kube::JsonPtr object = world.caches.find("CoordinatorEnsemble", name);
    if (!object) {
        world.rolls.forget({Subject::ensemble, name});
        done({});
        return;
    }
    Result<api::CoordinatorEnsemble> ensemble = read_resource<api::CoordinatorEnsemble>(object);
    if (!ensemble) {
        done({fail(ensemble.error()), {}});
        return;
    }
    if (!world.key.loaded()) {
        done({fail(Errc::busy, "the operator's key has not been loaded yet"), {}});
        return;
    }
    auto input = std::make_shared<EnsembleInput>();
    input->ensemble = std::move(*ensemble);
    input->pods = world.caches.pods(name, resources::Role::coordinator);
    input->environment = world.environment();
    input->nodes = nodes_of(world.caches, name, resources::Role::coordinator);
    input->known = knowledge_of(world.caches, name, resources::Role::coordinator, "zoo.cfg");
    input->users = users_of(world.caches, name);
    add_connected_clusters(world.caches, *input);
    reconcile::screen_specs(*input);
    reconcile::recall_state(*input);
    reconcile::screen_restore(*input);
    if (awaits_cluster(*object, *input)) {
        done({{}, 250ms});
        return;
    }
    const auto hash = input->ensemble.spec.config.find("DigestAuthenticationProvider.digestAlg");
    const Result<std::string> digest = zk::digest_id(
        world.key.login(name), hash == input->ensemble.spec.config.end() ? "SHA1" : hash->second);
    input->operator_digest = digest ? *digest : "";  // the check below refuses such a hash
    const api::CoordinatorEnsembleStatus& status = input->ensemble.status;
    const std::string image =
        choose_image(input->ensemble.spec.image, status.image, input->environment);
    check_settings(world.config_check,
                   {resources::Role::coordinator,
                    world.has_own_programs(image),
                    image,
                    status.version,
                    {{"", reconcile::settings_text(*input)}},
                    input->known.stored_settings},
                   [&world, object, input,
                    done = std::move(done)](std::map<std::string, std::string> refused) mutable {
                       input->known.refused_settings.merge(refused);
                       take_over_member_claims(world, object, input, std::move(done));
                   });
}

}  // namespace millrace::kube_operator::server
