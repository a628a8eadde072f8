// The URIs of $id and $ref, as RFC 3986 and RFC 6901 read them. They are only names.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace millrace::registry::json_schema {

// The part before '#'.
std::string_view address_of(std::string_view uri);
// The part behind '#', with its percent escapes decoded.
std::string fragment_of(std::string_view uri);
// Neither argument has a fragment. The base may be relative or empty.
std::string resolve_address(std::string_view base, std::string_view address);
// The keys of a JSON Pointer, which is empty or starts with '/'.
std::vector<std::string> keys_of_pointer(std::string_view pointer);

}  // namespace millrace::registry::json_schema
