#include "lib/runtime/block_reservation.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <bit>

namespace millrace::runtime {
namespace {

constexpr std::uint64_t kReservationMin = std::uint64_t{512} << 10;
constexpr std::uint64_t kReservationMax = std::uint64_t{4} << 20;
constexpr std::uint64_t kSizePerReservation = 32;

}  // namespace

// XFS reserves blocks by itself, and Btrfs would stop compressing the file.
void reserve_blocks_ahead(const File& file, std::uint64_t position, std::uint64_t bytes) {
    const std::uint64_t end = position + bytes;
    const std::uint64_t step = std::min(std::bit_floor(end / kSizePerReservation), kReservationMax);
    if (step < kReservationMin || position / step == end / step || file.descriptor() < 0) {
        return;
    }
    struct statfs volume{};
    if (::fstatfs(file.descriptor(), &volume) == 0 && volume.f_type == EXT4_SUPER_MAGIC) {
        (void)::fallocate(file.descriptor(), FALLOC_FL_KEEP_SIZE, static_cast<off_t>(position),
                          static_cast<off_t>((end / step + 1) * step - position));
    }
}

}  // namespace millrace::runtime
