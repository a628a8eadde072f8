#include "operator/api/cluster_link.h"

#include "lib/base/enum_names.h"
#include "operator/api/shared_fields.h"

namespace millrace::kube_operator::api {
namespace {

constexpr std::int64_t kLinkPatternMax = 4096;
constexpr std::int64_t kLinkFigureMax = std::int64_t{1} << 62;

void describe_link_login(FieldVisitor& v, LinkLogin& login) {
    v.begin_object(
        "authentication",
        {.doc = "SASL authentication to the source. If unset, the link does not use SASL.",
         .rules = {{"(self.type == 'oauth') == has(self.tokenEndpointUri)",
                    "tokenEndpointUri is needed for type oauth, and only for it"},
                   {"self.type == 'oauth' || !(has(self.scope) || has(self.trustedCertificate))",
                    "scope and trustedCertificate need type oauth"},
                   {"self.type == 'aws-msk-iam' ? !has(self.username) : "
                    "has(self.username) && has(self.secretName) && !has(self.region)",
                    "type aws-msk-iam takes no username; the others need username and secretName, "
                    "and take no region"}}});
    v.text("type", login.type,
           {.doc = "The authentication type. scram-sha-512, scram-sha-256 and plain use the SASL "
                   "mechanism of that name. oauth uses OAUTHBEARER with a token that the brokers "
                   "obtain with client credentials. aws-msk-iam uses AWS_MSK_IAM.",
            .length_max = 16,
            .allowed = {"scram-sha-512", "scram-sha-256", "plain", "oauth", "aws-msk-iam"},
            .required = true});
    v.text("username", login.name, {.doc = "The user name, or the client ID for type oauth."});
    v.text(
        "secretName", login.secret,
        {.doc = "The name of a Secret in the same namespace with the password, or with the "
                "client secret for type oauth. For aws-msk-iam it has AWS_ACCESS_KEY_ID, "
                "AWS_SECRET_ACCESS_KEY and perhaps AWS_SESSION_TOKEN; if unset, the brokers' own "
                "identity signs, for the hosts in their millrace.link.iam.hosts.",
         .pattern = kSecretName});
    v.text("region", login.region, {.doc = "For aws-msk-iam, if the hosts do not name it."});
    v.text("key", login.secret_entry,
           {.doc = "The key in the Secret that contains the password or the client secret. "
                   "Defaults to password.",
            .default_value = "password"});
    v.text("tokenEndpointUri", login.token_url,
           {.doc = "The URL from which the brokers obtain tokens. Required for type oauth.",
            .pattern = "^https?://[^ $]+$",
            .length_max = 1024});
    v.text("scope", login.scope, {.doc = "For type oauth, the scope that the brokers request."});
    describe_trusted(v, login.trusted_secret, login.trusted_entry,
                     {.doc = "For type oauth, the CA certificates with which brokers verify "
                             "tokenEndpointUri. If unset, they trust the public CAs."});
    v.end_object();
}

void describe_link_source(FieldVisitor& v, LinkSource& source) {
    v.begin_object("source", {.doc = "The cluster that is copied. The brokers connect to it as an "
                                     "ordinary client.",
                              .required = true});
    v.text("bootstrapServers", source.bootstrap,
           {.doc = "The address of the source, as host:port[,host:port]. It may change only to "
                   "another address of the same cluster.",
            .pattern = "^[^/, ]+:[0-9]+(,[^/, ]+:[0-9]+)*$",
            .length_max = 1024,
            .required = true});
    v.begin_object("tls", {.doc = "TLS settings for connections to the source. If unset, brokers "
                                  "connect in plaintext.",
                           .is_given = &source.has_tls});
    describe_trusted(v, source.trusted_secret, source.trusted_entry,
                     {.doc = "The CA certificates with which the source's brokers are verified. "
                             "If unset, the public CAs of the image are trusted."});
    describe_certificate(v, source.certificate,
                         "The client certificate that brokers present to the source. If unset, "
                         "they present none.");
    v.boolean("verifyHostName", source.verifies_host_name,
              "Whether the certificate of a source broker must name its host. Defaults to true.",
              true);
    v.end_object();
    describe_link_login(v, source.login);
    v.end_object();
}

void describe_link_copy(FieldVisitor& v, ClusterLinkSpec& spec) {
    v.text("topics", spec.topics,
           {.doc = "The topics to copy, as a regular expression in which a comma means \"or\". "
                   "The link also copies matching topics that the source gets later.",
            .pattern = "^.+$",
            .length_max = kLinkPatternMax,
            .required = true});
    v.text("excludeTopics", spec.excluded_topics,
           {.doc = "The topics to leave out, in the same form. A mirror among them fails over.",
            .length_max = kLinkPatternMax});
    v.boolean("schemas", spec.copies_schemas,
              "Whether _schemas is copied even if topics does not match it. Defaults to true.",
              true);
    v.text("groups", spec.groups,
           {.doc = "The groups whose offsets are copied, in the same form. If unset, no offsets "
                   "are copied.",
            .length_max = kLinkPatternMax});
    v.boolean("acls", spec.copies_acls, "Whether the source's ACLs are copied. Defaults to false.",
              false);
    v.boolean("quotas", spec.copies_quotas,
              "Whether the source's quotas are copied. Defaults to false.", false);
    v.boolean("followLogStart", spec.follows_log_start,
              "Whether records that are deleted from the start of a source partition are deleted "
              "in the copy too. Defaults to true.",
              true);
    v.integer("rateBytesPerSecond", spec.rate,
              {.doc = "The maximum number of bytes per second that the whole link copies. If "
                      "unset, there is no limit.",
               .min = 1,
               .max = std::int64_t{1} << 50});
    v.integer("connections", spec.connections,
              {.doc = "The number of connections from each broker to each broker of the source. "
                      "If unset, the brokers choose it.",
               .min = 1,
               .max = 64});
    v.integer("replicas", spec.replicas,
              {.doc = "The replication factor of new mirror topics. If unset, the brokers choose "
                      "it.",
               .min = 1,
               .max = 32767});
}

void describe_some_topics(FieldVisitor& v, std::string& topics) {
    v.text("topics", topics,
           {.doc = "The topics, in the form of spec.topics.",
            .pattern = "^.+$",
            .length_max = kLinkPatternMax,
            .required = true});
}

void describe_link_remedies(FieldVisitor& v, ClusterLinkSpec& spec) {
    v.text(
        "onSourceDeletion", spec.on_source_deletion,
        {.doc = "What follows when the source deletes a topic. Stop (the default) keeps the copy "
                "and reports it. Detach makes the copy an ordinary topic. Delete deletes the copy "
                "and mirrors a new topic of that name. _schemas always stops.",
         .allowed = {"Stop", "Detach", "Delete"}});
    v.boolean("skipLost", spec.skips_lost,
              "Whether a partition restarts at the source's log start if the source has deleted "
              "records that were not copied. Defaults to false, which stops it.",
              false);
    v.boolean("reverse", spec.is_reverse,
              "Whether topics that exist on both sides become mirrors here when the link first "
              "selects them. Defaults to false.",
              false);
    v.boolean("setAsideTail", spec.sets_aside_tail,
              "Whether reverse may set aside the records that the source lacks. Defaults to false, "
              "which refuses the link and reports their number.",
              false);
    v.objects("attach", spec.attachments,
              {.doc = "Existing topics that become mirrors. Each entry applies once."},
              [](FieldVisitor& item, LinkAttachment& entry) {
                  describe_some_topics(item, entry.topics);
                  item.boolean("setAsideTail", entry.sets_aside_tail, "As spec.setAsideTail.",
                               false);
              });
}

constexpr std::string_view kLinkGoalNames[] = {"", "Mirroring", "Paused", "Promoted", "FailedOver"};

void describe_link_goal(FieldVisitor& v, LinkGoal& goal, const TextField& rule) {
    std::string word(kLinkGoalNames[static_cast<std::size_t>(goal)]);
    v.text("state", word, rule);
    goal = link_goal_of(word);
}

void describe_link_state(FieldVisitor& v, ClusterLinkSpec& spec) {
    describe_link_goal(
        v, spec.state,
        {.doc = "The desired state. Mirroring (the default) copies. Paused stops copying. "
                "Promoted makes the topics writable once nothing is missing. FailedOver makes "
                "them writable at once, without the source and without what was not copied. "
                "The last two end the link, and only attach opens it again.",
         .default_value = "Mirroring",
         .length_max = 16,
         .allowed = {"Mirroring", "Paused", "Promoted", "FailedOver"}});
    v.objects("cutOvers", spec.cut_overs,
              {.doc = "Topics that are cut over while the link goes on with the others."},
              [](FieldVisitor& item, LinkCutOver& cut_over) {
                  describe_some_topics(item, cut_over.topics);
                  describe_link_goal(
                      item, cut_over.state,
                      {.doc = "Promoted or FailedOver, as in spec.state. FailedOver applies "
                              "once, to the topics that the link has at that time.",
                       .length_max = 16,
                       .allowed = {"Promoted", "FailedOver"},
                       .required = true});
              });
    v.integer("quietMillis", spec.quiet_ms,
              {.doc = "For how many milliseconds the source's offsets must stand still before a "
                      "promotion completes. If unset, the brokers use 3000.",
               .min = 0,
               .max = 3'600'000});
    v.text("deletionPolicy", spec.deletion_policy,
           {.doc = "What happens to the link when the resource is deleted. Delete (the default) "
                   "waits until the link has no mirror topics, and then removes it. Retain leaves "
                   "it in the brokers as it is. Neither changes a topic.",
            .default_value = "Delete",
            .length_max = 16,
            .allowed = {"Delete", "Retain"}});
}

void describe_link_figures(FieldVisitor& v, LinkFigures& figures) {
    const auto figure = [&v](const char* name, std::optional<std::int64_t>& value,
                             const char* doc) {
        v.integer(name, value, {.doc = doc, .min = 0, .max = kLinkFigureMax});
    };
    figure("topics", figures.topics, "The number of topics of the link.");
    figure("writableTopics", figures.writable_topics,
           "The number of those topics that are promoted or failed over.");
    figure("lagRecords", figures.lag_records,
           "The number of offsets that the copy lacks. It is absent while it is unknown.");
    figure("lagSeconds", figures.lag_s,
           "For how many seconds the copy has been behind, rounded up. It is absent while it is "
           "unknown.");
    figure("bytesPerSecond", figures.bytes_per_second, "The present rate of copying.");
    figure("secondsLeft", figures.seconds_left,
           "The estimated number of seconds until the lag is zero.");
    figure("lateRecords", figures.late_records,
           "The number of offsets that the source has beyond the cut-over of the writable topics. "
           "It is absent while it is unknown.");
    figure("abortedTransactions", figures.aborted_transactions,
           "The number of open transactions that cut-overs have aborted, counted in each "
           "partition.");
    figure("stoppedPartitionCount", figures.stopped_count,
           "The number of partitions that have stopped copying.");
    v.objects("stoppedPartitions", figures.stopped,
              {.doc = "The first of the stopped partitions.", .items_max = kStoppedPartitionsMax},
              [](FieldVisitor& item, StoppedPartition& stopped) {
                  item.text("topic", stopped.topic, {.doc = "The name of the topic."});
                  item.integer("partition", stopped.partition, {.doc = "The partition number."});
                  item.text("message", stopped.message,
                            {.doc = "Why the partition has stopped, and the command that goes on.",
                             .length_max = kLinkMessageMax});
              });
}

}  // namespace

LinkGoal link_goal_of(std::string_view word) {
    return enum_named<LinkGoal>(kLinkGoalNames, word);
}

void describe(FieldVisitor& v, ClusterLinkSpec& spec) {
    describe_reference(v, "clusterRef", spec.cluster,
                       "The KafkaCluster that holds the copy. Cannot be changed.", true);
    describe_link_source(v, spec.source);
    describe_link_copy(v, spec);
    describe_link_remedies(v, spec);
    describe_link_state(v, spec);
}

void describe(FieldVisitor& v, ClusterLinkStatus& status) {
    v.text("state", status.state,
           {.doc = "The state that the brokers last reported: Mirroring, Paused, Stopped, "
                   "Promoting, FailingOver, Promoted or FailedOver.",
            .length_max = 32});
    v.text("sourceClusterId", status.source_cluster_id, {.doc = "The cluster ID of the source."});
    describe_link_figures(v, status.figures);
    v.text_list("failedOver", status.failed_over,
                {.doc = "The patterns in spec.cutOvers whose failover has been requested."},
                {.length_max = kLinkPatternMax});
    v.text_list("attached", status.attached,
                {.doc = "The patterns in spec.attach that are done, or may have been."},
                {.length_max = kLinkPatternMax});
    v.text("settingsVersion", status.settings_version,
           {.doc = "Identifies the settings and credentials that were last given to the brokers. "
                   "It reveals nothing about them."});
    describe_outcome(v, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
