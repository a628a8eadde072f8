#include "broker/tier/format/segment_index.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/tier/format/envelope.h"
#include "lib/wire/crc32c.h"

namespace millrace::broker::bucket {
namespace {

constexpr std::string_view kIndexMagic = "MILLINDX";
constexpr std::string_view kStateMagic = "MILLPROD";

}  // namespace

std::size_t SegmentIndex::block_at(std::int64_t offset) const {
    return static_cast<std::size_t>(
        std::ranges::upper_bound(blocks, offset, {}, &Block::end_offset) - blocks.begin());
}

std::uint64_t SegmentIndex::bytes() const {
    return blocks.empty() ? 0 : blocks.back().position + blocks.back().size;
}

void SegmentIndex::add_batch(const log::BatchHeader& header) {
    if (blocks.empty() || std::uint64_t{blocks.back().size} + header.size > kBlockBytes) {
        blocks.push_back({.position = bytes()});
    }
    Block& block = blocks.back();
    block.size += header.size;
    block.end_offset = header.next_offset();
    block.max_timestamp = std::max(block.max_timestamp, header.max_timestamp);
}

void SegmentIndex::add_bytes(std::uint64_t position, BytesView bytes) {
    auto next = std::ranges::upper_bound(blocks, position, {}, &Block::position);
    while (!bytes.empty()) {
        Block& block = *std::prev(next);
        const std::size_t count =
            std::min<std::uint64_t>(bytes.size(), block.position + block.size - position);
        block.checksum = wire::crc32c(bytes.first(count), block.checksum);
        bytes = bytes.subspan(count);
        position += count;
        next += bytes.empty() ? 0 : 1;
    }
}

// Readers walk over the headers without further checks.
Status check_block(const Block& block, BytesView bytes) {
    bool is_intact = bytes.size() == block.size && wire::crc32c(bytes) == block.checksum;
    while (is_intact && !bytes.empty()) {
        const auto header = log::parse_batch_header(bytes);
        is_intact = header && header->size <= bytes.size();
        bytes = bytes.subspan(is_intact ? header->size : 0);
    }
    if (is_intact) {
        return {};
    }
    return fail(Errc::malformed,
                fmt::format("the checksum of the {} bytes at position {} is wrong, so they were "
                            "altered",
                            block.size, block.position));
}

bool contradicts(BytesView block, std::span<const log::BatchHeader> batches) {
    const auto is_as_written = [](const log::BatchHeader& batch) {
        return batch.record_count > batch.last_offset_delta &&
               (batch.attributes & log::kDeleteHorizonBit) == 0;
    };
    while (const auto stored = log::parse_batch_header(block)) {
        block = block.subspan(stored->size);
        const auto own = std::ranges::upper_bound(batches, stored->base_offset, {},
                                                  &log::BatchHeader::next_offset);
        if (own == batches.end() || own->base_offset > stored->last_offset() || own->magic < 2 ||
            stored->magic < 2) {
            continue;
        }
        if (own->base_offset != stored->base_offset ||
            own->last_offset() != stored->last_offset() ||
            (is_as_written(*own) && is_as_written(*stored) && own->crc != stored->crc)) {
            return true;
        }
    }
    return false;
}

Bytes encode_index(const Stamp& stamp, const SegmentIndex& index) {
    wire::Writer out = begin_envelope(kIndexMagic, stamp);
    out.uint32(static_cast<std::uint32_t>(index.blocks.size()));
    for (const Block& block : index.blocks) {
        out.uint32(block.size);
        out.int64(block.end_offset);
        out.int64(block.max_timestamp);
        out.uint32(block.checksum);
    }
    out.uint32(static_cast<std::uint32_t>(index.aborted.size()));
    for (const log::AbortedEntry& entry : index.aborted) {
        out.int64(entry.producer_id);
        out.int64(entry.first_offset);
        out.int64(entry.last_offset);
        out.int64(entry.last_stable_offset);
    }
    return end_envelope(std::move(out));
}

Result<SegmentIndex> decode_index(BytesView bytes, const RemoteSegment& segment) {
    constexpr std::size_t kBlockEntryBytes = 24;
    constexpr std::size_t kAbortedEntryBytes = 32;
    wire::Reader in(TRY(open_envelope(bytes, kIndexMagic, segment.stamp)));
    SegmentIndex index;
    std::int64_t end = segment.base_offset;
    for (std::size_t left = in.checked_count(in.uint32(), kBlockEntryBytes); left > 0; --left) {
        const Block block{index.bytes(), in.uint32(), in.int64(), in.int64(), in.uint32()};
        if (block.size == 0 || block.size > INT32_MAX || block.end_offset <= end) {
            in.fail();
        }
        end = block.end_offset;
        index.blocks.push_back(block);
    }
    index.aborted.resize(in.checked_count(in.uint32(), kAbortedEntryBytes));
    for (log::AbortedEntry& entry : index.aborted) {
        entry = {in.int64(), in.int64(), in.int64(), in.int64()};
    }
    if (!in.ok() || !in.at_end() || index.bytes() != segment.bytes) {
        return fail(Errc::malformed, "its index does not fit its batches");
    }
    return index;
}

Bytes encode_state(const Stamp& stamp, BytesView snapshot) {
    wire::Writer out = begin_envelope(kStateMagic, stamp);
    out.bytes(snapshot);
    return end_envelope(std::move(out));
}

Result<Bytes> decode_state(BytesView bytes, const Stamp& stamp) {
    const BytesView snapshot = TRY(open_envelope(bytes, kStateMagic, stamp));
    return Bytes(snapshot.begin(), snapshot.end());
}

}  // namespace millrace::broker::bucket
