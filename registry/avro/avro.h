// Avro schemas, parsed, printed and compared as Apache Avro 1.12 for Java does.
#pragma once

#include "registry/schema/schema.h"

namespace millrace::registry {

Result<std::unique_ptr<const Schema>> parse_avro(std::string_view text,
                                                 std::span<const Referenced> references);

// For a schema that is already registered. Other registries accept wrong defaults and names, so
// those are not checked. The limits of size are doubled, since canonical text can be the longer.
Result<std::unique_ptr<const Schema>> parse_stored_avro(std::string_view text,
                                                        std::span<const Referenced> references);

}  // namespace millrace::registry
