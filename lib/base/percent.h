// The %XX escapes of URLs and of the names of znodes.
#pragma once

#include <string>
#include <string_view>

namespace millrace {

// Escapes every byte but ASCII letters, digits and the characters of `keep`.
std::string percent_escape(std::string_view text, std::string_view keep);

// The reverse. A malformed escape stays as it is. A plus sign is read as `plus`.
std::string percent_unescape(std::string_view text, char plus = '+');

}  // namespace millrace
