// Metadata and rules. Each client spells them in its own way, and leaves out other defaults, so
// they are stored and compared in one form. That form has sorted keys and sets, no empty member,
// only strings as properties and parameters, and the kind, mode and `disabled` of each rule.
#pragma once

#include <string>
#include <string_view>

#include "lib/base/result.h"

namespace millrace::registry {

// These take and return JSON objects. An empty text stays empty.
// Errors: malformed, for a shape on which clients would fail.
Result<std::string> canonical_metadata(std::string_view json);
Result<std::string> canonical_rules(std::string_view json);

// `given` is canonical, and `stored` is as any registry has written it.
bool is_same_metadata(std::string_view given, std::string_view stored);
bool are_same_rules(std::string_view given, std::string_view stored);

// The value of a property as text. It is empty if there is none.
std::string metadata_property(std::string_view metadata, std::string_view name);
// The metadata for the next version. Clients take the property confluent:version for the number of
// the version, so it is left out.
std::string inherited_metadata(std::string_view metadata);

}  // namespace millrace::registry
