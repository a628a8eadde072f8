// What a broker with an authorizer has besides its other services. Handlers ask through access.h.
#pragma once

#include <functional>
#include <vector>

#include "broker/acl/audit_log.h"
#include "broker/acl/authorizer.h"
#include "broker/acl/nodes.h"
#include "broker/events/event.h"

namespace millrace::broker::api {

// The ACLs in the coordinators. A callback may run inside the call.
class AclStore {
 public:
    // For each edit the entries that it has removed, or why it failed. Errors: too_large, malformed (the znode), busy, timed_out
    // (no session; the edit may have happened), io_error (the coordinators refuse).
    using Outcomes = std::vector<Result<acl::Entries>>;

    virtual ~AclStore() = default;

    // then runs when the edits are stored, and in force on this broker.
    virtual void edit(std::vector<acl::Edit> edits,
                      std::function<void(const std::vector<acl::Edit>&, const Outcomes&)> then,
                      const events::Asker& by = {}) = 0;
    // then runs when the changes that any broker has stored before this call are in force here, or after a second.
    virtual void catch_up(std::function<void()> then) = 0;
};

struct Authorization {
    const acl::Authorizer& authorizer;
    AclStore& store;
    acl::AuditLog audit = {};
    kafka::Principal controller = {};  // as whom it has last sent metadata to this broker
};

}  // namespace millrace::broker::api
