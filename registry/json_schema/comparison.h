// Decides whether a reader accepts all that a writer can write.
#pragma once

#include <vector>

#include "registry/json_schema/node.h"
#include "registry/schema/schema.h"

namespace millrace::registry::json_schema {

// Errors: too_large.
Result<std::vector<Incompatibility>> compare(const Node& reader, const Node& writer,
                                             const ComparisonOptions& options);

}  // namespace millrace::registry::json_schema
