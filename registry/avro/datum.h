// Avro data, between its binary encoding and JSON.
#pragma once

#include "registry/schema/codec.h"

namespace millrace::registry {

// As in Confluent's serializers, a payload of the schema "bytes" has no length before it.
Result<std::shared_ptr<const Codec>> make_avro_codec(std::string_view text,
                                                     std::span<const Referenced> references);

namespace avro {

struct Type;

// A property such as logicalType. It is empty if the type has none.
std::string_view property_text(const Type& type, std::string_view name);
// The key that names a branch of a union in Avro's JSON encoding.
std::string branch_name(const Type& type);
// JSON for an int or a long, which is ISO 8601 text if the type is a date or a time, and the reverse.
std::string readable_integer(const Type& type, std::int64_t number);
std::optional<std::int64_t> time_in(const Type& type, const std::string& text);
// Nothing unless the type is a decimal.
std::optional<std::int32_t> decimal_scale(const Type& type);

Result<std::string> read_datum(const Type& type, std::string_view payload,
                               const DecodeOptions& options);
// Unlike Java, it fills in defaults, and takes the value of a union without the branch's name too.
Result<std::string> write_datum(const Type& type, std::string_view json,
                                const EncodeOptions& options);

}  // namespace avro
}  // namespace millrace::registry
