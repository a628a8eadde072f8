#include "coordinator/storage/log_appender.h"

#include <algorithm>
#include <utility>

#include "lib/base/copy_bytes.h"

namespace millrace::coordinator::storage {
namespace {

using runtime::kDirectAlignment;
using runtime::round_up_to_direct_alignment;

// A larger batch takes several writes.
constexpr std::size_t kDirectWriteBytesMax = 2 << 20;

}  // namespace

Status LogAppender::create(const std::string& path) {
    x_file = TRY(x_files.open(path, runtime::OpenMode::create_new));
    x_path = path;
    x_tries_direct = x_is_synced && runtime::has_coherent_direct_writes(x_files, path);
    x_is_direct = false;
    x_position = 0;
    x_last_block.clear();
    return {};
}

Status LogAppender::append(std::span<const BytesView> pieces) {
    std::size_t bytes = 0;
    for (const BytesView piece : pieces) {
        bytes += piece.size();
    }
    if (x_position == 0 && x_tries_direct) {
        // Some file systems open a file for direct writes, and then refuse them.
        Status written = reopen(true);
        if (written) {
            written = append_blocks(pieces, bytes);
        }
        if (written || !runtime::is_direct_refusal(written.error())) {
            return written;
        }
        TRY(reopen(false));
    }
    if (x_is_direct) {
        return append_blocks(pieces, bytes);
    }
    TRY(x_file->write_pieces_at(x_position, pieces));
    x_position += bytes;
    return {};
}

// The old descriptor is closed first, so that a log needs only one.
Status LogAppender::reopen(bool is_direct) {
    x_file.reset();
    x_file =
        TRY(runtime::open_for_writes(x_files, x_path, is_direct, runtime::DirectWrites::unsynced));
    x_is_direct = is_direct;
    return {};
}

Status LogAppender::append_blocks(std::span<const BytesView> pieces, std::size_t bytes) {
    const std::span<std::byte> buffer = x_buffer.first(std::min<std::size_t>(
        round_up_to_direct_alignment(x_last_block.size() + bytes), kDirectWriteBytesMax));
    std::uint64_t position = x_position - x_last_block.size();
    std::size_t used = x_last_block.size();
    std::ranges::copy(x_last_block, buffer.begin());
    for (BytesView piece : pieces) {
        while (!piece.empty()) {
            if (used == buffer.size()) {
                TRY(x_file->write_at(position, buffer));
                position += std::exchange(used, 0);
            }
            const std::size_t count = std::min(piece.size(), buffer.size() - used);
            copy_bytes(piece.first(count), buffer.subspan(used).data());
            used += count;
            piece = piece.subspan(count);
        }
    }
    const std::span<std::byte> blocks = buffer.first(round_up_to_direct_alignment(used));
    std::ranges::fill(blocks.subspan(used), std::byte{});
    TRY(x_file->write_at(position, blocks));
    const BytesView last_block = blocks.first(used).last(used % kDirectAlignment);
    x_last_block.assign(last_block.begin(), last_block.end());
    x_position += bytes;
    return {};
}

}  // namespace millrace::coordinator::storage
