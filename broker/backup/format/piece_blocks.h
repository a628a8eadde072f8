// Lets the partitions of a restore share the requests for small pieces that lie side by side in an
// object. Otherwise a restore of many slow partitions makes one request for each cut of each of them.
#pragma once

#include <deque>
#include <map>

#include "broker/backup/format/backup.h"

namespace millrace::broker::archive {

class PieceBlocks {
 public:
    static constexpr std::uint32_t kSizeMax = 4 << 10;  // of a piece
    static constexpr std::uint32_t kBlockBytes = 16 << 10;
    static constexpr std::size_t kBlocksMax = 1'024;

    static bool is_small(const Piece& piece) { return piece.size <= kSizeMax; }

    explicit PieceBlocks(Backup backup) : x_backup(std::move(backup)) {}

    // Notes the pieces that will be read. No request goes beyond the last of them in its object,
    // because the store refuses a range that passes the end.
    void expect(const Image& image);
    // Begins to read the block of a small piece, unless that has been done.
    void read_ahead(const kafka::Uuid& topic_id, const Piece& piece);
    // Returns the verified bytes of a small piece. They are empty if its block does not have them,
    // so that only a request for the piece itself can show damage. Errors: those of the store.
    Job<SharedBytes> read(kafka::Uuid topic_id, Piece piece);

 private:
    using Place = std::pair<ObjectId, std::uint32_t>;  // with the position of the block
    struct Block {
        std::uint64_t end = 0;  // in the object
        std::optional<Result<SharedBytes>> bytes;
        std::vector<std::function<void(Status)>> waiting;
    };

    std::shared_ptr<Block> block_of(const kafka::Uuid& topic_id, const Piece& piece);

    Backup x_backup;
    std::map<ObjectId, std::uint32_t> x_ends;
    std::map<Place, std::shared_ptr<Block>> x_blocks;
    std::deque<Place> x_by_age;
};

}  // namespace millrace::broker::archive
