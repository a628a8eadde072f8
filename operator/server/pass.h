// One pass over one resource: look, decide, act, write the status. What all passes share, and the entry points.
#pragma once

#include <functional>

#include "operator/api/cluster_link.h"
#include "operator/clients/config_check.h"
#include "operator/clients/ensemble_link.h"
#include "operator/clients/registry_client.h"
#include "operator/clients/topic_link.h"
#include "operator/clients/topic_watches.h"
#include "operator/pki/context.h"
#include "operator/pki/own_key.h"
#include "operator/reconcile/cluster/adviser.h"
#include "operator/reconcile/nodes/requeue.h"
#include "operator/server/idle_checks.h"
#include "operator/server/roll_slots.h"
#include "operator/state/applier.h"
#include "operator/state/caches.h"
#include "operator/state/machines.h"
#include "operator/state/resource_reader.h"

namespace millrace::kube_operator::server {

// What all topics of a cluster need to know about it.
struct ClusterView {
    api::KafkaCluster cluster;
    std::shared_ptr<TopicLink> link;  // null: no broker serves
    std::string new_broker;           // one that has not served yet; empty: none
};

struct LoadWatch {
    reconcile::Adviser adviser;
    reconcile::Advice advice;
    std::optional<std::set<kafka::TopicPartition>> resting;  // as in reconcile::RebalanceInput
};

struct World : PkiContext {
    Applier& applier;
    TopicLinks& links;
    runtime::Runtime runtime;
    const OwnKey& key;
    RollSlots& rolls;
    std::string default_image;
    ConfigCheck* config_check = nullptr;  // null: settings are not checked beforehand
    std::function<bool()> may_act;        // as the client asks before it changes anything
    std::string own_namespace{};
    TopicWatches& watches;
    Machines& machines;
    std::string key_secret{};        // as in reconcile::Environment
    bool platform_user_ids = false;  // as in reconcile::Environment
    IdleChecks idle{};
    // Emptied whenever an object other than a topic, a user or a link changes.
    std::map<kube::ObjectName, ClusterView> cluster_views{};
    reconcile::NetworkOptions network{};
    runtime::DiskLane key_lane{};     // on which the RSA keys of users are generated
    bool has_default_bucket = false;  // as in reconcile::Environment
    std::map<kube::ObjectName, std::shared_ptr<RegistryClient>> registries{};  // by cluster
    std::map<kube::ObjectName, LoadWatch> loads{};                             // by cluster
    runtime::ThreadGroup planners{};  // a plan can take seconds, which the loop must not wait for
    std::weak_ptr<int> alive{};       // a plan may end after the world

    // In the local mode, nodes run the operator's own programs, whatever their image is called.
    bool has_own_programs(const std::string& image) const {
        return addressing == reconcile::Addressing::pod_ip || image == default_image;
    }

    reconcile::Environment environment() const {
        return {addressing, default_image,     loop.wall_now(), own_namespace,
                key_secret, platform_user_ids, network,         has_default_bucket};
    }
};

struct PassEnd {
    Status status;     // failed: the pass comes again after a growing pause
    Duration again{};  // otherwise: look again after this time; zero: when something changes
    std::vector<WorkKey> enqueue{};  // other passes that are due now
};
using PassDone = std::move_only_function<void(PassEnd)>;

// A resource that is gone needs no pass: that is a success. The world outlives the pass; done runs exactly once.
void run_ensemble_pass(World& world, const kube::ObjectName& name, PassDone done);
void run_cluster_pass(World& world, const kube::ObjectName& name, PassDone done);
void run_topic_pass(World& world, const kube::ObjectName& name, PassDone done);
void run_user_pass(World& world, const kube::ObjectName& name, PassDone done);
void run_link_pass(World& world, const kube::ObjectName& name, PassDone done);
void run_schema_pass(World& world, const kube::ObjectName& name, PassDone done);
// Looks at all topics of a cluster in a few requests, and enqueues those that are no longer as their own passes saw them.
void run_drift_pass(World& world, const kube::ObjectName& cluster, PassDone done);
void run_load_pass(World& world, const kube::ObjectName& cluster, PassDone done);
void run_rebalance_pass(World& world, const kube::ObjectName& cluster, PassDone done);

// A client of the brokers that serve, at the listener that they use among themselves; null when none does.
std::shared_ptr<TopicLink> link_to(World& world, const api::KafkaCluster& cluster);

// Where the operator reaches the coordinators of a cluster. None while no member serves.
std::optional<zk::ConnectString> coordinators_of(const World& world,
                                                 const api::KafkaCluster& cluster);

struct Finalizer {
    std::string_view name;
    bool present = false;
};
// Adds or removes it. A resource that is gone is no failure. Errors: conflict when the resource has changed since it was read.
void set_finalizer(World& world, std::string_view kind, const api::Metadata& resource,
                   Finalizer finalizer, Applier::Done then);

// Returns nothing if the resource is not cached or cannot be read.
template <class Resource>
std::optional<Resource> find_resource(const Caches& caches, std::string_view kind,
                                      const kube::ObjectName& name) {
    const kube::JsonPtr object = caches.find(kind, name);
    if (!object) {
        return std::nullopt;
    }
    Result<Resource> read = read_resource<Resource>(object);
    return read ? std::optional(std::move(*read)) : std::nullopt;
}

// The ClusterNodes of a role in a cluster or an ensemble.
std::vector<api::ClusterNode> nodes_of(const Caches& caches, const kube::ObjectName& cluster,
                                       resources::Role role);

std::vector<api::ClusterLink> declared_links(const Caches& caches, const kube::ObjectName& cluster);

// The Rebalances that belong to a resource.
std::vector<api::Rebalance> own_rebalances(const Caches& caches, const api::Metadata& owner);

// What is stored about the nodes; nothing about refused settings yet. file: the file of settings in their ConfigMaps.
reconcile::NodeKnowledge knowledge_of(const Caches& caches, const kube::ObjectName& cluster,
                                      resources::Role role, std::string_view file);

// Asks the nodes that run over their admin ports. They may change meanwhile: then pods and claims are as they are by now, and what was said by
// those that are not as they were is left out. pods and known outlive the call.
void ask_nodes(World& world, const kube::ObjectName& cluster, resources::Role role,
               std::vector<reconcile::PodView>& pods, reconcile::NodeKnowledge& known,
               NodeProbe::Done then);
// Reloads pods and claims, and drops answers from pods that changed in the meantime.
void look_again(const Caches& caches, const kube::ObjectName& cluster, resources::Role role,
                std::vector<reconcile::PodView>& pods, reconcile::NodeKnowledge& known,
                NodeProbe::Answers& answers);

// Why the disruption budget of the nodes allows no restart now; empty: it does, or says nothing.
std::string budget_blocker(const Caches& caches, const kube::ObjectName& cluster,
                           resources::Role role);

// Runs a Pass over a resource, unless that is gone or cannot be read.
template <class Resource, class Pass>
void start_pass(World& world, const kube::JsonPtr& object, PassDone done) {
    if (!object) {
        done({});
    } else if (Result<Resource> read = read_resource<Resource>(object)) {
        std::make_shared<Pass>(world, object, std::move(*read), std::move(done))->run();
    } else {
        done({fail(read.error()), {}});
    }
}

// Adds what is to be written when the status differs from what the object shows. An object that is not cached yet is left out:
// its arrival leads to the next pass.
template <class Resource, class StatusOf>
void add_status_write(const Caches& caches, std::string_view kind, const kube::ObjectName& name,
                      const StatusOf& status, std::vector<Applier::StatusWrite>& writes) {
    const kube::JsonPtr object = caches.find(kind, name);
    if (!object) {
        return;
    }
    const Result<Resource> before = read_resource<Resource>(object);
    std::string text = text_of(status);
    if (!before || text_of(before->status) != text) {
        writes.push_back({object, std::move(text)});
    }
}

using NodeStatuses = std::vector<std::pair<std::string, api::ClusterNodeStatus>>;  // by name
void add_node_statuses(const Caches& caches, const std::string& name_space,
                       const NodeStatuses& nodes, std::vector<Applier::StatusWrite>& writes);
void record_event(World& world, const nlohmann::json& about,
                  const std::optional<reconcile::Announce>& event);

// Whether there is another resource of the same name by now: nothing that was found out about the former one holds for it.
bool is_replaced(const Caches& caches, const nlohmann::json& resource);

// What a pass does once it has decided.
struct Finish {
    kube::JsonPtr about;
    std::vector<reconcile::Action> actions;
    // After the actions: puts what was refused into the statuses, and returns those that are to be written.
    std::move_only_function<std::vector<Applier::StatusWrite>(
        const std::vector<reconcile::Refusal>&)>
        report;
    Duration again{};  // as in PassEnd; longer when something was refused
};
void finish_pass(World& world, Finish finish, PassDone done);

}  // namespace millrace::kube_operator::server
