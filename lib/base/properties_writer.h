// Writes what parse_properties and parse_jaas_entry read.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace millrace {

// Text of a java.util.Properties file; keys in order, values escaped.
std::string properties_text(const std::map<std::string, std::string>& entries);
// The value of a JAAS option, in quotes.
std::string jaas_quoted(std::string_view value);

}  // namespace millrace
