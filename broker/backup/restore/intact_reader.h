// Reads a partition of a cut, without the ranges that the plan of a restore has given up.
#pragma once

#include "broker/backup/format/image_reader.h"

namespace millrace::broker::backup {

using LostRanges = std::vector<kafka::LostRange>;

// Sorts the ranges, joins those that touch, and drops the empty ones.
LostRanges joined(LostRanges ranges);
// Those of one partition, among sorted ones.
LostRanges lost_in(const LostRanges& ranges, const archive::PartitionId& id);

class IntactReader {
 public:
    IntactReader(archive::Backup backup, const archive::PartitionId& id,
                 archive::Shared<archive::Image> image, const LostRanges& lost, std::int64_t offset,
                 std::shared_ptr<archive::PieceBlocks> blocks = nullptr)
        : x_backup(std::move(backup)),
          x_id(id),
          x_image(std::move(image)),
          x_lost(lost_in(lost, id)),
          x_offset(std::max(offset, x_image->start_offset)),
          x_blocks(std::move(blocks)) {}

    // As ImageReader::next.
    jobs::Job<SharedBytes> next();
    // Passes all batches to a function that runs on another thread.
    jobs::Job<> replay(std::function<Status(BytesView)> take);

 private:
    archive::Backup x_backup;
    archive::PartitionId x_id;
    archive::Shared<archive::Image> x_image;
    LostRanges x_lost;      // those that have not been passed
    std::int64_t x_offset;  // where the present reader has begun
    std::shared_ptr<archive::PieceBlocks> x_blocks;
    std::optional<archive::ImageReader> x_reader;
};

}  // namespace millrace::broker::backup
