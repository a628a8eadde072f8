#include "broker/link/model/acl_choice.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/acl/nodes.h"

namespace millrace::broker::link {

using kafka::AclOperation;

// A principal such as a group or a role may stand for anybody. Other operations include Describe.
bool may_override(const kafka::AclBinding& denial, const kafka::AclBinding& permission) {
    const std::string& denied = denial.entry.principal;
    const std::string& allowed = permission.entry.principal;
    const AclOperation operation = denial.entry.operation;
    return denies(denial) && !denies(permission) &&
           (covers_name(denial.pattern, permission.pattern) ||
            covers_name(permission.pattern, denial.pattern)) &&
           (denied == allowed || denied == "User:*" || allowed == "User:*" ||
            !denied.starts_with("User:")) &&
           (operation == permission.entry.operation || operation == AclOperation::all ||
            operation == AclOperation::describe || operation == AclOperation::describe_configs ||
            permission.entry.operation == AclOperation::all);
}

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

// An ACL that must have no effect gets a host that matches nobody, because it still has to hide its
// resource from allow.everyone.if.no.acl.found.
AclChoice choose_acls(const std::vector<kafka::AclBinding>& source, const AclSurroundings& here) {
    constexpr std::string_view kNowhere = "nowhere";
    AclChoice choice;
    std::vector<kafka::AclBinding> lost_denials;
    for (const kafka::AclBinding& theirs : source) {
        kafka::AclBinding acl = theirs;
        bool is_lost = !acl.entry.principal.starts_with("User:");
        std::string problem = is_lost ? "names no user" : "";
        const bool is_usable =
            acl::host_range(acl.entry.host) && (here.source_has_ranges || denies(acl));
        if (acl.entry.host.contains('/') && !is_usable) {
            acl.entry.host = kNowhere;
            is_lost = here.source_has_ranges;
            problem = "has no effect here, because one of the clusters knows no such range";
        } else if (acl.entry.host.contains('/') && !here.source_has_ranges) {
            problem = "is enforced only here, because the source knows no ranges of hosts";
        }
        if (const Status valid = acl::check_binding(acl); valid && !here.locks_out(acl, false)) {
            choice.wanted.push_back(acl);
        } else {
            is_lost = true;
            problem = valid ? std::string(kWouldLockOut) : "is refused: " + valid.error().message;
        }
        if (!problem.empty()) {
            choice.problems.push_back(describe_acl(theirs) + " " + problem);
        }
        if (is_lost && denies(acl) && acl.entry.operation != AclOperation::unknown) {
            lost_denials.push_back(acl);
        }
    }
    for (kafka::AclBinding& acl : choice.wanted) {
        const auto overrides = [&](const auto& denial) { return may_override(denial, acl); };
        if (std::ranges::any_of(lost_denials, overrides)) {
            choice.problems.push_back(describe_acl(acl) + " has no effect here without its Deny");
            acl.entry.host = kNowhere;
        }
    }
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
