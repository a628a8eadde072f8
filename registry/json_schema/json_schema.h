// JSON Schema, drafts 4 to 2020-12.
#pragma once

#include <memory>
#include <span>
#include <string_view>

#include "registry/schema/schema.h"

namespace millrace::registry {

// A $ref leads into the schema itself or into one of the references. No URL is fetched.
Result<std::unique_ptr<const Schema>> parse_json_schema(std::string_view text,
                                                        std::span<const Referenced> references);

}  // namespace millrace::registry
