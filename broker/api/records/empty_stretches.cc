#include "broker/api/records/empty_stretches.h"

#include "broker/log/format/batch_header.h"
#include "lib/kafka/record_batch.h"

namespace millrace::broker::api {

Result<Bytes> read_piece(const FilePiece& piece, std::size_t bytes_max) {
    Bytes bytes(std::min<std::size_t>(piece.size, bytes_max));
    if (!bytes.empty() && TRY(piece.file->read_at(piece.position, bytes)) != bytes.size()) {
        return fail(Errc::malformed, "a segment is shorter than its log");
    }
    for (const SharedBytes& part : piece.memory) {
        const BytesView taken = part.view().first(std::min(part.size(), bytes_max - bytes.size()));
        bytes.insert(bytes.end(), taken.begin(), taken.end());
    }
    return bytes;
}

bool reaches(BytesView set, std::int64_t offset) {
    while (!set.empty()) {
        const auto message = kafka::peek_batch(set);
        if (!message || message->size > set.size() || message->base_offset >= offset) {
            return true;
        }
        set = set.subspan(message->size);
    }
    return false;
}

std::int64_t end_of_gap(const Stretch& stretch, BytesView set) {
    if (set.empty()) {
        return stretch.end_offset;
    }
    // They are of the first batch, and the set may have ended behind it.
    const auto bytes = read_piece(stretch.piece, log::kBatchHeaderBytes);
    const auto first = bytes ? log::parse_batch_header(*bytes) : std::nullopt;
    return first ? first->next_offset() : 0;
}

}  // namespace millrace::broker::api
