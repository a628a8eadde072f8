#include "broker/log/partition/segment_roller.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/lost_files.h"

namespace millrace::broker::log {

bool SegmentRoller::is_due(const Appended& batches) const {
    const Segment& active = x_log.segments().active();
    if (batches.last_offset - active.base_offset() > kRelativeOffsetMax ||
        !active.is_appendable()) {
        return true;
    }
    if (active.size() == 0) {
        return false;
    }
    if (active.log_file()->harm() != LogFile::Harm::none) {  // a write beside a bad block may fail
        return true;
    }
    const LogConfig& config = x_log.config();
    const auto index_bytes = static_cast<std::size_t>(config.segment_index_bytes);
    if (std::cmp_greater(active.size() + batches.bytes, config.segment_bytes) ||
        active.offset_index_entries() >= index_bytes / OffsetIndex::kEntryBytes ||
        active.time_index_entries() >= index_bytes / TimeIndex::kEntryBytes) {
        return true;
    }
    // The jitter is less than the age itself, or every append would begin a segment.
    const std::int64_t age_max = config.segment_ms_max();
    const std::int64_t jitter_max =
        std::max<std::int64_t>(std::min(config.segment_jitter_ms, age_max), 1);
    const auto jitter =
        static_cast<std::int64_t>(x_jitter_seed % static_cast<std::uint64_t>(jitter_max));
    const std::int64_t first = active.known_first_timestamp().value_or(-1);
    std::int64_t age = 0;
    if (batches.max_timestamp >= 0 && first >= 0) {
        age = batches.max_timestamp - first;
    } else if (active.created_millis() >= 0) {
        age = x_log.now_millis() - active.created_millis();
    }
    return age > age_max - jitter;
}

Status SegmentRoller::make_room(const Appended& batches) {
    Segment& active = x_log.segments().active();
    const std::int64_t end = x_log.segments().end_offset();
    if (!active.is_appendable() && active.size() == 0 && active.base_offset() == end) {
        TRY(active.reset_indexes());
    }
    if (is_due(batches)) {
        // A segment begins where the one before it ends, whatever compaction has taken out, so that
        // recovery can tell a lost end by the gap.
        return roll_to(batches.last_offset - end > kRelativeOffsetMax ? batches.first_offset : end);
    }
    if (active.size() > 0 && !active.known_first_timestamp()) {
        x_log.gate().load_active_end(nullptr);  // its age counts from the next append on
    }
    return {};
}

Status SegmentRoller::roll_to(std::int64_t base_offset) {
    Segment& closed = x_log.segments().active();
    if (closed.size() > 0 && closed.base_offset() == base_offset) {
        return fail(Errc::malformed,
                    fmt::format("{} has {} bytes but no offsets, and a new segment would replace "
                                "it; check the log directory with `millrace verify`",
                                closed.path(kLogSuffix), closed.size()));
    }
    TRY(closed.seal());
    x_log.durability().note_unsynced({.directory = true});
    if (x_log.producers().state().has_transactions()) {
        // An empty index spares the next start the search for aborted transactions.
        TRY(closed.txn_index().create_if_empty());
    }
    auto segment = TRY(Segment::create(*x_log.queue(), base_offset, x_log.now_millis()));
    // The snapshot of the producers goes out with the sync of the closed segment.
    TRY(x_log.producers().save_snapshot(base_offset));
    x_log.segments().roll(std::move(segment));
    x_jitter_seed = x_log.loop().random().next();
    x_log.durability().sync_soon();
    return save_segment_list(x_log, Survival::old_or_new);
}

Status SegmentRoller::roll() {
    return roll_to(x_log.segments().end_offset());
}

Status SegmentRoller::roll_for_repair() {
    const std::int64_t base_offset = x_log.segments().active().base_offset();
    TRY(roll());
    x_closed_for_repair = base_offset;
    return {};
}

}  // namespace millrace::broker::log
