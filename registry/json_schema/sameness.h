// Says whether two subschemas have the same keywords at every depth, annotations aside.
#pragma once

#include <map>
#include <utility>

#include "registry/json_schema/bounds.h"
#include "registry/json_schema/node.h"

namespace millrace::registry::json_schema {

// It visits each pair of nodes once and does not recurse, so what has not changed is cheap at any size.
class Sameness {
 public:
    explicit Sameness(Work& work) : x_work(work) {}

    bool is_same(const Node& a, const Node& b);

 private:
    using Pair = std::pair<const Node*, const Node*>;

    bool looks_same(const Node& a, const Node& b);

    Work& x_work;
    std::map<Pair, bool> x_known;
};

}  // namespace millrace::registry::json_schema
