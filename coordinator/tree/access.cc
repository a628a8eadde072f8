#include "coordinator/tree/access.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <tuple>

#include "lib/base/ip_address.h"
#include "lib/base/text.h"

namespace millrace::coordinator::tree {

namespace {

bool is_world(const AclEntry& entry) {
    return entry.scheme == "world" && entry.id == "anyone";
}

// Identities that prove a user, not just an address, can stand for "auth".
bool proves_user(const Identity& identity) {
    return identity.scheme == "digest" || identity.scheme == "sasl" || identity.scheme == "x509";
}

// A plain name, or a Kerberos principal: "name@REALM", "name/host@REALM".
bool is_sasl_name(std::string_view id) {
    const std::size_t at = id.find('@');
    return at == std::string_view::npos ||
           (id.find_first_of("/@", at + 1) == std::string_view::npos &&
            std::ranges::count(id, '/') <= 1);
}

// A distinguished name is empty, or begins with the type of an attribute: "CN=…".
bool is_distinguished_name(std::string_view id) {
    const std::size_t equals = id.find('=');
    return id.empty() ||
           (equals != std::string_view::npos && equals > 0 && id.find_first_of(",;+") > equals);
}

bool valid_id(std::string_view scheme, std::string_view id) {
    if (scheme == "digest") {
        const std::size_t colon = id.find(':');
        return colon != std::string_view::npos && colon + 1 < id.size() &&
               id.find(':', colon + 1) == std::string_view::npos;
    }
    if (scheme == "sasl") {
        return is_sasl_name(id);
    }
    if (scheme == "x509") {
        return is_distinguished_name(id);
    }
    return scheme == "ip" && IpRange::parse(id).has_value();
}

bool matches(const AccessRules& rules, const AclEntry& entry, const Identity& identity) {
    if (entry.scheme != identity.scheme) {
        return false;
    }
    if (entry.scheme == "ip") {
        return ip_matches(identity.id, entry.id);
    }
    // As in ZooKeeper, the SASL user named super stands for every other one.
    if (entry.scheme == "sasl" &&
        (identity.id == "super" || (!entry.id.empty() && entry.id == rules.any_sasl_user))) {
        return true;
    }
    return proves_user(identity) && entry.id == identity.id;
}

}  // namespace

bool AccessRules::offers(std::string_view scheme) const {
    return scheme == "ip" || (scheme == "digest" && digest) || (scheme == "sasl" && sasl) ||
           (scheme == "x509" && x509);
}

bool ip_matches(std::string_view address, std::string_view pattern) {
    const auto parsed = parse_ip_address(address);
    const auto wanted = IpRange::parse(pattern);
    return parsed && wanted && wanted->contains(*parsed);
}

std::optional<AclList> effective_acl(const AclList& asked, const Identities& who,
                                     const AccessRules& rules) {
    if (asked.empty()) {
        return std::nullopt;
    }
    AclList result;
    std::set<std::tuple<std::int32_t, std::string_view, std::string_view>> seen;
    std::size_t auth_bytes = 0;
    for (const AclEntry& entry : asked) {
        if (!seen.emplace(entry.perms, entry.scheme, entry.id).second) {
            continue;
        }
        if (is_world(entry)) {
            result.push_back(entry);
        } else if (entry.scheme == "auth") {
            const std::size_t before = result.size();
            for (const Identity& identity : who) {
                if (proves_user(identity)) {
                    result.push_back({entry.perms, identity.scheme, identity.id});
                    auth_bytes += identity.id.size() + kAclEntryBytesMin;
                }
            }
            if (result.size() == before || auth_bytes > kAuthBytesMax) {
                return std::nullopt;
            }
        } else if (rules.offers(entry.scheme) && valid_id(entry.scheme, entry.id)) {
            result.push_back(entry);
        } else {
            return std::nullopt;
        }
    }
    return result;
}

bool permits(const AccessRules& rules, const AclList& acl, std::int32_t perm,
             const Identities& who) {
    if (rules.skip_acl || acl.empty()) {
        return true;
    }
    const auto is_super = [](const Identity& identity) { return identity.scheme == "super"; };
    if (std::ranges::any_of(who, is_super)) {
        return true;
    }
    return std::ranges::any_of(acl, [&](const AclEntry& entry) {
        return (entry.perms & perm) != 0 &&
               (is_world(entry) || std::ranges::any_of(who, [&](const Identity& identity) {
                    return matches(rules, entry, identity);
                }));
    });
}

}  // namespace millrace::coordinator::tree
