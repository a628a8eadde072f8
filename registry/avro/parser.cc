#include "registry/avro/parser.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <map>
#include <numeric>
#include <set>

#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "registry/avro/bounds.h"
#include "registry/avro/defaults.h"
#include "registry/avro/printer.h"
#include "registry/avro/source_text.h"

namespace millrace::registry::avro {
namespace {

constexpr std::int32_t kFixedSizeMax = std::numeric_limits<std::int32_t>::max() - 8;  // Java's

// As in Java, a value that is not a string counts as missing.
const OrderedJson* string_at(const OrderedJson& object, std::string_view key) {
    const OrderedJson* const value = object.find(key);
    return value != nullptr && value->is_string() ? value : nullptr;
}

std::string shown(const OrderedJson& value) {
    std::string text;
    append_json(text, value);
    return unicode::excerpt(text, 100);
}

// The innermost named type, and the field of it, at which the parser is.
struct Place {
    const Type* type = nullptr;
    std::string_view field;

    std::unexpected<Error> refuse(std::string_view cause, Errc code = Errc::malformed) const {
        if (type == nullptr) {
            return fail(code, std::string(cause));
        }
        const std::string member = field.empty() ? "" : ", field " + in_quotes(field);
        return fail(code, fmt::format("{}{}: {}", type->describe(), member, cause));
    }
};

// The strings under "aliases", each once.
Result<std::vector<std::string_view>> aliases_in(const OrderedJson& object, Place place) {
    std::vector<std::string_view> aliases;
    const OrderedJson* const list = object.find("aliases");
    if (list == nullptr) {
        return aliases;
    }
    if (!list->is_array() || !std::ranges::all_of(list->children, &OrderedJson::is_string)) {
        return place.refuse(R"("aliases" must be an array of strings, not )" + shown(*list));
    }
    std::set<std::string_view> seen;
    for (const OrderedJson& alias : list->children) {
        if (seen.insert(alias.text).second) {
            aliases.emplace_back(alias.text);
        }
    }
    return aliases;
}

Result<std::string_view> order_in(const OrderedJson& field, Place place) {
    const OrderedJson* const order = field.find("order");
    if (order == nullptr || java::equals_ignoring_case(order->text, "ascending")) {
        return std::string_view();
    }
    for (const std::string_view word : {"descending", "ignore"}) {
        if (java::equals_ignoring_case(order->text, word)) {
            return word;
        }
    }
    return place.refuse(R"("order" must be "ascending", "descending" or "ignore", not )" +
                        shown(*order));
}

Status index_members(Type& type) {
    type.by_name.resize(type.fields.size() + type.symbols.size());
    std::iota(type.by_name.begin(), type.by_name.end(), 0U);
    const auto name_at = [&](std::uint32_t position) { return type.member_name(position); };
    std::ranges::sort(type.by_name, {}, name_at);
    const auto twice = std::ranges::adjacent_find(type.by_name, {}, name_at);
    if (twice == type.by_name.end()) {
        return {};
    }
    return Place{&type, {}}.refuse(fmt::format("the {} {} occurs twice",
                                               type.kind == Kind::record ? "field" : "symbol",
                                               in_quotes(name_at(*twice))));
}

Status check_union(const Type& type, Place place) {
    std::set<Name> seen;
    for (const Type* branch : type.parts) {
        if (branch->kind == Kind::union_of) {
            return place.refuse("a union contains another union; list all branches in one");
        }
        const Name name = branch->is_named() ? branch->name : Name{word_of(branch->kind), {}};
        if (!seen.insert(name).second) {
            return place.refuse(fmt::format("a union has the branch {} twice", branch->describe()));
        }
    }
    return {};
}

Status read_size(Type& type) {
    const OrderedJson* const size = type.json->find("size");
    const bool is_integer = size != nullptr && size->kind == OrderedJson::Kind::integer;
    type.size = is_integer ? parse_integer<std::int32_t>(size->text).value_or(-1) : -1;
    if (type.size < 0 || type.size > kFixedSizeMax) {
        return Place{&type, {}}.refuse(fmt::format(
            R"(a fixed needs a "size" that is an integer from 0 to {})", kFixedSizeMax));
    }
    return {};
}

// Its recursion follows the nesting of the JSON text, which is bounded.
class ModelBuilder {
 public:
    explicit ModelBuilder(std::size_t scale)
        : x_reader(scale * kTextBytesMax, scale * kValuesMax) {}

    // Adds the types of one text, and makes its outermost type the root.
    Status add(std::string_view text, Origin origin) {
        x_is_strict = origin == Origin::fresh;
        x_model.is_rearranged = false;
        const OrderedJson& json = x_model.values.emplace_back(TRY(x_reader.read(text)));
        x_model.root = TRY(read_type(json, {}));
        TRY(resolve(x_model.root, {}));
        if (x_model.root->is_named()) {
            x_model.root = x_model.root->first;
        }
        for (const auto& [type, place] : x_added) {
            TRY(resolve_parts(*type, place));
        }
        return {};
    }

    Status check_defaults() {
        DefaultChecker checker;
        for (const auto& [type, place] : x_added) {
            for (const Field& field : type->fields) {
                if (const Status checked = checker.check(field); !checked) {
                    const auto fault = Place{type, field.name}.refuse(checked.error().message,
                                                                      checked.error().code);
                    TRY(tolerates(fault.error().message) ? Status() : Status(fault));
                }
            }
        }
        return {};
    }

    void mark_as_referenced() {
        for (const auto& [type, place] : x_added) {
            type->is_referenced = true;
        }
        x_added.clear();
        x_model.faults.clear();
    }

    Model take() { return std::move(x_model); }

 private:
    Type& create(Kind kind, const OrderedJson* json, Place place) {
        Type& type = x_model.types.emplace_back();
        type.kind = kind;
        type.json = json;
        x_added.emplace_back(&type, place);
        return type;
    }

    Result<const Type*> read_type(const OrderedJson& json, Place place) {
        if (json.is_string()) {
            return look_up(json.text, place);
        }
        if (json.is_array()) {
            Type& type = create(Kind::union_of, nullptr, place);
            for (const OrderedJson& branch : json.children) {
                type.parts.push_back(TRY(read_type(branch, place)));
            }
            return &type;
        }
        if (!json.is_object()) {
            return place.refuse("a type is a name in quotes, an object or an array, not " +
                                shown(json));
        }
        const OrderedJson* const word = string_at(json, "type");
        if (word == nullptr) {
            return place.refuse(
                R"(an object that stands for a type needs a "type" that is a string: )" +
                shown(json));
        }
        const Kind kind = word->text == "error" ? Kind::record : kind_of(word->text);
        if (kind >= Kind::union_of) {
            return look_up(word->text, place);
        }
        Type& type = create(kind, &json, place);
        if (type.is_named()) {
            TRY(read_named(type, place));
        } else if (!is_primitive(kind)) {
            TRY(read_element(type, place));
        }
        return &type;
    }

    Status read_element(Type& type, Place place) {
        const std::string_view key = type.kind == Kind::array ? "items" : "values";
        const OrderedJson* const element = type.json->find(key);
        if (element == nullptr) {
            return place.refuse(fmt::format(R"(the {} has no "{}")", type.describe(), key));
        }
        type.parts.push_back(TRY(read_type(*element, place)));
        return {};
    }

    // A name that is not known yet may be that of an enclosing record, or of a later type.
    Result<const Type*> look_up(std::string_view text, Place place) {
        if (const Kind kind = kind_of(text); is_primitive(kind)) {
            const Type*& shared = x_primitives[static_cast<std::size_t>(kind)];
            if (shared == nullptr) {
                shared = &create(kind, nullptr, place);
            }
            return shared;
        }
        const Name name = Name::of(text, place.type != nullptr ? place.type->name.space : "");
        if (text.starts_with('.') && name.space.empty()) {
            return place.refuse(
                fmt::format("the type {} is not defined; omit the dot", in_quotes(text)));
        }
        for (const Name& candidate : {name, Name::of(text, "")}) {
            if (const auto found = x_named.find(candidate); found != x_named.end()) {
                return found->second;
            }
        }
        const bool is_enclosing = std::ranges::find(x_open, name) != x_open.end();
        x_model.is_rearranged |= !is_enclosing || x_named.contains({name.simple, {}});
        Type& type = create(Kind::unresolved, nullptr, place);
        type.name = name;
        return &type;
    }

    Status check_name(std::string_view what, std::string_view name, Place place) {
        if (name.size() > kNameBytesMax) {
            return place.refuse(fmt::format("the {} {} has more than {} bytes", what,
                                            in_quotes(name), kNameBytesMax),
                                Errc::too_large);
        }
        const bool is_valid =
            what == "namespace"
                ? name.empty() || std::ranges::all_of(split_text(name, '.'), is_valid_name)
                : is_valid_name(name);
        if (!is_valid && !tolerates(fmt::format("the {} {} is not valid", what, in_quotes(name)))) {
            return place.refuse(
                fmt::format("the {} {} is not valid; a name starts with a letter or an underscore, "
                            "and has only letters, digits and underscores",
                            what, in_quotes(name)));
        }
        return {};
    }

    Status read_name(Type& type, Place outer) {
        const OrderedJson* const name = string_at(*type.json, "name");
        if (name == nullptr) {
            return outer.refuse(
                fmt::format(R"(the {} needs a "name" that is a string)", word_of(type.kind)));
        }
        const OrderedJson* const space = string_at(*type.json, "namespace");
        const std::string_view inherited = outer.type != nullptr ? outer.type->name.space : "";
        type.name =
            Name::of(name->text, space != nullptr ? std::string_view(space->text) : inherited);
        TRY(check_name("name", type.name.simple, outer));
        TRY(check_name("namespace", type.name.space, outer));
        if (type.name.space.empty() && is_primitive(kind_of(type.name.simple))) {
            return outer.refuse(
                fmt::format("the name {} is that of a primitive type", in_quotes(name->text)));
        }
        const Place place{&type, {}};
        std::set<Name> seen;
        for (const std::string_view text : TRY(aliases_in(*type.json, place))) {
            const Name alias = Name::of(text, type.name.space);
            TRY(check_name("alias", alias.simple, place));
            if (seen.insert(alias).second) {
                type.aliases.push_back(alias);
            }
        }
        return {};
    }

    Status read_named(Type& type, Place outer) {
        TRY(read_name(type, outer));
        if (type.kind == Kind::record) {
            TRY(read_fields(type));
        } else if (type.kind == Kind::enumeration) {
            TRY(read_symbols(type));
        } else {
            TRY(read_size(type));
        }
        const auto [entry, is_new] = x_named.emplace(type.name, &type);
        type.first = entry->second;
        if (!is_new && !is_same_definition(type, *type.first)) {
            return outer.refuse(fmt::format(
                "{} is defined a second time; refer to it by its name, or give this type another",
                in_quotes(type.name.full())));
        }
        x_model.is_rearranged |= !is_new;
        return {};
    }

    Status read_symbols(Type& type) {
        const Place place{&type, {}};
        const OrderedJson* const list = type.json->find("symbols");
        if (list == nullptr || !list->is_array() ||
            !std::ranges::all_of(list->children, &OrderedJson::is_string)) {
            return place.refuse(R"(an enum needs "symbols", an array of strings)");
        }
        for (const OrderedJson& symbol : list->children) {
            TRY(check_name("symbol", symbol.text, place));
            type.symbols.emplace_back(symbol.text);
        }
        TRY(index_members(type));
        type.default_symbol = string_at(*type.json, "default");
        if (type.default_symbol != nullptr && type.position_of(type.default_symbol->text) < 0) {
            return place.refuse(fmt::format("the default {} is not one of the symbols",
                                            in_quotes(type.default_symbol->text)));
        }
        return {};
    }

    Status read_fields(Type& type) {
        const OrderedJson* const list = type.json->find("fields");
        if (list == nullptr || !list->is_array()) {
            return Place{&type, {}}.refuse(R"(a record needs "fields", an array)");
        }
        x_open.push_back(type.name);
        type.fields.reserve(list->children.size());
        for (const OrderedJson& json : list->children) {
            type.fields.push_back(TRY(read_field(json, {&type, {}})));
        }
        x_open.pop_back();
        return index_members(type);
    }

    Result<Field> read_field(const OrderedJson& json, Place place) {
        const OrderedJson* const name = string_at(json, "name");
        if (name == nullptr) {
            return place.refuse(R"(a field must be an object with a "name" that is a string: )" +
                                shown(json));
        }
        TRY(check_name("field name", name->text, place));
        place.field = name->text;
        const OrderedJson* const type = json.find("type");
        if (type == nullptr) {
            return place.refuse(R"(the field has no "type")");
        }
        Field field;
        field.name = name->text;
        field.json = &json;
        field.type = TRY(read_type(*type, place));
        field.default_value = TRY(read_default(field, place));
        field.order = TRY(order_in(json, place));
        field.aliases = TRY(aliases_in(json, place));
        return field;
    }

    // Java turns a string into a number if it is the default of a float or a double.
    Result<const OrderedJson*> read_default(const Field& field, Place place) {
        const OrderedJson* const given = field.json->find("default");
        const bool is_real = field.type->kind == Kind::float32 || field.type->kind == Kind::float64;
        if (given == nullptr || !given->is_string() || !is_real) {
            return given;
        }
        const std::optional<double> number = java::parse_double(given->text);
        if (!number) {
            return place.refuse(fmt::format("the default {} is not a number", shown(*given)));
        }
        OrderedJson& value = x_model.values.emplace_back();
        value.kind = OrderedJson::Kind::real;
        value.text = java::to_text(*number);
        if (!std::isfinite(*number)) {  // JSON has no such numbers, so Jackson prints strings.
            value.text = '"' + value.text + '"';
        }
        return &value;
    }

    Status resolve(const Type*& type, Place place) const {
        if (type->kind != Kind::unresolved) {
            return {};
        }
        if (const auto found = x_named.find(type->name); found != x_named.end()) {
            type = found->second;
            return {};
        }
        if (kind_of(type->name.simple) != Kind::unresolved) {
            return place.refuse(fmt::format(
                R"({0} is not a type by itself; write "type": {{"type": {0}, ...}}, or an array for a union)",
                in_quotes(type->name.simple)));
        }
        return place.refuse(fmt::format(
            "the type {} is not defined; check its spelling and namespace, or add a reference",
            in_quotes(type->name.full())));
    }

    Status resolve_parts(Type& type, Place place) const {
        for (const Type*& part : type.parts) {
            TRY(resolve(part, place));
        }
        for (Field& field : type.fields) {
            TRY(resolve(field.type, {&type, field.name}));
        }
        return type.kind == Kind::union_of ? check_union(type, place) : Status();
    }

    // Whether parsing goes on in spite of the fault.
    bool tolerates(const std::string& fault) {
        if (x_model.faults.size() < kFaultsMax) {
            x_model.faults.insert(fault);
        }
        return !x_is_strict;
    }

    SourceReader x_reader;
    Model x_model;
    bool x_is_strict = true;
    std::map<Name, const Type*> x_named;  // As in Java, a record is entered after its fields.
    std::vector<Name> x_open;             // the records whose fields are being read
    std::vector<std::pair<Type*, Place>> x_added;  // by the present text
    std::array<const Type*, static_cast<std::size_t>(Kind::record)> x_primitives{};
};

}  // namespace

Result<Model> parse_model(std::string_view text, std::span<const Referenced> references,
                          Origin origin) {
    ModelBuilder builder(origin == Origin::stored ? 2 : 1);
    for (const Referenced& reference : references) {
        TRY(with_context("reference " + in_quotes(reference.name),
                         builder.add(reference.text, Origin::stored)));
        builder.mark_as_referenced();
    }
    TRY(builder.add(text, origin));
    TRY(builder.check_defaults());
    return builder.take();
}

}  // namespace millrace::registry::avro
