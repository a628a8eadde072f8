// What was written to a TLS stream and is not encrypted yet.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>

#include "lib/runtime/network.h"

namespace millrace::tls {

class PlainQueue {
 public:
    struct Piece {
        Bytes bytes;
        SharedBytes shared;                   // instead of the bytes
        std::shared_ptr<runtime::File> file;  // instead of the bytes
        std::uint64_t offset = 0;
        std::uint64_t size = 0;  // from the offset on

        BytesView memory() const { return shared.empty() ? BytesView(bytes) : shared.view(); }
    };

    std::size_t size() const { return x_size; }
    void add(Piece piece);
    // Takes the first bytes. They are valid until the next call of any queue on this thread.
    // The result is empty while the first file is being loaded. Errors: io_error.
    Result<BytesView> take_chunk(Instant now);
    // Queues all pieces on a stream as they are, without reading the files.
    void move_to(runtime::Stream& stream);

 private:
    std::deque<Piece> x_pieces;
    std::size_t x_size = 0;
};

}  // namespace millrace::tls
