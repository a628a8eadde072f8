// Converts token authentication: Strimzi's type oauth, and type custom with OAUTHBEARER, which
// replaces it in the API version v1.
#pragma once

#include "lib/base/result.h"
#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

// Returns `authentication` of our listener. `templates` is spec.kafka.template, whose volumes may
// hold the truststore. Errors: unsupported, with the reason why no listener of ours would accept
// just the same users.
Result<nlohmann::json> import_oauth(const Source& authentication, const Source& templates);

}  // namespace millrace::kube_operator::strimzi
