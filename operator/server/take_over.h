// The step of a pass that takes over claims, and finds out whether pods may be created on them.
#pragma once

#include "operator/reconcile/nodes/take_over.h"
#include "operator/server/pass.h"

namespace millrace::kube_operator::server {

// Sets known.take_over, and calls `then` at once if the request is not due. What the API server
// refuses becomes the problem of that state. known outlives the call.
// Errors: those of an API server that is overloaded.
void take_over_claims(World& world, const kube::JsonPtr& resource,
                      reconcile::TakeOverRequest request, reconcile::NodeKnowledge& known,
                      Applier::Done then);

}  // namespace millrace::kube_operator::server
