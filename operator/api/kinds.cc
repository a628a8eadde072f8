#include "operator/api/kinds.h"

#include <nlohmann/json.hpp>

#include "lib/base/text.h"
#include "operator/api/broker_pool.h"
#include "operator/api/cluster_link.h"
#include "operator/api/cluster_node.h"
#include "operator/api/coordinator_ensemble.h"
#include "operator/api/kafka_cluster.h"
#include "operator/api/kafka_schema.h"
#include "operator/api/kafka_topic.h"
#include "operator/api/kafka_user.h"
#include "operator/api/rebalance.h"
#include "operator/api/schema_writer.h"

namespace millrace::kube_operator::api {
namespace {

using nlohmann::json;

constexpr std::string_view kReady = ".status.conditions[?(@.type==\"Ready\")].status";
constexpr std::string_view kReadyMessage = ".status.conditions[?(@.type==\"Ready\")].message";
constexpr PrinterColumn kAge{"Age", "date", ".metadata.creationTimestamp"};

// Services and hosts are named after these resources, with a few letters behind (RFC 1035, RFC 1123).
constexpr Rule kServiceName{
    "size(self.metadata.name) <= 40 && "
    "self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",
    "metadata.name must be at most 40 characters from a-z, 0-9 and '-', and "
    "begin with a letter: Services are named after it"};
constexpr Rule kPoolName{
    "size(self.metadata.name) <= 40 && "
    "self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",
    "metadata.name must be at most 40 characters from a-z, 0-9 and '-': pods "
    "are named after it"};
constexpr Rule kTakeOverHasClaims{"!has(self.takeOver) || self.storage.type != 'Ephemeral'",
                                  "takeOver needs storage.type PersistentClaim"};
constexpr Rule kBackupHasBucket{"!has(self.backup) || has(self.bucket)", "backup needs bucket"};
// The controller would raise the level again, and no broker is restarted until it is lowered.
constexpr Rule kBackupHasFeatures{
    "!has(self.features) || self.features != 'None' || !has(self.backup)",
    "a backup raises a feature level, so features cannot be None; remove backup first"};
constexpr Rule kBackupEndsFirst{
    "!has(self.features) || self.features != 'None' || !has(oldSelf.backup)",
    "remove backup, and wait for the rollout before you set features to None"};
constexpr PrinterColumn kBackupAge{"Backup", "date", ".status.backup.completeUntil", 1};
constexpr std::string_view kSameEnsemble =
    "has(self.ensembleRef) == has(oldSelf.ensembleRef) && (!has(self.ensembleRef) || "
    "self.ensembleRef.name == oldSelf.ensembleRef.name)";
// The registry follows the first TLS and the first login of its cluster. While a listener without
// them stays, its clients do not expect that.
constexpr Rule kRegistryKeepsClients{
    "!has(oldSelf.registry) || !oldSelf.registry.enabled || !has(self.registry) || "
    "!self.registry.enabled || has(self.registry.listener) || "
    "(has(self.registry.allowAnonymous) && self.registry.allowAnonymous) || "
    "has(oldSelf.authorization) || "
    "(has(oldSelf.listeners) && oldSelf.listeners.exists(l, has(l.authentication))) || "
    "(has(self.listeners) && self.listeners.all(l, has(l.authentication))) || "
    "(!has(self.authorization) && (!has(self.listeners) || "
    "(!self.listeners.exists(l, has(l.authentication)) && "
    "(self.listeners.all(l, has(l.tls) && l.tls) || !self.listeners.exists(l, has(l.tls) && l.tls) "
    "|| (has(oldSelf.listeners) && oldSelf.listeners.exists(l, has(l.tls) && l.tls))))))",
    "this change would lock the present clients out of the schema registry; set "
    "registry.listener to require logins, or registry.allowAnonymous (and plaintext, to keep HTTP)"};

template <class T>
void describe_fresh(FieldVisitor& visitor) {
    T fresh;
    describe(visitor, fresh);
}

Kind ensemble_kind() {
    return {
        .kind = "CoordinatorEnsemble",
        .plural = "coordinatorensembles",
        .short_name = "cens",
        .doc = "An ensemble of coordinators, which are ZooKeeper-compatible servers.",
        .columns = {{"Ready", "string", kReady},
                    {"Status", "string", kReadyMessage},
                    {"Members", "string", ".status.membersSummary"},
                    {"Observers", "string", ".status.observersSummary"},
                    {"Leader", "string", ".status.leader"},
                    {"Version", "string", ".status.version"},
                    {"Rollout", "string", ".status.rollout.summary"},
                    kBackupAge,
                    kAge},
        .rules = {kServiceName},
        .spec_rules = {kTakeOverHasClaims,
                       kBackupHasBucket,
                       {"!has(self.members) || self.members % 2 == 1",
                        "members must be 1, 3, 5 or 7: an even number tolerates no more failures "
                        "than the odd number below it"},
                       {"!has(self.observers) || self.observers == 0 || self.members > 1 || "
                        "self.storage.type != 'Ephemeral'",
                        "observers need members that keep their data: more than one, or "
                        "storage.type PersistentClaim"}},
        .describe_spec = describe_fresh<CoordinatorEnsembleSpec>,
        .describe_status = describe_fresh<CoordinatorEnsembleStatus>};
}

Kind cluster_kind() {
    return {
        .kind = "KafkaCluster",
        .plural = "kafkaclusters",
        .short_name = "kcl",
        .doc =
            "A Kafka cluster. Its brokers are defined by one or more BrokerPool "
            "resources.",
        .columns = {{"Ready", "string", kReady},
                    {"Status", "string", kReadyMessage},
                    {"Brokers", "string", ".status.brokersSummary"},
                    {"Version", "string", ".status.version"},
                    {"Controller", "integer", ".status.controllerId", 1},
                    {"URP", "integer", ".status.underReplicated"},
                    {"Rollout", "string", ".status.rollout.summary"},
                    {"Cluster ID", "string", ".status.clusterId", 1},
                    kBackupAge,
                    kAge},
        .rules = {kServiceName},
        .spec_rules = {{"has(self.ensembleRef) != has(self.coordinator)",
                        "set exactly one of ensembleRef and coordinator"},
                       {kSameEnsemble,
                        "ensembleRef cannot change: the ensemble stores the cluster's metadata"},
                       {"!has(self.chroot) || !(self.chroot == '/zookeeper' || "
                        "self.chroot.startsWith('/zookeeper/'))",
                        "chroot must not be /zookeeper: it belongs to the coordinators"},
                       {"has(self.chroot) == has(oldSelf.chroot) && (!has(self.chroot) || "
                        "self.chroot == oldSelf.chroot)",
                        "chroot cannot change: the cluster would lose its metadata"},
                       kBackupHasBucket,
                       kBackupHasFeatures,
                       kBackupEndsFirst,
                       kRegistryKeepsClients},
        .describe_spec = describe_fresh<KafkaClusterSpec>,
        .describe_status = describe_fresh<KafkaClusterStatus>};
}

Kind pool_kind() {
    return {
        .kind = "BrokerPool",
        .plural = "brokerpools",
        .short_name = "bpl",
        .doc =
            "A group of brokers of one KafkaCluster that share their settings, "
            "storage layout and pod template.",
        .columns = {{"Cluster", "string", ".spec.clusterRef.name"},
                    {"Desired", "integer", ".spec.replicas"},
                    {"Ready", "integer", ".status.readyReplicas"},
                    {"Node IDs", "string", ".status.nodeIdsText"},
                    {"Storage", "string", ".spec.storage.size"},
                    {"Draining", "string", ".status.conditions[?(@.type==\"Draining\")].message"},
                    {"Autoscaled", "integer", ".status.autoscaledReplicas", 1},
                    {"Recommended", "integer", ".status.recommendedReplicas", 1},
                    kAge},
        .scale = ScalePaths{".spec.replicas", ".status.replicas", ".status.selector"},
        // Without autoscale, the default of replicas would drain all brokers but one.
        .rules = {kPoolName,
                  {"!has(oldSelf.spec.autoscale) || has(self.spec.autoscale) || "
                   "self.spec.replicas >= (has(oldSelf.status) && "
                   "has(oldSelf.status.autoscaledReplicas) ? oldSelf.status.autoscaledReplicas : "
                   "oldSelf.spec.autoscale.max)",
                   "to remove autoscale, set replicas in the same change to at least "
                   "status.autoscaledReplicas, or to autoscale.max if that is absent"}},
        .spec_rules = {{"self.clusterRef.name == oldSelf.clusterRef.name",
                        "clusterRef cannot change: the brokers hold the data of their cluster"},
                       kTakeOverHasClaims,
                       {"!has(self.autoscale) || !has(oldSelf.autoscale) || "
                        "self.replicas in [1, oldSelf.replicas, self.autoscale.max]",
                        "replicas has no effect with autoscale: change autoscale.min or max"},
                       {"!has(self.storage) || !has(self.storage.autoGrow) || "
                        "self.storage.type != 'Ephemeral'",
                        "autoGrow needs storage.type PersistentClaim"},
                       {"!has(self.volumes) || size(self.volumes) == 0 || "
                        "self.storage.type != 'Ephemeral'",
                        "volumes need storage.type PersistentClaim"}},
        .describe_spec = describe_fresh<BrokerPoolSpec>,
        .describe_status = describe_fresh<BrokerPoolStatus>};
}

Kind node_kind() {
    return {.kind = "ClusterNode",
            .plural = "clusternodes",
            .short_name = "cnode",
            .doc =
                "The identity and state of one broker or coordinator. The operator "
                "creates and manages these resources.",
            .columns = {{"Cluster", "string", ".spec.clusterRef.name"},
                        {"Role", "string", ".spec.role"},
                        {"ID", "integer", ".spec.nodeId"},
                        {"Phase", "string", ".status.phase"},
                        {"Leaders", "integer", ".status.leaders"},
                        {"Rack", "string", ".status.rack", 1},
                        {"Version", "string", ".status.version"},
                        {"Restarts", "string", ".status.lastRestartReason"},
                        kAge},
            .spec_rules = {{"self.nodeId == oldSelf.nodeId && self.role == oldSelf.role && "
                            "self.clusterRef.name == oldSelf.clusterRef.name",
                            "the identity of a node cannot change: nodeId, role and clusterRef are "
                            "immutable"}},
            .describe_spec = describe_fresh<ClusterNodeSpec>,
            .describe_status = describe_fresh<ClusterNodeStatus>};
}

Kind topic_kind() {
    return {
        .kind = "KafkaTopic",
        .plural = "kafkatopics",
        .short_name = "ktp",
        .doc = "A topic in a KafkaCluster.",
        .columns = {{"Cluster", "string", ".spec.clusterRef.name"},
                    {"Partitions", "integer", ".spec.partitions"},
                    {"RF", "integer", ".spec.replicas"},
                    {"Ready", "string", kReady},
                    {"Drift", "string", ".status.driftSummary"},
                    kAge},
        .rules = {{"has(self.spec.topicName) || size(self.metadata.name) <= 249",
                   "metadata.name must be at most 249 characters when it names the topic"}},
        .spec_rules = {{"self.clusterRef == oldSelf.clusterRef", "clusterRef cannot change"},
                       {"has(self.topicName) == has(oldSelf.topicName) && (!has(self.topicName) || "
                        "self.topicName == oldSelf.topicName)",
                        "topicName cannot change"},
                       {"!has(self.topicName) || !(self.topicName in ['.', '..'])",
                        "topicName must not be '.' or '..'"},
                       {"!has(oldSelf.partitions) || (has(self.partitions) && self.partitions >= "
                        "oldSelf.partitions)",
                        "partitions cannot be taken away: Kafka can only add them"}},
        .describe_spec = describe_fresh<KafkaTopicSpec>,
        .describe_status = describe_fresh<KafkaTopicStatus>};
}

Kind user_kind() {
    return {.kind = "KafkaUser",
            .plural = "kafkausers",
            .short_name = "kus",
            .doc = "A user of a KafkaCluster, with its credentials, ACLs and quotas.",
            .columns = {{"Cluster", "string", ".spec.clusterRef.name"},
                        {"Authentication", "string", ".spec.authentication.type"},
                        {"Ready", "string", kReady},
                        {"Status", "string", kReadyMessage},
                        {"Expires", "string", ".status.expires", 1},
                        kAge},
            .rules = {{"size(self.metadata.name) <= 64 || !has(self.spec.authentication) || "
                       "self.spec.authentication.type != 'tls'",
                       "metadata.name must be at most 64 characters: it is the common name of "
                       "the user's certificate"}},
            .spec_rules = {{"self.clusterRef == oldSelf.clusterRef", "clusterRef cannot change"}},
            .describe_spec = describe_fresh<KafkaUserSpec>,
            .describe_status = describe_fresh<KafkaUserStatus>};
}

Kind rebalance_kind() {
    return {
        .kind = "Rebalance",
        .plural = "rebalances",
        .short_name = "rbl",
        .doc =
            "A request to move partitions or leadership within a KafkaCluster. The "
            "operator computes a proposal and executes it once it is approved.",
        .columns = {{"Cluster", "string", ".spec.clusterRef.name"},
                    {"Mode", "string", ".spec.mode"},
                    {"Phase", "string", ".status.phase"},
                    {"Status", "string", kReadyMessage},
                    kAge},
        .spec_rules =
            {{"(self.mode in ['AddBrokers', 'RemoveBrokers']) == (has(self.brokers) && size(self.brokers) > 0)",
              "brokers is needed for the modes AddBrokers and RemoveBrokers, and only for them"},
             {"(self.mode == 'Replicas') == has(self.topic) && has(self.topic) == has(self.replicas)",
              "topic and replicas are needed for the mode Replicas, and only for it"},
             {"!has(self.maxBytes) || !(self.mode in ['RemoveBrokers', 'Replicas'])",
              "maxBytes is not allowed for the modes RemoveBrokers and Replicas, which "
              "must complete all their moves"},
             {"!has(self.excludedTopics) || self.mode != 'Replicas'",
              "excludedTopics is not allowed for the mode Replicas"},
             {"!has(self.topic) || !has(oldSelf.topic) || !has(self.replicas) || (self.topic == oldSelf.topic && self.replicas == oldSelf.replicas)",
              "topic and replicas cannot change: create another Rebalance"},
             {"self.clusterRef.name == oldSelf.clusterRef.name && self.mode == oldSelf.mode && (!has(self.brokers) || !has(oldSelf.brokers) || self.brokers == oldSelf.brokers)",
              "clusterRef, mode and brokers cannot change: create another Rebalance"}},
        .describe_spec = describe_fresh<RebalanceSpec>,
        .describe_status = describe_fresh<RebalanceStatus>};
}

Kind link_kind() {
    return {
        .kind = "ClusterLink",
        .plural = "clusterlinks",
        .short_name = "clk",
        .doc =
            "A link that copies topics and group offsets from another Kafka cluster into a "
            "KafkaCluster. Every record keeps its offset.",
        .columns = {{"Cluster", "string", ".spec.clusterRef.name"},
                    {"Source", "string", ".spec.source.bootstrapServers", 1},
                    {"State", "string", ".status.state"},
                    {"Topics", "integer", ".status.topics"},
                    {"Lag", "integer", ".status.lagRecords"},
                    {"Lag Seconds", "integer", ".status.lagSeconds", 1},
                    {"Stopped", "integer", ".status.stoppedPartitionCount", 1},
                    {"Ready", "string", kReady},
                    {"Status", "string", kReadyMessage},
                    kAge},
        .rules = {{"size(self.metadata.name) <= 64",
                   "metadata.name must be at most 64 characters: it names the link"}},
        .spec_rules =
            {{"self.clusterRef.name == oldSelf.clusterRef.name", "clusterRef cannot change"},
             {"!has(self.setAsideTail) || !self.setAsideTail || (has(self.reverse) && self.reverse)",
              "setAsideTail needs reverse"}},
        .describe_spec = describe_fresh<ClusterLinkSpec>,
        .describe_status = describe_fresh<ClusterLinkStatus>};
}

Kind schema_kind() {
    return {.kind = "KafkaSchema",
            .plural = "kafkaschemas",
            .short_name = "ksc",
            .doc = "A schema under a subject in the registry of a KafkaCluster.",
            .columns = {{"Cluster", "string", ".spec.clusterRef.name"},
                        {"Subject", "string", ".status.subject"},
                        {"Type", "string", ".spec.type"},
                        {"ID", "integer", ".status.id"},
                        {"Version", "integer", ".status.version"},
                        {"Ready", "string", kReady},
                        {"Status", "string", kReadyMessage, 1},
                        kAge},
            .spec_rules = {{"self.clusterRef == oldSelf.clusterRef", "clusterRef cannot change"},
                           {"has(self.subject) == has(oldSelf.subject) && (!has(self.subject) || "
                            "self.subject == oldSelf.subject)",
                            "subject cannot change"}},
            .describe_spec = describe_fresh<KafkaSchemaSpec>,
            .describe_status = describe_fresh<KafkaSchemaStatus>,
            .is_optional = true};
}

json columns_json(const Kind& kind) {
    json columns = json::array();
    for (const PrinterColumn& column : kind.columns) {
        json entry = {{"name", column.name}, {"type", column.type}, {"jsonPath", column.json_path}};
        if (column.priority > 0) {
            entry["priority"] = column.priority;
        }
        columns.push_back(std::move(entry));
    }
    return columns;
}

json version_json(const Kind& kind) {
    json subresources = {{"status", json::object()}};
    if (kind.scale) {
        subresources["scale"] = {{"specReplicasPath", kind.scale->spec_replicas},
                                 {"statusReplicasPath", kind.scale->status_replicas},
                                 {"labelSelectorPath", kind.scale->selector}};
    }
    json schema = {
        {"type", "object"},
        {"description", kind.doc},
        {"required", {"spec"}},
        {"properties",
         {{"apiVersion", {{"type", "string"}}},
          {"kind", {{"type", "string"}}},
          {"metadata", {{"type", "object"}}},
          {"spec", object_schema(kind.describe_spec, "The desired state of the resource.",
                                 kind.spec_rules)},
          {"status",
           object_schema(kind.describe_status,
                         "The most recently observed state of the resource. The operator writes "
                         "it.",
                         {})}}}};
    // Without an observed generation, kstatus would take a new resource for a finished one.
    schema["properties"]["status"]["default"] = {{"observedGeneration", -1}};
    add_rules(schema, kind.rules);
    return {{"name", kVersion},
            {"served", true},
            {"storage", true},
            {"schema", {{"openAPIV3Schema", std::move(schema)}}},
            {"subresources", std::move(subresources)},
            {"additionalPrinterColumns", columns_json(kind)}};
}

}  // namespace

std::span<const Kind> all_kinds() {
    static const std::vector<Kind> kinds{ensemble_kind(), cluster_kind(), pool_kind(),
                                         node_kind(),     topic_kind(),   rebalance_kind(),
                                         link_kind(),     schema_kind(),  user_kind()};
    return kinds;
}

std::string crd_json(const Kind& kind) {
    const std::string name = std::string(kind.plural) + "." + std::string(kGroup);
    return json{{"apiVersion", "apiextensions.k8s.io/v1"},
                {"kind", "CustomResourceDefinition"},
                {"metadata", {{"name", name}}},
                {"spec",
                 {{"group", kGroup},
                  {"scope", "Namespaced"},
                  {"names",
                   {{"kind", kind.kind},
                    {"listKind", std::string(kind.kind) + "List"},
                    {"plural", kind.plural},
                    {"singular", lower_case(kind.kind)},
                    {"shortNames", {kind.short_name}},
                    {"categories", {kCategory}}}},
                  {"versions", {version_json(kind)}}}}}
        .dump();
}

}  // namespace millrace::kube_operator::api
