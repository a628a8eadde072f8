// JSON values as JSON Schema sees them: their types, their equality, and their arithmetic.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "lib/base/ordered_json.h"

namespace millrace::registry::json_schema {

// A set of types. The type "number" is kInteger and kFraction, and 1.0 is an integer.
using Types = std::uint32_t;
inline constexpr Types kNull = 1;
inline constexpr Types kBoolean = 2;
inline constexpr Types kInteger = 4;
inline constexpr Types kFraction = 8;
inline constexpr Types kString = 16;
inline constexpr Types kArray = 32;
inline constexpr Types kObject = 64;
inline constexpr Types kNumber = kInteger | kFraction;
inline constexpr Types kAnyType = 127;

// 0 for an unknown name.
Types types_named(std::string_view name);
// Such as "null or string".
std::string names_of(Types types);
Types type_of(const OrderedJson& value);

// It holds every integer of 64 bits and every double exactly.
using Number = long double;

Number number_of(const OrderedJson& value);
std::string text_of(Number number);
// In decimal arithmetic, so 0.3 is a multiple of 0.1. The divisor is positive.
bool is_multiple(Number number, Number divisor);

// A JSON text that two values share exactly if they are equal.
std::string identity_of(const OrderedJson& value);

// A user's text for a message: shortened, and on one line.
std::string in_quotes(std::string_view text);

}  // namespace millrace::registry::json_schema
