// Compares the ACLs or the quotas of both clusters. What both have had follows the source, and what
// was changed here stays and is shown. Nothing changes after a listing that has failed.
#pragma once

#include <map>
#include <string>

#include "broker/link/copy/link_context.h"

namespace millrace::broker::link {

// ACLs or quotas by a key that names each of them. An ACL has an empty value.
using Grants = std::map<std::string, std::string>;

struct GrantPlan {
    api::ConfigChanges changes;
    std::map<std::string, std::string_view> differences;  // that stay, and how each is described
    Made shared;
};

// Pure. `shared` is that of the last plan.
GrantPlan plan_grants(const Grants& source, const Grants& own, const Made& shared);

// One kind of them, for one round.
class GrantKind {
 public:
    virtual ~GrantKind() = default;

    virtual Grants list_own() = 0;
    virtual std::string describe(const std::string& key) const = 0;
    // Why the change must be left out, or nothing.
    virtual std::string_view hold(const std::string& key, bool is_removed) const = 0;
    virtual Job<> apply(const api::ConfigChanges& changes) = 0;
};

// Producers may lose their rights at the source for the cut-over, and need them here.
inline constexpr std::string_view kHeldForPromotion = "has changed at the source since a promotion";

Job<> copy_grants(LinkContext& link, MadeKind stored, const Grants& source, GrantKind& kind);
Job<> copy_acls(LinkContext& link);
Job<> copy_quotas(LinkContext& link);

struct GrantCopy {
    const char* kind;  // of its problems
    bool LinkSettings::* is_wanted;
    Job<> (*run)(LinkContext&);
};
inline constexpr GrantCopy kGrantCopies[] = {{"acls", &LinkSettings::copies_acls, copy_acls},
                                             {"quotas", &LinkSettings::copies_quotas, copy_quotas}};

}  // namespace millrace::broker::link
