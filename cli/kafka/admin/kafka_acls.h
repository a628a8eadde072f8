// What the options of kafka-acls.sh mean, for `millrace acls`. Errors: invalid_argument.
#pragma once

#include "cli/frame/options.h"
#include "lib/kafka/admin/users.h"

namespace millrace::cli {

Result<kafka::admin::Acls> acls_to_add(Options options);
// A filter for each named resource, or one for all resources. The default pattern type is any.
Result<std::vector<kafka::AclFilter>> acl_resource_filters(Options options);

}  // namespace millrace::cli
