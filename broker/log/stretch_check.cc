#include "broker/log/stretch_check.h"

#include <algorithm>

#include "broker/log/log_state.h"

namespace millrace::broker::log {

namespace {
constexpr std::size_t kWindowBytesMax = 256 << 10;
}

StretchCheck::StretchCheck(LogState& log, ReadResult stretch, bool is_for_follower)
    : x_log(log.self),
      x_generation(log.flushing.generation),
      x_epochs(log.epochs),
      x_is_for_follower(is_for_follower),
      x_stretch(std::move(stretch)) {
    const auto at = log.segments.find(x_stretch.segment_base_offset);
    x_segment = at->second;
    x_segment_bytes = at->second->size();
    x_segment_end = log.end_of_segment(at);
}

std::vector<BatchPlace> StretchCheck::run(std::size_t places_max) {
    std::vector<BatchPlace> places;
    x_status = walk(places, places_max);
    return places;
}

Status StretchCheck::walk(std::vector<BatchPlace>& places, std::size_t places_max) {
    // The cursor may look at the header behind the stretch to judge the last offset in it.
    BatchCursor cursor(x_stretch.file, x_stretch.position, x_segment_bytes,
                       std::min(x_stretch.size + kBatchHeaderBytes, kWindowBytesMax));
    cursor.expect_offsets(x_stretch.base_offset, x_segment_end);
    cursor.expect_epochs(x_epochs, x_is_for_follower);
    cursor.verify_checksums();
    while (cursor.position() < x_stretch.position + x_stretch.size) {
        const auto header = TRY(cursor.next_intact());
        if (!header) {
            break;
        }
        if (places.size() < places_max) {
            places.push_back({*header, cursor.batch_position()});
        }
    }
    x_fault = cursor.fault();
    return {};
}

Result<ReadResult> StretchCheck::finish() {
    if (x_status && !x_fault) {
        return x_stretch;
    }
    if (!x_status && x_status.error().code == Errc::would_block) {
        return fail(x_status.error());
    }
    const auto log = x_log.lock();
    const auto segment = x_segment.lock();
    if (!log || !segment || log->flushing.generation != x_generation) {
        return fail(Errc::conflict, "the segment was truncated or replaced while it was read");
    }
    if (!x_status) {
        return fail_log(*log, x_status.error());
    }
    log->positions.clear();  // some may have been taken from damaged headers
    const Error damage = segment->note_damage(*x_fault);
    if (x_fault->position == x_stretch.position) {
        return fail(damage);
    }
    x_stretch.size = static_cast<std::uint32_t>(x_fault->position - x_stretch.position);
    x_stretch.end_offset = x_fault->offset;
    return x_stretch;
}

Result<ReadResult> read_verified(PartitionLog& log, ReadRequest request) {
    request.always_check = true;
    ReadResult read = TRY(log.read(request));
    if (read.size == 0) {
        return read;
    }
    read.check->run();
    return read.check->finish();
}

}  // namespace millrace::broker::log
