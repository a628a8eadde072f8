#include "registry/json_schema/graph.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <unordered_map>

#include "lib/base/unicode.h"
#include "registry/json_schema/assertions.h"
#include "registry/json_schema/bounds.h"

namespace millrace::registry::json_schema {
namespace {

std::size_t bytes_of(const Node& node) {
    constexpr std::size_t kItemBytes = 16;
    std::size_t bytes = node.own.pattern.value_or("").size();
    for (const Edge& edge : node.edges) {
        bytes += kItemBytes + edge.name.size();
    }
    for (const std::string_view name : node.own.required) {
        bytes += kItemBytes + name.size();
    }
    if (node.own.constants) {
        for (const Constant& constant : *node.own.constants) {
            bytes += kItemBytes + constant.identity.size();
        }
    }
    return bytes;
}

// The properties that a schema evaluates, itself or through the subschemas that are in place.
struct Evaluated {
    std::set<std::pair<Role, std::string_view>> named;
    bool has_all = false;
    std::set<const Node*> visited;

    void collect(const Node& node, bool is_conditional_too, std::size_t& steps) {
        const bool is_first = visited.empty();
        if (steps > kValuesMax || !visited.insert(&node).second) {
            return;
        }
        for (const Edge& edge : node.edges) {
            steps += 1 + edge.name.size() / 16;
            if (edge.role == Role::property || edge.role == Role::pattern_property) {
                named.emplace(edge.role, edge.name);
            } else if (edge.role == Role::all_of || (is_conditional_too && edge.is_in_place())) {
                collect(*edge.node, is_conditional_too, steps);
            }
            has_all |= edge.role == Role::other_properties ||
                       (edge.role == Role::unevaluated_properties && !is_first);
        }
    }
};

class GraphBuilder {
 public:
    GraphBuilder(const Documents& documents, Graph& graph)
        : x_documents(documents), x_graph(graph) {}

    Status build() {
        TRY(node_for(x_documents.root()));
        // The list grows while it is read, so a long chain of $refs takes no stack.
        const std::deque<Node>& nodes = x_graph.nodes;
        std::size_t filled = 0;
        for (; filled < nodes.size(); ++filled) {
            TRY(fill(x_graph.nodes[filled], x_sources[filled]));
        }
        for (const Node& node : nodes) {
            TRY(chain_length(node, 1));
        }
        for (std::size_t at = 0; at < filled; ++at) {
            simplify_unevaluated_properties(x_graph.nodes[at]);
            simplify_unevaluated_items(x_graph.nodes[at]);
        }
        for (Node& node : x_graph.nodes) {
            node.bytes = bytes_of(node);
        }
        return {};
    }

 private:
    // A list of names stands for a schema that requires them.
    Result<const Node*> node_for(Located schema, bool may_be_names = false) {
        const OrderedJson& value = *schema.value;
        if (!value.is_object() && value.kind != OrderedJson::Kind::boolean &&
            !(may_be_names && value.is_array())) {
            return x_documents.fault(value,
                                     "a schema must be an object, true or false, but this is " +
                                         unicode::excerpt(identity_of(value)));
        }
        const Node*& node = x_node_of[&value];
        if (node == nullptr) {
            if (x_sources.size() == kSubschemasMax) {
                return fail(Errc::too_large,
                            fmt::format("the schema and its references have more than {} "
                                        "subschemas; use a smaller schema",
                                        kSubschemasMax));
            }
            node = &x_graph.nodes.emplace_back();
            x_sources.push_back(schema);
        }
        return node;
    }

    Status fill(Node& node, Located schema) {
        const OrderedJson& value = *schema.value;
        if (value.is_array()) {
            node.own.required = TRY(read_names(x_documents, value));
            return {};
        }
        if (!value.is_object()) {
            node.own.types = value.text == "true" ? kAnyType : 0;
            return {};
        }
        node.has_default = value.find("default") != nullptr;
        // Up to draft 7, the keywords beside $ref have no effect.
        const Draft draft = schema.resource->draft;
        const bool is_only_ref = draft <= Draft::v7 && value.find("$ref") != nullptr;
        if (!is_only_ref) {
            node.own = TRY(read_assertions(x_documents, schema));
        }
        for (const std::uint32_t at : value.by_key) {
            const OrderedJson& member = value.children[at];
            const Applicator* applicator = applicator_of(member, draft);
            if (applicator == nullptr) {
                TRY(x_documents.tolerate(add_ref(node, member, *schema.resource)));
            } else if (applicator->role ? !is_only_ref : !schema.resource->is_referenced) {
                TRY(add_subschemas(node, member, *applicator, schema));
            }
        }
        node.sort_edges();
        return {};
    }

    Status add_ref(Node& node, const OrderedJson& member, const Resource& resource) {
        const bool is_dynamic = (member.key == "$dynamicRef" && resource.draft == Draft::v2020) ||
                                (member.key == "$recursiveRef" && resource.draft == Draft::v2019);
        if (member.key != "$ref" && !is_dynamic) {
            return {};
        }
        Located target = TRY(x_documents.follow(member, resource));
        if (is_dynamic) {
            const std::optional<Located> last = x_documents.follow_dynamic(member, target);
            target = last.value_or(target);
            if (!last) {
                x_graph.ambiguous_ref = member.key + " " + in_quotes(member.text);
            }
        }
        node.edges.push_back({Role::all_of, {}, TRY(node_for(target))});
        return {};
    }

    Status check_form(const OrderedJson& member, const Applicator& applicator) const {
        const bool may_be_empty = applicator.role == Role::prefix_item;
        if (applicator.form == Applicator::Form::list &&
            (!member.is_array() || (member.children.empty() && !may_be_empty))) {
            return x_documents.fault(member, "it must be an array of one or more schemas");
        }
        if (applicator.form == Applicator::Form::map && !member.is_object()) {
            return x_documents.fault(member, "it must be an object with a member for each name");
        }
        if (applicator.form == Applicator::Form::one && member.key == "items" &&
            member.is_array()) {
            return x_documents.fault(
                member, "in draft 2020-12 it must be one schema; use prefixItems for a list");
        }
        return {};
    }

    Status add_subschemas(Node& node, const OrderedJson& member, const Applicator& applicator,
                          Located parent) {
        if (Status form = check_form(member, applicator); !form) {
            return x_documents.tolerate(std::move(form));
        }
        const OrderedJson* items = parent.value->find("items");
        const bool has_effect = applicator.role && (member.key != "additionalItems" ||
                                                    (items != nullptr && items->is_array()));
        const bool is_one = applicator.form == Applicator::Form::one;
        const bool may_be_names = member.key == "dependencies" || member.key == "dependentRequired";
        for (const OrderedJson& child :
             is_one ? std::span(&member, 1) : std::span(member.children)) {
            if (member.key == "dependentRequired") {
                TRY(read_names(x_documents, child));
            } else if (applicator.role == Role::pattern_property) {
                TRY(x_documents.tolerate(check_pattern(x_documents, child, child.key)));
            }
            const auto target = node_for(x_documents.locate(child, *parent.resource), may_be_names);
            if (!target) {
                TRY(x_documents.tolerate(fail(target.error())));
            } else if (has_effect) {
                node.edges.push_back(
                    {*applicator.role, is_one ? std::string_view() : child.key, *target});
            }
        }
        return {};
    }

    std::unexpected<Error> fault_at(const Node& node, std::string_view message, Errc code) const {
        std::size_t at = 0;
        while (&x_graph.nodes[at] != &node) {
            ++at;
        }
        return x_documents.fault(*x_sources[at].value, message, code);
    }

    // The length of the longest chain of subschemas in place that starts here.
    Result<std::size_t> chain_length(const Node& node, std::size_t depth) {
        const auto [known, is_new] = x_chain_lengths.emplace(&node, 0);
        std::size_t& stored = known->second;
        if (!is_new && stored == 0) {
            return fault_at(
                node,
                "it refers to itself for the same value, so validation would never end; "
                "recursion has to pass through a property or an item",
                Errc::malformed);
        }
        if (depth + stored > kChainMax + (is_new ? 0 : 1)) {
            return fault_at(
                node,
                fmt::format("more than {} subschemas apply to the same value, each through the one "
                            "before it; use fewer levels of $ref, allOf, anyOf and oneOf",
                            kChainMax),
                Errc::too_large);
        }
        if (is_new) {
            std::size_t longest = 0;
            for (const Edge& edge : node.edges) {
                if (edge.is_in_place()) {
                    longest = std::max(longest, TRY(chain_length(*edge.node, depth + 1)));
                }
            }
            stored = longest + 1;
        }
        return stored;
    }

    // Where the evaluated properties do not depend on the data, the keyword is the same as
    // additionalProperties in a schema that lists them all. Otherwise it stays as it is.
    void simplify_unevaluated_properties(Node& node) {
        const Node* rest = node.find(Role::unevaluated_properties);
        if (rest == nullptr) {
            return;
        }
        Evaluated always;
        Evaluated ever;
        always.collect(node, false, x_steps);
        ever.collect(node, true, x_steps);
        const bool is_fixed = always.has_all || (!ever.has_all && always.named == ever.named);
        if (x_steps > kValuesMax || !is_fixed) {
            return;
        }
        std::erase_if(node.edges,
                      [](const Edge& edge) { return edge.role == Role::unevaluated_properties; });
        if (always.has_all) {
            return;
        }
        const Node* anything = &x_graph.nodes.emplace_back();
        Node& closure = x_graph.nodes.emplace_back();
        for (const auto& [role, name] : always.named) {
            closure.edges.push_back({role, name, anything});
        }
        closure.edges.push_back({Role::other_properties, {}, rest});
        node.edges.push_back({Role::all_of, {}, &closure});
        node.sort_edges();
    }

    static void simplify_unevaluated_items(Node& node) {
        if (node.find(Role::unevaluated_items) == nullptr) {
            return;
        }
        // That edge is the last, and those in place are the first.
        if (node.find(Role::other_items) != nullptr) {
            node.edges.pop_back();
        } else if (!node.edges.front().is_in_place() && !node.own.evaluates_contained) {
            node.edges.back().role = Role::other_items;
            node.sort_edges();
        }
    }

    const Documents& x_documents;
    Graph& x_graph;
    std::vector<Located> x_sources;  // in the order of the nodes
    std::unordered_map<const OrderedJson*, const Node*> x_node_of;
    std::unordered_map<const Node*, std::size_t> x_chain_lengths;  // 0 while it is being measured
    std::size_t x_steps = 0;  // of the simplification, which is given up when they are too many
};

}  // namespace

Status build_graph(const Documents& documents, Graph& graph) {
    return GraphBuilder(documents, graph).build();
}

}  // namespace millrace::registry::json_schema
