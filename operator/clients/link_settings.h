// The settings of a cluster link, with the credentials from the Secrets that its spec names.
#pragma once

#include "operator/pki/secrets.h"
#include "operator/reconcile/topics/plan_link.h"

namespace millrace::kube_operator::server {

std::vector<std::string> link_secret_names(const api::LinkSource& source);

// Errors name the Secret and never quote it: not_found, malformed, invalid_argument.
Result<reconcile::LinkSettings> link_settings(const api::ClusterLinkSpec& spec,
                                              const Secrets& secrets);

}  // namespace millrace::kube_operator::server
