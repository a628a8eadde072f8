// What a stranger's schema may cost. docs/registry/avro.md states the same numbers.
#pragma once

#include <cstddef>

namespace millrace::registry::avro {

// For a schema and all its references together.
inline constexpr std::size_t kTextBytesMax = 4 << 20;
inline constexpr std::size_t kValuesMax = 250'000;

// For a namespace, and for the name of a type, a field or a symbol.
inline constexpr std::size_t kNameBytesMax = 1'024;

// For checking all defaults of a schema, and for one comparison.
inline constexpr std::size_t kStepsMax = 5'000'000;
inline constexpr std::size_t kWalkDepthMax = 1'000;

}  // namespace millrace::registry::avro
