// What is known about the values that a writer can put in one place. Every answer here may allow
// more than the writer does, and never less.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "registry/json_schema/validator.h"

namespace millrace::registry::json_schema {

// An anyOf or a oneOf, and one of its branches.
struct Choice {
    const Node* node = nullptr;
    Role role = Role::any_of;
    std::size_t branch = 0;

    std::span<const Edge> branches() const { return node->all(role); }
};

// The values of these types that all nodes accept. With a node, it has the parts of its allOf.
struct Writer {
    Types types = kAnyType;
    std::vector<const Node*> nodes;
    // The branches that the value is taken to match. They are among the nodes.
    std::vector<Choice> decided;

    Range range(Range Assertions::* keyword) const;
    // The range of numbers, with whole bounds if there are no fractions.
    Range numbers() const;
    bool requires_property(std::string_view name) const;
    bool declares_property(std::string_view name) const;
    std::vector<Choice> open_choices() const;
    // A list that has all its values and perhaps more, or null.
    const std::vector<Constant>* constants() const;
    Writer only(Types wanted) const;
};

// Derives writers from others.
class Writers {
 public:
    Writers(Work& work, Validator& validator) : x_work(work), x_validator(validator) {}

    // A null node adds nothing.
    Writer with(Writer writer, const Node* node);
    Writer decide(Writer writer, const Choice& choice);
    Writer item(const Writer& array, std::size_t position);
    // If a pattern is given, the name is taken to match it.
    Writer property(const Writer& object, std::string_view name,
                    std::optional<std::string_view> matched = {});

    bool may_write(const Writer& writer, const OrderedJson& value);
    // It looks for contradictions so many levels into required properties and branches.
    Types possible_types(const Writer& writer, int levels);

 private:
    void add(Writer& writer, const Node* node);
    Types types_of_constants(const Writer& writer, const std::vector<Constant>& constants);
    bool lacks_required_property(const Writer& writer, int levels);

    Work& x_work;
    Validator& x_validator;
};

}  // namespace millrace::registry::json_schema
