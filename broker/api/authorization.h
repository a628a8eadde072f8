// What a broker with an authorizer has besides its other services. Handlers ask through access.h.
#pragma once

#include "broker/acl/audit_log.h"
#include "broker/acl/authorizer.h"

namespace millrace::broker::api {

struct Authorization {
    const acl::Authorizer& authorizer;
    acl::AuditLog audit;
};

}  // namespace millrace::broker::api
