// Turns documents into nodes, and checks each subschema on the way.
#pragma once

#include <deque>
#include <string>

#include "registry/json_schema/documents.h"
#include "registry/json_schema/node.h"

namespace millrace::registry::json_schema {

// It points into its documents.
struct Graph {
    std::deque<Node> nodes;  // the root is the first
    // A dynamic reference whose target depends on the way to it. If there is one, the nodes say
    // only where it leads first.
    std::string ambiguous_ref;
};

// It reads all subschemas of the first document, and those of the others that a $ref reaches.
Status build_graph(const Documents& documents, Graph& graph);

}  // namespace millrace::registry::json_schema
