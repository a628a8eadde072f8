// Stretches of a log that hold no record for an old client, and how its fetch gets past them.
#pragma once

#include "broker/api/call/exchange.h"

namespace millrace::broker::api {

// Whole batches that were read for one partition.
struct Stretch {
    FilePiece piece;
    std::int64_t end_offset = 0;
};

// The first bytes of a piece, or all. Blocks. Errors: io_error, malformed (the file is too short).
Result<Bytes> read_piece(const FilePiece& piece, std::size_t bytes_max);

// Whether a message set has a message at or above an offset. One that is cut short counts: its client asks for more bytes.
bool reaches(BytesView set, std::int64_t offset);

// The offset up to which a stretch has no records for a client that got this set of earlier ones, or an empty one.
std::int64_t end_of_gap(const Stretch& stretch, BytesView set);

}  // namespace millrace::broker::api
