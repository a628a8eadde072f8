// Reads a stretch of a log into memory, and verifies it, so that damage is never uploaded.
#pragma once

#include "broker/backup/context/backup_context.h"
#include "broker/backup/format/image_rules.h"

namespace millrace::broker::backup {

struct ChunkRequest {
    std::int64_t offset = 0;
    std::int64_t end_offset = 0;
    // The batch before the offset should have this checksum, and none should span the offset.
    std::optional<std::uint32_t> last_crc = std::nullopt;
    bool continues = false;
    bool may_be_compacted = false;
};

struct Chunk {
    bool is_diverged = false;    // the rest is empty then
    bool is_uncompared = false;  // compaction has changed or removed the batch before it
    SharedBytes batches = {};    // as many as fit into a piece, and at least one
    std::int64_t end_offset = 0;
    bool has_gaps = false;
    std::int32_t last_epoch = -1;
    std::uint32_t last_crc = 0;
    std::uint32_t checksum = 0;
};

// It also reads records below the start of the log while their segment exists, because they may have
// been deleted since the cut. Errors: not_found, malformed, and those of PartitionLog::look_up.
Future<Chunk> read_chunk(log::PartitionLog& log, const ChunkRequest& request);

}  // namespace millrace::broker::backup
