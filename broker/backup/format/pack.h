// A pack holds pieces of several topics, and ends with an index of them and the size of that index.
// Only a purge needs the index. Pure.
#pragma once

#include "broker/backup/format/cut.h"

namespace millrace::broker::archive {

// A single batch may be very large.
inline constexpr std::uint64_t kObjectBytesMax = std::uint64_t{2} << 30;

void end_pack(Bytes& pack, const ObjectId& id, const kafka::PackIndex& index);
// Errors of both: malformed, unsupported.
Result<kafka::PackIndex> read_pack_index(BytesView pack, const ObjectId& id);
// Overwrites the pieces of a topic with zeros, and returns whether that has changed anything.
Result<bool> erase_from_pack(Bytes& pack, const ObjectId& id, const kafka::Uuid& topic_id);

// `bytes` are those of the piece alone. Errors: malformed.
Status check_piece(const Piece& piece, BytesView bytes);

}  // namespace millrace::broker::archive
