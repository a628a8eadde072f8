// The drafts, and the keywords that hold subschemas in each of them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "lib/base/result.h"
#include "registry/json_schema/node.h"

namespace millrace::registry::json_schema {

enum class Draft : std::uint8_t { v4, v6, v7, v2019, v2020 };

// The draft that a value of $schema names, or nothing for another meta-schema.
// Errors: unsupported, for the drafts before 4.
Result<std::optional<Draft>> draft_named(std::string_view uri);

struct Applicator {
    enum class Form : std::uint8_t { one, list, map };

    std::string_view keyword;
    Form form = Form::one;
    std::optional<Role> role;  // none for definitions
    Draft first = Draft::v4;
    Draft last = Draft::v2020;
};

// What a member of a schema means in a draft. Null if it holds no subschemas there.
const Applicator* applicator_of(const OrderedJson& member, Draft draft);

}  // namespace millrace::registry::json_schema
