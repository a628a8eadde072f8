#include "broker/link/model/topic_steps.h"

#include <algorithm>
#include <utility>

namespace millrace::broker::link {
namespace {

using mirror::kEpochLead;
using mirror::MirrorRecord;
using mirror::Phase;
using mirror::StopCause;

constexpr std::int64_t kBehindMsMin = 60'000;  // before the record notes it
constexpr std::int64_t kCaughtUpMs = 2000;

std::int32_t source_epoch_of(const TopicFacts& facts) {
    return std::min(facts.source_epoch.value_or(0), kSourceEpochMax);
}

// Leaders fetch only in the epochs from the floor to kEpochLead above it. A higher floor would make
// this cluster's own records look copied, so every leader must have said that it has none.
void keep_floor(MirrorRecord& record, const TopicFacts& facts) {
    if (record.has_own_records() ||
        std::ranges::count(facts.partitions, nullptr, &PartitionFacts::report) > 0) {
        return;
    }
    if (record.epoch_floor - source_epoch_of(facts) < kEpochLead / 2) {
        record.epoch_floor = source_epoch_of(facts) + kEpochLead;
    }
    if (facts.highest_epoch - record.epoch_floor >= kEpochLead / 2) {
        record.epoch_floor = facts.highest_epoch;
    }
}

// A new leader knows only when it last appended, so the record tells it of a long lag.
void note_lag(MirrorRecord& record, const TopicFacts& facts) {
    std::int64_t lag_ms = 0;
    for (const PartitionFacts& partition : facts.partitions) {
        if (partition.report == nullptr || partition.report->lag_ms < 0) {
            return;
        }
        lag_ms = std::max(lag_ms, partition.report->lag_ms);
    }
    if (lag_ms < kCaughtUpMs && facts.is_done()) {
        record.behind_since = -1;
        record.accepts_gaps = false;
    } else if (const std::int64_t since = facts.now_millis - lag_ms;
               lag_ms > std::max(facts.delete_retention_ms / 4, kBehindMsMin) &&
               (record.behind_since < 0 || since - record.behind_since > kBehindMsMin * 10)) {
        record.behind_since = std::max<std::int64_t>(since, 0);
    }
}

void note_partitions(MirrorRecord& record, const TopicFacts& facts) {
    for (const PartitionFacts& partition : facts.partitions) {
        if (const mirror::Stop stop = partition.stop(record); stop.is_stored()) {
            record.stops[partition.index] = stop;
        }
        if (partition.report != nullptr && partition.report->copied_end >= 0 &&
            record.unconfirmed_cuts.erase(partition.index) > 0) {
            record.past_cuts.erase(partition.index);
        }
    }
    record.has_begun |=
        facts.is_done() && std::ranges::count(facts.partitions, 0, &PartitionFacts::source_end) > 0;
}

void note_cut_overs(MirrorRecord& record, const TopicFacts& facts) {
    std::size_t listed = 0;
    for (const PartitionFacts& partition : facts.partitions) {
        mirror::CutOver& cut = record.cut_overs[partition.index];
        cut.offset = partition.report->copied_end;
        cut.epoch = partition.report->copied_epoch;
        for (const kafka::AbortedByLink& open : partition.report->open_transactions) {
            ++record.aborted_count;
            if (listed++ < MirrorRecord::kListedAbortsMax) {
                cut.aborted.push_back({open.producer_id, open.first_offset});
            }
        }
    }
}

// Returns whether the stop is that of a cut which was undone.
bool repeat_cut(MirrorRecord& record, std::int32_t index, const mirror::Stop& stop) {
    const bool repeats = stop.cause == StopCause::cut_undone && record.past_cuts.contains(index);
    if (repeats) {
        record.rewinds[index] = record.past_cuts.at(index);
    }
    return repeats;
}

void begin_rewinds(MirrorRecord& record) {
    record.phase = Phase::rewinding;
    std::erase_if(record.past_cuts,
                  [&](const auto& cut) { return record.rewinds.contains(cut.first); });
}

// A promotion that has begun is not called off without an order.
void repeat_undone_cuts(MirrorRecord& record, const TopicFacts& facts) {
    if (record.phase != Phase::mirroring || record.has_own_records()) {
        return;
    }
    for (const PartitionFacts& partition : facts.partitions) {
        repeat_cut(record, partition.index, partition.stop(record));
    }
    if (!record.rewinds.empty()) {
        begin_rewinds(record);
        ++record.resumes;
    }
}

// Returns false if the remedy does not apply to the stop.
bool apply_remedy(MirrorRecord& record, std::int32_t index, const mirror::Stop& stop,
                  kafka::LinkRemedy remedy) {
    using enum kafka::LinkRemedy;
    if (remedy == set_aside_tail && stop.cause == StopCause::diverged) {
        record.rewinds[index] = {.offset = std::max<std::int64_t>(stop.first, 0)};
        record.unconfirmed_cuts.insert(index);
    } else if (remedy == set_aside_tail && stop.cause == StopCause::epoch_went_back) {
        record.rewinds[index] = {.offset = INT64_MAX - 1,
                                 .epoch = static_cast<std::int32_t>(stop.first)};
        record.unconfirmed_cuts.insert(index);
    } else if (remedy == skip_lost && stop.cause == StopCause::range_lost) {
        record.rewinds[index] = {.offset = stop.end, .restarts = true};
    } else if (remedy == accept_gaps && stop.cause == StopCause::tombstones_lost) {
        record.accepts_gaps = true;
    } else if (remedy != none || !repeat_cut(record, index, stop)) {
        // A higher delete.retention.ms would hide the loss of tombstones from a second look.
        return remedy == none && stop.cause != StopCause::none &&
               stop.cause != StopCause::tombstones_lost && stop.cause != StopCause::own_records;
    }
    return true;
}

// An order that fails, as on a full disk, is dropped. Its partition stops again if it has to.
NextRecord call_off_rewinds(MirrorRecord record, const TopicFacts& facts) {
    bool is_changed = false;
    for (const PartitionFacts& partition : facts.partitions) {
        if (partition.report != nullptr && !partition.report->problem.empty()) {
            record.rewinds.erase(partition.index);
            is_changed = true;
        }
    }
    return is_changed ? NextRecord(std::move(record)) : std::nullopt;
}

}  // namespace

mirror::Stop PartitionFacts::stop(const MirrorRecord& record) const {
    if (const auto stored = record.stops.find(index); stored != record.stops.end()) {
        return stored->second;
    }
    if (report == nullptr || report->stop_cause < 0 ||
        report->stop_cause > std::to_underlying(StopCause::cut_undone)) {
        return {};
    }
    return {static_cast<StopCause>(report->stop_cause), report->stop_first, report->stop_end};
}

bool TopicFacts::is_done() const {
    return !partitions.empty() && std::ranges::all_of(partitions, [](const PartitionFacts& one) {
        return one.report != nullptr && one.report->is_done;
    });
}

NextRecord routine_step(const MirrorRecord& record, const TopicFacts& facts) {
    if (record.phase == Phase::promoted) {
        return std::nullopt;
    }
    MirrorRecord next = record;
    if (record.fetches()) {
        note_partitions(next, facts);
        keep_floor(next, facts);
        note_lag(next, facts);
        repeat_undone_cuts(next, facts);
    } else if (record.phase == Phase::rewinding && !record.is_rewound && facts.is_done()) {
        // In the new epoch, consumers validate their positions against the changed logs.
        next.is_rewound = true;
        next.epoch_floor = std::max(record.epoch_floor, facts.highest_epoch) + 1;
    } else if (record.phase == Phase::stopping && facts.is_done()) {
        next.phase = Phase::sealing;
        note_cut_overs(next, facts);
    }
    return next == record ? std::nullopt : NextRecord(std::move(next));
}

std::optional<std::map<std::int32_t, std::int64_t>> group_limits(const MirrorRecord& record,
                                                                 const TopicFacts& facts) {
    const bool is_rewound = record.phase == Phase::rewinding && record.is_rewound;
    if ((!is_rewound && record.phase != Phase::sealing) || !facts.is_done()) {
        return std::nullopt;
    }
    std::map<std::int32_t, std::int64_t> limits;
    for (const PartitionFacts& partition : facts.partitions) {
        if (!is_rewound || record.rewinds.contains(partition.index)) {
            limits.emplace(partition.index, partition.report->copied_end);
        }
    }
    return limits;
}

MirrorRecord after_group_limits(MirrorRecord record, const TopicFacts& facts) {
    if (record.phase == Phase::rewinding) {
        record.phase = Phase::mirroring;
        std::erase_if(record.rewinds, [](const auto& order) { return order.second.restarts; });
        record.past_cuts.merge(std::exchange(record.rewinds, {}));
        record.is_rewound = false;
        return record;
    }
    // An unclean election may have shortened a log since its end was recorded.
    for (const PartitionFacts& partition : facts.partitions) {
        record.cut_overs[partition.index].offset = partition.report->copied_end;
        record.cut_overs[partition.index].epoch = partition.report->copied_epoch;
    }
    record.phase = Phase::promoted;
    record.promoted_at = facts.now_millis;
    return record;
}

NextRecord begin_promotion(MirrorRecord record) {
    if (record.phase != Phase::mirroring) {
        return std::nullopt;
    }
    record.phase = Phase::draining;
    return record;
}

NextRecord begin_cut_over(MirrorRecord record, const TopicFacts& facts, bool is_failover) {
    if (!record.fetches()) {
        return std::nullopt;
    }
    record.phase = Phase::stopping;
    record.is_failover = is_failover;
    // After an earlier cut-over, the old floor still divides the copied records from the own ones.
    note_partitions(record, facts);
    if (!record.has_own_records()) {
        record.epoch_floor =
            std::max({record.epoch_floor, facts.highest_epoch, source_epoch_of(facts)}) +
            kEpochLead;
    }
    record.stops.clear();
    record.unconfirmed_cuts.clear();
    record.past_cuts.clear();
    for (const PartitionFacts& partition : facts.partitions) {
        record.cut_overs[partition.index] = {.source_end = partition.source_end,
                                             .source_age_ms = partition.source_age_ms};
    }
    return record;
}

NextRecord resume(MirrorRecord record, const TopicFacts& facts, kafka::LinkRemedy remedy) {
    if (record.phase == Phase::rewinding && remedy == kafka::LinkRemedy::none) {
        return call_off_rewinds(std::move(record), facts);
    }
    if (!record.fetches()) {
        return std::nullopt;
    }
    const MirrorRecord before = record;
    bool is_changed = false;
    for (const PartitionFacts& partition : facts.partitions) {
        const mirror::Stop stop = partition.stop(before);
        if (apply_remedy(record, partition.index, stop, remedy)) {
            record.stops.erase(partition.index);
            is_changed = true;
        } else if (stop.is_stored()) {
            record.stops[partition.index] = stop;
        }
    }
    if (remedy == kafka::LinkRemedy::none) {
        is_changed |= std::exchange(record.phase, Phase::mirroring) != Phase::mirroring;
    }
    if (!record.rewinds.empty()) {
        begin_rewinds(record);
    }
    ++record.resumes;
    return is_changed ? NextRecord(std::move(record)) : std::nullopt;
}

// Both clusters may have used the epochs after the recorded one, each for other records. A
// partition that the other cluster never copied keeps nothing.
MirrorRecord reversed(MirrorRecord fresh, const TopicFacts& facts,
                      const kafka::DescribeLinksResponse::Link::Topic& promoted) {
    fresh.phase = Phase::rewinding;
    // The time of the last append here may be that of a tail, which says nothing about the source.
    if (promoted.cut_over_age_ms >= 0) {
        fresh.behind_since = std::max<std::int64_t>(facts.now_millis - promoted.cut_over_age_ms, 0);
    }
    fresh.epoch_floor = std::max(fresh.epoch_floor, facts.highest_epoch + 1);
    for (const PartitionFacts& partition : facts.partitions) {
        fresh.rewinds[partition.index] = {};
    }
    for (const auto& partition : promoted.partitions) {
        if (partition.cut_over_offset >= 0 && partition.cut_over_offset < INT64_MAX &&
            fresh.rewinds.contains(partition.index)) {
            fresh.rewinds[partition.index] = {partition.cut_over_offset,
                                              std::max(partition.cut_over_epoch, -1)};
        }
    }
    return fresh;
}

}  // namespace millrace::broker::link
