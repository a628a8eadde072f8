// Reads and checks the keywords of a schema that have no subschemas.
#pragma once

#include <string_view>
#include <vector>

#include "registry/json_schema/documents.h"
#include "registry/json_schema/node.h"

namespace millrace::registry::json_schema {

// The schema is an object.
Result<Assertions> read_assertions(const Documents& documents, Located schema);

// A list of property names, sorted and without repetitions.
Result<std::vector<std::string_view>> read_names(const Documents& documents,
                                                 const OrderedJson& list);

// Checks a regular expression that stands at `place`, as far as all dialects agree.
Status check_pattern(const Documents& documents, const OrderedJson& place,
                     std::string_view pattern);

}  // namespace millrace::registry::json_schema
