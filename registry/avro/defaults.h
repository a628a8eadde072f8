// Whether the default of a field is a value of its type.
#pragma once

#include <cstddef>

#include "registry/avro/model.h"

namespace millrace::registry::avro {

// The fields of one schema share a limit of work, since each branch of a union is tried.
class DefaultChecker {
 public:
    // Errors: malformed, too_large.
    Status check(const Field& field);

 private:
    bool fits(const Type& type, const OrderedJson* value, std::size_t depth);

    std::size_t x_steps = 0;
    bool x_is_too_deep = false;
};

}  // namespace millrace::registry::avro
