#include "broker/link/model/acl_choice.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/acl/nodes.h"

namespace millrace::broker::link {
namespace {

using kafka::AclOperation;

// A principal such as a group or a role may stand for anybody. Other operations include Describe.
bool may_override(const kafka::AclBinding& denial, const kafka::AclBinding& permission) {
    const std::string& denied = denial.entry.principal;
    const std::string& allowed = permission.entry.principal;
    const AclOperation operation = denial.entry.operation;
    return (covers_name(denial.pattern, permission.pattern) ||
            covers_name(permission.pattern, denial.pattern)) &&
           (denied == allowed || denied == "User:*" || allowed == "User:*" ||
            !denied.starts_with("User:")) &&
           (operation == permission.entry.operation || operation == AclOperation::all ||
            operation == AclOperation::describe || operation == AclOperation::describe_configs ||
            permission.entry.operation == AclOperation::all);
}

}  // namespace

// Without an ACL of the cluster, the brokers rely on allow.everyone.if.no.acl.found. Whoever has
// ClusterAction may be another broker.
bool AclSurroundings::locks_out(const kafka::AclBinding& acl, bool is_removed) const {
    const auto& [pattern, entry] = acl;
    const bool is_of_brokers = entry.principal == brokers || entry.principal == "User:*" ||
                               entry.operation == AclOperation::all ||
                               entry.operation == AclOperation::cluster_action;
    return !brokers.empty() && pattern.type == kafka::ResourceType::cluster &&
           of_cluster.contains(entry) == is_removed &&
           (of_cluster.empty() || (is_of_brokers && denies(acl) != is_removed));
}

AclChoice choose_acls(const std::vector<kafka::AclBinding>& source, const AclSurroundings& here) {
    AclChoice choice;
    std::vector<kafka::AclBinding> lost_denials;
    for (const kafka::AclBinding& acl : source) {
        std::string problem;
        if (const Status valid = acl::check_binding(acl); !valid) {
            problem = "cannot be stored here: " + valid.error().message;
        } else if (here.locks_out(acl, false)) {
            problem = kWouldLockOut;
        } else if (acl.entry.host.contains('/') && !here.source_has_ranges && !denies(acl)) {
            // It must still hide its resource from allow.everyone.if.no.acl.found.
            std::ranges::replace(choice.wanted.emplace_back(acl).entry.host, '/', '-');
            problem = "is copied without effect, because the source knows no ranges of hosts";
        } else {
            choice.wanted.push_back(acl);
            problem = acl.entry.principal.starts_with("User:") ? "" : "names no user";
        }
        if (!problem.empty()) {
            choice.problems.push_back(describe_acl(acl) + " " + problem);
        }
        if (!problem.empty() && denies(acl) && acl.entry.operation != AclOperation::unknown) {
            lost_denials.push_back(acl);
        }
    }
    std::erase_if(choice.wanted, [&](const kafka::AclBinding& acl) {
        const auto overrides = [&](const auto& denial) { return may_override(denial, acl); };
        const bool is_unsafe = !denies(acl) && std::ranges::any_of(lost_denials, overrides);
        if (is_unsafe) {
            choice.problems.push_back(describe_acl(acl) + " is left out, because a Deny limits it");
        }
        return is_unsafe;
    });
    return choice;
}

std::string describe_acl(const kafka::AclBinding& acl) {
    using kafka::pascal_name;
    const auto& [pattern, entry] = acl;
    return fmt::format("'{} {:.100} {} on {} {} {:.100} from {:.50}'",
                       pascal_name(entry.permission), entry.principal, pascal_name(entry.operation),
                       pascal_name(pattern.pattern_type), pascal_name(pattern.type), pattern.name,
                       entry.host);
}

}  // namespace millrace::broker::link
