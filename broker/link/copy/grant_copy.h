// Copies the ACLs or the quotas of the source. It changes and deletes only those that the link has
// made, and only after a listing that has succeeded.
#pragma once

#include <map>
#include <set>
#include <string>

#include "broker/link/copy/link_context.h"

namespace millrace::broker::link {

// ACLs or quotas by a key that names each of them. An ACL has an empty value.
using Grants = std::map<std::string, std::string>;

struct GrantPlan {
    Grants set;
    Made removed;
};

// Pure. `own` has at least those of this cluster that `source` or `made` names.
GrantPlan plan_grants(const Grants& source, const Grants& own, const Made& made);

// One kind of them, at the source and here.
class GrantKind {
 public:
    virtual ~GrantKind() = default;

    virtual MadeKind kind() const = 0;
    virtual Job<Grants> list_source() = 0;
    // These follow a listing.
    virtual Grants list_own(const Grants& source, const Made& made) = 0;
    // Whether the change is left out once a cut-over has begun.
    virtual bool is_held(const std::string& /*key*/, bool /*is_removed*/) const { return true; }
    virtual Job<> apply(const GrantPlan& plan) = 0;
};

std::unique_ptr<GrantKind> make_acl_grants(LinkContext& link);
std::unique_ptr<GrantKind> make_quota_grants(LinkContext& link);

Job<> copy_grants(const LinkContext& link, GrantKind& kind);

}  // namespace millrace::broker::link
