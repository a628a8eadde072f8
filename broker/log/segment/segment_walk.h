// A walk over a segment that goes on behind damage, for work that needs all batches that are left:
// indexes, producer state and leader epochs. Reads must stop at damage, and use BatchCursor.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "broker/log/segment/segment.h"

namespace millrace::broker::log {

// The offset above the highest one that a segment with this base can hold.
std::int64_t offset_limit_of(std::int64_t base_offset);

// Searches [from, limit) for the first batch with a right checksum whose offsets lie in
// [first_offset, end_offset), and returns its position. Errors: io_error.
Result<std::optional<std::uint64_t>> find_intact_batch(const std::shared_ptr<runtime::File>& file,
                                                       std::uint64_t from, std::uint64_t limit,
                                                       std::int64_t first_offset,
                                                       std::int64_t end_offset);

class SegmentWalk {
 public:
    // A batch starts at the position. The segment outlives the walk.
    explicit SegmentWalk(Segment& segment, std::uint64_t position = 0)
        : x_segment(segment), x_cursor(cursor_at(position, segment.base_offset())) {}

    // Told of each damaged stretch that the walk passes, with the offsets that it may have held.
    using OnDamage = std::function<void(std::int64_t first_offset, std::int64_t end_offset)>;
    void on_damage(OnDamage tell) { x_on_damage = std::move(tell); }

    // The next header; nothing at the end of the file. Damage on the way is noted in the segment,
    // which logs it. Errors: io_error, busy.
    Result<std::optional<BatchHeader>> next();
    // Whether damage lies directly before the batch that next returned last.
    bool follows_damage() const { return x_follows_damage; }
    // Stands at the batch that next returned last.
    BatchCursor& cursor() { return x_cursor; }

 private:
    BatchCursor cursor_at(std::uint64_t position, std::int64_t first_offset);

    Segment& x_segment;
    BatchCursor x_cursor;
    bool x_follows_damage = false;
    OnDamage x_on_damage;
};

}  // namespace millrace::broker::log
