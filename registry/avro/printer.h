// The canonical text, which is that of Java's Schema.toString.
#pragma once

#include <string>

#include "registry/avro/model.h"

namespace millrace::registry::avro {

// `normalized` sorts properties. `resolved` defines the types of references, which are otherwise
// given by name. `key` does both, and also sorts aliases and the keys of defaults.
enum class Form : std::uint8_t { canonical, normalized, resolved, key };

// Errors: too_large, only if the model is rearranged or references are resolved.
Result<std::string> print_model(const Model& model, Form form);

// Whether two definitions of a name are equal in Java's eyes, which ignore docs and aliases. The
// named types inside them are compared by name.
bool is_same_definition(const Type& a, const Type& b);

}  // namespace millrace::registry::avro
