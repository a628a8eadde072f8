// One broker or coordinator as it is to be built: everything that its Kubernetes objects are made from. Pure values.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/properties_writer.h"
#include "operator/api/shared_fields.h"
#include "operator/api/take_over.h"

namespace millrace::kube_operator::resources {

struct Port {
    std::string name;
    std::int64_t number = 0;

    bool operator==(const Port&) const = default;
};

enum class Role { coordinator, broker };
std::string_view name_of(Role role);

// How far a node has come from plain text to mutual TLS. From the second step on its admin port asks for a certificate; brokers have the
// first or the last.
enum class TlsStep {
    off,
    accepted,  // on all ports, beside plain text
    used,      // it calls other members with TLS
    members,   // it takes nothing else from them
    required,  // nor from clients
};
inline constexpr std::array<std::string_view, 5> kTlsStepNames{"off", "accepted", "used", "members",
                                                               "required"};

// The resource that owns an object; deleting it deletes the object.
struct Owner {
    std::string kind;
    std::string name;
    std::string uid;
};

inline constexpr std::string_view kLabelManagedBy = "app.kubernetes.io/managed-by";
inline constexpr std::string_view kLabelCluster = "millrace.dev/cluster";
inline constexpr std::string_view kLabelPool = "millrace.dev/pool";
inline constexpr std::string_view kLabelRole = "millrace.dev/role";
inline constexpr std::string_view kLabelNodeId = "millrace.dev/node-id";
inline constexpr std::string_view kLabelObserver = "millrace.dev/observer";  // only those have it
inline constexpr std::string_view kLabelListener = "millrace.dev/listener";  // of its Services
inline constexpr std::string_view kLabelAlias = "millrace.dev/alias";        // of a Service
inline constexpr std::string_view kLabelVolume = "millrace.dev/volume";      // of a further claim
// Node::claim_generation, where it is not 0.
inline constexpr std::string_view kLabelClaimGeneration = "millrace.dev/claim-generation";
// Of a pod that may be resized in place: the Node::resources that its settings hash stands for.
inline constexpr std::string_view kAnnotationResources = "millrace.dev/resources";
inline constexpr std::string_view kAnnotationHash = "millrace.dev/settings-hash";
inline constexpr std::string_view kAnnotationDataSince = "millrace.dev/data-since";  // of a claim
inline constexpr std::string_view kAnnotationMembers = "millrace.dev/members";       // the same
inline constexpr std::string_view kAnnotationDrained = "millrace.dev/drained";       // the same
inline constexpr std::string_view kAnnotationAbandoned = "millrace.dev/abandoned";   // the same
// Of a pod: the values of api::kAnnotationRestart that its cluster or ensemble, and its pool, had when it was made.
inline constexpr std::string_view kAnnotationClusterRestart = "millrace.dev/cluster-restart";
inline constexpr std::string_view kAnnotationPoolRestart = "millrace.dev/pool-restart";
inline constexpr std::string_view kAnnotationTls = "millrace.dev/tls";  // of a pod; absent: off
// Of a pod: Node::encoder_version.
inline constexpr std::string_view kAnnotationEncoder = "millrace.dev/password-encoder";
// Of a pod: a hash of the names in its certificate. A change makes the kubelet renew the mounted
// Secret at once, and not a minute later.
inline constexpr std::string_view kAnnotationCertificateNames = "millrace.dev/certificate-names";
// Of a pod: Node::machine_needs and Node::machine_values, as JSON objects.
inline constexpr std::string_view kAnnotationMachineNeeds = "millrace.dev/machine-needs";
inline constexpr std::string_view kAnnotationMachineValues = "millrace.dev/machine-values";
inline constexpr const char* kRackVariable = "MILLRACE_MACHINE_RACK";
inline constexpr const char* kMachineVariable = "MILLRACE_MACHINE_NAME";

// Keys of zoo.cfg that name the members of an ensemble. A member needs them at its first start: their change asks for no restart.
inline constexpr std::string_view kServerKeys = "server.";

inline constexpr std::string_view kRetentionHoldLine = "millrace.retention.hold=true\n";

// Where servers listen: kubectl port-forward comes in over loopback. The local mode reads it as the pod's own address.
inline constexpr std::string_view kAnyAddress = "0.0.0.0";
// In the arguments of a node: Kubernetes puts the address of its machine there.
inline constexpr std::string_view kHostAddress = "$(HOST_IP)";
inline constexpr std::int64_t kClientPort = 2181;
inline constexpr std::int64_t kQuorumPort = 2888;
inline constexpr std::int64_t kElectionPort = 3888;
inline constexpr std::int64_t kCoordinatorAdminPort = 8080;
inline constexpr std::int64_t kBrokerAdminPort = 9404;

// A further volume of one broker.
struct Volume {
    api::Volume claim;
    bool is_retired = false;  // its pool no longer names it
    bool is_drained = false;  // retired and found empty; kept with the claim
    bool is_mounted = true;
};

struct Node {
    Role role = Role::broker;
    std::int64_t id = 0;
    std::string namespace_name;
    std::string cluster;    // KafkaCluster or CoordinatorEnsemble
    std::string pool;       // empty for coordinators
    bool observes = false;  // a coordinator without a vote
    Owner owner;
    std::string image;
    api::Storage storage;
    std::string data_since;     // kept with the claim; empty: it may hold nothing
    std::string data_members;   // the same: who votes in the ensemble, "1,2,3"
    bool is_drained = false;    // the same: its broker was emptied and removed
    bool is_abandoned = false;  // the same: it is outdated, and is never mounted again
    // Rises when the node gets new claims in place of those on a lost machine. It is part of their names.
    std::int64_t claim_generation = 0;
    std::vector<Volume> volumes;
    std::int64_t volume_id = 0;   // set by per_claim; 0: the volume that every node has
    std::string cluster_restart;  // for kAnnotationClusterRestart; empty: none
    std::string pool_restart;     // the same for kAnnotationPoolRestart
    std::string resources;        // JSON of container resources, may be empty
    api::PodTemplate pod;
    std::map<std::string, std::string> files;  // file name → content, mounted at kConfigPath
    // Environment that may change under a running pod: each start of the container reads it anew, and no restart is asked for.
    std::map<std::string, std::string> variables;
    // Variables that come from the pod's Kubernetes Node. kRackVariable maps to the key of a label,
    // and any other to a type of address.
    std::map<std::string, std::string> machine_needs;
    // Their values for the present pod, with kMachineVariable; empty while they are unknown.
    std::map<std::string, std::string> machine_values;
    std::vector<std::string> arguments;  // of the binary
    // One more argument of a broker. It matters only when a cluster is created, so it is not in the
    // settings hash.
    bool starts_with_features = false;
    // The same for the argument that closes a cluster without topics until it is restored.
    bool expects_restore = false;
    // The listeners that get certificate_wait_setting(). They are not in the settings hash either.
    std::vector<std::string> certified_listeners{};
    // The broker's file ends with kRetentionHoldLine, which is not in `files` nor in the hash.
    bool holds_retention = false;
    std::vector<Port> ports;
    bool mounts_certificates = false;  // its Secret, at kCertificatesPath
    TlsStep tls = TlsStep::off;
    std::string coordinator_secret;       // with which a broker calls its coordinators; empty: none
    bool mounts_bucket_secret = false;    // bucket_secret_name(), at kBucketSecretPath
    std::string bucket_token_audience{};  // of the token at kBucketTokenPath; empty: it gets none
    // Identifies the password.encoder.secret in encoder_secret_name(); empty: it gets none.
    std::string encoder_version{};
    // Identifies the kBackupKeyEntry in bucket_secret_name(); empty: it gets none.
    std::string backup_key_version{};
    // It is only in the settings hash, so that a change of a restore restarts the node.
    std::string restore_attempt{};
    // The claims that were taken over from an Apache server, by volume ID.
    std::map<std::int64_t, api::ExistingClaim> existing_claims{};
    bool keeps_claims = false;  // spec.takeOver lists them, so they are never replaced

    // "<cluster>-<pool>-<id>" or "<cluster>-coordinator-<id>": name of the pod, the claim and the ClusterNode.
    std::string name() const;
    std::map<std::string, std::string> labels() const;
    // Hash of everything whose change asks for a restart, 16 hexadecimal digits.
    std::string settings_hash() const;
};

inline constexpr std::string_view kConfigPath = "/etc/millrace";
inline constexpr std::string_view kCertificatesPath = "/etc/millrace-tls";
// Where Node::coordinator_secret is mounted, and the name of that volume.
inline constexpr std::string_view kCoordinatorSecretPath = "/etc/millrace-coordinators";
inline constexpr std::string_view kCoordinatorVolume = "coordinators";
inline constexpr std::string_view kBucketSecretPath = "/etc/millrace-bucket";
inline constexpr std::string_view kBucketTokenPath = "/etc/millrace-token";
inline constexpr std::string_view kBucketTokenFile = "token";
inline constexpr std::string_view kDataPath = "/var/lib/millrace";

// Labels that select all nodes of a role in a cluster, as "a=b,c=d".
std::string node_selector(std::string_view cluster, Role role, std::string_view pool);

// Name of the PersistentVolumeClaim with a node's data.
std::string claim_name(const Node& node);

// Name of the Secret with a node's key and certificates.
std::string certificates_name(const Node& node);
// Keeps a starting broker from registering until the listener's certificate names its address.
std::string certificate_wait_setting(std::string_view listener);

// The Secret with the password.encoder.secret of a cluster's brokers, and its entry.
std::string encoder_secret_name(std::string_view cluster);
inline constexpr const char* kEncoderEntry = "secret";

// The Secret with the keys and the CA for the bucket of a cluster or an ensemble, and its entries.
std::string bucket_secret_name(std::string_view cluster, Role role);
inline constexpr std::string_view kBucketKeysEntry = "credentials";
inline constexpr std::string_view kBucketAccountKeyEntry = "account-key";
inline constexpr std::string_view kBucketProxyEntry = "proxy";
// Lines of a time and the key of the backup that was replaced then, newest first. No node reads it.
inline constexpr std::string_view kReplacedKeysEntry = "replaced-keys";
inline constexpr std::string_view kBucketCaEntry = "ca.crt";
inline constexpr std::string_view kBackupKeyEntry = "backup-key";

// The node once for each of its claims, with the storage, the volume_id and the mark of that claim. None for ephemeral storage.
std::vector<Node> per_claim(const Node& node);

// Where a broker's volume is mounted, and the log directory on it. id: as Node::volume_id.
std::string mount_path(std::int64_t id);
std::string log_directory(std::int64_t id);

// Pods name their further volumes by this and the id.
inline constexpr std::string_view kVolumePrefix = "volume-";

// Name of the headless Service that gives the nodes of a role their DNS names. A cluster and an ensemble may share a name.
std::string nodes_service(std::string_view cluster, Role role);

// The DNS name of a node's pod: it stays when the pod, and with it the address, is another one.
std::string node_host(const Node& node);

using millrace::properties_text;

}  // namespace millrace::kube_operator::resources
