// Changes that are ordered and not applied yet, laid over the tree: what prepare checks its requests against.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "coordinator/tree/node_tree.h"

namespace millrace::coordinator::tree {

// A node as it will stand once everything pending is applied.
struct FutureNode {
    std::int64_t zxid = 0;  // of the pending change; 0 for a node as it stands in the tree
    bool exists = true;
    std::int32_t version = 0;
    std::int32_t cversion = 0;
    std::int32_t aversion = 0;
    std::int64_t owner = 0;
    std::int64_t child_count = 0;
    std::int64_t data_size = 0;
    // The list: by its number in the tree, unless a pending change sets it.
    AclId acl = kOpenAcl;
    std::shared_ptr<const AclList> changed_acl;
};

class Pending {
 public:
    explicit Pending(const NodeTree& tree) : x_tree(tree) {}

    // Nothing when the node does not, or will not, exist. "" and "/" both name the root.
    std::optional<FutureNode> find(std::string_view path) const;
    const AclList& acl_of(const FutureNode& node) const;
    // Lays a state over the tree. Remembers what was there till the mark is forgotten.
    void put(std::string_view path, FutureNode node);

    // A multi that fails takes back what it has laid: begin_undoable, then undo or keep.
    void begin_undoable();
    void undo();
    void keep();

    // Forgets the changes of transactions up to this one; they are in the tree by now.
    void applied(std::int64_t zxid);
    // The session's ephemeral nodes, pending creations and removals counted in; ordered.
    std::set<std::string> ephemerals(std::int64_t session) const;
    // The paths of an existing node and of all that will be below it, children before their parents. They are valid until the next
    // undo() or applied(). Each node that is looked at costs one of `steps`. Returns nothing if there are more than nodes_max, or if the
    // steps run out.
    std::optional<std::vector<std::string_view>> subtree(std::string_view top,
                                                         std::size_t nodes_max,
                                                         std::size_t& steps) const;

    std::size_t size() const { return x_nodes.size(); }
    void invariants() const;

 private:
    struct Hash {
        using is_transparent = void;
        std::size_t operator()(std::string_view text) const {
            return std::hash<std::string_view>()(text);
        }
    };
    struct Entry {
        FutureNode node;
        std::size_t changes = 0;  // of x_order that are about it
    };
    // Entries stay where they are.
    using Nodes = std::unordered_map<std::string, Entry, Hash, std::equal_to<>>;
    struct Change {
        std::int64_t zxid = 0;
        Nodes::value_type* entry = nullptr;
    };
    struct Undo {
        Nodes::value_type* entry = nullptr;
        FutureNode before;  // unless the entry is new
    };

    // Keeps x_ephemerals in step with a node that is laid over the tree or taken away.
    void note_owner(const std::string& path, const FutureNode& node, bool added);
    // Takes one change off an entry, and the entry with the last one.
    void drop_change(Nodes::value_type& entry);

    const NodeTree& x_tree;
    Nodes x_nodes;
    // By session: the nodes of x_nodes that will be its ephemeral ones.
    boost::unordered_flat_map<std::int64_t, std::set<std::string>> x_ephemerals;
    std::deque<Change> x_order;
    std::vector<Undo> x_undo;
    std::size_t x_order_mark = 0;
    bool x_undoable = false;
};

}  // namespace millrace::coordinator::tree
