// What waits to be sent on a socket: owned bytes, shared bytes and stretches of files, in order.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/base/shared_bytes.h"
#include "lib/base/time.h"
#include "lib/runtime/file_system.h"

namespace millrace::runtime {

enum class SendOutcome {
    all_sent,
    blocked,       // the socket takes no more; it reports when it does
    budget_spent,  // enough for one turn
    loading,       // File::prepare_to_send asks to try again shortly
};

class OutputQueue {
 public:
    // Short pieces are joined, because one system call carries at most 256.
    void add(Bytes bytes);
    void add_shared(SharedBytes bytes);
    // A short stretch is read when it is due, so that it leaves in one call with its neighbours.
    void add_file(std::shared_ptr<File> file, std::uint64_t offset, std::uint64_t size);

    bool empty() const { return x_first == x_pieces.size(); }
    // Bytes waiting, files counted by their stretch.
    std::size_t size() const { return x_size; }
    void clear();

    // Sends until the socket is full or `budget` bytes have left; the last system call may exceed that.
    // Errors: connection_lost, io_error (also when a file is shorter than its stretch).
    Result<SendOutcome> send(int socket, Instant now, std::size_t budget);

 private:
    struct Piece {
        Bytes bytes;
        std::shared_ptr<File> file;  // null for bytes
        std::uint64_t offset = 0;    // of what is left, in bytes or in the file
        std::uint64_t size = 0;      // what is left
        SharedBytes shared = {};     // instead of bytes

        const std::byte* data() const {
            return (shared.empty() ? bytes.data() : shared.data()) + offset;
        }
    };

    // Appends short bytes to the last piece if that has room.
    bool join(BytesView bytes);
    void load_short_file_pieces(Instant now);
    // Bytes sent; 0 when the socket is full.
    Result<std::size_t> send_bytes(int socket);
    Result<std::size_t> send_file(int socket, std::size_t budget);
    Status load_file_piece();
    void drop_sent(std::size_t count);

    std::vector<Piece> x_pieces;  // from x_first on
    std::size_t x_first = 0;
    std::size_t x_size = 0;
};

}  // namespace millrace::runtime
