#include "operator/reconcile/topics/team_access.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <tuple>

#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "operator/reconcile/cluster/listeners.h"

namespace millrace::kube_operator::reconcile {
namespace {

// The entry for a namespace, with {namespace} replaced; none if the namespace is not allowed.
std::optional<api::AllowedNamespace> grant_for(const api::KafkaCluster& cluster,
                                               const std::string& name_space) {
    const auto& all = cluster.spec.allowed_namespaces;
    auto found = std::ranges::find(all, name_space, &api::AllowedNamespace::name);
    if (found == all.end()) {
        found = std::ranges::find(all, "*", &api::AllowedNamespace::name);
    }
    if (found == all.end()) {
        return std::nullopt;
    }
    constexpr std::string_view kPlaceholder = "{namespace}";
    api::AllowedNamespace grant = *found;
    for (auto* prefixes : {&grant.prefixes, &grant.readable_prefixes}) {
        for (std::string& prefix : *prefixes) {
            while (prefix.contains(kPlaceholder)) {
                prefix.replace(prefix.find(kPlaceholder), kPlaceholder.size(), name_space);
            }
        }
    }
    return grant;
}

bool has_prefix(std::string_view name, const std::vector<std::string>& prefixes) {
    return std::ranges::any_of(prefixes, [name](const auto& one) { return name.starts_with(one); });
}

bool is_any_of(std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::find(words, word) != words.end();
}

std::string grants_field(const api::KafkaCluster& cluster) {
    return fmt::format("spec.allowedNamespaces of KafkaCluster {}/{}",
                       cluster.metadata.namespace_name, cluster.metadata.name);
}

// kind: "topic" or "user".
std::string name_refusal(const api::KafkaCluster& cluster, const std::string& name_space,
                         std::string_view kind, std::string_view name) {
    const std::optional<api::AllowedNamespace> grant = grant_for(cluster, name_space);
    if (!grant) {
        return fmt::format("namespace {} is not in {}; ask the cluster's owner to add it",
                           name_space, grants_field(cluster));
    }
    if (!grant->prefixes.empty() && !has_prefix(name, grant->prefixes)) {
        return fmt::format("the name of {} {} must begin with \"{}\", as {} says", kind, name,
                           fmt::join(grant->prefixes, "\" or \""), grants_field(cluster));
    }
    return "";
}

// Whether a principal could be this user. ssl.principal.mapping.rules commonly reduce a subject to
// its common name and change its case, so both spellings count.
bool may_be_user(std::string_view principal, std::string_view user) {
    principal = java::trim(principal);
    for (const std::string_view prefix : {"User:", "CN="}) {
        principal.remove_prefix(principal.starts_with(prefix) ? prefix.size() : 0);
    }
    return java::equals_ignoring_case(principal.substr(0, principal.find(',')), user);
}

bool is_reserved_user(const api::KafkaCluster& cluster, std::span<const api::BrokerPool> pools,
                      std::string_view user) {
    std::string principals = fmt::format("ANONYMOUS;{};{};{}", broker_common_name(cluster),
                                         operator_common_name(cluster),
                                         fmt::join(cluster.spec.security.super_users, ";"));
    const auto add = [&principals](const std::map<std::string, std::string>& config) {
        if (const auto found = config.find("super.users"); found != config.end()) {
            principals += ";" + found->second;
        }
    };
    add(cluster.spec.config);
    for (const api::BrokerPool& pool : pools) {
        add(pool.spec.config);
    }
    return std::ranges::any_of(split_text(principals, ';'),
                               [user](std::string_view one) { return may_be_user(one, user); });
}

bool allows_operation(const api::AllowedNamespace& grant, const api::AclRule& rule,
                      std::string_view operation) {
    if (rule.resource_type == "cluster") {
        return grant.is_cluster_admin ||
               is_any_of(operation, {"Describe", "DescribeConfigs", "IdempotentWrite"});
    }
    if (rule.resource_type == "topic" && is_internal_topic(rule.resource_name)) {
        return grant.is_cluster_admin || is_any_of(operation, {"Describe", "DescribeConfigs"});
    }
    return grant.prefixes.empty() || has_prefix(rule.resource_name, grant.prefixes) ||
           (rule.resource_type == "topic" &&
            has_prefix(rule.resource_name, grant.readable_prefixes) &&
            is_any_of(operation, {"Read", "Describe", "DescribeConfigs"}));
}

// Whether the resources of a rule are the team's alone.
bool is_teams_own(const api::AllowedNamespace& grant, const api::AclRule& rule) {
    return allows_operation(grant, rule, "All");
}

// A value with a variable may be true.
bool opens_resources_without_acls(const api::KafkaCluster& cluster,
                                  std::span<const api::BrokerPool> pools) {
    const auto opens = [](const std::map<std::string, std::string>& config) {
        const auto found = config.find("allow.everyone.if.no.acl.found");
        return found != config.end() &&
               java::parse_boolean(java::trim(found->second)).value_or(true);
    };
    return opens(cluster.spec.config) ||
           std::ranges::any_of(pools, [&](const auto& pool) { return opens(pool.spec.config); });
}

// Whether the ACL applies to every resource that the rule names.
bool covers_rule(const UserAcl& acl, const api::AclRule& rule) {
    if (!java::equals_ignoring_case(acl.resource_type, rule.resource_type)) {
        return false;
    }
    const std::string name = rule.resource_type == "cluster" ? "kafka-cluster" : rule.resource_name;
    const bool is_single = rule.resource_type == "cluster" || rule.pattern_type != "prefix";
    return acl.pattern_type == "Prefixed"
               ? name.starts_with(acl.resource_name)
               : acl.resource_name == "*" || (is_single && acl.resource_name == name);
}

std::string resource_title(const api::AclRule& rule) {
    return rule.resource_type == "cluster" ? "the cluster"
                                           : rule.resource_type + " " + rule.resource_name;
}

// The topic whose ACLs the registry applies to a subject that the CRD admits.
std::string topic_of_subject(std::string_view subject) {
    std::string topic(subject.substr(subject.rfind(':') + 1));
    if (topic.ends_with("-key") || topic.ends_with("-value")) {
        topic.resize(topic.rfind('-'));
    }
    std::ranges::replace(topic, '/', '_');
    return topic;
}

}  // namespace

bool is_internal_topic(std::string_view topic) {
    return is_any_of(topic, {"__consumer_offsets", "__transaction_state", "__share_group_state",
                             "__remote_log_metadata", "__cluster_metadata", api::kSchemaIdsTopic});
}

std::string topic_refusal(const api::KafkaCluster& cluster, const std::string& name_space,
                          std::string_view topic) {
    if (name_space == cluster.metadata.namespace_name) {
        return "";
    }
    if (is_internal_topic(topic) ||
        (topic == api::kSchemasTopic && cluster.spec.registry.is_wanted())) {
        return fmt::format("{} is an internal topic, which only namespace {} can manage", topic,
                           cluster.metadata.namespace_name);
    }
    return name_refusal(cluster, name_space, "topic", topic);
}

std::string subject_refusal(const api::KafkaCluster& cluster, const std::string& name_space,
                            std::string_view subject) {
    const std::string refusal = topic_refusal(cluster, name_space, topic_of_subject(subject));
    return refusal.empty()
               ? ""
               : fmt::format("subject {} follows the rules of its topic: {}", subject, refusal);
}

std::string reference_refusal(const api::KafkaCluster& cluster, const api::KafkaSchema& schema) {
    const std::string& name_space = schema.metadata.namespace_name;
    const std::optional<api::AllowedNamespace> grant = grant_for(cluster, name_space);
    for (const api::SchemaReference& reference : schema.spec.references) {
        const bool is_readable =
            grant && has_prefix(topic_of_subject(reference.subject), grant->readable_prefixes);
        if (!is_readable && !subject_refusal(cluster, name_space, reference.subject).empty()) {
            return fmt::format(
                "namespace {} may not refer to subject {}; ask for a readable prefix in {}",
                name_space, reference.subject, grants_field(cluster));
        }
    }
    return "";
}

std::string user_refusal(const api::KafkaCluster& cluster, std::span<const api::BrokerPool> pools,
                         const std::string& name_space, std::string_view user) {
    if (name_space == cluster.metadata.namespace_name) {
        return "";
    }
    std::string refusal = name_refusal(cluster, name_space, "user", user);
    if (refusal.empty() && is_reserved_user(cluster, pools, user)) {
        return fmt::format(
            "the name {} is reserved for a super user or for the cluster itself; choose another "
            "metadata.name",
            user);
    }
    return refusal;
}

std::string acl_refusal(const api::KafkaCluster& cluster, const api::KafkaUser& user) {
    const std::string& name_space = user.metadata.namespace_name;
    if (name_space == cluster.metadata.namespace_name) {
        return "";
    }
    const std::optional<api::AllowedNamespace> grant = grant_for(cluster, name_space);
    for (std::size_t i = 0; i < user.spec.acls.size(); ++i) {
        const api::AclRule& rule = user.spec.acls[i];
        for (const std::string& operation : rule.operations) {
            if (rule.type == "deny" || (grant && allows_operation(*grant, rule, operation))) {
                continue;
            }
            const bool is_cluster = rule.resource_type == "cluster";
            return fmt::format(
                "spec.authorization.acls[{}]: namespace {} may not allow {} on {}; remove the "
                "rule, or ask for {} in {}",
                i, name_space, operation, resource_title(rule),
                is_cluster || is_internal_topic(rule.resource_name) ? "clusterAdmin" : "a prefix",
                grants_field(cluster));
        }
    }
    return "";
}

std::string lockout_refusal(const api::KafkaCluster& cluster,
                            std::span<const api::BrokerPool> pools, const api::KafkaUser& user,
                            const std::set<UserAcl>& present) {
    const std::string& name_space = user.metadata.namespace_name;
    const std::optional<api::AllowedNamespace> grant = grant_for(cluster, name_space);
    if (name_space == cluster.metadata.namespace_name || !grant ||
        !opens_resources_without_acls(cluster, pools)) {
        return "";
    }
    for (std::size_t i = 0; i < user.spec.acls.size(); ++i) {
        const api::AclRule& rule = user.spec.acls[i];
        // A denial that the brokers have already is kept, because its removal would grant access.
        const auto covers = [&rule](const UserAcl& acl) {
            return covers_rule(acl, rule) && (rule.type != "deny" || acl.permission == "Deny");
        };
        if (is_teams_own(*grant, rule) || std::ranges::any_of(present, covers)) {
            continue;
        }
        if (rule.type == "deny") {
            return fmt::format(
                "spec.authorization.acls[{}]: namespace {} may not deny anything on {}, because "
                "with allow.everyone.if.no.acl.found the rule would lock out all other users; "
                "remove the rule",
                i, name_space, resource_title(rule));
        }
        return fmt::format(
            "spec.authorization.acls[{}]: {} has no ACL and is open to everybody by "
            "allow.everyone.if.no.acl.found, so the rule would lock out all other users; "
            "remove the rule until its owner has given it an ACL",
            i, resource_title(rule));
    }
    return "";
}

const Claimant* find_name_owner(std::span<const Claimant> claimants,
                                std::string_view cluster_namespace) {
    const auto rank = [cluster_namespace](const Claimant& one) {
        return std::tuple(!(one.holds && one.is_allowed), one.name_space != cluster_namespace,
                          !one.holds, !(one.holds && one.is_proven), one.created, one.name_space,
                          one.name);
    };
    const Claimant* owner = nullptr;
    for (const Claimant& one : claimants) {
        if ((one.is_allowed || (one.holds && one.is_proven)) &&
            (owner == nullptr || rank(one) < rank(*owner))) {
            owner = &one;
        }
    }
    return owner;
}

std::string unread_message(std::string_view what, std::string_view name_space) {
    return fmt::format(
        "{} exists and may belong to namespace {}; if the operator cannot read that namespace, "
        "restore its Role there or stop watching it, and otherwise delete the resource there that "
        "has lost the permission for this name",
        what, name_space);
}

}  // namespace millrace::kube_operator::reconcile
