// From the text of a schema and its references to a model.
#pragma once

#include <span>
#include <string_view>

#include "registry/avro/model.h"
#include "registry/schema/schema.h"

namespace millrace::registry::avro {

// Wrong defaults and names of a stored schema are only noted. References count as stored.
enum class Origin : std::uint8_t { fresh, stored };

Result<Model> parse_model(std::string_view text, std::span<const Referenced> references,
                          Origin origin);

}  // namespace millrace::registry::avro
