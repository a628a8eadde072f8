// The decisions of the operator as a pure function: what is wanted, what is there and what time it is, in; ordered actions and
// the new status, out. Called again after every change (level-triggered), so it never remembers anything.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/base/time.h"
#include "operator/api/broker_pool.h"
#include "operator/api/cluster_node.h"
#include "operator/api/coordinator_ensemble.h"
#include "operator/api/kafka_cluster.h"
#include "operator/api/kafka_topic.h"
#include "operator/api/rebalance.h"
#include "operator/reconcile/model/actions.h"
#include "operator/reconcile/model/advice.h"
#include "operator/reconcile/model/backup_view.h"
#include "operator/reconcile/model/broker_requests.h"
#include "operator/reconcile/model/console_view.h"
#include "operator/reconcile/model/listener_values.h"
#include "operator/reconcile/model/machine_view.h"
#include "operator/reconcile/model/origins.h"
#include "operator/reconcile/model/registry_view.h"
#include "operator/reconcile/model/reports.h"
#include "operator/reconcile/model/take_over_state.h"
#include "operator/resources/objects.h"

namespace millrace::kube_operator::reconcile {

inline constexpr std::int64_t kMillisPerSecond = 1000;

// How the nodes find each other: by the DNS names of Services, or by pod addresses where there is no DNS (local mode).
enum class Addressing { dns, pod_ip };

struct Environment {
    Addressing addressing = Addressing::dns;
    std::string default_image;
    WallTime now;
    std::string operator_namespace{};
    std::string key_secret{};        // in operator_namespace; it holds the operator's key
    bool platform_user_ids = false;  // the default of podTemplate.userIds is Platform
    NetworkOptions network{};
    bool has_default_bucket = false;  // the local mode gives it to brokers whose settings name none
};

// A pod as far as decisions need it.
struct PodView {
    std::string name;
    std::string uid;
    resources::Role role = resources::Role::broker;
    std::string cluster;
    std::string pool;
    std::int64_t node_id = 0;
    WallTime created{};
    std::string phase;  // Pending, Running, Succeeded, Failed
    bool ready = false;
    bool deleting = false;
    std::optional<WallTime> gone_by{};  // while it is deleted: the end of its grace period
    std::string ip;
    std::string host_ip{};                 // of its machine
    std::vector<resources::Port> ports{};  // as in its Node
    std::string settings_hash;
    std::int64_t restarts = 0;
    std::string waiting_reason;  // CrashLoopBackOff, ImagePullBackOff, Unschedulable, Evicted, …
    std::string message;         // more about it, or the last words of a container that ended badly
    bool is_restart_requested = false;  // it has api::kAnnotationRestart
    std::string cluster_restart{};      // as in resources::Node
    std::string pool_restart{};
    std::set<std::int64_t> volumes{};   // ids of the further volumes that it mounts
    std::int64_t claim_generation = 0;  // as in resources::Node
    bool is_machine_silent = false;     // Kubernetes has not heard of its kubelet
    bool is_stranded = false;           // the scheduler says that its volumes rule out machines
    std::optional<std::string> resources{};  // its resources::kAnnotationResources
    std::string resize_problem{};            // why its machine does not resize it; empty: none
    resources::TlsStep tls = resources::TlsStep::off;
    bool has_coordinator_secret = false;
    std::string encoder_version{};  // as in resources::Node
    PodMachine machine{};
    std::optional<std::string> size_limit{};  // of the emptyDir with its data; empty: unlimited
    PodOrigin origin{};
    std::string init_container{};   // the one that runs; empty: none
    std::string sidecar_problem{};  // why it is not ready although its server is; empty: none
    // What it advertises on its resources::Node::certified_listeners.
    std::vector<std::string> certified_hosts{};
};

// A reconfiguration of an ensemble: one request, which is refused when the members are others by then.
struct MembersChange {
    std::vector<std::string> hosts;  // members that stay: one of them is asked
    std::string joining;             // lines server.N=…, with commas between them
    std::string leaving;             // numbers, with commas between them
    std::int64_t config = 0;         // as in MemberReport
};

// A PersistentVolumeClaim made for a node, also for one that is gone.
struct ClaimView {
    std::string pool;  // empty for coordinators
    std::int64_t node_id = 0;
    std::string size;        // as requested, a quantity
    std::string data_since;  // since when its ensemble serves; empty: it never held data of one
    std::string members{};   // who voted in it, "1,2,3"
    // Since when its disk is larger than its file system, which grows when the disk is mounted again, or soon.
    std::optional<WallTime> resized_at{};
    bool is_drained = false;  // it was emptied: its broker was removed, or the volume is to go
    std::int64_t volume_id = 0;
    std::string storage_class{};
    std::int64_t generation = 0;                 // as resources::Node::claim_generation
    bool is_abandoned = false;                   // as in resources::Node
    std::map<std::string, std::string> marks{};  // its annotations under millrace.dev/
    api::ClaimTemplate given{};                  // what it has of a template, without the metadata
    std::string volume_name{};                   // empty: it is not bound
    std::string provisioner{};
    std::string capacity{};      // a quantity; empty: it is not bound
    std::string resize_error{};  // why its expansion has failed; empty: it has not
    std::optional<WallTime> resizing_since{};
    std::string taken_over_at{};  // empty: the operator created it
    std::string directory{};      // as in api::ExistingClaim
    std::string uid{};
};

// What decisions about nodes need to know beside pods.
struct NodeKnowledge {
    // Settings as the nodes' ConfigMaps hold them, by name of the node.
    std::map<std::string, std::string> stored_settings;
    // Why the program itself would refuse the settings that are wanted, by pool ("" for an ensemble). Absent: it takes them.
    std::map<std::string, std::string> refused_settings;
    // Names of ClusterNodes in the namespace that belong to something else.
    std::set<std::string> foreign_nodes;
    // By name of the claim. Those that are being deleted, or were replaced by a later generation, do not count.
    std::map<std::string, ClaimView> claims;
    // What the next step to another key of their CA waits for; none: no key is being replaced.
    std::optional<api::Condition> key_replacement;
    Origins origins{};
    NetworkObjects network;
    TakeOverState take_over{};
};

// The KafkaClusters that refer to an ensemble.
struct EnsembleUsers {
    std::int64_t clusters = 0;
    bool is_secured = false;         // one of them is
    bool has_plain_brokers = false;  // a pod of theirs calls the members in plain text
    bool has_tls_brokers = false;
    std::set<std::string> consoles{};  // the clusters whose console has the brokers' identity
    std::string running_cluster{};     // one that is not meant to be stopped, or still has brokers
    bool has_brokers = false;
    bool has_stopped_cluster = false;
};

struct EnsembleInput {
    api::CoordinatorEnsemble ensemble;
    std::vector<PodView> pods;
    std::vector<MemberReport> reports;  // of the members that answered
    std::vector<api::ClusterNode> nodes;
    NodeKnowledge known;
    EnsembleUsers users;
    std::string operator_digest;  // by which members know the operator: "user:hash"
    std::string roll_blocked_by;  // why nothing that serves may be restarted now; empty: it may
    Environment environment;
    // These are as for clusters.
    std::string bucket_problem{};
    BackupKeyView backup_key{};
    std::optional<BackupView> backup{};
    bool is_restore_new = false;
};
struct EnsemblePlan {
    std::optional<MembersChange> change;  // before the actions
    std::vector<Action> actions;
    api::CoordinatorEnsembleStatus status;
    std::vector<std::pair<std::string, api::ClusterNodeStatus>> nodes;  // by name
};
EnsemblePlan plan_ensemble(const EnsembleInput& input);
// Reason of the refusal of a MembersChange, which comes before all others.
inline constexpr std::string_view kMembersChangeFailed = "MembersChangeFailed";
// After the actions: sets or removes the condition "Refused" of the resource and its nodes, and
// calls mark_progress(). Returns the Event about a new refusal.
std::optional<Announce> report_refusals(const EnsembleInput& input,
                                        const std::vector<Refusal>& refusals, EnsemblePlan& plan);
// Text of the zoo.cfg that the members are to have, with the id of one of them.
std::string settings_text(const EnsembleInput& input);

struct ClusterInput {
    api::KafkaCluster cluster;
    NodeKnowledge known;
    std::string state_owner;  // an earlier KafkaCluster with the same coordinators and chroot
    std::vector<api::BrokerPool> pools;
    std::vector<api::ClusterNode> nodes;
    std::vector<PodView> pods;
    std::vector<BrokerReport> reports;                 // of the brokers that answered
    std::optional<api::CoordinatorEnsemble> ensemble;  // the one referred to, if it exists
    std::string roll_blocked_by;                       // as for ensembles
    std::vector<api::Rebalance> rebalances;            // those that the cluster owns
    // What the controller has said just now, by the brokers asked about; none: its image lacks the call.
    std::optional<std::map<NodeIds, RestartRisk>> risks;
    BrokerAnswers answers;
    std::map<std::int64_t, BrokerSettings> settings;  // of the brokers that described them
    std::map<std::string, ServiceView> services;      // by name
    std::map<std::string, RoutesOfKind> routes;       // by kind
    std::string certificates_problem;                 // why none can be issued; empty: they can
    std::string
        access_problem;  // why the Secrets that spec.access names are of no use; empty: they are
    std::string nodes_problem;     // why a wanted_node_check could not read Nodes; empty: it could
    std::string encoder_version;   // of the generated password.encoder.secret; empty: there is none
    std::string bucket_problem{};  // why the Secrets of the bucket are of no use; empty: they are
    BackupKeyView backup_key{};
    std::optional<BackupView> backup{};  // none: nobody was asked, or has answered
    bool is_restore_new = false;  // status.restore was set in this pass, and is not stored yet
    std::optional<api::Condition> chroot_obstacle{};  // why no broker may start for a restore
    ConsoleView console;
    Environment environment;
    RegistryView registry{};
    std::vector<PodView> registry_pods{};
    Advice advice{};
};
struct ClusterPlan {
    std::vector<WantedCertificate> certificates;  // to be in their Secrets before the actions
    std::string awaited_certificate;  // why status.listeners lacks an address; empty: it has all
    // What ClusterInput::risks lacks. The plan is safe as it is; made again with the answers it gets further.
    std::vector<NodeIds> risk_questions;
    BrokerRequests requests;  // the same for ClusterInput::answers; they are sent first
    NodeIds held_starts;      // brokers that the actions start with retention held
    std::vector<Action> actions;
    std::vector<std::string> routes;  // JSON, to be applied after the actions
    api::KafkaClusterStatus status;
    std::vector<std::pair<std::string, api::BrokerPoolStatus>> pools;   // by name
    std::vector<std::pair<std::string, api::ClusterNodeStatus>> nodes;  // by name
};
ClusterPlan plan_cluster(const ClusterInput& input);
// As for ensembles; the pools concerned get the condition too.
std::optional<Announce> report_refusals(const ClusterInput& input,
                                        const std::vector<Refusal>& refusals, ClusterPlan& plan);
// The path under which a cluster keeps its state at the coordinators; "/" for the root.
std::string chroot_of(const api::KafkaCluster& cluster);

// A pool whose cluster does not exist: its brokers are stopped, their data and identities stay for a cluster that comes back.
struct OrphanPlan {
    std::vector<Action> actions;  // about the pool
    api::BrokerPoolStatus status;
    std::vector<std::pair<std::string, api::ClusterNodeStatus>> nodes;  // by name
};
OrphanPlan plan_orphan(const api::BrokerPool& pool, const std::vector<api::ClusterNode>& nodes,
                       const std::vector<PodView>& pods, WallTime now);

}  // namespace millrace::kube_operator::reconcile
