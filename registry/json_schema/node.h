// A subschema in a form that is the same for all drafts. Annotations are left out.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "registry/json_schema/values.h"

namespace millrace::registry::json_schema {

inline constexpr Number kUnbounded = std::numeric_limits<Number>::infinity();

// The allowed values of a number, a length or a count.
struct Range {
    Number low = -kUnbounded;
    Number high = kUnbounded;
    bool excludes_low = false;
    bool excludes_high = false;

    bool operator==(const Range&) const = default;

    bool covers_low(const Range& other) const;
    bool covers_high(const Range& other) const;
    bool contains(Number number) const;
    bool is_empty() const;
    void intersect(const Range& other);
};

inline constexpr Range kAnyCount = {.low = 0};

// A value of enum or const.
struct Constant {
    std::string identity;
    const OrderedJson* value = nullptr;

    bool operator==(const Constant& other) const { return identity == other.identity; }
};

// The keywords that have no subschemas. Texts point into the documents.
struct Assertions {
    Types types = kAnyType;
    std::optional<std::vector<Constant>> constants;  // sorted
    Range number;
    Number multiple_of = 0;  // 0 without the keyword
    Range length = kAnyCount;
    std::optional<std::string_view> pattern;
    Range items = kAnyCount;
    Range contained = {.low = 1};
    bool has_unique_items = false;
    // From 2020-12 on, unevaluatedItems skips the items that match contains.
    bool evaluates_contained = false;
    Range properties = kAnyCount;
    std::vector<std::string_view> required;  // sorted

    bool operator==(const Assertions&) const = default;

    bool requires_property(std::string_view name) const;
    bool has_constant(std::string_view identity) const;
};

// What a subschema is to its parent. Those up to `dependent` apply to the parent's own value.
enum class Role : std::uint8_t {
    all_of,  // also $ref
    any_of,
    one_of,
    negation,
    condition,
    then,
    otherwise,
    dependent,
    property,
    pattern_property,
    other_properties,
    property_names,
    unevaluated_properties,
    prefix_item,
    other_items,
    contains,
    unevaluated_items,
};

struct Node;

struct Edge {
    Role role = Role::all_of;
    std::string_view name;  // of a property, or a pattern
    const Node* node = nullptr;

    bool is_in_place() const { return role <= Role::dependent; }
};

struct Node {
    Assertions own;
    // Sorted by role and name, and otherwise in the order of the document. Edges may form cycles,
    // but not those that are in place.
    std::vector<Edge> edges;
    bool has_default = false;
    // The bytes of its texts, by which work is counted.
    std::size_t bytes = 0;

    std::span<const Edge> all(Role role) const;
    // Null if there is none.
    const Node* find(Role role, std::string_view name = {}) const;
    // The subschema for an item of an array, or null.
    const Node* item(std::size_t position) const;
    bool allows_anything() const { return edges.empty() && own == Assertions(); }
    void sort_edges();
};

}  // namespace millrace::registry::json_schema
