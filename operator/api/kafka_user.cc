#include "operator/api/kafka_user.h"

namespace millrace::kube_operator::api {
namespace {

void describe_password(FieldVisitor& v, KafkaUserSpec& spec) {
    v.begin_object("password",
                   {.doc = "The password for the types scram-sha-512, scram-sha-256 and plain. "
                           "If unset, the operator generates a random password."});
    v.begin_object("valueFrom", {.doc = "The source of the password.", .required = true});
    v.begin_object(
        "secretKeyRef",
        {.doc = "Selects the key of a Secret that contains the password.", .required = true});
    v.text("name", spec.password_secret,
           {.doc = "The name of a Secret in the same namespace.",
            .pattern = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$",
            .required = true});
    v.text("key", spec.password_key,
           {.doc = "The key in the Secret that contains the password.", .required = true});
    v.end_object();
    v.end_object();
    v.end_object();
}

void describe_user_authentication(FieldVisitor& v, KafkaUserSpec& spec) {
    const ObjectField field{
        .doc =
            "Authentication settings of the user. If unset, the operator creates no "
            "credentials.",
        .rules = {
            {"!has(self.password) || self.type in ['scram-sha-512', 'scram-sha-256', 'plain']",
             "a password needs type scram-sha-512, scram-sha-256 or plain"}}};
    v.begin_object("authentication", field);
    v.text("type", spec.authentication,
           {.doc = "The authentication type. tls uses a client certificate that the operator "
                   "issues. tls-external uses a client certificate that is issued outside "
                   "the operator. scram-sha-512, scram-sha-256 and plain use the SASL mechanism "
                   "of that name with a password.",
            .allowed = {"tls", "tls-external", "scram-sha-512", "scram-sha-256", "plain"},
            .required = true});
    describe_password(v, spec);
    v.end_object();
}

void describe_rule(FieldVisitor& v, AclRule& rule) {
    const ObjectField resource{.doc = "The Kafka resource that the rule applies to.",
                               .required = true,
                               .rules = {{"self.type == 'cluster' || (has(self.name) && "
                                          "self.name != '')",
                                          "a resource needs a name unless it is the cluster"}}};
    v.begin_object("resource", resource);
    v.text("type", rule.resource_type,
           {.doc = "The resource type: topic, group, cluster or transactionalId.",
            .length_max = 16,
            .allowed = {"topic", "group", "cluster", "transactionalId"},
            .required = true});
    v.text("name", rule.resource_name,
           {.doc = "The name or name prefix of the resource. With patternType literal, * "
                   "matches all resources of the type. Required unless type is cluster."});
    v.text("patternType", rule.pattern_type,
           {.doc = "How name is matched. literal (the default) matches the exact name. "
                   "prefix matches every name that starts with it.",
            .default_value = "literal",
            .allowed = {"literal", "prefix"}});
    v.end_object();
    v.text_list(
        "operations", rule.operations,
        {.doc = "The operations that the rule allows or denies: Read, Write, Create, "
                "Delete, Alter, Describe, ClusterAction, AlterConfigs, DescribeConfigs, "
                "IdempotentWrite or All."},
        {.allowed = {"Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
                     "AlterConfigs", "DescribeConfigs", "IdempotentWrite", "All"},
         .required = true});
    v.text("host", rule.host,
           {.doc = "The client IP address that the rule applies to. Defaults to *, which "
                   "matches all addresses.",
            .default_value = "*"});
    v.text("type", rule.type,
           {.doc = "The type of the rule: allow (the default) or deny. A deny rule takes "
                   "precedence over allow rules.",
            .default_value = "allow",
            .allowed = {"allow", "deny"}});
}

void describe_quotas(FieldVisitor& v, KafkaUserSpec& spec) {
    v.begin_object("quotas",
                   {.doc = "Quotas of the user. Each broker applies them separately to all of the "
                           "user's clients together."});
    v.integer("producerByteRate", spec.producer_byte_rate,
              {.doc = "The maximum number of bytes per second that the user can produce to each "
                      "broker.",
               .min = 1});
    v.integer("consumerByteRate", spec.consumer_byte_rate,
              {.doc = "The maximum number of bytes per second that the user can fetch from each "
                      "broker.",
               .min = 1});
    v.integer("requestPercentage", spec.request_percentage,
              {.doc = "The maximum request processing time that the user can consume on each "
                      "broker, as a percentage of one thread.",
               .min = 1});
    v.integer("controllerMutationRate", spec.controller_mutation_rate,
              {.doc = "The maximum number of partitions per second that the user can create or "
                      "delete.",
               .min = 1});
    v.end_object();
}

}  // namespace

void describe(FieldVisitor& v, KafkaUserSpec& spec) {
    describe_cluster_reference(v, spec.cluster, spec.cluster_namespace,
                               "The KafkaCluster that the user belongs to. Cannot be changed.");
    describe_user_authentication(v, spec);
    v.begin_object("authorization", {.doc = "Authorization rules of the user."});
    v.text("type", spec.authorization,
           {.doc = "The authorization type. The only value is simple (the default), which "
                   "uses Kafka ACLs.",
            .default_value = "simple",
            .allowed = {"simple"}});
    v.objects("acls", spec.acls,
              {.doc = "The complete list of the user's ACL rules.", .items_max = 1024},
              describe_rule);
    v.end_object();
    describe_quotas(v, spec);
    describe_template(
        v, "secretTemplate", spec.secret_template,
        "Labels and annotations for the Secret that the operator creates for the user.");
}

void describe(FieldVisitor& v, KafkaUserStatus& status) {
    v.text("username", status.username,
           {.doc = "The user name by which the brokers identify the user.", .length_max = 256});
    v.text("secret", status.secret,
           {.doc = "The name of the Secret that contains the user's credentials."});
    v.text("expires", status.expires,
           {.doc = "The time at which the user's certificate expires.", .date_time = true});
    v.text("passwordVersion", status.password_version,
           {.doc = "The version of the Secret whose password was last applied to the "
                   "brokers."});
    describe_name_proof(v, status.name_proof);
    describe_outcome(v, status.observed_generation, status.conditions);
}

}  // namespace millrace::kube_operator::api
