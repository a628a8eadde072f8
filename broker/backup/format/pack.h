// A pack holds pieces of several topics, and ends with an index of them and the size of that index.
// Only erasing needs the index. Pure.
#pragma once

#include "broker/backup/format/cut.h"

namespace millrace::broker::archive {

// A single batch may be very large.
inline constexpr std::uint64_t kObjectBytesMax = std::uint64_t{2} << 30;

void end_pack(Bytes& pack, const ObjectId& id, const kafka::PackIndex& index);
// Errors of the next three: malformed, unsupported. The first needs only the end of the pack.
Result<kafka::PackIndex> read_pack_tail(BytesView tail, const ObjectId& id);
Result<kafka::PackIndex> read_pack_index(BytesView pack, const ObjectId& id);
// Overwrites the pieces of a topic with zeros, and returns whether that has changed anything.
Result<bool> erase_from_pack(Bytes& pack, const ObjectId& id, const kafka::Uuid& topic_id);

// The pieces of one object that some cut uses, by their positions.
using UsedPieces = std::map<std::uint32_t, Piece>;
bool has_unused_bytes(std::uint64_t object_size, const UsedPieces& used);
// Overwrites all other records with zeros, and returns whether that has changed anything. There is
// at least one piece. Errors: malformed (also if a piece is damaged), unsupported.
Result<bool> blank_unused(Bytes& object, const UsedPieces& used);

// `bytes` are those of the piece alone. Errors: malformed.
Status check_piece(const Piece& piece, BytesView bytes);

}  // namespace millrace::broker::archive
