// Says whether a schema accepts a value, or that it cannot tell.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>

#include "lib/java/re2_pattern.h"
#include "registry/json_schema/bounds.h"
#include "registry/json_schema/node.h"

namespace millrace::registry::json_schema {

// The order makes std::min a conjunction and std::max a disjunction.
enum class Truth : std::uint8_t { no, unknown, yes };

class Validator {
 public:
    explicit Validator(Work& work) : x_work(work) {}

    Truth accepts(const Node& schema, const OrderedJson& value);
    Truth accepts_name(const Node& schema, std::string_view name);
    // Whether the pattern is found in the text. It is unknown wherever RE2 and ECMAScript may differ.
    Truth matches(std::string_view pattern, std::string_view text);
    // Looks only at the keywords that have no subschemas.
    Truth meets(const Assertions& own, const OrderedJson& value);

 private:
    Truth meets_in_place(const Node& schema, const OrderedJson& value);
    Truth accepts_items(const Node& schema, const OrderedJson& array);
    Truth accepts_members(const Node& schema, const OrderedJson& object);
    std::string counted_identity(const OrderedJson& value);

    Work& x_work;
    std::map<std::string_view, std::optional<kafka::Re2Pattern>> x_patterns;
};

}  // namespace millrace::registry::json_schema
