#include "broker/log/partition/log_retention.h"

#include <algorithm>

#include "broker/events/event.h"
#include "broker/log/partition/full_disk.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/look_up.h"
#include "broker/log/partition/partition_log.h"
#include "broker/log/partition/truncation.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kRecordsExpired{"records_expired", "log", LogLevel::info,
                                       events::Weight::audit};

constexpr std::size_t kIndexesLoadedAtOnce = 16;

// The end of the segments that one run of retention looks at.
SegmentSet::Iterator end_of_retention(const SegmentSet& segments) {
    const std::size_t count = std::min(segments.all().size(), kRetentionLooksAhead + 1);
    return std::next(segments.begin(), static_cast<std::ptrdiff_t>(count));
}

RetentionLimits renew_limits(LogParts& log) {
    const bool uses_bucket = log.config().is_tiered() || log.segments().has_remote_part();
    return log.retention_delay().renew(
        log.config(), log.loop().expiry_now(uses_bucket ? log.config().retention_ms : 0),
        log.loop().now(),
        std::chrono::milliseconds(uses_bucket ? log.config().tier_delete_delay_ms : 0));
}

Result<bool> retain(LogParts& log) {
    const SegmentSet& segments = log.segments();
    std::vector<SegmentFacts> facts = retention_facts(segments, log.now_millis());
    for (SegmentFacts& fact : facts) {
        fact.size = log.doubts().trusted_size(fact.base_offset, fact.size);
    }
    const RetentionLimits limits = renew_limits(log);
    LogConfig config = log.config();
    config.retention_ms = limits.retention_ms;
    config.retention_bytes = limits.retention_bytes;
    const RetentionPlan plan =
        plan_retention(facts, config,
                       {.log_start = log.doubts().kept_files.empty() ? segments.start_offset() : 0,
                        .high_watermark = segments.high_watermark(),
                        .now_millis = limits.now_millis,
                        .has_remote_part = segments.has_remote_part()});
    if (plan.drop == 0) {
        return false;
    }
    if (plan.drop == facts.size()) {
        TRY(log.roller().roll());
    }
    const auto last = std::next(segments.begin(), static_cast<std::ptrdiff_t>(plan.drop));
    CHECK(last != segments.end());
    const std::int64_t start = last->first;
    log_debug("log", "{}: {} segments below offset {} are deleted: {}", log.partition().to_string(),
              plan.drop, start, plan.reason);
    if (start > segments.start_offset()) {
        log.context().events.emit(
            {kRecordsExpired, events::of_partition(log.partition()), "records are deleted",
             fmt::format("offsets {} to {}", segments.start_offset(), start - 1),
             fmt::format("{} (retention.ms={}, retention.bytes={})", plan.reason,
                         log.config().retention_ms, log.config().retention_bytes)});
    }
    if (log.tier().is_marked()) {  // or a restart would look for these records in the bucket
        TRY(log.tier().write_mark({std::max(start, segments.start_offset()), start}));
    }
    delete_early_if_stalled(log, start);
    TRY(drop_segments_below(log, start));
    log.raise_start(start);
    log.durability().write_soon();  // tells the owner: a follower names its log start to its leader
    return true;
}

struct Expired {
    std::uint64_t bytes = 0;
    // The first segment that stays, if it stays only because its indexes are not loaded.
    std::optional<std::int64_t> undecided_offset;
};

// The high watermark may still be behind after a start, so the log end takes its place.
Expired find_expired(const SegmentSet& segments, LogConfig config, std::int64_t now_millis) {
    config.is_retention_held = config.is_deletion_paused = false;
    const std::vector<SegmentFacts> facts = retention_facts(segments, now_millis);
    const RetentionPlan plan =
        plan_retention(facts, config,
                       {segments.start_offset(), segments.end_offset(), now_millis, facts.size(),
                        segments.has_remote_part()});
    Expired expired;
    for (const SegmentFacts& segment : std::span(facts).first(plan.drop)) {
        expired.bytes += segment.end_offset > segments.start_offset() ? segment.size : 0;
    }
    if (plan.drop < facts.size() && config.cleanup_delete && config.retention_ms >= 0) {
        const std::int64_t next = facts[plan.drop].base_offset;
        if (!segments.at(next).has_indexes()) {
            expired.undecided_offset = next;
        }
    }
    return expired;
}

}  // namespace

RetentionLimits renew_retention_limits(PartitionLog& log) {
    return renew_limits(log.parts());
}

std::vector<SegmentFacts> retention_facts(const SegmentSet& segments, std::int64_t now_millis) {
    std::vector<SegmentFacts> facts;
    for (auto at = segments.begin(); at != segments.end(); ++at) {
        SegmentFacts& fact = facts.emplace_back(segments.facts_of(at));
        fact.largest_timestamp =
            at->second->has_indexes() ? at->second->largest_timestamp().timestamp : now_millis;
    }
    // Damage may hide the newest records of a segment, which other replicas still have.
    for (std::size_t next = facts.size(); next-- > 1;) {
        if (SegmentFacts& fact = facts[next - 1]; segments.at(fact.base_offset).damage()) {
            const auto first =
                segments.at(facts[next].base_offset).known_first_timestamp().value_or(-1);
            fact.largest_timestamp =
                std::max(fact.newest_millis(), first >= 0 ? first : facts[next].newest_millis());
        }
    }
    return facts;
}

Status drop_segments_below(LogParts& log, std::int64_t base_offset) {
    const SegmentSet& segments = log.segments();
    TRY(drop_segments(log, segments.begin(), segments.floor(base_offset),
                      std::chrono::milliseconds(log.config().file_delete_delay_ms)));
    return log.producers().remove_snapshots(
        [&](std::int64_t offset) { return offset < base_offset; });
}

bool is_ready_for_retention(const LogParts& log) {
    return std::all_of(log.segments().begin(), end_of_retention(log.segments()),
                       [](const auto& segment) { return segment.second->has_indexes(); });
}

void prepare_retention(LogParts& log, std::function<void(const Status&)> then) {
    const auto load = [](LogView& view) -> Status {
        for (const auto& [base_offset, segment] : view.segments()) {
            TRY(view.load_indexes(*segment));
        }
        return {};
    };
    look_up(log, {.last_offset = std::prev(end_of_retention(log.segments()))->first}, load,
            std::move(then));
}

Result<bool> apply_retention(LogParts& log) {
    if (!log.life().is_working() || log.claims().is_rewriting() || log.life().is_paused()) {
        return false;
    }
    return log.life().offline_unless_busy(retain(log));
}

std::optional<std::uint64_t> expired_bytes(const LogParts& log) {
    const Expired expired = find_expired(log.segments(), log.config(), log.now_millis());
    return expired.undecided_offset ? std::nullopt : std::optional(expired.bytes);
}

Result<std::uint64_t> read_expired_bytes(LogView& view) {
    const SegmentSet& segments = view.segments();
    for (;;) {
        const Expired expired = find_expired(segments, view.config(), view.source().now_millis);
        if (!expired.undecided_offset) {
            return expired.bytes;
        }
        auto at = segments.all().find(*expired.undecided_offset);
        for (std::size_t i = 0; i < kIndexesLoadedAtOnce && at != segments.end(); ++i, ++at) {
            TRY(view.load_indexes(*at->second));
        }
    }
}

}  // namespace millrace::broker::log
