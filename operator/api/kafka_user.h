// KafkaUser (kus): a login of a KafkaCluster, what it may do, and how much.
#pragma once

#include "operator/api/metadata.h"
#include "operator/api/metadata_template.h"
#include "operator/api/team_fields.h"

namespace millrace::kube_operator::api {

struct AclRule {
    std::string resource_type;  // topic, group, cluster or transactionalId
    std::string resource_name;  // empty for the cluster
    std::string pattern_type;   // literal or prefix
    std::vector<std::string> operations;
    std::string host;
    std::string type;  // allow or deny
};

struct KafkaUserSpec {
    std::string cluster;
    std::string cluster_namespace;  // empty: that of the resource
    std::string authentication;     // tls, tls-external or a password login; empty: none
    std::string password_secret;    // empty: the operator makes up the password
    std::string password_key;
    std::string authorization;  // simple, or empty
    std::vector<AclRule> acls;
    std::optional<std::int64_t> producer_byte_rate;
    std::optional<std::int64_t> consumer_byte_rate;
    std::optional<std::int64_t> request_percentage;
    std::optional<std::int64_t> controller_mutation_rate;
    MetadataTemplate secret_template;
};

struct KafkaUserStatus {
    std::int64_t observed_generation = 0;
    std::string username;  // as brokers know it: "alice" or "CN=alice"
    std::string secret;
    std::string expires;           // RFC 3339; of the certificate
    std::string password_version;  // of the Secret whose password the brokers have
    std::string name_proof;        // see describe_name_proof
    std::vector<Condition> conditions;
};

struct KafkaUser {
    Metadata metadata;
    KafkaUserSpec spec;
    KafkaUserStatus status;
};

void describe(FieldVisitor& visitor, KafkaUserSpec& spec);
void describe(FieldVisitor& visitor, KafkaUserStatus& status);

}  // namespace millrace::kube_operator::api
