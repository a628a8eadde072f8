// What the brokers hold of one user: ACLs, quotas and the SCRAM credentials. All is asked of the controller, which reads its own
// writes.
#pragma once

#include "lib/kafka/client/cluster_client.h"
#include "operator/reconcile/topics/plan_user.h"

namespace millrace::kube_operator::server {

// The client outlives both calls. Errors of both: invalid_argument with the broker's words when it refuses; those of ClusterClient.
void observe_user(kafka::ClusterClient& client, const std::string& username,
                  std::move_only_function<void(Result<reconcile::ObservedUser>)> then);

// The ACLs of all users; none if the brokers have no authorizer. Errors: as for observe_user.
using AllAcls = std::optional<std::set<reconcile::UserAcl>>;
void observe_all_acls(kafka::ClusterClient& client,
                      std::move_only_function<void(Result<AllAcls>)> then);

// The first refusal ends it. password is used when changes.sets_password.
void change_user(kafka::ClusterClient& client, const std::string& username,
                 const reconcile::UserChanges& changes, const std::string& password,
                 std::move_only_function<void(Status)> then);

}  // namespace millrace::kube_operator::server
