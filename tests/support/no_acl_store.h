// For a broker whose ACLs a test sets directly.
#pragma once

#include "broker/api/call/authorization.h"

namespace millrace::broker::testing {

struct NoAclStore final : api::AclStore {
    void edit(std::vector<acl::Edit> /*edits*/,
              std::function<void(const std::vector<acl::Edit>&, const Outcomes&)> /*then*/,
              const events::Asker&) override {}
    void catch_up(std::function<void()> /*then*/) override {}
};

}  // namespace millrace::broker::testing
