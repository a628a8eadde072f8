// One znode is one block: a fixed part, then its path and its data. What only some nodes have lies in a second block: children, an owner,
// changes since it was made, data that has outgrown its place.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "coordinator/tree/acl_cache.h"
#include "lib/base/bytes.h"
#include "lib/wire/writer.h"

namespace millrace::coordinator::tree {

// What a snapshot stores for a node (StatPersisted, 60 bytes). cversion counts creations of children only.
struct NodeStat {
    std::int64_t czxid = 0;
    std::int64_t mzxid = 0;
    std::int64_t ctime = 0;
    std::int64_t mtime = 0;
    std::int32_t version = 0;
    std::int32_t cversion = 0;
    std::int32_t aversion = 0;
    std::int64_t ephemeral_owner = 0;
    std::int64_t pzxid = 0;

    bool operator==(const NodeStat&) const = default;
};

// Stat of the client protocol (68 bytes): cversion counts creations and deletions, containers and TTL nodes have no owner.
struct WireStat {
    static constexpr std::size_t kSize = 68;

    NodeStat stat;
    std::int64_t shown_owner = 0;
    std::int32_t data_length = 0;
    std::int32_t num_children = 0;

    bool operator==(const WireStat&) const = default;
    void encode(wire::Writer& out) const;
};

// What ephemeralOwner says about a node.
enum class OwnerKind { none, session, container, ttl };
inline constexpr std::int64_t kContainerOwner = INT64_MIN;
inline constexpr std::int64_t kTtlMax = 0x00ff'ffff'ffff;  // milliseconds
std::int64_t ttl_owner(std::int64_t ttl_ms);
// extended: zookeeper.extendedTypesEnabled; without it an owner that begins with 0xff is a session of server 255.
OwnerKind owner_kind(std::int64_t owner, bool extended);

class Node;

// The children of one node, ordered by name in pieces of bounded size: insertion moves at most one piece.
class ChildSet {
 public:
    void insert(Node* child);
    void erase(const Node* child);
    std::size_t size() const { return x_size; }

    // A place among the children, valid until the next insert or erase.
    class Cursor {
     public:
        // Null at the end.
        Node* node() const;
        void next();

     private:
        friend class ChildSet;
        const ChildSet* x_set = nullptr;
        std::size_t x_piece = 0;
        std::size_t x_at = 0;
    };
    // At the first child whose name is not below this one.
    Cursor from(std::string_view name) const;
    Node* first() const { return from({}).node(); }
    template <class F>
    void for_each(F&& visit) const {
        for (const auto& piece : x_pieces) {
            for (Node* child : piece) {
                visit(*child);
            }
        }
    }

 private:
    static constexpr std::size_t kPieceMax = 512;
    struct Place {
        std::size_t piece = 0;
        std::size_t at = 0;  // may be the end of the piece
    };
    // Where the name stands, or would. Not of an empty set.
    Place place_of(std::string_view name) const;
    bool goes_behind_newest(std::string_view name) const;
    // Makes room in a full piece. Returns what has become of the place.
    Place split(const Place& place);

    std::vector<std::vector<Node*>> x_pieces;
    std::size_t x_size = 0;
    Place x_newest;  // the child inserted last; after a removal the last one of all
};

struct NodeDeleter {
    void operator()(Node* node) const;
};
// A node that no tree has yet.
using OwnedNode = std::unique_ptr<Node, NodeDeleter>;

class Node {
 public:
    static OwnedNode make(std::string_view path, BytesView data, AclId acl, const NodeStat& stat);
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    // "/" for the root, otherwise without a slash at the end.
    std::string_view path() const { return {reinterpret_cast<const char*>(this + 1), x_path_size}; }
    // The part after the last slash.
    std::string_view name() const { return path().substr(path().rfind('/') + 1); }
    // Null (no address) and empty data differ, as they do for clients.
    BytesView data() const;
    std::size_t data_size() const { return x_data_size == kNullData ? 0 : x_data_size; }
    void set_data(BytesView bytes);

    std::size_t child_count() const { return children() == nullptr ? 0 : children()->size(); }
    const ChildSet* children() const { return x_details ? x_details->children.get() : nullptr; }
    void add_child(Node* child);
    void remove_child(const Node* child);

    NodeStat stat() const;
    void set_stat(const NodeStat& stat);
    WireStat wire_stat(bool extended) const;

    AclId acl;
    // Its share of the tree's digest, as it was counted there last; and as the node is now, 0 for nodes that have none.
    std::uint32_t digest = 0;
    std::uint32_t current_digest() const;

 private:
    struct Details {
        NodeStat stat;
        std::uint32_t room = 0;             // for data, behind the path
        std::unique_ptr<std::byte[]> data;  // that needs more
        std::unique_ptr<ChildSet> children;
    };

    friend struct NodeDeleter;
    Node(std::string_view path, std::size_t room, AclId acl, const NodeStat& stat);
    ~Node() = default;
    Details& details();
    std::byte* place() { return reinterpret_cast<std::byte*>(this + 1) + x_path_size; }

    static constexpr std::uint32_t kNullData = ~std::uint32_t{0};

    std::uint32_t x_path_size;
    std::uint32_t x_data_size;
    std::int64_t x_zxid;  // that made the node, and the time
    std::int64_t x_time;
    std::unique_ptr<Details> x_details;
};

// "/a/b" -> "/a"; "/a" -> "/". The path must not be the root's.
std::string_view parent_of(std::string_view path);

// The order in which a snapshot stands: parents before children, siblings by bytes.
struct PreOrder {
    using is_transparent = void;
    bool operator()(std::string_view left, std::string_view right) const;
};

}  // namespace millrace::coordinator::tree
