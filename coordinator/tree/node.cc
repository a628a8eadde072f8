#include "coordinator/tree/node.h"

#include <isa-l.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <new>

#include "lib/base/check.h"
#include "lib/wire/fixed_writer.h"

namespace millrace::coordinator::tree {

namespace {

constexpr std::int64_t kTtlMark = static_cast<std::int64_t>(0xff00'0000'0000'0000ULL);

// Nodes below it differ between servers.
constexpr std::string_view kReservedPrefix = "/zookeeper/";

// Nodes that a walk asks for before it comes to them, and what is asked for at a time.
constexpr std::size_t kAhead = 6;
constexpr std::size_t kCacheLine = 64;

// The most data that lies behind the path.
constexpr std::size_t kRoomMax = 1 << 10;

// The books of a node that nothing has happened to.
NodeStat newborn(std::int64_t zxid, std::int64_t time) {
    return {.czxid = zxid, .mzxid = zxid, .ctime = time, .mtime = time, .pzxid = zxid};
}

// A call of the library costs more than a copy of a few hundred bytes, so small parts are joined.
std::uint32_t crc32_of(const std::array<BytesView, 3>& parts) {
    std::uint32_t crc = 0;
    const auto extend = [&crc](BytesView bytes) {
        crc = crc32_gzip_refl(crc, reinterpret_cast<const unsigned char*>(bytes.data()),
                              bytes.size());
    };
    std::array<std::byte, 512> joined;
    if (parts[0].size() + parts[1].size() + parts[2].size() > joined.size()) {
        std::ranges::for_each(parts, extend);
        return crc;
    }
    auto end = joined.begin();
    for (const BytesView part : parts) {
        end = std::copy(part.begin(), part.end(), end);
    }
    extend({joined.begin(), end});
    return crc;
}

}  // namespace

void WireStat::encode(wire::Writer& out) const {
    const auto children = static_cast<std::uint32_t>(num_children);
    // Java computes in wrapping 32-bit arithmetic; so do we, by way of unsigned.
    const std::uint32_t changes_below = static_cast<std::uint32_t>(stat.cversion) * 2 - children;
    wire::FixedWriter<kSize> bytes;
    bytes.put(stat.czxid).put(stat.mzxid).put(stat.ctime).put(stat.mtime);
    bytes.put(stat.version).put(changes_below).put(stat.aversion);
    bytes.put(shown_owner).put(data_length).put(num_children).put(stat.pzxid);
    out.bytes(bytes.view());
}

std::int64_t ttl_owner(std::int64_t ttl_ms) {
    CHECK(ttl_ms > 0 && ttl_ms <= kTtlMax);
    return kTtlMark | ttl_ms;
}

OwnerKind owner_kind(std::int64_t owner, bool extended) {
    if (owner == 0) {
        return OwnerKind::none;
    }
    if (owner == kContainerOwner) {
        return OwnerKind::container;
    }
    if (extended && (owner & kTtlMark) == kTtlMark) {
        return OwnerKind::ttl;
    }
    return OwnerKind::session;
}

ChildSet::Place ChildSet::place_of(std::string_view name) const {
    // Names begin at the same place in the paths of all children.
    const Node& any = *x_pieces.front().front();
    const auto name_of = [start = any.path().size() - any.name().size()](const Node* node) {
        return node->path().substr(start);
    };
    // The last piece that begins at or before the name.
    const auto above = std::ranges::upper_bound(
        x_pieces, name, {},
        [&](const std::vector<Node*>& piece) { return name_of(piece.front()); });
    const auto piece = above == x_pieces.begin() ? above : std::prev(above);
    const auto place = std::ranges::lower_bound(*piece, name, {}, name_of);
    return {.piece = static_cast<std::size_t>(piece - x_pieces.begin()),
            .at = static_cast<std::size_t>(place - piece->begin())};
}

bool ChildSet::goes_behind_newest(std::string_view name) const {
    const std::vector<Node*>& piece = x_pieces[x_newest.piece];
    if (!(piece[x_newest.at]->name() < name)) {
        return false;
    }
    if (x_newest.at + 1 < piece.size()) {
        return name < piece[x_newest.at + 1]->name();
    }
    return x_newest.piece + 1 == x_pieces.size() ||
           name < x_pieces[x_newest.piece + 1].front()->name();
}

void ChildSet::insert(Node* child) {
    if (x_size++ == 0) {
        x_pieces.emplace_back().push_back(child);
        x_newest = {};
        return;
    }
    const std::string_view name = child->name();
    // Names with rising numbers, and those of a snapshot, come one behind the other.
    Place place =
        goes_behind_newest(name) ? Place{x_newest.piece, x_newest.at + 1} : place_of(name);
    if (x_pieces[place.piece].size() == kPieceMax) {
        place = split(place);
    }
    std::vector<Node*>& piece = x_pieces[place.piece];
    CHECK(place.at == piece.size() || piece[place.at]->name() != name);
    piece.insert(piece.begin() + static_cast<std::ptrdiff_t>(place.at), child);
    x_newest = place;
}

ChildSet::Place ChildSet::split(const Place& place) {
    std::vector<Node*>& piece = x_pieces[place.piece];
    // Names that only grow leave full pieces behind, others halves.
    const std::size_t keep = place.at == kPieceMax ? kPieceMax : kPieceMax / 2;
    std::vector<Node*> rest(piece.begin() + static_cast<std::ptrdiff_t>(keep), piece.end());
    piece.resize(keep);
    const bool goes_behind = rest.empty() || place.at > keep;
    x_pieces.insert(x_pieces.begin() + static_cast<std::ptrdiff_t>(place.piece) + 1,
                    std::move(rest));
    return goes_behind ? Place{place.piece + 1, place.at - keep} : place;
}

void ChildSet::erase(const Node* child) {
    CHECK(x_size > 0);
    const Place place = place_of(child->name());
    std::vector<Node*>& piece = x_pieces[place.piece];
    CHECK(place.at < piece.size() && piece[place.at] == child);
    piece.erase(piece.begin() + static_cast<std::ptrdiff_t>(place.at));
    if (piece.empty()) {
        x_pieces.erase(x_pieces.begin() + static_cast<std::ptrdiff_t>(place.piece));
    }
    if (--x_size > 0) {
        x_newest = {.piece = x_pieces.size() - 1, .at = x_pieces.back().size() - 1};
    }
}

ChildSet::Cursor ChildSet::from(std::string_view name) const {
    Cursor cursor;
    cursor.x_set = this;
    if (x_size == 0) {
        return cursor;
    }
    const Place place = place_of(name);
    const bool is_end = place.at == x_pieces[place.piece].size();
    cursor.x_piece = place.piece + (is_end ? 1 : 0);
    cursor.x_at = is_end ? 0 : place.at;
    return cursor;
}

Node* ChildSet::Cursor::node() const {
    return x_piece < x_set->x_pieces.size() ? x_set->x_pieces[x_piece][x_at] : nullptr;
}

void ChildSet::Cursor::next() {
    const std::vector<Node*>& piece = x_set->x_pieces[x_piece];
    // A walk over many nodes waits for memory more than for anything else.
    if (x_at + kAhead < piece.size()) {
        const char* node = reinterpret_cast<const char*>(piece[x_at + kAhead]);
        __builtin_prefetch(node);
        __builtin_prefetch(node + kCacheLine);
        __builtin_prefetch(node + 2 * kCacheLine);
    }
    if (++x_at == piece.size()) {
        ++x_piece;
        x_at = 0;
    }
}

Node::Node(std::string_view path, std::size_t room, AclId acl_in, const NodeStat& stat)
    : acl(acl_in),
      x_path_size(static_cast<std::uint32_t>(path.size())),
      x_data_size(static_cast<std::uint32_t>(room)),
      x_zxid(stat.czxid),
      x_time(stat.ctime) {
    std::memcpy(this + 1, path.data(), path.size());
}

OwnedNode Node::make(std::string_view path, BytesView data, AclId acl, const NodeStat& stat) {
    // Large data lies apart, so that it can go when it shrinks.
    const std::size_t room = data.size() <= kRoomMax ? data.size() : 0;
    void* block = ::operator new(sizeof(Node) + path.size() + room);
    OwnedNode node(new (block) Node(path, room, acl, stat));
    if (room > 0) {
        std::memcpy(node->place(), data.data(), room);
    } else if (data.data() == nullptr) {
        node->x_data_size = kNullData;
    } else if (!data.empty()) {
        node->set_data(data);
    }
    node->set_stat(stat);
    return node;
}

void NodeDeleter::operator()(Node* node) const {
    node->~Node();
    ::operator delete(node);
}

Node::Details& Node::details() {
    if (!x_details) {
        x_details = std::make_unique<Details>();
        x_details->stat = newborn(x_zxid, x_time);
        x_details->room = static_cast<std::uint32_t>(data_size());
    }
    return *x_details;
}

BytesView Node::data() const {
    if (x_data_size == kNullData) {
        return {};
    }
    if (x_details && x_details->data) {
        return {x_details->data.get(), x_data_size};
    }
    return as_bytes({path().data() + x_path_size, x_data_size});
}

void Node::set_data(BytesView bytes) {
    Details& more = details();
    const std::uint32_t size =
        bytes.data() == nullptr ? kNullData : static_cast<std::uint32_t>(bytes.size());
    if (bytes.size() <= more.room) {
        more.data.reset();
    } else if (!more.data || size != x_data_size) {
        more.data = std::make_unique_for_overwrite<std::byte[]>(bytes.size());
    }
    x_data_size = size;
    if (!bytes.empty()) {
        std::memcpy(more.data ? more.data.get() : place(), bytes.data(), bytes.size());
    }
}

void Node::add_child(Node* child) {
    Details& more = details();
    if (!more.children) {
        more.children = std::make_unique<ChildSet>();
    }
    more.children->insert(child);
}

void Node::remove_child(const Node* child) {
    CHECK(children() != nullptr);
    x_details->children->erase(child);
    if (x_details->children->size() == 0) {
        x_details->children.reset();
    }
}

NodeStat Node::stat() const {
    return x_details ? x_details->stat : newborn(x_zxid, x_time);
}

void Node::set_stat(const NodeStat& stat) {
    CHECK(stat.czxid == x_zxid && stat.ctime == x_time);
    if (x_details || stat != newborn(x_zxid, x_time)) {
        details().stat = stat;
    }
}

// CRC-32 over path, data and the 60 bytes of the stat.
std::uint32_t Node::current_digest() const {
    if (path().starts_with(kReservedPrefix)) {
        return 0;
    }
    const NodeStat own = stat();
    wire::FixedWriter<60> stat_bytes;
    stat_bytes.put(own.czxid).put(own.mzxid).put(own.pzxid).put(own.ctime).put(own.mtime);
    stat_bytes.put(own.version).put(own.cversion).put(own.aversion).put(own.ephemeral_owner);
    return crc32_of({as_bytes(path() == "/" ? "" : path()), data(), stat_bytes.view()});
}

WireStat Node::wire_stat(bool extended) const {
    const NodeStat own = stat();
    const OwnerKind kind = owner_kind(own.ephemeral_owner, extended);
    return {.stat = own,
            .shown_owner = kind == OwnerKind::session ? own.ephemeral_owner : 0,
            .data_length = static_cast<std::int32_t>(data_size()),
            .num_children = static_cast<std::int32_t>(child_count())};
}

std::string_view parent_of(std::string_view path) {
    const std::size_t slash = path.rfind('/');
    CHECK(slash != std::string_view::npos);
    return slash == 0 ? path.substr(0, 1) : path.substr(0, slash);
}

bool PreOrder::operator()(std::string_view left, std::string_view right) const {
    // A slash ends a name, so it sorts below every byte a name may hold.
    const auto rank = [](char c) {
        return c == '/' ? 0 : static_cast<int>(static_cast<unsigned char>(c)) + 1;
    };
    const std::size_t shared = std::min(left.size(), right.size());
    const auto [a, b] = std::mismatch(
        left.begin(), left.begin() + static_cast<std::ptrdiff_t>(shared), right.begin());
    if (a == left.begin() + static_cast<std::ptrdiff_t>(shared)) {
        return left.size() < right.size();
    }
    return rank(*a) < rank(*b);
}

}  // namespace millrace::coordinator::tree
