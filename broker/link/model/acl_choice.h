// Which ACLs stand here for those of the source. They never grant more than those do. Pure.
#pragma once

#include "broker/acl/authorizer.h"

namespace millrace::broker::link {

struct AclSurroundings {
    bool source_has_ranges = true;
    std::string brokers = {};      // their principal, unless it is a super user
    acl::Entries of_cluster = {};  // here

    // Whether adding or removing the ACL can take from the brokers what they need.
    bool locks_out(const kafka::AclBinding& acl, bool is_removed) const;
};

struct AclChoice {
    std::vector<kafka::AclBinding> wanted;
    std::vector<std::string> problems;
};

inline constexpr std::string_view kWouldLockOut =
    "does not follow the source, because that could lock the brokers out; add them to super.users";

AclChoice choose_acls(const std::vector<kafka::AclBinding>& source, const AclSurroundings& here);
bool may_override(const kafka::AclBinding& denial, const kafka::AclBinding& permission);
std::string describe_acl(const kafka::AclBinding& acl);

inline bool covers_name(const kafka::ResourcePattern& pattern,
                        const kafka::ResourcePattern& other) {
    const kafka::AclFilter filter{.pattern_type = kafka::PatternType::match, .name = other.name};
    return pattern.type == other.type && filter.matches(pattern);
}
inline bool denies(const kafka::AclBinding& acl) {
    return acl.entry.permission == kafka::AclPermission::deny;
}

}  // namespace millrace::broker::link
