// Who may do what: identities of a connection against access control lists. Schemes world, auth, digest, ip, sasl, x509 and super.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "coordinator/tree/acl_cache.h"

namespace millrace::coordinator::tree {

// What a connection has proved: ("ip", "10.0.0.7"), ("digest", "user:hash"), ("sasl", "kafka"), ("x509", "CN=kafka"), ("super", "").
struct Identity {
    std::string scheme;
    std::string id;

    bool operator==(const Identity&) const = default;
};
using Identities = std::vector<Identity>;

struct AccessRules {
    bool skip_acl = false;
    // The schemes that a new list may name, beside world, auth and ip.
    bool digest = true;
    bool sasl = false;
    bool x509 = false;
    std::string any_sasl_user = {};  // an id that stands for every user of SASL; empty: none

    // Whether identities of the scheme are known here.
    bool offers(std::string_view scheme) const;
};

// What "auth" may add to one list, in bytes of ids. Each entry of it stands for all identities of a user.
inline constexpr std::size_t kAuthBytesMax = 64 << 10;

// The list a client asked for, made ready to be stored: duplicates dropped, "auth" replaced by the identities that can own
// nodes. Nothing (ZooKeeper's InvalidACL) for empty lists, unknown schemes and ids their scheme refuses, and where "auth" would
// add more than its bound.
std::optional<AclList> effective_acl(const AclList& asked, const Identities& who,
                                     const AccessRules& rules = {});

// Whether one of the identities has the permission (zk::Permission). Lists without entries permit everything, as in ZooKeeper.
bool permits(const AccessRules& rules, const AclList& acl, std::int32_t perm,
             const Identities& who);

// "10.0.0.7" against "10.0.0.0/8", "::1" against "::/64". An IPv4 address written as IPv6 ("::ffff:10.0.0.7") counts as IPv4.
bool ip_matches(std::string_view address, std::string_view pattern);

}  // namespace millrace::coordinator::tree
