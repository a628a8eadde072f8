// Avro schemas, parsed, printed and compared as Apache Avro 1.12 for Java does.
#pragma once

#include "registry/schema/schema.h"

namespace millrace::registry {

Parser parse_avro;

// For a schema that is already registered. Other registries accept wrong defaults and names, so
// those become faults. The limits of size are doubled, since canonical text can be the longer.
Parser parse_stored_avro;

}  // namespace millrace::registry
