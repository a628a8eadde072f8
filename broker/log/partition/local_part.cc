#include "broker/log/partition/local_part.h"

#include <algorithm>
#include <ranges>

#include "broker/events/event.h"
#include "broker/log/files/file_writer.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/log_retention.h"
#include "lib/base/log.h"

namespace millrace::broker::log {
namespace {

constexpr events::Kind kLocalRetention{"local_retention", "log"};

bool may_change_segments(const LogParts& log) {
    return log.life().is_working() && !log.claims().is_rewriting() && !log.life().is_paused() &&
           !log.truncations().is_running() && !log.producers().is_in_doubt();
}

// How many of the first segments local retention wants to drop, if they end at or below the bound.
// From a level of the disk on, it wants to drop all of them.
std::size_t count_local_excess(const LogParts& log, std::int64_t bound,
                               SpaceLevel urgent = SpaceLevel::low) {
    LogConfig config = log.config();
    config.retention_ms = config.local_retention_ms_in_force();
    config.retention_bytes = log.context().writer.space()->level() >= urgent
                                 ? 0
                                 : config.local_retention_bytes_in_force();
    const SegmentSet& segments = log.segments();
    std::vector<SegmentFacts> facts = retention_facts(segments, log.now_millis());
    for (SegmentFacts& segment : facts) {
        if (segment.largest_timestamp > log.now_millis()) {
            segment.largest_timestamp = -1;  // the time of its file counts, as in KAFKA-20609
        }
    }
    return plan_retention(facts, config, {segments.start_offset(), bound, log.expiry_millis()})
        .drop;
}

bool is_too_old_to_stay_open(const LogParts& log) {
    const Segment& active = log.segments().active();
    const std::int64_t first = active.known_first_timestamp().value_or(-1);
    const std::int64_t since =
        std::max(active.created_millis(), first > log.now_millis() ? -1 : first);
    return log.now_millis() - (since >= 0 ? since : active.modified_millis()) >
           log.config().segment_ms;
}

}  // namespace

std::optional<SegmentFacts> uploadable_segment(const PartitionLog& log, std::int64_t offset) {
    const LogParts& parts = log.parts();
    const auto at = parts.segments().floor(offset);
    const SegmentFacts facts = parts.segments().facts_of(at);
    const std::int64_t bound = std::min(log.last_stable_offset(), log.durability().synced_end());
    const bool is_ready = may_change_segments(parts) && std::next(at) != parts.segments().end() &&
                          offset >= facts.base_offset && facts.end_offset <= bound;
    return is_ready ? std::optional(facts) : std::nullopt;
}

LocalTail tail_from(const PartitionLog& log, std::int64_t offset) {
    const SegmentSet& segments = log.parts().segments();
    LocalTail tail;
    for (auto at = segments.floor(offset); at != segments.end(); ++at) {
        const std::int64_t end = segments.end_of(at);
        if (end <= offset) {
            continue;
        }
        std::uint64_t bytes = at->second->size();
        if (offset > at->first) {
            bytes = static_cast<std::uint64_t>(static_cast<double>(bytes) *
                                               static_cast<double>(end - offset) /
                                               static_cast<double>(end - at->first));
        }
        tail.bytes += bytes;
        if (std::next(at) != segments.end()) {
            tail.closed_bytes += bytes;
            ++tail.closed_segments;
        }
    }
    return tail;
}

void prepare_local_retention(PartitionLog& log, std::function<void(const Status&)> then) {
    if (is_ready_for_retention(log.parts())) {
        then({});
        return;
    }
    prepare_retention(log.parts(), std::move(then));
}

Result<bool> roll_for_upload(PartitionLog& log) {
    LogParts& parts = log.parts();
    const SegmentSet& segments = parts.segments();
    if (!may_change_segments(parts) || segments.active().base_offset() == segments.end_offset() ||
        !log.durability().is_cut_settled()) {
        return false;
    }
    if (!is_too_old_to_stay_open(parts) &&
        count_local_excess(parts, segments.high_watermark(), SpaceLevel::full) <
            segments.all().size()) {
        return false;
    }
    TRY(parts.life().offline_unless_busy(parts.roller().roll()));
    return true;
}

bool has_local_excess(const PartitionLog& log) {
    return count_local_excess(log.parts(), log.ends().active_segment) > 0;
}

std::int64_t droppable_end(const PartitionLog& log, std::int64_t uploaded_end,
                           std::size_t segments_max) {
    LogParts& parts = log.parts();
    const SegmentSet& segments = parts.segments();
    std::int64_t end = segments.begin()->first;
    if (!may_change_segments(parts)) {
        return end;
    }
    // A mirror compares its last batch with the source's whenever it connects.
    if (log.config().mirror != MirrorRole::none) {
        uploaded_end = std::min(uploaded_end, segments.end_offset() - 1);
    }
    const std::int64_t bound =
        std::min({uploaded_end, log.last_stable_offset(), log.durability().replaceable_end(),
                  segments.active().base_offset()});
    const std::size_t excess = count_local_excess(parts, bound);
    auto kept = segments.begin();
    for (std::size_t count = 1; count <= excess; ++count) {
        ++kept;
        // A restart and a truncation rebuild the state of the producers from the first snapshot.
        if (parts.producers().snapshots().contains(kept->first) &&
            log.durability().is_synced_snapshot(kept->first)) {
            end = kept->first;
            if (count >= segments_max) {
                break;
            }
        }
    }
    return end;
}

Result<bool> drop_uploaded(PartitionLog& log, std::int64_t uploaded_end) {
    LogParts& parts = log.parts();
    const SegmentSet& segments = parts.segments();
    const std::int64_t first = droppable_end(log, uploaded_end, SIZE_MAX);
    if (first == segments.begin()->first) {
        return false;
    }
    parts.context().events.emit({kLocalRetention, events::of_partition(log.partition()),
                                 "segments are deleted from this disk; the bucket has them",
                                 fmt::format("below offset {}", first),
                                 "they exceed the local retention"});
    const Status dropped = [&]() -> Status {
        // Without the dropped segments, only one snapshot could rebuild the aborts that began there.
        for (auto at = segments.floor(first); at != segments.end(); ++at) {
            if (const TxnIndex& index = at->second->txn_index();
                index.count() > 0 && !at->second->synced()) {
                TRY(parts.queue()->run_barrier([file = index.file()](runtime::FileSystem&) {
                    return as_failed_sync(file->sync_written());
                }));
            }
        }
        TRY(parts.tier().write_mark({segments.start_offset(), first}));
        return drop_segments_below(parts, first);
    }();
    return dropped ? Result<bool>(true) : parts.life().take_offline(dropped.error());
}

Status start_above_remote(PartitionLog& log, RemoteBase base) {
    LogParts& parts = log.parts();
    CHECK(base.start <= base.end);
    ProducerState producers = TRY(decode_producer_snapshot(base.snapshot));
    if (parts.life().is_paused() || !parts.life().is_working()) {
        return fail(Errc::busy, "the log is being moved, or is offline");
    }
    log.cancel_truncation();
    base.epochs.truncate_end(base.end);
    base.epochs.truncate_start(base.start);
    // The segment comes last: a log without one starts empty, and removes the rest.
    const auto write_base = [&]() -> Status {
        TRY(parts.queue()->sync_folder());
        TRY(parts.producers().store_snapshot(base.end, base.snapshot));
        TRY(parts.queue()
                ->adopt(std::string(kLeaderEpochFile), 0)
                ->replace(as_bytes(encode_leader_epochs(base.epochs))));
        return parts.tier().write_mark({base.start, base.end});
    };
    return parts.life().offline_on_error(restart_log_at(parts, base.end,
                                                        {.start = base.start,
                                                         .epochs = base.epochs,
                                                         .producers = std::move(producers),
                                                         .write_files = write_base}));
}

bool has_guessed_start(const PartitionLog& log) {
    return log.parts().tier().guess().has_value();
}

Status settle_guessed_start(PartitionLog& log, std::int64_t remote_start, std::int64_t remote_end) {
    LogParts& parts = log.parts();
    const auto guess = std::exchange(parts.tier().guess(), std::nullopt);
    const std::int64_t first = log.ends().first_segment;
    if (!guess || guess->offset != first || log.log_start_offset() != first ||
        remote_start >= first || remote_end < first) {
        return {};
    }
    const std::int64_t start = std::max(guess->least, remote_start);
    log_warning("log", "{} is missing; the log begins at offset {}, in the bucket",
                parts.path_of(kTierMarkFile), start);
    parts.segments().set_start(start);
    for (const EpochStart& entry : guess->epochs | std::views::reverse) {
        parts.epochs().amend(entry);
    }
    parts.epochs().truncate_start(start);
    log.durability().save_epochs();
    return parts.life().offline_on_error(parts.tier().write_mark({start, first}));
}

bool is_marked_as_tiered(const PartitionLog& log) {
    return log.parts().tier().is_marked();
}

void remove_tier_mark(PartitionLog& log, std::function<void(const Status&)> then) {
    CHECK(!log.has_remote_part());
    if (const Status removed = log.parts().tier().remove_mark(); !removed) {
        then(removed);
        return;
    }
    log.parts().queue()->after(std::move(then));
}

}  // namespace millrace::broker::log
