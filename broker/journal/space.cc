#include "broker/journal/space.h"

#include <algorithm>

#include "broker/journal/format.h"
#include "broker/journal/options.h"
#include "lib/base/check.h"

namespace millrace::broker::journal {

namespace {

constexpr std::uint64_t kFirstFileBytesMax = 1 << 20;
// No file is larger than this part of the journal, which is the unit in which room is reused.
constexpr std::uint64_t kParts = 8;
constexpr std::size_t kRelaxedSyncs = 24;
constexpr std::size_t kHurriedSyncs = 32;

std::uint64_t largest_file_bytes(std::uint64_t bytes_max) {
    return std::max(bytes_max / kParts / kBlockBytes * kBlockBytes, kBytesMin / Space::kFilesMin);
}

// Without the header and the last block.
std::uint64_t usable_bytes(std::uint64_t file_bytes) {
    return file_bytes - 2 * kBlockBytes;
}

}  // namespace

Space::Space(std::uint64_t bytes_max)
    : x_bytes_max(bytes_max),
      x_smallest(std::min(largest_file_bytes(bytes_max), kFirstFileBytesMax)),
      x_position(kBlockBytes) {
    CHECK(bytes_max >= kBytesMin);
}

std::uint64_t Space::next_file_bytes() const {
    const std::uint64_t left = (x_bytes_max - x_total) / kBlockBytes * kBlockBytes;
    const std::uint64_t bytes =
        std::min(std::clamp(x_total, x_smallest, largest_file_bytes(x_bytes_max)), left);
    return bytes < x_smallest ? 0 : bytes;
}

void Space::add_file(std::uint64_t bytes) {
    x_files.push_back({.bytes = bytes});
    x_total += bytes;
}

void Space::clear() {
    x_files.clear();
    x_total = 0;
    x_current = 0;
    x_position = kBlockBytes;
    x_first_sequence = x_next_sequence;
    x_durable_tail = x_next_sequence;
    x_durable_file_count = 0;
}

std::uint64_t Space::room_in_current_file() const {
    const std::uint64_t end = x_files.empty() ? 0 : x_files[x_current].bytes - kBlockBytes;
    return end - std::min(end, x_position);
}

std::optional<std::uint32_t> Space::free_file(std::uint64_t tail, std::size_t file_count) const {
    std::optional<std::uint32_t> found;
    for (std::uint32_t number = 0; number < file_count; ++number) {
        const std::uint64_t last = x_files[number].last_sequence;
        if (number != x_current && last < (found ? x_files[*found].last_sequence : tail)) {
            found = number;
        }
    }
    return found;
}

std::uint64_t Space::room() const {
    const auto next = next_file();
    const std::uint64_t elsewhere = next ? usable_bytes(x_files[*next].bytes) : 0;
    return std::min<std::uint64_t>(std::max(room_in_current_file(), elsewhere), kFrameBytesMax);
}

bool Space::needs_empty_frame(std::uint64_t tail) const {
    return !next_file() && free_file(tail, x_files.size());
}

Space::Placement Space::place(std::uint64_t bytes, std::uint64_t tail) {
    CHECK(x_durable_tail <= tail && tail <= x_next_sequence);
    CHECK(bytes <= room() || (bytes == kBlockBytes && needs_empty_frame(tail)));
    if (const auto next = next_file(); next && bytes > room_in_current_file()) {
        x_current = *next;
        x_position = kBlockBytes;
    }
    const Placement frame{x_current, x_position, x_next_sequence++, tail,
                          static_cast<std::uint32_t>(x_files.size())};
    x_files[x_current].last_sequence = frame.sequence;
    x_position += bytes;
    CHECK(x_position <= x_files[x_current].bytes);
    return frame;
}

void Space::written(const Placement& frame) {
    x_durable_tail = frame.tail;
    x_durable_file_count = frame.file_count;
}

std::uint64_t Space::free_bytes(std::uint64_t tail) const {
    std::uint64_t bytes = room_in_current_file();
    for (std::uint32_t number = 0; number < x_files.size(); ++number) {
        if (number != x_current && x_files[number].last_sequence < tail) {
            bytes += usable_bytes(x_files[number].bytes);
        }
    }
    return bytes;
}

Space::Checkpoint Space::plan_checkpoint(std::uint64_t tail, bool is_growing) const {
    const std::uint64_t eighths_free = x_total == 0 ? kParts : free_bytes(tail) * kParts / x_total;
    if (eighths_free >= (is_growing ? 1 : 2)) {
        return {};
    }
    // The file that holds the tail is the next one to become free.
    Checkpoint plan{.through = x_next_sequence};
    for (const File& file : x_files) {
        if (file.last_sequence >= tail) {
            plan.through = std::min(plan.through, file.last_sequence);
        }
    }
    plan.syncs_max = eighths_free == 1 ? kRelaxedSyncs : kHurriedSyncs;
    plan.spread_bytes = eighths_free == 1 ? x_total / kParts / 2 : 0;
    return plan;
}

void Space::invariants() const {
    CHECK(x_total <= x_bytes_max);
    CHECK(x_first_sequence <= x_durable_tail && x_durable_tail <= x_next_sequence);
    CHECK(x_position % kBlockBytes == 0);
    for (const File& file : x_files) {
        CHECK(file.bytes % kBlockBytes == 0 && file.bytes >= x_smallest);
        CHECK(file.last_sequence <= x_files[x_current].last_sequence);
    }
}

}  // namespace millrace::broker::journal
