// JSON Schema, drafts 4 to 2020-12.
#pragma once

#include "registry/schema/schema.h"

namespace millrace::registry {

// A $ref leads into the schema itself or into one of the references. No URL is fetched.
Parser parse_json_schema;
// A faulty keyword, or a $ref that leads nowhere, becomes a fault and has no effect.
Parser parse_stored_json;

}  // namespace millrace::registry
