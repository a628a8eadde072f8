#include "lib/runtime/epoll/output_queue.h"

#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "lib/runtime/posix/posix_error.h"

namespace millrace::runtime {
namespace {

constexpr std::size_t kPiecesPerCall = 256;
constexpr std::size_t kJoinedPieceMax = 1024;
constexpr std::size_t kJoinedMax = 32 * 1024;
// A shorter stretch of a file costs less to read than to send with a system call of its own.
constexpr std::size_t kShortFilePiece = std::size_t{8} * 1024;
// No more stretches are read when this much is ready to be sent.
constexpr std::size_t kLoadedAhead = std::size_t{256} * 1024;
// A file without a descriptor is read in pieces of this size.
constexpr std::size_t kFilePiece = 64 * 1024;
// The moved-over front of the vector is cut off beyond this many sent pieces.
constexpr std::size_t kSentPiecesMax = 256;

bool is_full(int number) {
    return number == EAGAIN || number == EWOULDBLOCK;
}

}  // namespace

bool OutputQueue::join(BytesView bytes) {
    if (empty() || bytes.size() > kJoinedPieceMax) {
        return false;
    }
    Piece& last = x_pieces.back();
    if (last.bytes.empty() || last.bytes.size() + bytes.size() > kJoinedMax) {
        return false;
    }
    last.bytes.insert(last.bytes.end(), bytes.begin(), bytes.end());
    last.size += bytes.size();
    return true;
}

void OutputQueue::add(Bytes bytes) {
    const std::size_t size = bytes.size();
    x_size += size;
    if (size > 0 && !join(bytes)) {
        x_pieces.push_back({std::move(bytes), nullptr, 0, size});
    }
}

void OutputQueue::add_shared(SharedBytes bytes) {
    const std::size_t size = bytes.size();
    x_size += size;
    if (size > 0 && !join(bytes.view())) {
        x_pieces.push_back({.size = size, .shared = std::move(bytes)});
    }
}

void OutputQueue::add_file(std::shared_ptr<File> file, std::uint64_t offset, std::uint64_t size) {
    if (size > 0) {
        x_size += size;
        x_pieces.push_back({{}, std::move(file), offset, size});
    }
}

void OutputQueue::clear() {
    x_pieces.clear();
    x_first = 0;
    x_size = 0;
}

Result<SendOutcome> OutputQueue::send(int socket, Instant now, std::size_t budget) {
    std::size_t sent = 0;
    while (!empty()) {
        if (sent >= budget) {
            return SendOutcome::budget_spent;
        }
        load_short_file_pieces(now);
        std::size_t count = 0;
        if (const std::shared_ptr<File> file = x_pieces[x_first].file) {
            const Piece& first = x_pieces[x_first];
            const ReadPermit permit(*file);
            const bool is_copied = file->descriptor() < 0;
            const auto size = std::min<std::uint64_t>(first.size, is_copied ? kFilePiece : budget);
            if (!file->prepare_to_send(first.offset, size, now)) {
                return SendOutcome::loading;
            }
            if (is_copied) {
                TRY(load_file_piece());
                continue;
            }
            count = TRY(send_file(socket, budget));
        } else {
            count = TRY(send_bytes(socket));
        }
        if (count == 0) {
            return SendOutcome::blocked;
        }
        sent += count;
        drop_sent(count);
    }
    return SendOutcome::all_sent;
}

// The read waits for a disk exactly when sendfile would. A stretch that cannot be read is left to
// sendfile, which reports the error after the bytes before it have been sent.
void OutputQueue::load_short_file_pieces(Instant now) {
    const std::size_t end = std::min(x_pieces.size(), x_first + kPiecesPerCall);
    std::size_t ready = 0;
    for (std::size_t i = x_first; i < end && ready < kLoadedAhead; ++i) {
        Piece& piece = x_pieces[i];
        ready += piece.size;
        if (piece.file == nullptr) {
            continue;
        }
        if (piece.size > kShortFilePiece) {
            return;
        }
        const std::shared_ptr<File> file = piece.file;
        const ReadPermit permit(*file);
        if (!file->prepare_to_send(piece.offset, piece.size, now) || file->descriptor() < 0) {
            return;
        }
        const SharedBuffer buffer(piece.size);
        const ssize_t count = ::pread(file->descriptor(), buffer.data(), piece.size,
                                      static_cast<off_t>(piece.offset));
        if (count != static_cast<ssize_t>(piece.size)) {
            return;
        }
        piece = {.size = piece.size, .shared = buffer.share(0, piece.size)};
    }
}

Result<std::size_t> OutputQueue::send_bytes(int socket) {
    std::array<iovec, kPiecesPerCall> vector;
    std::size_t used = 0;
    std::size_t next = x_first;
    for (; next < x_pieces.size() && used < kPiecesPerCall; ++next) {
        Piece& piece = x_pieces[next];
        if (piece.file != nullptr) {
            break;
        }
        vector[used++] = {const_cast<std::byte*>(piece.data()), piece.size};
    }
    msghdr message{};
    message.msg_iov = vector.data();
    message.msg_iovlen = used;
    // More follows at once: the kernel may hold back the last, short segment and fill it from the file.
    const int flags = MSG_NOSIGNAL | (next < x_pieces.size() ? MSG_MORE : 0);
    // With send, the kernel need not copy a header and a vector.
    const ssize_t count = retry_interrupted([&] {
        return used == 1 ? ::send(socket, vector[0].iov_base, vector[0].iov_len, flags)
                         : ::sendmsg(socket, &message, flags);
    });
    if (count < 0) {
        if (is_full(errno)) {
            return std::size_t{0};
        }
        return fail_errno(errno, "send to", "peer");
    }
    return static_cast<std::size_t>(count);
}

Result<std::size_t> OutputQueue::send_file(int socket, std::size_t budget) {
    const Piece& piece = x_pieces[x_first];
    auto offset = static_cast<off_t>(piece.offset);
    const std::size_t wanted = std::min<std::uint64_t>(piece.size, budget);
    const ssize_t count = retry_interrupted(
        [&] { return ::sendfile(socket, piece.file->descriptor(), &offset, wanted); });
    if (count < 0) {
        if (is_full(errno)) {
            return std::size_t{0};
        }
        return fail_errno(errno, "send to", "peer");
    }
    if (count == 0) {
        return fail(Errc::io_error, "the file to be sent is shorter than the stretch announced");
    }
    return static_cast<std::size_t>(count);
}

Status OutputQueue::load_file_piece() {
    Piece& piece = x_pieces[x_first];
    Bytes bytes(std::min<std::uint64_t>(piece.size, kFilePiece));
    const std::size_t count = TRY(piece.file->read_at(piece.offset, bytes));
    if (count < bytes.size()) {
        return fail(Errc::io_error, "the file to be sent is shorter than the stretch announced");
    }
    Piece loaded{std::move(bytes), nullptr, 0, count};
    piece.offset += count;
    piece.size -= count;
    if (piece.size == 0) {
        piece = std::move(loaded);
    } else {
        x_pieces.insert(x_pieces.begin() + static_cast<std::ptrdiff_t>(x_first), std::move(loaded));
    }
    return {};
}

void OutputQueue::drop_sent(std::size_t count) {
    x_size -= count;
    while (count > 0) {
        Piece& piece = x_pieces[x_first];
        const std::size_t part = std::min<std::uint64_t>(count, piece.size);
        piece.offset += part;
        piece.size -= part;
        count -= part;
        if (piece.size == 0) {
            piece = Piece{};
            x_first += 1;
        }
    }
    if (empty()) {
        x_pieces.clear();
        x_first = 0;
    } else if (x_first > kSentPiecesMax) {
        x_pieces.erase(x_pieces.begin(), x_pieces.begin() + static_cast<std::ptrdiff_t>(x_first));
        x_first = 0;
    }
}

}  // namespace millrace::runtime
