// What follows the batches in the object of a segment. The batches are read in blocks, whose
// checksums also cover the offsets and epochs, unlike those of the batches.
#pragma once

#include <cstdint>
#include <vector>

#include "broker/log/format/batch_header.h"
#include "broker/log/segment/txn_index.h"
#include "broker/tier/format/manifest.h"

namespace millrace::broker::bucket {

// A block has whole batches. Only a single batch makes it larger than this.
inline constexpr std::uint32_t kBlockBytes = 1 << 20;

struct Block {
    std::uint64_t position = 0;
    std::uint32_t size = 0;
    std::int64_t end_offset = 0;
    std::int64_t max_timestamp = -1;
    std::uint32_t checksum = 0;

    bool operator==(const Block&) const = default;
};

struct SegmentIndex {
    std::vector<Block> blocks = {};
    std::vector<log::AbortedEntry> aborted = {};  // those whose marker is in the segment

    // The first block that ends above the offset; the number of blocks if there is none.
    std::size_t block_at(std::int64_t offset) const;
    std::uint64_t bytes() const;

    // An index is built by adding each batch, and then all their bytes in pieces of any size.
    void add_batch(const log::BatchHeader& header);
    void add_bytes(std::uint64_t position, BytesView bytes);
};

// Errors: malformed.
Status check_block(const Block& block, BytesView bytes);
// Whether a checked block has other records than these ascending batches at the same offsets. What
// compaction may have removed from one side is no difference.
bool contradicts(BytesView block, std::span<const log::BatchHeader> batches);

Bytes encode_index(const Stamp& stamp, const SegmentIndex& index);
// The state is a producer snapshot in Kafka's format.
Bytes encode_state(const Stamp& stamp, BytesView snapshot);
// Errors of both: malformed, unsupported.
Result<SegmentIndex> decode_index(BytesView bytes, const RemoteSegment& segment);
Result<Bytes> decode_state(BytesView bytes, const Stamp& stamp);

}  // namespace millrace::broker::bucket
