// The ACLs in force and the decisions that follow from them, as Kafka's AclAuthorizer makes them.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "lib/base/ip_address.h"
#include "lib/kafka/acl.h"

namespace millrace::broker::acl {

// The ACLs of one resource pattern.
using Entries = std::set<kafka::AclEntry>;

// The host of an ACL, if it is a range as in Kafka 4.4 (KIP-1276).
std::optional<IpRange> host_range(std::string_view host);

// Who asks.
struct Client {
    const kafka::Principal& principal;
    std::string_view host;  // as java_address spells it
};

class Authorizer {
 public:
    struct Options {
        std::vector<kafka::Principal> super_users;
        bool allow_without_acl = false;  // allow.everyone.if.no.acl.found
    };

    explicit Authorizer(const Options& options);
    ~Authorizer();
    Authorizer(const Authorizer&) = delete;
    Authorizer& operator=(const Authorizer&) = delete;

    // Replaces the ACLs of a literal or prefixed pattern. An entry whose principal has no colon is for nobody.
    void set(const kafka::ResourcePattern& pattern, Entries entries);
    // No pattern is without entries.
    const std::map<kafka::ResourcePattern, Entries>& acls() const { return x_acls; }
    // The number of entries of all patterns.
    std::size_t size() const { return x_size; }

    // All that the client may do with a resource. A super user may do everything. For others a denial wins, and the permission to
    // read, write, delete or alter includes that to describe. The time does not depend on the number of ACLs.
    kafka::AclOperations allowed(Client client, kafka::ResourceType type,
                                 std::string_view name) const;
    // Whether there can be any resource of the type on which the client may do this (KIP-679). No operation includes another here.
    bool allows_any(Client client, kafka::AclOperation operation, kafka::ResourceType type) const;

 private:
    class Index;

    bool x_allow_without_acl;
    std::map<kafka::ResourcePattern, Entries> x_acls;
    std::size_t x_size = 0;
    std::unique_ptr<Index> x_index;  // the same ACLs by principal
};

}  // namespace millrace::broker::acl
