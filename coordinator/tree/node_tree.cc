#include "coordinator/tree/node_tree.h"

#include <fmt/format.h>

#include <algorithm>

#include "coordinator/tree/frozen_view.h"
#include "lib/base/check.h"
#include "lib/base/collections.h"

namespace millrace::coordinator::tree {

namespace {

constexpr std::string_view kConfig = "/zookeeper/config";

// In every tree, beside the configuration node, which has an access list of its own.
constexpr std::array<std::string_view, 3> kBirthNodes = {"/", "/zookeeper", "/zookeeper/quota"};

std::size_t weight(const Node& node) {
    return node.path().size() + node.data_size();
}

}  // namespace

SnapshotNode::SnapshotNode(std::string_view path, BytesView data, std::int64_t list_in,
                           const NodeStat& stat)
    : node(Node::make(path.empty() ? "/" : path, data, kOpenAcl, stat)), list(list_in) {}

void Outcome::clear() {
    zxid = 0;
    result = {};
    multi.clear();
    triggers.clear();
    owned_paths.clear();
}

NodeTree::NodeTree() {
    add_birth_nodes();
}

NodeTree::~NodeTree() {
    CHECK(x_views.empty(), "a view outlives its tree");
    destroy_all();
}

void NodeTree::destroy_all() {
    x_nodes.for_each(NodeDeleter());
    x_nodes.clear();
}

const Node* NodeTree::find(std::string_view path) const {
    return lookup(path);
}

Node* NodeTree::lookup(std::string_view path) const {
    return x_nodes.find(path);
}

const NodeTree::PathSet* NodeTree::ephemerals(std::int64_t session) const {
    return find_value(x_ephemerals, session);
}

std::vector<std::int64_t> NodeTree::ephemeral_owners() const {
    auto owners = key_vector(x_ephemerals);
    std::ranges::sort(owners);
    return owners;
}

void NodeTree::before_change(Node& node) {
    for (FrozenView* view : x_views) {
        view->save(node);
    }
    x_digest -= node.digest;
    x_data_size -= weight(node);
}

void NodeTree::after_change(Node& node) {
    node.digest = node.current_digest();
    x_digest += node.digest;
    x_data_size += weight(node);
}

Node* NodeTree::insert(Node* parent, OwnedNode&& node) {
    if (!x_nodes.insert(node.get())) {
        return nullptr;
    }
    if (parent != nullptr) {
        parent->add_child(node.get());
    }
    note_owner(*node, true);
    after_change(*node);
    return node.release();
}

void NodeTree::note_owner(const Node& node, bool added) {
    const std::int64_t owner = node.stat().ephemeral_owner;
    PathSet* set = nullptr;
    switch (owner_kind(owner, x_extended)) {
        case OwnerKind::none:
            return;
        case OwnerKind::container:
            set = &x_containers;
            break;
        case OwnerKind::ttl:
            set = &x_ttl_nodes;
            break;
        case OwnerKind::session:
            set = &x_ephemerals[owner];
            x_ephemeral_count += added ? 1U : ~std::size_t{0};
            break;
    }
    if (added) {
        CHECK(set->insert(node.path()).second);
        return;
    }
    CHECK(set->erase(node.path()) == 1);
    if (set->empty() && set != &x_containers && set != &x_ttl_nodes) {
        x_ephemerals.erase(owner);
    }
}

void NodeTree::set_config(std::string_view text, std::int64_t zxid) {
    Node* config = lookup(kConfig);
    before_change(*config);
    config->set_data(as_bytes(text));
    NodeStat stat = config->stat();
    stat.mzxid = zxid;
    stat.version = -1;
    config->set_stat(stat);
    after_change(*config);
}

void NodeTree::add_birth_nodes() {
    for (const std::string_view path : kBirthNodes) {
        if (lookup(path) == nullptr) {
            Node* const parent = path == "/" ? nullptr : lookup(parent_of(path));
            insert(parent, Node::make(path, as_bytes(""), kOpenAcl, {}));
        }
    }
    if (lookup(kConfig) == nullptr) {
        // Readable by everyone, writable by a super user only (ZOOKEEPER-2014).
        const AclList readable{{.perms = 1, .scheme = "world", .id = "anyone"}};
        const Result<AclId> acl = x_acls.intern(encode_acl(readable));
        CHECK(acl.has_value());
        insert(lookup(parent_of(kConfig)),
               Node::make(kConfig, as_bytes(""), *acl, {.aversion = -1}));
    }
}

void NodeTree::count_change(std::string_view path, std::int64_t nodes, std::int64_t bytes) {
    const std::string_view subject = x_quotas.subject_of(path);
    Node* counts = subject.empty() ? nullptr : lookup(Quotas::counts_path(subject));
    if (counts == nullptr) {
        return;
    }
    QuotaFigures figures = QuotaFigures::parse(as_text(counts->data()));
    figures.set(figures.count() + nodes, figures.bytes() + bytes);
    before_change(*counts);
    counts->set_data(as_bytes(figures.to_string()));
    after_change(*counts);
}

void NodeTree::recount(std::string_view subject) {
    Node* counts = lookup(Quotas::counts_path(subject));
    if (counts == nullptr) {
        return;
    }
    std::int64_t nodes = 0;
    std::int64_t bytes = 0;
    std::vector<const Node*> open;
    if (const Node* top = lookup(subject.empty() ? "/" : subject)) {
        open.push_back(top);
    }
    while (!open.empty()) {
        const Node* node = open.back();
        open.pop_back();
        nodes += 1;
        bytes += static_cast<std::int64_t>(node->data_size());
        if (node->children() != nullptr) {
            node->children()->for_each([&open](const Node& child) { open.push_back(&child); });
        }
    }
    QuotaFigures figures;
    figures.set(nodes, bytes);
    before_change(*counts);
    counts->set_data(as_bytes(figures.to_string()));
    after_change(*counts);
}

void NodeTree::find_quotas() {
    x_quotas.clear();
    std::vector<const Node*> open{lookup("/zookeeper/quota")};
    while (!open.empty()) {
        const Node* node = open.back();
        open.pop_back();
        if (node->children() != nullptr) {
            node->children()->for_each([&open](const Node& child) { open.push_back(&child); });
            continue;
        }
        if (Quotas::is_limits_node(node->path())) {
            x_quotas.created(node->path());
            recount(Quotas::subject_in(node->path()));
        }
    }
}

void NodeTree::load_begin() {
    CHECK(x_views.empty(), "a tree is loaded while a snapshot of it is taken");
    x_ephemerals.clear();
    x_containers.clear();
    x_ttl_nodes.clear();
    destroy_all();
    x_acls.clear();
    x_sessions.clear();
    x_last_zxid = 0;
    x_newest_loaded = 0;
    x_digest = 0;
    x_data_size = 0;
    x_ephemeral_count = 0;
    x_closed_count = 0;
    x_past_digests.clear();
}

void NodeTree::load_session(std::int64_t id, std::int32_t timeout_ms) {
    x_sessions[id] = timeout_ms;
}

Status NodeTree::load_acl(std::int64_t id, BytesView encoded) {
    return x_acls.load(id, encoded);
}

AclId NodeTree::loaded_acl(std::int64_t id) {
    if (const std::optional<AclId> known = x_acls.loaded_id(id)) {
        x_acls.add_use(*known);
        return *known;
    }
    static const Bytes closed = encode_acl({{.perms = 0, .scheme = "world", .id = "anyone"}});
    const Result<AclId> added = x_acls.intern(closed);
    CHECK(added.has_value());
    ++x_closed_count;
    return *added;
}

Status NodeTree::load_node(SnapshotNode loaded) {
    Node& node = *loaded.node;
    const std::string_view path = node.path();
    const NodeStat stat = node.stat();
    if (!path.starts_with('/') || path.starts_with("//") ||
        (path.size() > 1 && path.ends_with('/'))) {
        return fail(Errc::malformed, fmt::format("bad path {:?} in a snapshot", path));
    }
    if (stat.ephemeral_owner != 0 &&
        (path == kConfig || std::ranges::find(kBirthNodes, path) != kBirthNodes.end())) {
        return fail(Errc::malformed, fmt::format("node {} belongs to a session", path));
    }
    Node* parent = nullptr;
    if (path != "/") {
        parent = lookup(parent_of(path));
        if (parent == nullptr) {
            return fail(Errc::malformed, fmt::format("node {} stands before its parent", path));
        }
        // Nodes with a lifetime look so to a server that does not know such nodes.
        if (owner_kind(parent->stat().ephemeral_owner, x_extended) == OwnerKind::session) {
            return fail(Errc::malformed,
                        fmt::format("node {} stands below an ephemeral one; data with TTL nodes "
                                    "needs extendedTypesEnabled=true",
                                    path));
        }
    }
    node.acl = loaded_acl(loaded.list);
    x_newest_loaded = std::max({x_newest_loaded, stat.czxid, stat.mzxid, stat.pzxid});
    if (insert(parent, std::move(loaded.node)) == nullptr) {
        return fail(Errc::malformed, fmt::format("node {} stands twice in a snapshot", path));
    }
    return {};
}

void NodeTree::load_finish(std::int64_t zxid) {
    add_birth_nodes();
    find_quotas();
    x_acls.collect();
    x_last_zxid = zxid;
}

void NodeTree::invariants() const {
    std::uint64_t digest = 0;
    std::uint64_t size = 0;
    std::size_t children = 0;
    std::size_t ephemerals = 0;
    x_nodes.for_each([&](const Node* node) {
        CHECK(node->digest == node->current_digest());
        digest += node->digest;
        size += weight(*node);
        children += node->child_count();
        CHECK(x_acls.find(node->acl) != nullptr);
        if (node->path() != "/") {
            const Node* parent = lookup(parent_of(node->path()));
            CHECK(parent != nullptr && parent->children() != nullptr);
            CHECK(parent->children()->from(node->name()).node() == node);
        }
        if (owner_kind(node->stat().ephemeral_owner, x_extended) == OwnerKind::session) {
            ++ephemerals;
            const PathSet* owned = this->ephemerals(node->stat().ephemeral_owner);
            CHECK(owned != nullptr && owned->contains(node->path()));
            CHECK(node->child_count() == 0, "an ephemeral node has children");
        }
    });
    CHECK(digest == x_digest);
    CHECK(size == x_data_size);
    CHECK(children + 1 == x_nodes.size());
    CHECK(ephemerals == x_ephemeral_count);
}

}  // namespace millrace::coordinator::tree
