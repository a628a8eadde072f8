#include "operator/reconcile/topics/plan_user.h"

#include <algorithm>

#include "operator/api/password_logins.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr const char* kSha256Suffix = "/sha-256";

std::string capitalized(std::string word) {
    if (!word.empty() && word.front() >= 'a') {
        word.front() = static_cast<char>(word.front() - 32);
    }
    return word;
}

std::set<UserAcl> wanted_acls(const api::KafkaUserSpec& spec) {
    std::set<UserAcl> acls;
    for (const api::AclRule& rule : spec.acls) {
        const bool is_cluster = rule.resource_type == "cluster";
        for (const std::string& operation : rule.operations) {
            acls.insert({capitalized(rule.resource_type),
                         is_cluster ? "kafka-cluster" : rule.resource_name,
                         !is_cluster && rule.pattern_type == "prefix" ? "Prefixed" : "Literal",
                         rule.host, operation, capitalized(rule.type)});
        }
    }
    return acls;
}

}  // namespace

std::string username_of(const api::KafkaUser& user) {
    return (user.spec.authentication.starts_with("tls") ? "CN=" : "") + user.metadata.name;
}

void screen_status(api::KafkaUser& user) {
    api::KafkaUserStatus& status = user.status;
    if (status.username != user.metadata.name && status.username != "CN=" + user.metadata.name) {
        status.username = status.password_version = status.name_proof = "";
    }
}

bool is_retired(const api::KafkaUser& user) {
    return user.metadata.deleting() ||
           (!user.status.username.empty() && user.status.username != username_of(user));
}

std::string password_version_of(const api::KafkaUser& user, const std::string& secret_version) {
    return secret_version + (user.spec.authentication == api::kScram256Login ? kSha256Suffix : "");
}

UserChanges plan_user(const api::KafkaUser& user, const ObservedUser& observed,
                      const std::string& password_version) {
    const api::KafkaUserSpec spec = is_retired(user) ? api::KafkaUserSpec() : user.spec;
    UserChanges changes;
    const std::set<UserAcl> acls = wanted_acls(spec);
    if (observed.acls) {
        std::ranges::set_difference(acls, *observed.acls, std::back_inserter(changes.added));
        std::ranges::set_difference(*observed.acls, acls, std::back_inserter(changes.removed));
    }
    changes.lacks_authorizer = !observed.acls && !acls.empty();
    for (const auto& [key, limit] : {std::pair("producer_byte_rate", spec.producer_byte_rate),
                                     {"consumer_byte_rate", spec.consumer_byte_rate},
                                     {"request_percentage", spec.request_percentage},
                                     {"controller_mutation_rate", spec.controller_mutation_rate}}) {
        const auto found = observed.quotas.find(key);
        const auto present =
            found == observed.quotas.end() ? std::nullopt : std::optional(found->second);
        const auto wanted = limit ? std::optional(static_cast<double>(*limit)) : std::nullopt;
        if (present != wanted) {
            changes.quotas[key] = wanted;
        }
    }
    const bool needs_sha_256 = spec.authentication == api::kScram256Login;
    const bool needs_password = api::is_password_login(spec.authentication) && !needs_sha_256;
    const bool is_new = user.status.password_version != password_version;
    const bool owns_sha_256 = user.spec.authentication == api::kScram256Login ||
                              user.status.password_version.ends_with(kSha256Suffix);
    changes.removes_password = observed.has_password && !needs_password;
    changes.sets_password = needs_password && (!observed.has_password || is_new);
    changes.removes_sha_256_password =
        observed.has_sha_256_password && owns_sha_256 && !needs_sha_256;
    changes.sets_sha_256_password = needs_sha_256 && (!observed.has_sha_256_password || is_new);
    return changes;
}

}  // namespace millrace::kube_operator::reconcile
