#include "registry/json_schema/writer.h"

#include <algorithm>
#include <cmath>

namespace millrace::registry::json_schema {
namespace {

// The values of null, of boolean, or of both.
const std::vector<Constant>& literals() {
    using Kind = OrderedJson::Kind;
    static const std::vector<OrderedJson> kValues = {{.kind = Kind::boolean, .text = "false"},
                                                     {.kind = Kind::null, .text = "null"},
                                                     {.kind = Kind::boolean, .text = "true"}};
    static const std::vector<Constant> kLiterals = {
        {"false", &kValues[0]}, {"null", &kValues[1]}, {"true", &kValues[2]}};
    return kLiterals;
}

}  // namespace

Range Writer::range(Range Assertions::* keyword) const {
    Range all = Assertions().*keyword;
    for (const Node* node : nodes) {
        all.intersect(node->own.*keyword);
        if (keyword == &Assertions::properties) {
            all.intersect({.low = static_cast<Number>(node->own.required.size())});
        }
        const Node* rest = node->find(Role::other_items);
        if (keyword == &Assertions::items && rest != nullptr && rest->own.types == 0) {
            all.intersect({.high = static_cast<Number>(node->all(Role::prefix_item).size())});
        }
    }
    return all;
}

Range Writer::numbers() const {
    const Range all = range(&Assertions::number);
    if ((types & kFraction) != 0) {
        return all;
    }
    // Where adding 1 has no effect on a huge bound, the range only stays a little wider.
    return {.low = all.excludes_low ? std::floor(all.low) + 1 : std::ceil(all.low),
            .high = all.excludes_high ? std::ceil(all.high) - 1 : std::floor(all.high)};
}

bool Writer::requires_property(std::string_view name) const {
    return std::ranges::any_of(nodes,
                               [&](const Node* node) { return node->own.requires_property(name); });
}

bool Writer::declares_property(std::string_view name) const {
    return std::ranges::any_of(
        nodes, [&](const Node* node) { return node->find(Role::property, name) != nullptr; });
}

std::vector<Choice> Writer::open_choices() const {
    std::vector<Choice> open;
    for (const Node* node : nodes) {
        for (const Role role : {Role::any_of, Role::one_of}) {
            const auto is_this = [&](const Choice& c) { return c.node == node && c.role == role; };
            if (node->find(role) != nullptr && std::ranges::none_of(decided, is_this)) {
                open.push_back({node, role, 0});
            }
        }
    }
    return open;
}

const std::vector<Constant>* Writer::constants() const {
    const std::vector<Constant>* fewest =
        (types & ~(kNull | kBoolean)) == 0 ? &literals() : nullptr;
    for (const Node* node : nodes) {
        if (node->own.constants &&
            (fewest == nullptr || node->own.constants->size() < fewest->size())) {
            fewest = &*node->own.constants;
        }
    }
    return fewest;
}

Writer Writer::only(Types wanted) const {
    Writer narrower = *this;
    narrower.types &= wanted;
    return narrower;
}

void Writers::add(Writer& writer, const Node* node) {
    if (node == nullptr || !x_work.spend(4 + writer.nodes.size()) ||
        std::ranges::find(writer.nodes, node) != writer.nodes.end()) {
        return;
    }
    writer.nodes.push_back(node);
    writer.types &= node->own.types;
    if (node->own.multiple_of != 0 && node->own.multiple_of == std::floor(node->own.multiple_of)) {
        writer.types &= ~kFraction;
    }
    for (const Edge& part : node->all(Role::all_of)) {
        add(writer, part.node);
    }
}

Writer Writers::with(Writer writer, const Node* node) {
    add(writer, node);
    return writer;
}

Writer Writers::decide(Writer writer, const Choice& choice) {
    writer.decided.push_back(choice);
    add(writer, choice.branches()[choice.branch].node);
    return writer;
}

Writer Writers::item(const Writer& array, std::size_t position) {
    Writer writer;
    x_work.spend(array.nodes.size());
    for (const Node* node : array.nodes) {
        add(writer, node->item(position));
    }
    return writer;
}

Writer Writers::property(const Writer& object, std::string_view name,
                         std::optional<std::string_view> matched) {
    Writer writer;
    for (const Node* node : object.nodes) {
        if (!x_work.spend(4 + name.size() / 8)) {
            break;
        }
        const Node* declared = node->find(Role::property, name);
        add(writer, declared);
        bool is_other = declared == nullptr;
        for (const Edge& edge : node->all(Role::pattern_property)) {
            const Truth match =
                edge.name == matched ? Truth::yes : x_validator.matches(edge.name, name);
            add(writer, match == Truth::yes ? edge.node : nullptr);
            is_other &= match == Truth::no;
        }
        add(writer, is_other ? node->find(Role::other_properties) : nullptr);
        const Node* names = node->find(Role::property_names);
        if (names != nullptr && x_validator.accepts_name(*names, name) == Truth::no) {
            writer.types = 0;
        }
    }
    return writer;
}

bool Writers::may_write(const Writer& writer, const OrderedJson& value) {
    // The last nodes are the decided branches, which say the most.
    return x_work.spend_on_text(value.text.size()) && (writer.types & type_of(value)) != 0 &&
           std::none_of(writer.nodes.rbegin(), writer.nodes.rend(), [&](const Node* node) {
               return x_validator.accepts(*node, value) == Truth::no;
           });
}

Types Writers::types_of_constants(const Writer& writer, const std::vector<Constant>& constants) {
    Types types = 0;
    for (const Constant& constant : constants) {
        if (!x_work.spend_on_text(constant.identity.size())) {
            break;
        }
        const Types type = type_of(*constant.value);
        if ((types & type) == 0 && may_write(writer, *constant.value)) {
            types |= type;
        }
    }
    return types;
}

bool Writers::lacks_required_property(const Writer& writer, int levels) {
    return std::ranges::any_of(writer.nodes, [&](const Node* node) {
        return std::ranges::any_of(node->own.required, [&](std::string_view name) {
            return possible_types(property(writer, name), levels) == 0;
        });
    });
}

Types Writers::possible_types(const Writer& writer, int levels) {
    if (writer.types == 0 || !x_work.spend(8 + 8 * writer.nodes.size())) {
        return 0;
    }
    if (const std::vector<Constant>* constants = writer.constants()) {
        return types_of_constants(writer, *constants);
    }
    Types types = writer.types;
    types &= writer.numbers().is_empty() ? ~kNumber : kAnyType;
    types &= writer.range(&Assertions::length).is_empty() ? ~kString : kAnyType;
    types &= writer.range(&Assertions::items).is_empty() ? ~kArray : kAnyType;
    types &= writer.range(&Assertions::properties).is_empty() ? ~kObject : kAnyType;
    if (levels == 0) {
        return types;
    }
    if ((types & kObject) != 0 && lacks_required_property(writer, levels - 1)) {
        types &= ~kObject;
    }
    for (Choice choice : writer.open_choices()) {
        Types in_branches = 0;
        for (; choice.branch < choice.branches().size() && (types & ~in_branches) != 0;
             ++choice.branch) {
            in_branches |= possible_types(decide(writer, choice), levels - 1);
        }
        types &= in_branches;
    }
    return types;
}

}  // namespace millrace::registry::json_schema
