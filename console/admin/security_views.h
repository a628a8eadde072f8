// The answers about ACLs, users and quotas. Pure.
#pragma once

#include <optional>

#include "console/call.h"
#include "lib/kafka/admin/users.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/security.h"

namespace millrace::console {

// Kafka has no list of users, so it is made from these. A part is absent if any of it was refused
// or could not be read.
struct UserSources {
    std::optional<kafka::admin::ScramUsers> credentials;
    std::optional<kafka::admin::Acls> acls;
    std::optional<kafka::admin::Quotas> quotas;
};

// The parameters `user` and `topic` choose the ACLs that apply to them, including wildcards.
void show_acls(Call& call, const kafka::admin::Acls& acls);
// The parameter `user` chooses that user's quotas and the defaults for users.
void show_quotas(Call& call, const kafka::admin::Quotas& quotas);
// With the parameter `user`, the list has exactly that user.
void show_users(Call& call, const UserSources& sources);

}  // namespace millrace::console
