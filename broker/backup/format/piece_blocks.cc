#include "broker/backup/format/piece_blocks.h"

#include <algorithm>
#include <ranges>

#include "broker/backup/format/pack.h"

namespace millrace::broker::archive {

void PieceBlocks::expect(const Image& image) {
    for (const Piece& piece : image.pieces | std::views::filter(is_small)) {
        std::uint32_t& end = x_ends[object_of(piece)];
        end = std::max(end, piece.position + piece.size);
    }
}

// Blocks overlap, so that each has all small pieces that begin in it.
std::shared_ptr<PieceBlocks::Block> PieceBlocks::block_of(const kafka::Uuid& topic_id,
                                                          const Piece& piece) {
    const Place place{object_of(piece), piece.position - piece.position % kBlockBytes};
    const auto [at, is_new] = x_blocks.try_emplace(place);
    const std::uint64_t own_end = std::uint64_t{piece.position} + piece.size;
    if (!is_new && own_end <= at->second->end && (!at->second->bytes || *at->second->bytes)) {
        return at->second;
    }
    const auto block = at->second = std::make_shared<Block>();
    if (is_new) {
        x_by_age.push_back(place);
    }
    if (x_by_age.size() > kBlocksMax) {
        x_blocks.erase(x_by_age.front());
        x_by_age.pop_front();
    }
    block->end = std::clamp<std::uint64_t>(x_ends[place.first], own_end,
                                           std::uint64_t{place.second} + kBlockBytes + kSizeMax);
    x_backup.store().store().get_range(
        x_backup.keys().records(topic_id, place.first, piece.is_shared),
        {place.second, block->end - place.second}, [block](Result<SharedBytes> bytes) {
            block->bytes = std::move(bytes);
            for (const auto& then : std::exchange(block->waiting, {})) {
                then({});
            }
        });
    return block;
}

void PieceBlocks::read_ahead(const kafka::Uuid& topic_id, const Piece& piece) {
    block_of(topic_id, piece);
}

Job<SharedBytes> PieceBlocks::read(kafka::Uuid topic_id, Piece piece) {
    const std::shared_ptr<Block> block = block_of(topic_id, piece);
    if (!block->bytes) {
        CO_TRY(co_await Future<>([&](const auto& done) { block->waiting.emplace_back(done); }));
    }
    const Result<SharedBytes>& bytes = *block->bytes;
    if (!bytes) {
        // The fault may lie in the bytes of other pieces.
        const bool may_be_beside = is_damage(bytes.error()) || bytes.error().code == Errc::io_error;
        co_return may_be_beside ? Result<SharedBytes>(SharedBytes()) : bytes;
    }
    const BytesView own = bytes->view().subspan(piece.position % kBlockBytes, piece.size);
    co_return check_piece(piece, own) ? SharedBytes::copy_of(own) : SharedBytes();
}

}  // namespace millrace::broker::archive
