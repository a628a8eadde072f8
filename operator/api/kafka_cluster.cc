#include "operator/api/kafka_cluster.h"

#include "operator/api/config_field.h"

namespace millrace::kube_operator::api {
namespace {

void describe_access(FieldVisitor& v, CoordinatorAccess& access) {
    v.begin_object(
        "tls", {.doc = "TLS settings for connections to the external ensemble. If unset, brokers "
                       "connect in plaintext."});
    describe_trusted(v, access.trusted_secret, access.trusted_entry,
                     {.doc = "The CA certificates with which brokers verify the servers of the "
                             "ensemble.",
                      .required = true});
    describe_certificate(v, access.certificate,
                         "The client certificate that brokers present to the ensemble. If unset, "
                         "they present none.");
    v.end_object();
    v.begin_object(
        "authentication",
        {.doc = "SASL authentication of the brokers to the ensemble. If unset, brokers do "
                "not use SASL."});
    v.text("type", access.authentication,
           {.doc = "The SASL mechanism. The only value is digest-md5, which uses a username "
                   "and a password.",
            .allowed = {"digest-md5"},
            .required = true});
    v.text("secretName", access.login_secret,
           {.doc = "The name of a Secret in the same namespace with the keys username and "
                   "password.",
            .pattern = kSecretName,
            .required = true});
    v.end_object();
}

void describe_sources(FieldVisitor& v, KafkaClusterSpec& spec) {
    describe_reference(v, "ensembleRef", spec.ensemble,
                       "The CoordinatorEnsemble that stores the cluster's metadata. Set either "
                       "ensembleRef or coordinator. Cannot be changed.",
                       false);
    v.begin_object("coordinator",
                   {.doc = "An external ZooKeeper or Millrace ensemble that this operator does not "
                           "manage. Set either ensembleRef or coordinator."});
    v.text("connect", spec.connect,
           {.doc = "The connection string of the ensemble, as host:port[,host:port]. Put a "
                   "path in spec.chroot, not here.",
            .pattern = "^[^/, ]+(,[^/, ]+)*$",
            .length_max = 1024,
            .required = true});
    describe_access(v, spec.access);
    v.end_object();
    v.text("chroot", spec.chroot,
           {.doc = "The znode path under which the cluster stores its metadata. Defaults to "
                   "the path that existing claims of the brokers record, or else to "
                   "/<namespace>-<name>. Cannot be changed.",
            .pattern = "^(/|(/[A-Za-z0-9_-][A-Za-z0-9._-]*)+)$",
            .length_max = 256});
}

void describe_features(FieldVisitor& v, FeaturesStatus& status) {
    const auto level = [&](const char* name, kafka::Feature feature, const char* doc) {
        std::int64_t value = status.levels.of(feature);
        v.integer(name, value, {.doc = doc});
        status.levels.set(feature, static_cast<std::int16_t>(value));
    };
    v.begin_object("features", {.doc = "The finalized feature levels of the cluster."});
    level("groupVersion", kafka::Feature::group,
          "The level of group.version. Level 1 offers the consumer group protocol.");
    level("shareVersion", kafka::Feature::share,
          "The level of share.version. Level 1 offers share groups, and 2 dead-letter topics.");
    level("transactionVersion", kafka::Feature::transaction,
          "The level of transaction.version. Level 2 offers version 2 of transactions.");
    level("linkVersion", kafka::Feature::link,
          "The level of millrace.link.version. The first cluster link raises it to 1.");
    level("tierVersion", kafka::Feature::tier,
          "The level of millrace.tier.version. The first tiered topic raises it to 1.");
    level("backupVersion", kafka::Feature::backup,
          "The level of millrace.backup.version. A backup or a restore raises it to 1.");
    v.boolean("lowering", status.is_lowering,
              "Whether a level was lowered and the brokers have not finished cleaning up.", false);
    v.end_object();
}

void describe_hold(FieldVisitor& v, RetentionHoldStatus& hold) {
    constexpr std::int64_t kBytesMax = std::int64_t{1} << 62;
    v.begin_object("retentionHold",
                   {.doc = "Present while retention and compaction wait for a confirmation, after "
                           "a take-over or a restore."});
    v.text("id", hold.id,
           {.doc = "The ID of this hold. To end the hold, set the annotation "
                   "millrace.dev/confirm-retention of the KafkaCluster to this value.",
            .length_max = 32});
    v.text("cause", hold.cause,
           {.doc = "Why the hold began: TakeOver, Restore, or Brokers if it was set on the "
                   "brokers, as they do themselves after a restore of the coordinators.",
            .length_max = 32});
    v.integer("retentionBytes", hold.retention_bytes,
              {.doc = "The number of bytes that retention would delete now, over all replicas. "
                      "It is absent while no broker knows it.",
               .min = 0,
               .max = kBytesMax});
    v.integer("compactionBytes", hold.compaction_bytes,
              {.doc = "The number of bytes that are due for compaction, over all replicas. It is "
                      "absent while no broker knows it.",
               .min = 0,
               .max = kBytesMax});
    v.boolean("partial", hold.is_partial,
              "Whether retentionBytes or compactionBytes lacks the figure of a broker.", false);
    v.end_object();
}

void describe_object_store(FieldVisitor& v, KafkaClusterSpec& spec) {
    describe_bucket_spec(v, spec.bucket,
                         "The object store for tiered topics and for the backup. With it, topics "
                         "can set remote.storage.enable. It cannot be moved or removed while it "
                         "is in use.");
    describe_cluster_backup(v, spec.backup, spec.restore_from);
}

void describe_what_runs(FieldVisitor& v, KafkaClusterSpec& spec) {
    describe(v, spec.console);
    describe(v, spec.registry);
    v.boolean("stopped", spec.stopped,
              "Stops all pods of the cluster in order, and keeps its volumes, IDs and Services. "
              "Its ensemble stops too, unless another KafkaCluster needs it or it has "
              "keepRunning. Defaults to false.",
              false);
    describe_paused(v, spec.paused);
}

void describe_load_policy(FieldVisitor& v, AutoBalancing& balancing) {
    const auto number = [&v](const char* name, std::int64_t& value, std::int64_t preset,
                             std::int64_t max, const std::string& doc, std::int64_t min = 1) {
        const std::string text = doc + " Defaults to " + std::to_string(preset) + ".";
        v.integer(name, value, {.doc = text, .default_value = preset, .min = min, .max = max});
    };
    const AutoBalancing presets;
    v.text("mode", balancing.mode,
           {.doc = "What happens when the measured load stays uneven. Off (the default) does "
                   "nothing, Propose creates a Rebalance that waits for approval, and Auto also "
                   "executes it. false means Off.",
            .allowed = {"Off", "Propose", "Auto"},
            .takes_off = true});
    number("afterSeconds", balancing.after_s, presets.after_s, 3600,
           "How long a broker must be above a mark before a rebalance or a scale-up. The hours "
           "and days of balancing and autoGrow are in proportion to it.");
    number("thresholdPercent", balancing.threshold_percent, presets.threshold_percent, 1000,
           "How far a broker must be above the mean to count as uneven. A rebalance aims at 10.",
           /*min=*/11);
    v.integer("maxBytesPerDay", balancing.bytes_per_day,
              {.doc = "The number of bytes that the rebalances of mode may copy in a day, except "
                      "to relieve a full disk. If unset, there is no limit.",
               .min = 0});
    number("scaleUpBusyPercent", balancing.busy_high_percent, presets.busy_high_percent, 100,
           "A pool needs more brokers if the best plan leaves an event loop busier than this.");
    number("scaleDownBusyPercent", balancing.busy_low_percent, presets.busy_low_percent, 99,
           "A pool needs fewer brokers if the other event loops would be less busy than this.");
    number("scaleDownAfterSeconds", balancing.scale_down_after_s, presets.scale_down_after_s,
           31 * 86400, "How long fewer brokers must have been enough before a scale-down.");
}

void describe_balancing(FieldVisitor& v, KafkaClusterSpec& spec) {
    v.begin_object("balancing",
                   {.doc = "Settings for the partition reassignments that the operator starts "
                           "automatically.",
                    .rules = {{"self.scaleDownBusyPercent < self.scaleUpBusyPercent",
                               "scaleDownBusyPercent must be below scaleUpBusyPercent"}}});
    describe_load_policy(v, spec.balancing);
    v.boolean("onScaleUp", spec.rebalance_on_scale_up,
              "Whether existing partitions are rebalanced onto newly added brokers. "
              "Defaults to true.",
              true);
    v.integer("onNodeLossSeconds", spec.balancing.node_loss_s,
              {.doc = "The number of seconds after which the partitions of a lost broker are "
                      "moved to other brokers. If unset, they are never moved automatically.",
               .min = 0});
    v.integer("onImbalanceSeconds", spec.balancing.interval_s,
              {.doc = "The interval in seconds at which the operator checks the cluster and "
                      "rebalances it if needed. If unset, there is no periodic rebalancing.",
               .min = 1});
    v.integer("onImbalanceMaxBytes", spec.balancing.bytes_max,
              {.doc = "The maximum number of bytes that one periodic rebalance may copy. If "
                      "unset, there is no limit.",
               .min = 0,
               .max = std::int64_t{1} << 50});
    describe_excluded_topics(v, spec.balancing.excluded_topics);
    describe(v, spec.move_limits);
    v.end_object();
}

void describe_start(FieldVisitor& v, KafkaClusterStatus& status) {
    v.integer_list("startOrder", status.start_order,
                   {.doc = "The IDs of the brokers of a stopped cluster in the order in which they "
                           "start. They stop in the reverse order.",
                    .items_max = 1024});
    v.integer("startingId", status.starting_id,
              {.doc = "The ID of the broker whose turn it is to start."});
    v.text("startingSince", status.starting_since,
           {.doc = "The time at which that broker's turn began.", .date_time = true});
}

}  // namespace

void describe(FieldVisitor& v, KafkaClusterSpec& spec) {
    describe_sources(v, spec);
    describe_image(v, spec.image);
    describe_broker_config(v, spec.config, spec.structured_key,
                           "Settings for all brokers, named as in server.properties. Settings that "
                           "the operator manages, such as listeners and log.dirs, are rejected.");
    v.text("features", spec.features,
           {.doc = "Whether the protocols of Kafka 4 are switched on: consumer groups, share "
                   "groups and version 2 of transactions. All raises their feature levels. None "
                   "lowers them once no client uses them, which must precede a return to Apache "
                   "Kafka 3.9. If unset, a new cluster starts with all of them and an existing "
                   "cluster keeps its levels.",
            .allowed = {"All", "None"}});
    describe_object_store(v, spec);
    describe(v, spec.listeners);
    describe_service_templates(v, spec.services, "bootstrap");
    describe(v, spec.security);
    v.begin_object("topics",
                   {.doc = "Default policies for the KafkaTopic resources of this cluster."});
    v.text("deletionPolicy", spec.topic_deletion_policy,
           {.doc = "What happens to a topic when its KafkaTopic is deleted. Delete (the "
                   "default) deletes the topic and its data. Retain keeps the topic.",
            .default_value = "Delete",
            .allowed = {"Delete", "Retain"}});
    v.text("driftPolicy", spec.topic_drift_policy,
           {.doc = "What happens when a topic is changed outside its KafkaTopic. Revert (the "
                   "default) restores the declared settings. Report only lists the "
                   "differences in the status of the KafkaTopic.",
            .default_value = "Revert",
            .allowed = {"Revert", "Report"}});
    v.end_object();
    describe(v, spec.allowed_namespaces);
    describe(v, spec.rollout);
    describe(v, spec.lost_nodes);
    v.begin_object("rack", {.doc = "Rack awareness from a label of the Kubernetes nodes."});
    v.text("topologyKey", spec.rack_key,
           {.doc = "The node label whose value becomes broker.rack, such as "
                   "topology.kubernetes.io/zone. Brokers run only on nodes with this label and "
                   "spread over its values. A pool that sets broker.rack in its config keeps "
                   "that rack. The operator needs permission to list Nodes.",
            .pattern = "^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?"
                       "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$",
            .required = true});
    v.end_object();
    describe_balancing(v, spec);
    describe_what_runs(v, spec);
}

void describe(FieldVisitor& v, KafkaClusterStatus& status) {
    v.text("clusterId", status.cluster_id,
           {.doc = "The Kafka cluster ID. A restore from the backup needs it."});
    v.integer("controllerId", status.controller_id,
              {.doc = "The ID of the broker that is the active controller."});
    v.text("image", status.image,
           {.doc = "The container image that the brokers should run.", .length_max = 512});
    v.text(
        "chroot", status.chroot,
        {.doc = "The znode path under which the cluster stores its metadata.", .length_max = 256});
    v.text("version", status.version,
           {.doc = "The Millrace version that the brokers are running."});
    v.text("brokersSummary", status.brokers_summary,
           {.doc = "The number of ready brokers and the desired number of brokers, such as "
                   "2/3."});
    v.integer("offlinePartitions", status.offline_partitions,
              {.doc = "The number of partitions that have no leader."});
    v.integer("underReplicated", status.under_replicated,
              {.doc = "The number of partitions that have fewer in-sync replicas than assigned "
                      "replicas."});
    describe_features(v, status.features);
    describe_hold(v, status.retention_hold);
    describe_bucket_status(v, status.bucket);
    describe_cluster_backup(v, status.backup, status.restore);
    describe(v, status.listeners);
    v.text_list("routeKinds", status.route_kinds,
                {.doc = "The kinds of routes that the operator has created for the listeners: "
                        "Ingress, TLSRoute or Route.",
                 .items_max = 3},
                {});
    v.integer_list(
        "usedIds", status.used_ids,
        {.doc = "Every broker ID that has been assigned in this cluster.", .items_max = 1024});
    v.integer("internalTopicReplicas", status.internal_topic_replicas,
              {.doc = "The replication factor with which the consumer offsets topic is created, "
                      "unless spec.config sets one. It is the initial number of brokers, up to "
                      "3."});
    v.integer_list(
        "balancedIds", status.balanced_ids,
        {.doc = "The IDs of the brokers that are not waiting to receive partitions after "
                "a scale-up.",
         .items_max = 1024});
    v.text("balanceCheckedAt", status.balance_checked_at,
           {.doc = "The time at which the last periodic check for imbalance finished.",
            .date_time = true});
    v.boolean("adminTls", status.admin_tls,
              "Whether brokers are started with an admin port that requests a client "
              "certificate.",
              false);
    v.text("rackTopologyKey", status.rack_key,
           {.doc = "The node label from which brokers take their rack. It follows "
                   "spec.rack.topologyKey once the operator has checked that key."});
    describe(v, status.registry);
    describe_start(v, status);
    describe(v, status.rollout);
    describe_outcome(v, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
