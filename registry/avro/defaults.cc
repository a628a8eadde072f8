#include "registry/avro/defaults.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/check.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "registry/avro/bounds.h"

namespace millrace::registry::avro {

Status DefaultChecker::check(const Field& field) {
    if (field.default_value == nullptr || fits(*field.type, field.default_value, 0)) {
        return {};
    }
    if (x_steps > kStepsMax) {
        return fail(Errc::too_large,
                    fmt::format("checking the defaults takes more than {} steps", kStepsMax));
    }
    if (x_is_too_deep) {
        return fail(Errc::too_large,
                    fmt::format("with the defaults of the fields that it omits, the default is "
                                "endless or more than {} levels deep",
                                kWalkDepthMax));
    }
    std::string value;
    append_json(value, *field.default_value);
    const bool is_null = field.default_value->kind == OrderedJson::Kind::null;
    return fail(Errc::malformed,
                fmt::format("the default {} is not a value of the field's type, {}; {}",
                            unicode::excerpt(value), field.type->describe(),
                            is_null ? R"(an optional field needs a union with "null")"
                                    : "correct the default or remove it"));
}

bool DefaultChecker::fits(const Type& type, const OrderedJson* value, std::size_t depth) {
    x_is_too_deep = x_is_too_deep || depth > kWalkDepthMax;
    if (++x_steps > kStepsMax || x_is_too_deep || value == nullptr) {
        return false;
    }
    const bool is_integer = value->kind == OrderedJson::Kind::integer && value->text.size() <= 20;
    const auto element_fits = [&](const OrderedJson& element) {
        return fits(*type.parts[0], &element, depth + 1);
    };
    const auto branch_fits = [&](const Type* branch) { return fits(*branch, value, depth + 1); };
    const auto field_fits = [&](const Field& field) {
        const OrderedJson* const given = value->find(field.name);
        return fits(*field.type, given != nullptr ? given : field.default_value, depth + 1);
    };
    switch (type.kind) {
        case Kind::null:
            return value->kind == OrderedJson::Kind::null;
        case Kind::boolean:
            return value->kind == OrderedJson::Kind::boolean;
        case Kind::int32:
            return is_integer && parse_integer<std::int32_t>(value->text).has_value();
        case Kind::int64:
            return is_integer && parse_integer<std::int64_t>(value->text).has_value();
        case Kind::float32:
        case Kind::float64:
            return value->is_number();
        case Kind::array:
            return value->is_array() && std::ranges::all_of(value->children, element_fits);
        case Kind::map:
            return value->is_object() && std::ranges::all_of(value->children, element_fits);
        case Kind::union_of:
            return std::ranges::any_of(type.parts, branch_fits);
        case Kind::record:
            return value->is_object() && std::ranges::all_of(type.fields, field_fits);
        case Kind::bytes:
        case Kind::string:
        case Kind::enumeration:  // Java checks neither the symbol, nor the length of a fixed.
        case Kind::fixed:
            return value->is_string();
        case Kind::unresolved:
            break;
    }
    UNREACHABLE();
}

}  // namespace millrace::registry::avro
