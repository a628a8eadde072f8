// From the text of a schema to its JSON, and the rule for names.
#pragma once

#include <cstddef>
#include <string_view>

#include "lib/base/ordered_json.h"

namespace millrace::registry::avro {

// Reads the texts of one schema and its references, which share the limits of size.
class SourceReader {
 public:
    SourceReader(std::size_t bytes_max, std::size_t values_max)
        : x_bytes_max(bytes_max), x_values_max(values_max) {}

    // Java's Avro allows comments of both of Java's kinds.
    Result<OrderedJson> read(std::string_view text);

 private:
    std::size_t x_bytes_max;
    std::size_t x_values_max;
    std::size_t x_bytes = 0;
    std::size_t x_values = 0;
};

// A letter or an underscore, followed by those or digits. As in Java, they may be of any script.
bool is_valid_name(std::string_view name);

}  // namespace millrace::registry::avro
