#include "broker/log/partition/doubts.h"

#include <fmt/format.h>

#include "broker/events/event.h"
#include "broker/log/files/remover.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_retention.h"
#include "broker/log/partition/lost_files.h"
#include "broker/log/partition/partition_log.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kSegmentsKept{"segments_kept", "replica", LogLevel::warning,
                                     events::Weight::loss};

// The segments that end at or below the offset, and that retention would not delete.
std::vector<SegmentFacts> unexpired_below(const LogParts& log, std::int64_t offset) {
    const SegmentSet& segments = log.segments();
    std::vector<SegmentFacts> facts = retention_facts(segments, log.now_millis());
    for (SegmentFacts& segment : facts) {
        if (!segments.at(segment.base_offset).has_indexes()) {
            segment.largest_timestamp = -1;  // the time of its file counts
        }
    }
    const RetentionPlan plan =
        plan_retention(facts, log.config(),
                       {.log_start = log.doubts().kept_files.empty() ? segments.start_offset() : 0,
                        .high_watermark = offset,
                        .now_millis = log.expiry_millis(),
                        .segments_max = facts.size()});
    facts.erase(facts.begin(), facts.begin() + static_cast<std::ptrdiff_t>(plan.drop));
    std::erase_if(facts, [&](const SegmentFacts& segment) {
        return segment.end_offset > offset || segment.size == 0;
    });
    return facts;
}

// A log that starts anew cannot hold the segments, so they get names that no broker loads.
Status keep_segments(LogParts& log, const std::vector<SegmentFacts>& segments, std::int64_t start) {
    std::vector<std::string>& kept = log.doubts().kept_files;
    if (start <= log.segments().end_offset()) {
        TRY(log.queue()->write_file(kept.emplace_back(segment_file_name(start, kKeptSuffix)), {}));
        return log.queue()->sync_folder();
    }
    log.durability().leave_journal(start);
    TRY(unlist_segments(log, log.segments().begin(), log.segments().end()));
    for (const SegmentFacts& segment : segments) {
        const std::string name = segment_file_name(segment.base_offset, kLogSuffix);
        TRY(log.queue()->rename(name, kept.emplace_back(name + std::string(kKeptSuffix))));
    }
    return {};
}

}  // namespace

Status set_inherited_reach(LogParts& log, std::int64_t reach) {
    const std::int64_t old = std::exchange(log.doubts().inherited_reach, reach);
    if (old == reach) {
        return {};
    }
    const std::string from = segment_file_name(old, kReachSuffix);
    const std::string to = segment_file_name(reach, kReachSuffix);
    FileQueue& queue = *log.queue();
    TRY(old == 0     ? queue.write_file(to, {})
        : reach == 0 ? queue.remove(from)
                     : queue.rename(from, to));
    log.durability().note_unsynced({.directory = true});
    // A copy of a busy partition raises it with every fetch, and only the first rise is waited for.
    return old <= log.segments().end_offset() || reach < old ? queue.sync_folder() : Status{};
}

void note_gaps(PartitionLog& log, BytesView records, std::int64_t leader_stable) {
    std::int64_t next = log.log_end_offset();
    if (!log.config().cleanup_compact || leader_stable <= std::max(next, log.compaction_reach())) {
        return;
    }
    while (const auto batch = parse_batch_header(records)) {
        if (batch->base_offset > next || batch->record_count <= batch->last_offset_delta) {
            // A failure takes the log offline.
            (void)set_inherited_reach(log.parts(), leader_stable);
            return;
        }
        next = batch->next_offset();
        records = records.subspan(std::min<std::size_t>(batch->size, records.size()));
    }
}

// A failure of the queued changes takes the log offline.
void note_followed_epoch(PartitionLog& log, std::int32_t leader_epoch) {
    LogParts& parts = log.parts();
    const std::int64_t end = log.log_end_offset();
    if (log.epochs().latest() < 0 && end > 0 && end == log.log_start_offset() &&
        log.config().mirror == MirrorRole::none && parts.life().is_working() &&
        !parts.life().is_paused() && parts.epochs().assign(leader_epoch, end)) {
        parts.durability().save_epochs();
    }
}

void adopt_doubtful_start(PartitionLog& log, std::int64_t start, std::int32_t leader_id) {
    LogParts& parts = log.parts();
    if (start <= log.log_start_offset() || parts.life().is_paused()) {
        return;
    }
    if (const auto segments = unexpired_below(parts, start); !segments.empty()) {
        (void)keep_segments(parts, segments, start);
        parts.context().events.emit(
            {kSegmentsKept, events::of_partition(log.partition()),
             "the segments below the leader's log start are kept until it rises again",
             fmt::format("offsets {} to {} in {}", segments.front().base_offset,
                         segments.back().end_offset - 1, log.directory()),
             fmt::format("broker {} runs Apache Kafka and may have lost them. Save them unless "
                         "DeleteRecords or retention has removed their records",
                         leader_id)});
    }
    std::vector<std::string> kept = std::exchange(parts.doubts().kept_files, {});
    (void)(start > log.log_end_offset() ? log.truncate_fully_and_start_at(start)
                                        : log.advance_log_start_offset(start));
    parts.doubts().kept_files = std::move(kept);  // this rise has not removed them
}

void remove_kept_files(LogParts& log) {
    std::vector<std::string> paths;
    for (const std::string& name : std::exchange(log.doubts().kept_files, {})) {
        paths.push_back(log.path_of(name));
    }
    if (!paths.empty()) {
        log.queue()->after(log.while_alive(
            [&log, paths](const Status&) { log.context().remover.remove_files(paths); }));
    }
}

}  // namespace millrace::broker::log
