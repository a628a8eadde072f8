#include "coordinator/tree/frozen_view.h"

#include <algorithm>

namespace millrace::coordinator::tree {

namespace {

std::string_view file_path(std::string_view path) {
    return path == "/" ? path.substr(1) : path;
}

// Stat and lengths: what a node adds to a slice besides its path and data.
constexpr std::size_t kNodeOverhead = 76;

}  // namespace

FrozenView::FrozenView(NodeTree& tree)
    : x_tree(tree),
      x_zxid(tree.last_zxid()),
      x_newest_zxid(std::max(tree.last_zxid(), tree.x_newest_loaded)),
      x_digest(tree.digest()),
      x_node_count(tree.node_count()),
      x_sessions(tree.sessions().begin(), tree.sessions().end()),
      x_acls(tree.acls().entries()) {
    std::ranges::sort(x_sessions);
    tree.x_views.push_back(this);
}

FrozenView::~FrozenView() {
    std::erase(x_tree.x_views, this);
}

bool FrozenView::passed(std::string_view path) const {
    return x_done || (x_started && !PreOrder()(x_last, path));
}

void FrozenView::save(const Node& node) {
    // A later zxid tells that the node came or changed since: then its state is saved, or passed.
    const NodeStat stat = node.stat();
    if (std::max(stat.mzxid, stat.pzxid) > x_newest_zxid || passed(node.path()) ||
        x_saved.contains(node.path())) {
        return;
    }
    const BytesView data = node.data();
    Saved state{.data = std::nullopt, .acl = node.acl, .stat = stat};
    if (data.data() != nullptr) {
        state.data.emplace(data.begin(), data.end());
    }
    x_saved.emplace(node.path(), std::move(state));
}

void FrozenView::resume() {
    x_way.clear();
    const Node* node = x_started ? x_tree.lookup("/") : nullptr;
    std::string_view rest = std::string_view(x_last).substr(x_started ? 1 : 0);
    while (node != nullptr && node->children() != nullptr) {
        const std::string_view name = rest.substr(0, rest.find('/'));
        x_way.push_back(node->children()->from(name));
        node = x_way.back().node();
        if (name.empty() || node == nullptr || node->name() != name) {
            return;
        }
        x_way.back().next();
        rest.remove_prefix(std::min(name.size() + 1, rest.size()));
    }
}

const Node* FrozenView::upcoming() {
    if (!x_started) {
        return x_tree.lookup("/");
    }
    while (!x_way.empty()) {
        if (const Node* node = x_way.back().node()) {
            return node;
        }
        x_way.pop_back();
    }
    return nullptr;
}

void FrozenView::step_over(const Node& node) {
    if (!x_way.empty()) {
        x_way.back().next();
    }
    if (node.children() != nullptr) {
        x_way.push_back(node.children()->from({}));
    }
}

bool FrozenView::next(std::size_t bytes_max, const Visitor& visit) {
    std::size_t shown = 0;
    resume();
    while (!x_done && shown < bytes_max) {
        const Node* node = upcoming();
        const auto saved = x_saved.begin();
        const bool from_saved =
            saved != x_saved.end() && (node == nullptr || !PreOrder()(node->path(), saved->first));
        if (node == nullptr && !from_saved) {
            x_done = true;
            break;
        }
        x_started = true;
        // Nodes that are not shown take time too: a turn of the loop must end all the same.
        shown += kNodeOverhead;
        x_last = from_saved ? std::string_view(saved->first) : node->path();
        if (from_saved) {
            const Saved& state = saved->second;
            BytesView data;
            if (state.data) {
                data = state.data->empty() ? as_bytes("") : BytesView(*state.data);
            }
            visit(file_path(x_last), data, state.acl, state.stat);
            shown += x_last.size() + data.size();
            x_saved.erase(saved);
        } else if (const NodeStat stat = node->stat(); stat.czxid <= x_newest_zxid) {
            visit(file_path(x_last), node->data(), node->acl, stat);
            shown += x_last.size() + node->data().size();
        }
        if (node != nullptr && node->path() == x_last) {
            step_over(*node);
        }
    }
    return !x_done;
}

}  // namespace millrace::coordinator::tree
