#include "registry/json_schema/keyword_rules.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/unicode.h"

namespace millrace::registry::json_schema {
namespace {

// The names of a pair of bounds, as keywords and in rules.
struct BoundNames {
    std::string_view low;
    std::string_view low_rule;
    std::string_view high;
    std::string_view high_rule;
};

constexpr BoundNames kNumberBounds = {"minimum", "MINIMUM", "maximum", "MAXIMUM"};
constexpr BoundNames kLengthBounds = {"minLength", "MIN_LENGTH", "maxLength", "MAX_LENGTH"};
constexpr BoundNames kItemBounds = {"minItems", "MIN_ITEMS", "maxItems", "MAX_ITEMS"};
constexpr BoundNames kPropertyBounds = {"minProperties", "MIN_PROPERTIES", "maxProperties",
                                        "MAX_PROPERTIES"};

std::string bound_text(Number bound, bool is_exclusive) {
    return text_of(bound) + (is_exclusive ? " (exclusive)" : "");
}

// It follows a $ref, which is the only part of an allOf.
bool has_default(const Node* node) {
    while (node != nullptr && !node->has_default) {
        node = node->all(Role::all_of).size() == 1 ? node->find(Role::all_of) : nullptr;
    }
    return node != nullptr;
}

bool is_unconstrained(const Writer& writer) {
    return std::ranges::all_of(writer.nodes,
                               [](const Node* node) { return node->allows_anything(); });
}

// Applies the rules to one reader and one writer.
class KeywordRules {
 public:
    KeywordRules(const Node& reader, const Writer& writer, Mode mode, Tools& tools, Judge& judge)
        : x_reader(reader),
          x_own(reader.own),
          x_writer(writer),
          x_mode(mode),
          x_tools(tools),
          x_judge(judge) {}

    bool check() {
        const Types written = x_tools.writers.possible_types(x_writer, 0);
        check_types(written);
        const Types shared = written & x_own.types;
        if ((shared & kNumber) != 0 && goes_on()) {
            check_numbers();
        }
        if ((shared & kString) != 0 && goes_on()) {
            check_strings();
        }
        if ((shared & kArray) != 0 && goes_on()) {
            check_array_shape();
            check_items();
            check_contains();
        }
        if ((shared & kObject) != 0 && goes_on()) {
            check_object_shape();
            check_named_properties();
            check_unnamed_properties();
            check_dependents();
        }
        return x_is_met;
    }

 private:
    // Each turn of a loop asks this, and pays for a look at each of the writer's nodes.
    bool goes_on(std::string_view name = {}) {
        return x_tools.work.spend((2 + name.size() / 8) * (1 + x_writer.nodes.size())) &&
               (x_is_met || (x_mode == Mode::loud && !x_judge.has_heard_enough()));
    }

    void refuse(std::string_view rule, std::string message, std::string_view step = {}) {
        x_is_met = false;
        if (x_mode == Mode::loud) {
            x_judge.report(step, rule, std::move(message));
        }
    }

    void compare(const Node& reader, const Writer& writer, std::string_view step) {
        x_is_met = x_judge.reads(reader, writer, x_mode, step) && x_is_met;
    }

    bool reads_quietly(const Node& reader, const Writer& writer) {
        return x_judge.reads(reader, writer, std::min(x_mode, Mode::quiet), {});
    }

    Writer writer_of(const Node* node) { return x_tools.writers.with({}, node); }

    std::string step_to(std::string_view name) const {
        return x_mode == Mode::loud ? "." + unicode::excerpt(name) : "";
    }

    void check_types(Types written) {
        if (x_own.types == 0 && written != 0) {
            refuse("TYPE_NARROWED", "the reader allows no value here, but the writer does");
        } else if ((written & ~x_own.types) != 0) {
            refuse((written & x_own.types) == 0 ? "TYPE_CHANGED" : "TYPE_NARROWED",
                   fmt::format("the writer allows {}, but the reader only {}",
                               written == kAnyType ? "any type" : names_of(written),
                               names_of(x_own.types)));
        } else if (x_own.constants) {
            refuse(
                "ENUM_ADDED",
                "the reader allows only the values of its enum or const, but the writer has no such list");
        }
    }

    void check_bounds(const BoundNames& names, const Range& read, const Range& written,
                      Number least) {
        if (!read.covers_low(written)) {
            const bool is_added = written.low == least;
            refuse(
                fmt::format("{}_{}", names.low_rule, is_added ? "ADDED" : "INCREASED"),
                fmt::format("the reader's {} is {}, but the writer{}", names.low,
                            bound_text(read.low, read.excludes_low),
                            is_added ? " has none"
                                     : "'s is " + bound_text(written.low, written.excludes_low)));
        }
        if (!read.covers_high(written)) {
            const bool is_added = written.high == kUnbounded;
            refuse(
                fmt::format("{}_{}", names.high_rule, is_added ? "ADDED" : "DECREASED"),
                fmt::format("the reader's {} is {}, but the writer{}", names.high,
                            bound_text(read.high, read.excludes_high),
                            is_added ? " has none"
                                     : "'s is " + bound_text(written.high, written.excludes_high)));
        }
    }

    void check_numbers() {
        check_bounds(kNumberBounds, x_own.number, x_writer.numbers(), -kUnbounded);
        if (x_own.multiple_of == 0) {
            return;
        }
        bool has_divisor = false;
        bool is_implied = (x_writer.types & kFraction) == 0 && is_multiple(1, x_own.multiple_of);
        for (const Node* node : x_writer.nodes) {
            if (node->own.multiple_of != 0 && x_tools.work.spend(100)) {
                has_divisor = true;
                is_implied |= is_multiple(node->own.multiple_of, x_own.multiple_of);
            }
        }
        if (!is_implied) {
            refuse(
                has_divisor ? "MULTIPLE_OF_CHANGED" : "MULTIPLE_OF_ADDED",
                fmt::format(
                    "the reader allows only multiples of {}, but the writer also allows other numbers",
                    text_of(x_own.multiple_of)));
        }
    }

    void check_strings() {
        check_bounds(kLengthBounds, x_own.length, x_writer.range(&Assertions::length), 0);
        std::optional<std::string_view> other;
        for (const Node* node : x_writer.nodes) {
            if (!x_own.pattern || !goes_on(*x_own.pattern) || node->own.pattern == x_own.pattern) {
                return;
            }
            other = node->own.pattern ? node->own.pattern : other;
        }
        if (other) {
            refuse(
                "PATTERN_CHANGED",
                fmt::format(
                    "the reader's pattern is {} and the writer's is {}; the registry cannot tell "
                    "whether one includes the other",
                    in_quotes(*x_own.pattern), in_quotes(*other)));
        } else if (x_own.pattern) {
            refuse("PATTERN_ADDED",
                   fmt::format("the reader has the pattern {}, but the writer has none",
                               in_quotes(*x_own.pattern)));
        }
    }

    void check_unevaluated(Role role, std::string_view keyword) {
        const Node* rest = x_reader.find(role);
        if (rest != nullptr && !rest->allows_anything()) {
            refuse(
                "UNEVALUATED_NOT_COMPARABLE",
                fmt::format(
                    "the reader's {} depends on other subschemas, and the registry cannot tell whether "
                    "a change in this schema is harmless",
                    keyword));
        }
    }

    void check_array_shape() {
        const Range count = x_writer.range(&Assertions::items);
        check_bounds(kItemBounds, x_own.items, count, 0);
        const auto is_unique = [](const Node* node) { return node->own.has_unique_items; };
        if (x_own.has_unique_items && count.high > 1 &&
            std::ranges::none_of(x_writer.nodes, is_unique)) {
            refuse("UNIQUE_ITEMS_ADDED",
                   "the reader demands unique items, but the writer does not");
        }
        check_unevaluated(Role::unevaluated_items, "unevaluatedItems");
    }

    void check_items() {
        const std::size_t read_prefix = x_reader.all(Role::prefix_item).size();
        std::size_t written_prefix = 0;
        for (const Node* node : x_writer.nodes) {
            written_prefix = std::max(written_prefix, node->all(Role::prefix_item).size());
        }
        // The position behind both prefixes stands for all later ones.
        const std::size_t last = std::max(read_prefix, written_prefix);
        const Number count = x_writer.range(&Assertions::items).high;
        for (std::size_t at = 0; at <= last && static_cast<Number>(at) < count && goes_on(); ++at) {
            const Node* item = x_reader.item(at);
            if (item == nullptr) {
                return;
            }
            const Writer written = x_tools.writers.item(x_writer, at);
            const std::string step = at == last ? "[]" : fmt::format("[{}]", at);
            const bool is_closed = at >= read_prefix && item->own.types == 0;
            const bool is_added =
                at < read_prefix && at >= written_prefix && is_unconstrained(written);
            if (!is_closed && !is_added) {
                compare(*item, written, step);
            } else if (reads_quietly(*item, written)) {
                continue;
            } else if (is_added) {
                refuse(
                    "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
                    "the reader has a schema for this item, but the writer allows any value there",
                    step);
            } else {
                refuse(at < written_prefix ? "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL"
                                           : "ADDITIONAL_ITEMS_REMOVED",
                       fmt::format(
                           "the reader allows no item from position {} on, but the writer does",
                           read_prefix),
                       step);
            }
        }
    }

    void check_contains() {
        const Node* wanted = x_reader.find(Role::contains);
        if (wanted == nullptr || !goes_on()) {
            return;
        }
        Range count = {.low = 0, .high = x_writer.range(&Assertions::items).high};
        for (const Node* node : x_writer.nodes) {
            const Node* promised = node->find(Role::contains);
            if (promised != nullptr && x_tools.sameness.is_same(*wanted, *promised)) {
                count.intersect(node->own.contained);
            } else if (promised != nullptr &&
                       x_judge.reads(*wanted, writer_of(promised), Mode::exact, {})) {
                count.intersect({.low = node->own.contained.low});
            }
        }
        if (!x_own.contained.covers_low(count) || !x_own.contained.covers_high(count)) {
            refuse("CONTAINS_NARROWED",
                   "the registry cannot tell that each array of the writer has as many items that "
                   "match the reader's contains as the reader demands");
        }
    }

    void check_object_shape() {
        check_bounds(kPropertyBounds, x_own.properties, x_writer.range(&Assertions::properties), 0);
        for (const std::string_view name : x_own.required) {
            if (!goes_on(name)) {
                return;
            }
            const bool is_filled_in =
                x_mode != Mode::exact && has_default(x_reader.find(Role::property, name));
            if (!is_filled_in && !x_writer.requires_property(name)) {
                refuse("REQUIRED_ATTRIBUTE_ADDED",
                       fmt::format(
                           "the reader requires the property {} and has no default for it, but the "
                           "writer may leave it out",
                           in_quotes(name)),
                       step_to(name));
            }
        }
        if (const Node* names = x_reader.find(Role::property_names);
            names != nullptr && goes_on()) {
            Writer written = {.types = kString};
            for (const Node* node : x_writer.nodes) {
                written =
                    x_tools.writers.with(std::move(written), node->find(Role::property_names));
            }
            if (!x_judge.reads(*names, written, Mode::exact, {})) {
                refuse("PROPERTY_NAMES_NARROWED",
                       "the registry cannot tell that the reader's propertyNames allows "
                       "each name that the writer's allows");
            }
        }
        check_unevaluated(Role::unevaluated_properties, "unevaluatedProperties");
    }

    void check_named_properties() {
        for (const Edge& edge : x_reader.all(Role::property)) {
            if (!goes_on(edge.name)) {
                return;
            }
            check_declared(edge.name, *edge.node);
            check_by_patterns(edge.name);
        }
        if (x_reader.find(Role::other_properties) == nullptr &&
            x_reader.all(Role::pattern_property).empty()) {
            return;
        }
        for (const Node* node : x_writer.nodes) {
            for (const Edge& edge : node->all(Role::property)) {
                if (!goes_on(edge.name)) {
                    return;
                }
                if (x_reader.find(Role::property, edge.name) == nullptr &&
                    !check_by_patterns(edge.name)) {
                    check_undeclared(edge.name);
                }
            }
        }
    }

    // A branch that is not decided may still declare the property.
    bool is_lenient() const {
        return x_tools.is_lenient && x_mode != Mode::exact && x_writer.open_choices().empty();
    }

    void check_declared(std::string_view name, const Node& property) {
        const Writer written = x_tools.writers.property(x_writer, name);
        if (x_writer.declares_property(name)) {
            compare(property, written, step_to(name));
        } else if (is_lenient() || reads_quietly(property, written)) {
            return;
        } else if (is_unconstrained(written)) {
            refuse(
                "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                fmt::format(
                    "only the reader declares the property {}, and the writer's object is open, so it may hold "
                    "any value under that name; compatibilityPolicy=LENIENT allows this",
                    in_quotes(name)),
                step_to(name));
        } else {
            refuse(
                "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                fmt::format(
                    "only the reader declares the property {}, and it does not accept all that the writer's "
                    "additionalProperties or patternProperties allow under that name",
                    in_quotes(name)),
                step_to(name));
        }
    }

    // Returns whether the name is sure to match one of the reader's patterns.
    bool check_by_patterns(std::string_view name) {
        bool is_matched = false;
        for (const Edge& edge : x_reader.all(Role::pattern_property)) {
            if (!goes_on()) {
                break;
            }
            const Truth match = x_tools.validator.matches(edge.name, name);
            is_matched |= match == Truth::yes;
            if (match == Truth::no) {
                continue;
            }
            const Writer written = x_tools.writers.property(x_writer, name, edge.name);
            if (match == Truth::yes) {
                compare(*edge.node, written, step_to(name));
            } else if (!reads_quietly(*edge.node, written)) {
                refuse(
                    "PATTERN_PROPERTIES_NARROWED",
                    fmt::format(
                        "the registry cannot tell whether the name {} matches the reader's pattern {}, whose schema "
                        "does not accept all its values",
                        in_quotes(name), in_quotes(edge.name)),
                    step_to(name));
            }
        }
        return is_matched;
    }

    void check_undeclared(std::string_view name) {
        const Node* other = x_reader.find(Role::other_properties);
        if (other == nullptr || is_lenient() ||
            reads_quietly(*other, x_tools.writers.property(x_writer, name))) {
            return;
        }
        if (other->own.types == 0) {
            refuse(
                "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
                fmt::format(
                    "only the writer declares the property {}, and the reader's object is closed; "
                    "compatibilityPolicy=LENIENT allows this",
                    in_quotes(name)),
                step_to(name));
        } else {
            refuse(
                "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                fmt::format(
                    "only the writer declares the property {}, and the reader's additionalProperties does not "
                    "accept all its values",
                    in_quotes(name)),
                step_to(name));
        }
    }

    // Whether one of the writer's nodes keeps all values under names that it does not declare within
    // `schema`. If that is the reader's additionalProperties, the reader's patterns are exempt.
    bool covers_unnamed(const Node& schema, bool exempts_patterns) {
        return std::ranges::any_of(
                   x_writer.nodes,
                   [&](const Node* node) {
                       const auto is_covered = [&](const Edge& edge) {
                           return x_tools.work.spend_on_text(edge.name.size()) &&
                                  ((exempts_patterns &&
                                    x_reader.find(Role::pattern_property, edge.name) != nullptr) ||
                                   reads_quietly(schema, writer_of(edge.node)));
                       };
                       const Node* other = node->find(Role::other_properties);
                       return other != nullptr && reads_quietly(schema, writer_of(other)) &&
                              std::ranges::all_of(node->all(Role::pattern_property), is_covered);
                   }) ||
               reads_quietly(schema, {});
    }

    // The values of the writer's keyword with this role and name.
    Writer written_under(Role role, std::string_view name) {
        Writer written;
        for (const Node* node : x_writer.nodes) {
            written = x_tools.writers.with(std::move(written), node->find(role, name));
        }
        return written;
    }

    void check_unnamed_properties() {
        for (const Edge& edge : x_reader.all(Role::pattern_property)) {
            if (!goes_on(edge.name)) {
                return;
            }
            const Writer written = written_under(Role::pattern_property, edge.name);
            if (!written.nodes.empty()) {
                compare(*edge.node, written, step_to(fmt::format("/{}/", edge.name)));
            } else if (!covers_unnamed(*edge.node, false)) {
                refuse(
                    "PATTERN_PROPERTIES_NARROWED",
                    fmt::format(
                        "only the reader has the pattern {} in patternProperties, and the registry cannot tell "
                        "that it accepts all that the writer allows under such names",
                        in_quotes(edge.name)));
            }
        }
        const Node* other = x_reader.find(Role::other_properties);
        if (other == nullptr || !goes_on() || covers_unnamed(*other, true)) {
            return;
        }
        if (other->own.types == 0) {
            refuse("ADDITIONAL_PROPERTIES_REMOVED",
                   "the reader's object is closed, but the writer allows further properties");
            return;
        }
        const Writer written = written_under(Role::other_properties, {});
        if (!written.nodes.empty() && !reads_quietly(*other, written)) {
            compare(*other, written, ".*");
        } else {
            refuse("ADDITIONAL_PROPERTIES_NARROWED",
                   "the reader's additionalProperties does not accept all that the "
                   "writer allows under names that it does not declare");
        }
    }

    void check_dependents() {
        for (const Edge& edge : x_reader.all(Role::dependent)) {
            if (!goes_on(edge.name)) {
                return;
            }
            Writer written = x_writer.only(kObject);
            for (const Node* node : x_writer.nodes) {
                for (const Edge& promise : node->all(Role::dependent)) {
                    const bool applies =
                        x_tools.work.spend_on_text(edge.name.size()) && promise.name == edge.name;
                    written =
                        x_tools.writers.with(std::move(written), applies ? promise.node : nullptr);
                }
            }
            if (x_tools.writers.property(x_writer, edge.name).types != 0 &&
                !reads_quietly(*edge.node, written)) {
                refuse(
                    "DEPENDENCY_NARROWED",
                    fmt::format(
                        "the reader demands more than the writer of an object that has the property {}",
                        in_quotes(edge.name)));
                compare(*edge.node, written, {});
            }
        }
    }

    const Node& x_reader;
    const Assertions& x_own;
    const Writer& x_writer;
    Mode x_mode;
    Tools& x_tools;
    Judge& x_judge;
    bool x_is_met = true;
};

}  // namespace

bool meets_keyword_rules(const Node& reader, const Writer& writer, Mode mode, Tools& tools,
                         Judge& judge) {
    return KeywordRules(reader, writer, mode, tools, judge).check();
}

}  // namespace millrace::registry::json_schema
