#include "broker/backup/format/pack.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/wire/crc32c.h"

namespace millrace::broker::archive {
namespace {

constexpr std::string_view kPackMagic = "MILLPACK";
constexpr std::size_t kIndexSizeBytes = 4;

}  // namespace

void end_pack(Bytes& pack, const ObjectId& id, const kafka::PackIndex& index) {
    wire::Writer out(wrap(kPackMagic, id.stamp(), index));
    out.uint32(static_cast<std::uint32_t>(out.size()));
    pack.insert(pack.end(), out.view().begin(), out.view().end());
}

Result<kafka::PackIndex> read_pack_index(BytesView pack, const ObjectId& id) {
    const std::size_t end = pack.size() - std::min(pack.size(), kIndexSizeBytes);
    const std::size_t size = std::min<std::size_t>(wire::Reader(pack.subspan(end)).uint32(), end);
    auto index =
        TRY(unwrap<kafka::PackIndex>(kPackMagic, id.stamp(), pack.subspan(end - size, size)));
    for (const kafka::PackIndex::Range& range : index.ranges) {
        if (std::uint64_t{range.position} + range.size > end - size) {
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
            for (std::byte& byte : std::span(pack).subspan(range.position, range.size)) {
                has_changed |= std::exchange(byte, std::byte{0}) != std::byte{0};
            }
        }
    }
    return has_changed;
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
