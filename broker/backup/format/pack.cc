#include "broker/backup/format/pack.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/wire/crc32c.h"

namespace millrace::broker::archive {
namespace {

constexpr std::string_view kPackMagic = "MILLPACK";
constexpr std::size_t kIndexSizeBytes = 4;
constexpr std::size_t kEmptyIndexBytes = 38;
constexpr std::size_t kIndexRangeBytes = 24;

std::size_t index_bytes(std::size_t range_count) {
    return kEmptyIndexBytes + (range_count * kIndexRangeBytes) + kIndexSizeBytes;
}

// Returns whether that has changed anything.
bool fill_with_zeros(std::span<std::byte> bytes) {
    const bool has_content = as_text(bytes).find_first_not_of('\0') != std::string_view::npos;
    std::ranges::fill(bytes, std::byte{0});
    return has_content;
}

}  // namespace

void end_pack(Bytes& pack, const ObjectId& id, const kafka::PackIndex& index) {
    wire::Writer out(wrap(kPackMagic, id.stamp(), index));
    out.uint32(static_cast<std::uint32_t>(out.size()));
    pack.insert(pack.end(), out.view().begin(), out.view().end());
}

Result<kafka::PackIndex> read_pack_tail(BytesView tail, const ObjectId& id) {
    const std::size_t end = tail.size() - std::min(tail.size(), kIndexSizeBytes);
    const std::size_t size = std::min<std::size_t>(wire::Reader(tail.subspan(end)).uint32(), end);
    return unwrap<kafka::PackIndex>(kPackMagic, id.stamp(), tail.subspan(end - size, size));
}

Result<kafka::PackIndex> read_pack_index(BytesView pack, const ObjectId& id) {
    auto index = TRY(read_pack_tail(pack, id));
    for (const kafka::PackIndex::Range& range : index.ranges) {
        if (index_bytes(index.ranges.size()) + range.position + range.size > pack.size()) {
            return fail(Errc::malformed, "its index does not fit its size");
        }
    }
    return index;
}

Result<bool> erase_from_pack(Bytes& pack, const ObjectId& id, const kafka::Uuid& topic_id) {
    const kafka::PackIndex index = TRY(read_pack_index(pack, id));
    bool has_changed = false;
    for (const kafka::PackIndex::Range& range : index.ranges) {
        if (range.topic_id == topic_id) {
            has_changed |= fill_with_zeros(std::span(pack).subspan(range.position, range.size));
        }
    }
    return has_changed;
}

bool has_unused_bytes(std::uint64_t object_size, const UsedPieces& used) {
    std::uint64_t bytes = 0;
    bool is_pack = false;
    for (const auto& [position, piece] : used) {
        bytes += piece.size;
        is_pack = piece.is_shared;
    }
    return bytes + (is_pack ? index_bytes(used.size()) : 0) < object_size;
}

Result<bool> blank_unused(Bytes& object, const UsedPieces& used) {
    std::span records(object);
    if (const Piece& any = used.begin()->second; any.is_shared) {
        const kafka::PackIndex index = TRY(read_pack_index(object, object_of(any)));
        records = records.first(records.size() - index_bytes(index.ranges.size()));
    }
    bool has_changed = false;
    std::size_t end = 0;
    for (const auto& [position, piece] : used) {
        if (position < end || std::size_t{position} + piece.size > records.size()) {
            return fail(Errc::malformed, "its pieces do not fit its size");
        }
        TRY(check_piece(piece, records.subspan(position, piece.size)));
        has_changed |= fill_with_zeros(records.subspan(end, position - end));
        end = std::size_t{position} + piece.size;
    }
    return fill_with_zeros(records.subspan(end)) || has_changed;
}

Status check_piece(const Piece& piece, BytesView bytes) {
    if (bytes.size() == piece.size && wire::crc32c(bytes) == piece.checksum) {
        return {};
    }
    return fail(Errc::malformed,
                fmt::format("the checksum of the {} bytes at position {} is wrong, so they were "
                            "altered",
                            piece.size, piece.position));
}

}  // namespace millrace::broker::archive
