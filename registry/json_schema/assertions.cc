#include "registry/json_schema/assertions.h"

#include <algorithm>
#include <array>

#include "lib/base/unicode.h"

namespace millrace::registry::json_schema {
namespace {

struct CountKeywords {
    std::string_view low;
    std::string_view high;
    Range Assertions::* range;
    Draft first;
};

constexpr auto kCountKeywords = std::to_array<CountKeywords>({
    {"minLength", "maxLength", &Assertions::length, Draft::v4},
    {"minItems", "maxItems", &Assertions::items, Draft::v4},
    {"minProperties", "maxProperties", &Assertions::properties, Draft::v4},
    {"minContains", "maxContains", &Assertions::contained, Draft::v2019},
});

class AssertionReader {
 public:
    AssertionReader(const Documents& documents, Located schema)
        : x_documents(documents), x_schema(*schema.value), x_draft(schema.resource->draft) {}

    Result<Assertions> read() {
        TRY(x_documents.tolerate(read_types()));
        TRY(x_documents.tolerate(read_constants()));
        TRY(x_documents.tolerate(
            read_bound("minimum", "exclusiveMinimum", &Range::low, &Range::excludes_low)));
        TRY(x_documents.tolerate(
            read_bound("maximum", "exclusiveMaximum", &Range::high, &Range::excludes_high)));
        for (const CountKeywords& keywords : kCountKeywords) {
            if (x_draft >= keywords.first) {
                TRY(x_documents.tolerate(read_count(keywords.low, (x_own.*keywords.range).low)));
                TRY(x_documents.tolerate(read_count(keywords.high, (x_own.*keywords.range).high)));
            }
        }
        TRY(x_documents.tolerate(read_others()));
        TRY(x_documents.tolerate(read_required()));
        x_own.evaluates_contained = x_draft == Draft::v2020 && x_schema.find("contains") != nullptr;
        return std::move(x_own);
    }

 private:
    Status read_types() {
        const OrderedJson* type = x_schema.find("type");
        if (type == nullptr) {
            return {};
        }
        x_own.types = 0;
        const bool is_list = type->is_array() && !type->children.empty();
        for (const OrderedJson& name : is_list ? std::span(type->children) : std::span(type, 1)) {
            const Types types = name.is_string() ? types_named(name.text) : 0;
            if (types == 0) {
                x_own.types = kAnyType;
                return x_documents.fault(
                    name,
                    unicode::excerpt(identity_of(name)) +
                        " is not a type; use \"null\", \"boolean\", \"integer\", \"number\", \"string\", "
                        "\"array\", \"object\", or a list of them");
            }
            x_own.types |= types;
        }
        return {};
    }

    Status read_constants() {
        if (const OrderedJson* list = x_schema.find("enum")) {
            if (!list->is_array()) {
                return x_documents.fault(*list, "it must be an array of the allowed values");
            }
            std::vector<Constant> constants;
            constants.reserve(list->children.size());
            for (const OrderedJson& value : list->children) {
                constants.push_back({identity_of(value), &value});
            }
            std::sort(constants.begin(), constants.end(),
                      [](const Constant& a, const Constant& b) { return a.identity < b.identity; });
            constants.erase(std::unique(constants.begin(), constants.end()), constants.end());
            x_own.constants = std::move(constants);
        }
        if (const OrderedJson* value = x_schema.find("const");
            value != nullptr && x_draft > Draft::v4) {
            const Constant constant = {identity_of(*value), value};
            const bool is_listed = !x_own.constants || x_own.has_constant(constant.identity);
            x_own.constants = std::vector<Constant>(is_listed ? 1 : 0, constant);
        }
        return {};
    }

    Status read_bound(std::string_view keyword, std::string_view exclusive_keyword,
                      Number Range::* bound, bool Range::* excludes) {
        const OrderedJson* inclusive = x_schema.find(keyword);
        const OrderedJson* exclusive = x_schema.find(exclusive_keyword);
        Range range;
        if (inclusive != nullptr) {
            if (!inclusive->is_number()) {
                return x_documents.fault(*inclusive, "it must be a number");
            }
            range.*bound = number_of(*inclusive);
            x_own.number.intersect(range);
        }
        if (exclusive == nullptr) {
            return {};
        }
        if (x_draft == Draft::v4) {
            if (exclusive->kind != OrderedJson::Kind::boolean) {
                return x_documents.fault(
                    *exclusive,
                    "in draft 4 it must be true or false; a number needs a later draft in $schema");
            }
            range.*excludes = inclusive != nullptr && exclusive->text == "true";
        } else if (exclusive->is_number()) {
            range.*bound = number_of(*exclusive);
            range.*excludes = true;
        } else {
            return x_documents.fault(*exclusive,
                                     "it must be a number; true and false need draft 4 in $schema");
        }
        x_own.number.intersect(range);
        return {};
    }

    Status read_count(std::string_view keyword, Number& count) {
        if (const OrderedJson* value = x_schema.find(keyword)) {
            if (type_of(*value) != kInteger || value->number() < 0) {
                return x_documents.fault(*value, "it must be an integer that is not negative");
            }
            count = number_of(*value);
        }
        return {};
    }

    Status read_others() {
        if (const OrderedJson* value = x_schema.find("multipleOf")) {
            if (!value->is_number() || value->number() <= 0) {
                return x_documents.fault(*value, "it must be a number above 0");
            }
            x_own.multiple_of = number_of(*value);
        }
        if (const OrderedJson* value = x_schema.find("pattern")) {
            if (!value->is_string()) {
                return x_documents.fault(*value, "it must be a string with a regular expression");
            }
            TRY(x_documents.tolerate(check_pattern(x_documents, *value, value->text)));
            x_own.pattern = value->text;
        }
        if (const OrderedJson* value = x_schema.find("uniqueItems")) {
            if (value->kind != OrderedJson::Kind::boolean) {
                return x_documents.fault(*value, "it must be true or false");
            }
            x_own.has_unique_items = value->text == "true";
        }
        return {};
    }

    Status read_required() {
        if (const OrderedJson* value = x_schema.find("required")) {
            x_own.required = TRY(read_names(x_documents, *value));
        }
        return {};
    }

    const Documents& x_documents;
    const OrderedJson& x_schema;
    Draft x_draft;
    Assertions x_own;
};

// Empty if the brackets and escapes of the pattern are complete.
std::string_view flaw_of(std::string_view pattern) {
    std::size_t groups = 0;
    bool is_in_class = false;
    for (std::size_t at = 0; at < pattern.size(); ++at) {
        const char c = pattern[at];
        if (c == '\\') {
            if (++at == pattern.size()) {
                return "it ends with a backslash";
            }
        } else if (is_in_class || c == '[') {
            is_in_class = c != ']';
        } else if (c == '(') {
            ++groups;
        } else if (c == ')' && groups-- == 0) {
            return "a ')' closes no group";
        }
    }
    if (is_in_class) {
        return "a '[' is not closed";
    }
    return groups > 0 ? "a '(' is not closed" : "";
}

}  // namespace

Result<Assertions> read_assertions(const Documents& documents, Located schema) {
    return AssertionReader(documents, schema).read();
}

Result<std::vector<std::string_view>> read_names(const Documents& documents,
                                                 const OrderedJson& list) {
    if (!list.is_array()) {
        return documents.fault(
            list,
            "it must be an array of property names, in the schema of the object that has them");
    }
    std::vector<std::string_view> names;
    for (const OrderedJson& name : list.children) {
        if (!name.is_string()) {
            return documents.fault(name, "the name of a property must be a string");
        }
        names.emplace_back(name.text);
    }
    std::sort(names.begin(), names.end());
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return names;
}

Status check_pattern(const Documents& documents, const OrderedJson& place,
                     std::string_view pattern) {
    const std::string_view flaw = flaw_of(pattern);
    if (flaw.empty()) {
        return {};
    }
    return documents.fault(
        place, in_quotes(pattern) + " is not a regular expression, because " + std::string(flaw));
}

}  // namespace millrace::registry::json_schema
