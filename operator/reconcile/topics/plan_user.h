// What is to change in the brokers for one KafkaUser.
#pragma once

#include <set>

#include "operator/api/kafka_user.h"

namespace millrace::kube_operator::reconcile {

inline constexpr std::string_view kUserFinalizer = "millrace.dev/user";

// One ACL of a user, in Kafka's words: "Topic", "Prefixed", "Read", "Allow".
struct UserAcl {
    std::string resource_type;
    std::string resource_name;
    std::string pattern_type;
    std::string host;
    std::string operation;
    std::string permission;

    auto operator<=>(const UserAcl&) const = default;
};

// A user as the brokers describe it.
struct ObservedUser {
    std::optional<std::set<UserAcl>> acls;  // none: the brokers have no authorizer
    std::map<std::string, double> quotas;
    bool has_password = false;  // for SCRAM-SHA-512, which PLAIN uses too
    bool has_sha_256_password = false;
};

// In the order in which it is done.
struct UserChanges {
    bool removes_password = false;
    bool removes_sha_256_password = false;
    std::vector<UserAcl> added;
    std::vector<UserAcl> removed;
    std::map<std::string, std::optional<double>> quotas;  // without a value: removed
    bool sets_password = false;
    bool sets_sha_256_password = false;
    bool lacks_authorizer = false;  // ACLs are wanted and cannot be had
};

// The name by which brokers are to know the user: "CN=alice" for a certificate, otherwise "alice".
std::string username_of(const api::KafkaUser& user);

// A team may be able to write its status. This removes a status.username that is neither spelling
// of the resource's own name, together with what the status says about that user.
void screen_status(api::KafkaUser& user);

// Whether all that brokers hold under status.username has to go: the resource is deleted, or its user has another name now.
bool is_retired(const api::KafkaUser& user);

// The status.passwordVersion for a password from this version of a Secret. It also records the
// mechanism, because a SCRAM-SHA-256 credential is removed only if the resource has set it.
std::string password_version_of(const api::KafkaUser& user, const std::string& secret_version);

// observed: under status.username when that is retired. password_version: names the password that is wanted; see KafkaUserStatus.
UserChanges plan_user(const api::KafkaUser& user, const ObservedUser& observed,
                      const std::string& password_version);

}  // namespace millrace::kube_operator::reconcile
