#include "registry/json_schema/sameness.h"

#include <algorithm>
#include <vector>

namespace millrace::registry::json_schema {

bool Sameness::looks_same(const Node& a, const Node& b) {
    const auto is_same_label = [](const Edge& x, const Edge& y) {
        return x.role == y.role && x.name == y.name;
    };
    return a.bytes == b.bytes && x_work.spend_on_text(a.bytes) && a.own == b.own &&
           std::ranges::equal(a.edges, b.edges, is_same_label);
}

bool Sameness::is_same(const Node& a, const Node& b) {
    constexpr std::size_t kEdgeSteps = 20;
    if (&a == &b) {
        return true;
    }
    if (!x_work.spend(2) || a.bytes != b.bytes) {
        return false;
    }
    if (const auto known = x_known.find({&a, &b}); known != x_known.end()) {
        return known->second;
    }
    if (!looks_same(a, b)) {
        return false;
    }
    // Each pair counts as the same until a difference below it is found.
    std::multimap<Pair, Pair> parents;
    std::vector<Pair> pending = {{&a, &b}};
    std::vector<Pair> different;
    x_known[{&a, &b}] = true;
    while (!pending.empty()) {
        const Pair pair = pending.back();
        pending.pop_back();
        if (!x_work.spend(kEdgeSteps * (1 + pair.first->edges.size()))) {
            return false;
        }
        for (std::size_t at = 0; at < pair.first->edges.size(); ++at) {
            const Pair child = {pair.first->edges[at].node, pair.second->edges[at].node};
            const auto [known, is_new] = x_known.emplace(child, false);
            if (is_new && looks_same(*child.first, *child.second)) {
                known->second = true;
                pending.push_back(child);
            }
            if (known->second) {
                parents.emplace(child, pair);
            } else {
                different.push_back(pair);
            }
        }
    }
    while (!different.empty()) {
        const Pair pair = different.back();
        different.pop_back();
        if (std::exchange(x_known[pair], false)) {
            for (auto [parent, end] = parents.equal_range(pair); parent != end; ++parent) {
                different.push_back(parent->second);
            }
        }
    }
    return x_known[{&a, &b}];
}

}  // namespace millrace::registry::json_schema
