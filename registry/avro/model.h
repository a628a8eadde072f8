// A parsed Avro schema: a graph of types, which has cycles if a record is recursive.
#pragma once

#include <compare>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/ordered_json.h"
#include "registry/schema/schema.h"

namespace millrace::registry::avro {

// The primitive types come first. Only the parser sees `unresolved`, a name without a type yet.
enum class Kind : std::uint8_t {
    null,
    boolean,
    int32,
    int64,
    float32,
    float64,
    bytes,
    string,
    record,
    enumeration,
    fixed,
    array,
    map,
    union_of,
    unresolved,
};

// The word of the specification, such as "long".
std::string_view word_of(Kind kind);
// The kind that has this word, or `unresolved`.
Kind kind_of(std::string_view word);
inline bool is_primitive(Kind kind) {
    return kind <= Kind::string;
}

struct Name {
    std::string_view simple;
    std::string_view space;  // empty for the null namespace

    // A text with a dot has its own namespace, and another one gets the given one.
    static Name of(std::string_view text, std::string_view space);
    std::string full() const;
    auto operator<=>(const Name&) const = default;
};

struct Type;

struct Field {
    std::string_view name;
    const Type* type = nullptr;
    const OrderedJson* json = nullptr;  // has the doc and the properties
    const OrderedJson* default_value = nullptr;
    std::string_view order;  // empty for ascending
    std::vector<std::string_view> aliases;
};

struct Type {
    Kind kind = Kind::null;
    bool is_referenced = false;  // it is defined in a schema that this one refers to
    std::int32_t size = 0;       // of a fixed
    // Has the doc and the properties, among them logicalType. Null if no object defines the type.
    const OrderedJson* json = nullptr;
    // Of a named type. A definition may be repeated, and then `first` is the one that came first.
    Name name;
    const Type* first = nullptr;
    std::vector<Name> aliases;

    std::vector<const Type*> parts;  // a union's branches, an array's items or a map's values
    std::vector<Field> fields;
    std::vector<std::string_view> symbols;
    const OrderedJson* default_symbol = nullptr;
    std::vector<std::uint32_t> by_name;  // the positions of the fields or symbols, sorted by name

    bool is_named() const { return kind >= Kind::record && kind <= Kind::fixed; }
    std::string_view member_name(std::uint32_t position) const;
    // The position of the field or symbol, or -1.
    std::int32_t position_of(std::string_view member) const;
    // For messages, such as `long` or `record "shop.Order"`.
    std::string describe() const;
};

// Owns all that the types point to. Moving it keeps those pointers valid.
struct Model {
    std::deque<OrderedJson> values;
    std::deque<Type> types;
    const Type* root = nullptr;
    // The canonical text defines a type elsewhere than the given one, or makes a name ambiguous.
    bool is_rearranged = false;
    Faults faults;  // wrong names and defaults, without those of the references
};

// A user's text for a message: in quotes, on one line, and cut if it is long.
std::string in_quotes(std::string_view text);

}  // namespace millrace::registry::avro
