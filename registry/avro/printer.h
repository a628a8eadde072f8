// The canonical text, which is that of Java's Schema.toString.
#pragma once

#include <string>

#include "registry/avro/model.h"

namespace millrace::registry::avro {

// Types of references are given by name. Errors: too_large, only if the model is rearranged.
Result<std::string> print_model(const Model& model, KeyOrder properties);

// Whether two definitions of a name are equal in Java's eyes, which ignore docs and aliases. The
// named types inside them are compared by name.
bool is_same_definition(const Type& a, const Type& b);

}  // namespace millrace::registry::avro
