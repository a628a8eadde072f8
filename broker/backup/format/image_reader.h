// Reads the records of one partition of a cut in order, from tiered segments and from pieces.
#pragma once

#include "broker/backup/format/image_rules.h"
#include "broker/backup/format/piece_blocks.h"
#include "broker/backup/format/tiered_part.h"

namespace millrace::broker::archive {

class ImageReader {
 public:
    // It begins with the batch that holds the offset, or with the next one. The blocks may be null.
    ImageReader(Backup backup, const PartitionId& id, Shared<Image> image, std::int64_t offset,
                std::shared_ptr<PieceBlocks> blocks = nullptr)
        : x_backup(std::move(backup)),
          x_id(id),
          x_image(std::move(image)),
          x_offset(offset),
          x_blocks(std::move(blocks)) {}

    // Returns whole, verified batches, and none at the end. After an error the reader is unusable.
    Job<SharedBytes> next();

 private:
    Job<SharedBytes> next_tiered(std::int64_t limit);
    Job<SharedBytes> next_piece();
    Future<SharedBytes> request(const Piece& piece) const;
    Result<SharedBytes> take_batches(const SharedBytes& bytes, std::int64_t limit);

    Backup x_backup;
    PartitionId x_id;
    Shared<Image> x_image;
    std::int64_t x_offset;
    std::shared_ptr<PieceBlocks> x_blocks;
    std::optional<TieredPart> x_tiered;
    std::optional<std::pair<bucket::Stamp, bucket::SegmentIndex>> x_index;
    std::optional<Future<SharedBytes>> x_ahead;  // the piece behind the last one
};

// The last batch that a truncation at the offset keeps. If it keeps none, the result ends at or below
// the start of the image. A gap before the offset is reported as damage.
Job<BatchEnd> read_kept_batch(Backup backup, PartitionId id, Shared<Image> image,
                              std::int64_t offset);

}  // namespace millrace::broker::archive
