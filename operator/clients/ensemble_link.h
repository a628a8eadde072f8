// What the operator asks of an ensemble as its second super user: other members.
#pragma once

#include <string>

#include "lib/runtime/runtime.h"
#include "operator/clients/topic_link.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::server {

// login: "user:password". Errors: conflict (the ensemble refuses; the message names ZooKeeper's code), timed_out, and those of
// secure_network. Without an error it was done, or the connection broke: whoever asks looks again.
void change_members(const runtime::Runtime& runtime, const reconcile::MembersChange& change,
                    const std::string& login, const LinkCredentials& credentials,
                    std::move_only_function<void(Status)> done);

}  // namespace millrace::kube_operator::server
