#include "lib/tls/plain_queue.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace millrace::tls {
namespace {

constexpr std::size_t kChunkBytes = std::size_t{64} * 1024;

}  // namespace

void PlainQueue::add(Piece piece) {
    if (piece.size > 0) {
        x_size += piece.size;
        x_pieces.push_back(std::move(piece));
    }
}

Result<BytesView> PlainQueue::take_chunk(Instant now) {
    thread_local Bytes buffer(kChunkBytes);
    if (!x_pieces.empty() && !x_pieces.front().file && x_pieces.front().size > kChunkBytes) {
        Piece& piece = x_pieces.front();
        x_size -= kChunkBytes;
        piece.size -= kChunkBytes;
        return piece.memory().subspan(std::exchange(piece.offset, piece.offset + kChunkBytes),
                                      kChunkBytes);
    }
    std::span<std::byte> room = buffer;
    while (!room.empty() && !x_pieces.empty()) {
        Piece& piece = x_pieces.front();
        const std::size_t count = std::min(room.size(), piece.size);
        if (!piece.file) {
            std::memcpy(room.data(), piece.memory().data() + piece.offset, count);
        } else if (const runtime::ReadPermit permit(*piece.file);
                   !piece.file->prepare_to_send(piece.offset, count, now)) {
            break;
        } else if (TRY(piece.file->read_at(piece.offset, room.first(count))) != count) {
            return fail(Errc::io_error, "a file ends before the part that is to be sent");
        }
        room = room.subspan(count);
        x_size -= count;
        piece.offset += count;
        piece.size -= count;
        if (piece.size == 0) {
            x_pieces.pop_front();
        }
    }
    return BytesView(buffer).first(buffer.size() - room.size());
}

void PlainQueue::move_to(runtime::Stream& stream) {
    for (Piece& piece : x_pieces) {
        if (piece.file) {
            stream.write_file(std::move(piece.file), piece.offset, piece.size);
        } else if (!piece.shared.empty()) {
            stream.write_shared(piece.shared.slice(piece.offset, piece.size));
        } else {
            piece.bytes.erase(piece.bytes.begin(),
                              piece.bytes.begin() + static_cast<std::ptrdiff_t>(piece.offset));
            stream.write(std::move(piece.bytes));
        }
    }
    x_pieces.clear();
    x_size = 0;
}

}  // namespace millrace::tls
