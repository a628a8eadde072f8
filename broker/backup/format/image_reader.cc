#include "broker/backup/format/image_reader.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "broker/backup/format/pack.h"

namespace millrace::broker::archive {
namespace {

constexpr std::ptrdiff_t kSmallPiecesAhead = 4;

}  // namespace

Job<SharedBytes> ImageReader::next() {
    const std::int64_t end = restored_end(*x_image);
    const std::int64_t tiered_end = std::min(x_image->tier.end_offset, end);
    SharedBytes batches;
    while (batches.empty() && x_offset < end) {
        Job<SharedBytes> read = x_offset < tiered_end ? next_tiered(tiered_end) : next_piece();
        batches = CO_TRY(co_await read);
    }
    co_return batches;
}

// Leaves out the batches that were returned before, and those that end above the limit.
Result<SharedBytes> ImageReader::take_batches(const SharedBytes& bytes, std::int64_t limit) {
    std::size_t first = 0;
    std::size_t end = 0;
    while (end < bytes.size()) {
        const auto header = log::parse_batch_header(bytes.view().subspan(end));
        if (!header || header->size > bytes.size() - end) {
            return fail(Errc::malformed, fmt::format("no batch follows offset {}", x_offset));
        }
        if (header->next_offset() > limit) {
            break;
        }
        end += header->size;
        first = header->next_offset() <= x_offset ? end : first;
    }
    x_offset = limit;
    return bytes.slice(first, end - first);
}

Job<SharedBytes> ImageReader::next_tiered(std::int64_t limit) {
    if (!x_tiered) {
        x_tiered = CO_TRY(co_await TieredPart::read(x_backup, x_id, x_image->tier));
    }
    const auto segments = x_tiered->segments(x_offset, limit);
    if (segments.empty() || segments.front().base_offset > x_offset) {
        co_return fail(Errc::malformed, fmt::format("no tiered segment has offset {}", x_offset));
    }
    const bucket::RemoteSegment& segment = segments.front();
    if (!x_index || x_index->first != segment.stamp) {
        auto index = CO_TRY(co_await x_tiered->read_index(segment));
        x_index.emplace(segment.stamp, std::move(index));
    }
    const bucket::SegmentIndex& index = x_index->second;
    auto blocks = std::span(index.blocks).subspan(index.block_at(x_offset));
    SharedBytes bytes;
    if (!blocks.empty()) {
        bytes = CO_TRY(co_await x_tiered->read_blocks(segment, blocks));
    }
    const std::int64_t reached =
        blocks.empty() ? segment.end_offset
                       : index.blocks[index.blocks.size() - blocks.size() - 1].end_offset;
    co_return take_batches(bytes, std::min({reached, segment.end_offset, limit}));
}

Future<SharedBytes> ImageReader::request(const Piece& piece) const {
    return x_backup.store().get_range(
        x_backup.keys().records(x_id.topic_id, object_of(piece), piece.is_shared),
        {piece.position, piece.size});
}

Job<SharedBytes> ImageReader::next_piece() {
    const std::vector<Piece>& pieces = x_image->pieces;
    const auto at = std::ranges::upper_bound(pieces, x_offset, {}, &Piece::end_offset);
    if (at == pieces.end()) {
        x_offset = x_image->uploaded_end;
        co_return SharedBytes();
    }
    const auto is_in_block = [this](const Piece& piece) {
        return x_blocks != nullptr && PieceBlocks::is_small(piece);
    };
    std::optional<Future<SharedBytes>> answer = std::exchange(x_ahead, std::nullopt);
    if (!answer && !is_in_block(*at)) {
        answer = request(*at);
    }
    const auto ahead = std::span(at, pieces.end()) | std::views::take(kSmallPiecesAhead + 1);
    for (const Piece& piece : ahead | std::views::filter(is_in_block)) {
        x_blocks->read_ahead(x_id.topic_id, piece);
    }
    if (std::next(at) != pieces.end() && !is_in_block(*std::next(at))) {
        x_ahead = request(*std::next(at));
    }
    if (!answer) {
        const SharedBytes shared = CO_TRY(co_await x_blocks->read(x_id.topic_id, *at));
        if (!shared.empty()) {
            co_return take_batches(shared, std::min(at->end_offset, x_image->end_offset));
        }
        answer = request(*at);
    }
    const SharedBytes bytes = CO_TRY(co_await *answer);
    auto checked = x_backup.store().compute<void>(
        [bytes, piece = *at] { return check_piece(piece, bytes.view()); });
    CO_TRY(about_object(x_backup.keys().records(x_id.topic_id, object_of(*at), at->is_shared),
                        co_await checked));
    co_return take_batches(bytes, std::min(at->end_offset, x_image->end_offset));
}

Job<BatchEnd> read_kept_batch(Backup backup, PartitionId id, Shared<Image> image,
                              std::int64_t offset) {
    while (offset > image->start_offset) {
        ImageReader reader(backup, id, image, offset - 1);
        const SharedBytes batches = CO_TRY(co_await reader.next());
        const auto header = log::parse_batch_header(batches.view());
        if (!header || header->base_offset >= offset) {
            co_return fail(Errc::malformed, fmt::format("no batch has offset {}", offset - 1));
        }
        if (header->next_offset() == offset) {
            co_return BatchEnd{offset, header->leader_epoch, header->crc};
        }
        offset = header->base_offset;
    }
    co_return BatchEnd{offset};
}

}  // namespace millrace::broker::archive
