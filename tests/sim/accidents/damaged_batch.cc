#include "tests/sim/accidents/damaged_batch.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/sim_inode.h"

namespace millrace::sim {

std::optional<std::string> damage_a_batch(std::span<const StoredSegment> segments,
                                          std::int64_t end_offset, Random& random) {
    constexpr std::size_t kEpochByte = 13;
    const bool hits_marker = random.chance(0.6);
    std::vector<std::pair<const StoredSegment*, kafka::BatchView>> candidates;
    for (const StoredSegment& segment : segments) {
        for (const kafka::BatchView& batch : segment.batches()) {
            if (segment.name.ends_with(".log") && batch.next_offset().value() < end_offset &&
                batch.is_control() == hits_marker) {
                candidates.emplace_back(&segment, batch);
            }
        }
    }
    if (candidates.empty()) {
        return std::nullopt;
    }
    const auto& [segment, batch] = candidates[random.below(candidates.size())];
    const auto from = static_cast<std::size_t>(batch.bytes().data() - segment->file->bytes.data());
    const std::size_t size = batch.size();
    const bool hits_epoch = random.chance(0.3);
    segment->file->has_altered_epoch |= hits_epoch;
    for (Bytes* image : {&segment->file->bytes, &segment->file->durable}) {
        if (from + size > image->size()) {
            continue;
        }
        if (hits_epoch) {
            (*image)[from + kEpochByte] = static_cast<std::byte>(1 + from % 255);
        } else {
            std::ranges::fill(std::span(*image).subspan(from, size), std::byte{0});
        }
    }
    return fmt::format("{} at {}", segment->path(), from);
}

}  // namespace millrace::sim
