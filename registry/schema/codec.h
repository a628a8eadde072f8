// Converts between the payload of a record and JSON, by a schema of any format. It is pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "registry/schema/schema.h"

namespace millrace::registry {

// The limits of one key or value. docs/registry/records.md states the same numbers.
inline constexpr std::size_t kValueDepthMax = 100;
inline constexpr std::size_t kValueStepsMax = 2'000'000;
inline constexpr std::size_t kJsonElementsMax = 500'000;
inline constexpr std::size_t kValueBytesMax = 64 << 20;

enum class JsonStyle : std::uint8_t {
    // What Confluent's formatters print: Avro's JSON encoding, and the JSON of proto3.
    standard,
    // For people. Unions are unwrapped, decimals and 64-bit integers are exact JSON numbers, dates
    // and times are ISO 8601 text, and bytes are Base64. Protobuf's fields have the names of the
    // schema, zeros are shown, and unknown fields appear under their numbers.
    readable,
};

struct DecodeOptions {
    JsonStyle style = JsonStyle::standard;
    // The standard style prints Protobuf's order_id as orderId unless this is set.
    bool keeps_field_names = false;
    // Longer JSON is refused. The work is bounded by this and by the size of the payload.
    std::size_t bytes_max = kValueBytesMax;
    bool validates = true;  // whether JSON is checked against its JSON Schema
};

// Which message of a Protobuf file is meant: its position at each level of nesting.
using MessageIndexes = std::vector<std::int32_t>;

struct EncodeOptions {
    MessageIndexes indexes;
    bool validates = true;  // whether JSON is checked against its JSON Schema
    // Avro's bytes look alike in both styles. If none is given, they are taken in the standard one,
    // and `doubt`, while it is empty, gets a field that seems to be meant otherwise.
    std::optional<JsonStyle> style;
    std::string* doubt = nullptr;
};

// It never changes, so several threads may use it at once. Only Protobuf looks at the indexes.
// Errors: malformed and too_large, with a message that names the field.
class Codec {
 public:
    virtual ~Codec() = default;

    // Returns JSON on one line, in valid UTF-8.
    virtual Result<std::string> decode(std::string_view payload, const MessageIndexes& indexes,
                                       const DecodeOptions& options) const = 0;
    // Takes JSON in either style.
    virtual Result<std::string> encode(std::string_view json,
                                       const EncodeOptions& options) const = 0;

    // The full name of the record or message, or the title of a JSON Schema. It may be empty.
    virtual std::string type_name(const MessageIndexes& indexes,
                                  std::string_view payload) const = 0;
    // An empty name stands for the first message. Errors: not_found.
    virtual Result<MessageIndexes> find_message(std::string_view /*full_name*/) const {
        return MessageIndexes{};
    }
};

}  // namespace millrace::registry
