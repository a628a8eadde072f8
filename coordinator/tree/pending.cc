#include "coordinator/tree/pending.h"

#include <algorithm>
#include <functional>

#include "lib/base/check.h"

namespace millrace::coordinator::tree {

namespace {

std::string_view root_or(std::string_view path) {
    return path.empty() ? "/" : path;
}

}  // namespace

std::optional<FutureNode> Pending::find(std::string_view path) const {
    path = root_or(path);
    if (!x_nodes.empty()) {
        const auto found = x_nodes.find(path);
        if (found != x_nodes.end()) {
            const FutureNode& node = found->second.node;
            return node.exists ? std::optional(node) : std::nullopt;
        }
    }
    const Node* node = x_tree.find(path);
    if (node == nullptr) {
        return std::nullopt;
    }
    const NodeStat stat = node->stat();
    return FutureNode{.version = stat.version,
                      .cversion = stat.cversion,
                      .aversion = stat.aversion,
                      .owner = stat.ephemeral_owner,
                      .child_count = static_cast<std::int64_t>(node->child_count()),
                      .data_size = static_cast<std::int64_t>(node->data_size()),
                      .acl = node->acl,
                      .changed_acl = nullptr};
}

const AclList& Pending::acl_of(const FutureNode& node) const {
    return node.changed_acl ? *node.changed_acl : x_tree.acls().get(node.acl);
}

void Pending::note_owner(const std::string& path, const FutureNode& node, bool added) {
    if (node.owner == 0 || !node.exists ||
        owner_kind(node.owner, x_tree.extended_types()) != OwnerKind::session) {
        return;
    }
    if (added) {
        x_ephemerals[node.owner].insert(path);
        return;
    }
    const auto found = x_ephemerals.find(node.owner);
    CHECK(found != x_ephemerals.end() && found->second.erase(path) == 1);
    if (found->second.empty()) {
        x_ephemerals.erase(found);
    }
}

void Pending::put(std::string_view path, FutureNode node) {
    path = root_or(path);
    CHECK(node.zxid > 0);
    auto place = x_nodes.find(path);
    if (place == x_nodes.end()) {
        place = x_nodes.try_emplace(std::string(path)).first;
    }
    Entry& entry = place->second;
    if (entry.changes > 0) {
        note_owner(place->first, entry.node, false);
    }
    note_owner(place->first, node, true);
    ++entry.changes;
    x_order.push_back({node.zxid, &*place});
    FutureNode before = std::exchange(entry.node, std::move(node));
    if (x_undoable) {
        x_undo.push_back({&*place, std::move(before)});
    }
}

void Pending::drop_change(Nodes::value_type& entry) {
    if (--entry.second.changes == 0) {
        note_owner(entry.first, entry.second.node, false);
        x_nodes.erase(x_nodes.find(entry.first));
    }
}

void Pending::begin_undoable() {
    CHECK(!x_undoable);
    x_undoable = true;
    x_order_mark = x_order.size();
}

void Pending::undo() {
    CHECK(x_undoable);
    while (!x_undo.empty()) {
        auto& [entry, before] = x_undo.back();
        if (entry->second.changes > 1) {
            note_owner(entry->first, entry->second.node, false);
            note_owner(entry->first, before, true);
            entry->second.node = std::move(before);
        }
        drop_change(*entry);
        x_undo.pop_back();
    }
    x_order.resize(x_order_mark);
    x_undoable = false;
}

void Pending::keep() {
    CHECK(x_undoable);
    x_undo.clear();
    x_undoable = false;
}

void Pending::applied(std::int64_t zxid) {
    while (!x_order.empty() && x_order.front().zxid <= zxid) {
        drop_change(*x_order.front().entry);
        x_order.pop_front();
    }
}

std::set<std::string> Pending::ephemerals(std::int64_t session) const {
    std::set<std::string> paths;
    const auto pending = x_ephemerals.find(session);
    if (pending != x_ephemerals.end()) {
        paths = pending->second;
    }
    if (const NodeTree::PathSet* applied = x_tree.ephemerals(session)) {
        for (const std::string_view path : *applied) {
            // What is pending for a node counts, a removal too.
            if (!x_nodes.contains(path)) {
                paths.emplace(path);
            }
        }
    }
    return paths;
}

std::optional<std::vector<std::string_view>> Pending::subtree(std::string_view top,
                                                              std::size_t nodes_max,
                                                              std::size_t& steps) const {
    std::vector<std::string_view> paths{top};
    std::size_t expected = 1;  // the top, and the children of the nodes visited
    for (std::size_t i = 0; i < paths.size(); ++i) {
        expected += static_cast<std::size_t>(find(paths[i])->child_count);
        const Node* applied = x_tree.find(paths[i]);
        const std::size_t children = applied == nullptr ? 0 : applied->child_count();
        if (expected > nodes_max || children > steps) {
            return std::nullopt;
        }
        steps -= children;
        if (children > 0) {
            applied->children()->for_each([&](const Node& child) {
                if (find(child.path())) {
                    paths.push_back(child.path());
                }
            });
        }
    }
    // The other nodes are not in the tree yet.
    if (paths.size() < expected) {
        if (x_nodes.size() > steps) {
            return std::nullopt;
        }
        steps -= x_nodes.size();
        for (const auto& [path, entry] : x_nodes) {
            if (entry.node.exists && path.starts_with(top) && path[top.size()] == '/' &&
                x_tree.find(path) == nullptr) {
                paths.push_back(path);
            }
        }
    }
    if (paths.size() > nodes_max) {
        return std::nullopt;
    }
    std::ranges::sort(paths, std::greater());
    return paths;
}

void Pending::invariants() const {
    std::int64_t last = 0;
    for (const Change& change : x_order) {
        CHECK(change.zxid >= last);
        last = change.zxid;
    }
    std::size_t changes = 0;
    for (const auto& [path, entry] : x_nodes) {
        const FutureNode& node = entry.node;
        changes += entry.changes;
        CHECK(entry.changes > 0);
        CHECK(node.zxid > x_tree.last_zxid(), "an applied change is still pending");
        CHECK(node.exists ? node.child_count >= 0 : node.child_count == 0);
    }
    std::size_t ephemerals = 0;
    for (const auto& [session, paths] : x_ephemerals) {
        CHECK(!paths.empty());
        ephemerals += paths.size();
        for (const std::string& path : paths) {
            const auto found = x_nodes.find(path);
            CHECK(found != x_nodes.end() && found->second.node.exists &&
                  found->second.node.owner == session);
        }
    }
    for (const auto& [path, entry] : x_nodes) {
        const bool owned =
            entry.node.exists &&
            owner_kind(entry.node.owner, x_tree.extended_types()) == OwnerKind::session;
        ephemerals -= owned ? 1 : 0;
    }
    CHECK(ephemerals == 0);
    CHECK(changes == x_order.size());
    CHECK(!x_undoable && x_undo.empty());
}

}  // namespace millrace::coordinator::tree
