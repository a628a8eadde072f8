#include "registry/json_schema/drafts.h"

#include <array>
#include <utility>

namespace millrace::registry::json_schema {
namespace {

using Form = Applicator::Form;

constexpr Applicator kTupleItems = {"items", Form::list, Role::prefix_item};

// The later drafts split "dependencies" in two, but their meta-schemas and many validators keep it.
constexpr auto kApplicators = std::to_array<Applicator>({
    {"properties", Form::map, Role::property},
    {"items", Form::one, Role::other_items},
    {"additionalProperties", Form::one, Role::other_properties},
    {"allOf", Form::list, Role::all_of},
    {"anyOf", Form::list, Role::any_of},
    {"oneOf", Form::list, Role::one_of},
    {"not", Form::one, Role::negation},
    {"definitions", Form::map, std::nullopt},
    {"$defs", Form::map, std::nullopt},
    {"patternProperties", Form::map, Role::pattern_property},
    {"dependencies", Form::map, Role::dependent},
    {"additionalItems", Form::one, Role::other_items, Draft::v4, Draft::v2019},
    {"propertyNames", Form::one, Role::property_names, Draft::v6},
    {"contains", Form::one, Role::contains, Draft::v6},
    {"if", Form::one, Role::condition, Draft::v7},
    {"then", Form::one, Role::then, Draft::v7},
    {"else", Form::one, Role::otherwise, Draft::v7},
    {"dependentSchemas", Form::map, Role::dependent, Draft::v2019},
    {"dependentRequired", Form::map, Role::dependent, Draft::v2019},
    {"unevaluatedProperties", Form::one, Role::unevaluated_properties, Draft::v2019},
    {"unevaluatedItems", Form::one, Role::unevaluated_items, Draft::v2019},
    {"prefixItems", Form::list, Role::prefix_item, Draft::v2020},
});

}  // namespace

Result<std::optional<Draft>> draft_named(std::string_view uri) {
    constexpr auto kNames = std::to_array<std::pair<std::string_view, Draft>>({
        {"json-schema.org/draft-04/", Draft::v4},
        {"json-schema.org/draft-05/", Draft::v4},
        {"json-schema.org/draft-06/", Draft::v6},
        {"json-schema.org/draft-07/", Draft::v7},
        {"json-schema.org/draft/2019-09/", Draft::v2019},
        {"json-schema.org/draft/2020-12/", Draft::v2020},
    });
    for (const auto& [name, draft] : kNames) {
        if (uri.contains(name)) {
            return std::optional(draft);
        }
    }
    if (uri.contains("json-schema.org/draft-0")) {
        return fail(Errc::unsupported,
                    "the draft " + in_quotes(uri) +
                        " is not supported; use draft 4, 6, 7, 2019-09 or 2020-12");
    }
    return std::optional<Draft>();
}

const Applicator* applicator_of(const OrderedJson& member, Draft draft) {
    if (member.key == "items" && member.is_array() && draft < Draft::v2020) {
        return &kTupleItems;
    }
    for (const Applicator& applicator : kApplicators) {
        if (applicator.keyword == member.key) {
            return applicator.first <= draft && draft <= applicator.last ? &applicator : nullptr;
        }
    }
    return nullptr;
}

}  // namespace millrace::registry::json_schema
