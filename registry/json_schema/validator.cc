#include "registry/json_schema/validator.h"

#include <algorithm>
#include <set>
#include <string>

namespace millrace::registry::json_schema {
namespace {

Truth answer_of(bool is_so) {
    return is_so ? Truth::yes : Truth::no;
}

Truth opposite(Truth answer) {
    return answer == Truth::unknown ? answer : answer_of(answer == Truth::no);
}

// Counts the answers of several subschemas or items.
struct Tally {
    Range yes = {.low = 0, .high = 0};

    void add(Truth answer) {
        yes.low += answer == Truth::yes ? 1 : 0;
        yes.high += answer == Truth::no ? 0 : 1;
    }
    Truth is_within(Range allowed) const {
        if (allowed.covers_low(yes) && allowed.covers_high(yes)) {
            return Truth::yes;
        }
        allowed.intersect(yes);
        return allowed.is_empty() ? Truth::no : Truth::unknown;
    }
};

bool is_printable_ascii(std::string_view text) {
    return std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
}

// Whether RE2, if it compiles the pattern, reads it as ECMAScript and Java do.
bool is_portable(std::string_view pattern) {
    bool is_in_class = false;
    for (std::size_t at = 0; at < pattern.size(); ++at) {
        const std::string_view rest = pattern.substr(at);
        if (rest.starts_with('\\')) {
            if (rest.size() < 2 || std::string_view("ACEPQapz01234567").contains(rest[1])) {
                return false;
            }
            ++at;
        } else if (is_in_class) {
            if (rest.starts_with('[') || rest.starts_with("&&")) {
                return false;
            }
            is_in_class = !rest.starts_with(']');
        } else if (rest.starts_with("[]") || rest.starts_with("[^]") || rest.starts_with("{,") ||
                   (rest.starts_with("(?") && !rest.starts_with("(?:"))) {
            return false;
        } else {
            is_in_class = rest.starts_with('[');
        }
    }
    return is_printable_ascii(pattern);
}

Number characters_in(std::string_view text) {
    return static_cast<Number>(
        std::ranges::count_if(text, [](char c) { return (c & 0xc0) != 0x80; }));
}

}  // namespace

Truth Validator::matches(std::string_view pattern, std::string_view text) {
    constexpr std::size_t kSimpleSteps = 2'000;
    constexpr std::size_t kComplexSteps = 100'000;
    const bool is_simple = kafka::Re2Pattern::is_simple(pattern);
    // Counted repetitions make the program far longer than the pattern.
    if (!x_work.spend(pattern.size() +
                      (text.size() + 1) * (is_simple ? 1 + pattern.size() / 8 : 200))) {
        return Truth::unknown;
    }
    const auto [compiled, is_new] = x_patterns.try_emplace(pattern);
    if (is_new && is_portable(pattern) && x_work.spend(is_simple ? kSimpleSteps : kComplexSteps)) {
        if (auto code = kafka::Re2Pattern::compile(".*(?:" + std::string(pattern) + ").*")) {
            compiled->second = std::move(*code);
        }
    }
    if (!compiled->second || !is_printable_ascii(text)) {
        return Truth::unknown;
    }
    return answer_of(compiled->second->matches(text));
}

Truth Validator::accepts(const Node& schema, const OrderedJson& value) {
    const Work::Level level(x_work);
    if (!x_work.spend(4 + schema.edges.size() + value.children.size())) {
        return Truth::unknown;
    }
    Truth answer = meets(schema.own, value);
    if (answer != Truth::no) {
        answer = std::min(answer, meets_in_place(schema, value));
    }
    if (answer != Truth::no && value.is_array()) {
        answer = std::min(answer, accepts_items(schema, value));
    }
    if (answer != Truth::no && value.is_object()) {
        answer = std::min(answer, accepts_members(schema, value));
    }
    return answer;
}

Truth Validator::accepts_name(const Node& schema, std::string_view name) {
    OrderedJson value;
    value.kind = OrderedJson::Kind::string;
    value.text = name;
    return accepts(schema, value);
}

std::string Validator::counted_identity(const OrderedJson& value) {
    std::string identity = x_work.is_over() ? "" : identity_of(value);
    x_work.spend(identity.size());
    return identity;
}

Truth Validator::meets(const Assertions& own, const OrderedJson& value) {
    x_work.spend_on_text(value.text.size());
    if ((own.types & type_of(value)) == 0 ||
        (own.constants && !own.has_constant(counted_identity(value)))) {
        return Truth::no;
    }
    const auto count = static_cast<Number>(value.children.size());
    if (value.is_number()) {
        const Number number = number_of(value);
        x_work.spend(own.multiple_of == 0 ? 4 : 100);
        return answer_of(own.number.contains(number) &&
                         (own.multiple_of == 0 || is_multiple(number, own.multiple_of)));
    }
    if (value.is_string()) {
        return std::min(answer_of(own.length.contains(characters_in(value.text))),
                        own.pattern ? matches(*own.pattern, value.text) : Truth::yes);
    }
    if (value.is_array()) {
        std::set<std::string> seen;
        const auto is_first = [&](const OrderedJson& item) {
            return seen.insert(counted_identity(item)).second;
        };
        return answer_of(own.items.contains(count) &&
                         (!own.has_unique_items || std::ranges::all_of(value.children, is_first)));
    }
    const auto is_there = [&](std::string_view name) {
        return x_work.spend_on_text(name.size()) && value.find(name) != nullptr;
    };
    return answer_of(!value.is_object() || (own.properties.contains(count) &&
                                            std::ranges::all_of(own.required, is_there)));
}

Truth Validator::meets_in_place(const Node& schema, const OrderedJson& value) {
    Truth answer = Truth::yes;
    Truth any = answer_of(schema.all(Role::any_of).empty());
    Tally one;
    for (const Edge& edge : schema.edges) {
        x_work.spend(edge.name.size() / 16);
        if (edge.role == Role::all_of ||
            (edge.role == Role::dependent && value.find(edge.name) != nullptr)) {
            answer = std::min(answer, accepts(*edge.node, value));
        } else if (edge.role == Role::any_of && any != Truth::yes) {
            any = std::max(any, accepts(*edge.node, value));
        } else if (edge.role == Role::one_of) {
            one.add(accepts(*edge.node, value));
        } else if (edge.role == Role::negation) {
            answer = std::min(answer, opposite(accepts(*edge.node, value)));
        }
    }
    if (!schema.all(Role::one_of).empty()) {
        answer = std::min(answer, one.is_within({.low = 1, .high = 1}));
    }
    if (const Node* condition = schema.find(Role::condition)) {
        const Truth holds = accepts(*condition, value);
        if (const Node* then = schema.find(Role::then); then != nullptr && holds != Truth::no) {
            answer = std::min(answer, std::max(opposite(holds), accepts(*then, value)));
        }
        if (const Node* other = schema.find(Role::otherwise);
            other != nullptr && holds != Truth::yes) {
            answer = std::min(answer, std::max(holds, accepts(*other, value)));
        }
    }
    return std::min(answer, any);
}

Truth Validator::accepts_items(const Node& schema, const OrderedJson& array) {
    const bool is_opaque =
        schema.find(Role::unevaluated_items) != nullptr && !array.children.empty();
    Truth answer = is_opaque ? Truth::unknown : Truth::yes;
    const Node* contains = schema.find(Role::contains);
    Tally contained;
    for (std::size_t at = 0; at < array.children.size(); ++at) {
        if (const Node* item = schema.item(at)) {
            answer = std::min(answer, accepts(*item, array.children[at]));
        }
        if (contains != nullptr) {
            contained.add(accepts(*contains, array.children[at]));
        }
    }
    return contains == nullptr ? answer
                               : std::min(answer, contained.is_within(schema.own.contained));
}

Truth Validator::accepts_members(const Node& schema, const OrderedJson& object) {
    const bool is_opaque =
        schema.find(Role::unevaluated_properties) != nullptr && !object.children.empty();
    Truth answer = is_opaque ? Truth::unknown : Truth::yes;
    for (const OrderedJson& member : object.children) {
        if (!x_work.spend_on_text(member.key.size())) {
            return Truth::unknown;
        }
        const Node* property = schema.find(Role::property, member.key);
        Truth is_named = answer_of(property != nullptr);
        if (property != nullptr) {
            answer = std::min(answer, accepts(*property, member));
        }
        for (const Edge& edge : schema.all(Role::pattern_property)) {
            const Truth match = matches(edge.name, member.key);
            is_named = std::max(is_named, match);
            if (match != Truth::no) {
                answer = std::min(answer, std::max(opposite(match), accepts(*edge.node, member)));
            }
        }
        if (const Node* other = schema.find(Role::other_properties);
            other != nullptr && is_named != Truth::yes) {
            answer = std::min(answer, std::max(is_named, accepts(*other, member)));
        }
        if (const Node* names = schema.find(Role::property_names)) {
            answer = std::min(answer, accepts_name(*names, member.key));
        }
    }
    return answer;
}

}  // namespace millrace::registry::json_schema
