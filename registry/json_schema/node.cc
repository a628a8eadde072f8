#include "registry/json_schema/node.h"

#include <algorithm>
#include <set>

namespace millrace::registry::json_schema {
namespace {

bool is_edge_before(const Edge& a, const Edge& b) {
    return a.role != b.role ? a.role < b.role : a.name < b.name;
}

}  // namespace

bool Range::covers_low(const Range& other) const {
    return low < other.low || (low == other.low && (!excludes_low || other.excludes_low));
}

bool Range::covers_high(const Range& other) const {
    return high > other.high || (high == other.high && (!excludes_high || other.excludes_high));
}

bool Range::contains(Number number) const {
    const Range point = {.low = number, .high = number};
    return covers_low(point) && covers_high(point);
}

bool Range::is_empty() const {
    return low > high || (low == high && (excludes_low || excludes_high));
}

void Range::intersect(const Range& other) {
    if (covers_low(other)) {
        low = other.low;
        excludes_low = other.excludes_low;
    }
    if (covers_high(other)) {
        high = other.high;
        excludes_high = other.excludes_high;
    }
}

bool Assertions::requires_property(std::string_view name) const {
    return std::binary_search(required.begin(), required.end(), name);
}

bool Assertions::has_constant(std::string_view identity) const {
    return std::ranges::binary_search(*constants, identity, {}, &Constant::identity);
}

std::span<const Edge> Node::all(Role role) const {
    return std::ranges::equal_range(edges, role, {}, &Edge::role);
}

const Node* Node::find(Role role, std::string_view name) const {
    const auto found =
        std::lower_bound(edges.begin(), edges.end(), Edge{role, name, nullptr}, is_edge_before);
    return found != edges.end() && found->role == role && found->name == name ? found->node
                                                                              : nullptr;
}

const Node* Node::item(std::size_t position) const {
    const std::span<const Edge> prefix = all(Role::prefix_item);
    return position < prefix.size() ? prefix[position].node : find(Role::other_items);
}

void Node::sort_edges() {
    // A multiset keeps equal edges in their order. This libstdc++'s stable_sort draws a warning.
    const std::multiset<Edge, decltype(&is_edge_before)> sorted(edges.begin(), edges.end(),
                                                                is_edge_before);
    edges.assign(sorted.begin(), sorted.end());
}

}  // namespace millrace::registry::json_schema
