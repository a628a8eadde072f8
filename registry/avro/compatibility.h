// Whether a reader's type reads a writer's, with the verdict of Java's SchemaCompatibility.
#pragma once

#include <vector>

#include "registry/avro/model.h"
#include "registry/schema/schema.h"

namespace millrace::registry::avro {

// Errors: too_large.
Result<std::vector<Incompatibility>> compare_types(const Type& reader, const Type& writer);

}  // namespace millrace::registry::avro
