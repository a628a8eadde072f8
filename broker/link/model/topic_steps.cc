#include "broker/link/model/topic_steps.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "broker/log/format/producer_state.h"
#include "lib/base/collections.h"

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

// The record tells a new leader how old the copy is. For a compacted topic that is right to a
// quarter of delete.retention.ms, unless this would need a write every moment.
void note_lag(MirrorRecord& record, const TopicFacts& facts) {
    std::int64_t lag_ms = 0;
    for (const PartitionFacts& partition : facts.partitions) {
        if (partition.report == nullptr || partition.report->lag_ms < 0) {
            return;
        }
        lag_ms = std::max(lag_ms, partition.report->lag_ms);
    }
    const bool has_caught_up = lag_ms < kCaughtUpMs && facts.is_done();
    if (has_caught_up) {
        record.accepts_gaps = record.skips_lost = false;
    }
    const std::int64_t since = std::max<std::int64_t>(facts.now_millis - lag_ms, 0);
    const std::int64_t quarter = facts.delete_retention_ms / 4;
    const std::int64_t step = quarter > kCaughtUpMs ? quarter : kBehindMsMin * 10;
    if (has_caught_up && !facts.is_compacted) {
        record.behind_since = -1;
    } else if ((facts.is_compacted || lag_ms > std::max(quarter, kBehindMsMin)) &&
               (record.behind_since < 0 || since - record.behind_since > step)) {
        record.behind_since = since;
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

auto done_partitions(const TopicFacts& facts) {
    return facts.partitions | std::views::filter(&PartitionFacts::is_done);
}

// A partition without a leader, or with a problem, follows in a later pass through the phases.
bool cut_over_goes_on(const MirrorRecord& record, const TopicFacts& facts) {
    const auto is_awaited = [&](const PartitionFacts& one) {
        return !one.is_done() && one.has_leader && !record.released.contains(one.index) &&
               (one.report == nullptr || one.report->problem.empty());
    };
    return !done_partitions(facts).empty() && std::ranges::none_of(facts.partitions, is_awaited);
}

// During the sealing a partition may get its first leader, or one whose copy ends elsewhere. It then
// keeps its transactions open until they are listed.
void note_cut_overs(MirrorRecord& record, const TopicFacts& facts) {
    for (const PartitionFacts& partition : facts.partitions) {
        mirror::CutOver& cut = record.cut_overs[partition.index];
        const bool has_moved = partition.report != nullptr && partition.report->copied_end >= 0 &&
                               partition.report->copied_end != cut.offset &&
                               !record.released.contains(partition.index);
        if (record.phase == Phase::stopping ? !partition.is_done() : !has_moved) {
            continue;
        }
        if (has_moved) {
            record.aborted_count -=
                static_cast<std::int32_t>(std::exchange(cut.aborted, {}).size());
        }
        cut.offset = partition.report->copied_end;
        cut.epoch = partition.report->copied_epoch;
        for (const kafka::AbortedByLink& open : partition.report->open_transactions) {
            const mirror::OpenTransaction aborted{open.producer_id, open.first_offset};
            if (std::ranges::count(cut.aborted, aborted) == 0 &&
                std::cmp_less(record.aborted_count++, MirrorRecord::kListedAbortsMax)) {
                cut.aborted.push_back(aborted);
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

void inherit_history(MirrorRecord& fresh, const Attachment& topic) {
    if (topic.before == nullptr || topic.before->source_topic_id != topic.source_id) {
        return;
    }
    fresh.truncations = topic.before->truncations;
    if (!topic.is_reversal) {
        fresh.stops = topic.before->stops;
        std::erase_if(fresh.stops, [](const auto& one) { return !one.second.lacks_tombstones(); });
    }
}

void begin_rewinds(MirrorRecord& record) {
    record.phase = Phase::rewinding;
    for (const auto& [index, order] : record.rewinds) {
        record.truncations[index] = {order.restarts ? 0 : order.offset};
    }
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
        record.rewinds[index] = {.offset = mirror::Rewind::kNoOffset,
                                 .epoch = static_cast<std::int32_t>(stop.first)};
        record.unconfirmed_cuts.insert(index);
    } else if (remedy == skip_lost && stop.cause == StopCause::range_lost) {
        record.rewinds[index] = {.offset = stop.end, .restarts = true};
        record.skips_lost = true;
    } else if (remedy == accept_gaps && stop.cause == StopCause::tombstones_lost) {
        record.accepts_gaps = true;
    } else if (remedy != none || !repeat_cut(record, index, stop)) {
        // A second look may miss these: a higher delete.retention.ms hides the loss of tombstones,
        // and a last batch that is only in the bucket is not compared.
        return remedy == none && stop.cause != StopCause::none &&
               stop.cause != StopCause::tombstones_lost && stop.cause != StopCause::own_records &&
               stop.cause != StopCause::records_differ;
    }
    return true;
}

// An order that fails, as on a full disk, is dropped. Its partition stops again if it has to.
// Leader epochs may not show the difference that an attachment has found, so that one is stored.
NextRecord call_off_rewinds(MirrorRecord record, const TopicFacts& facts) {
    bool is_changed = false;
    for (const PartitionFacts& partition : facts.partitions) {
        if (partition.report != nullptr && !partition.report->problem.empty()) {
            const auto order = record.rewinds.extract(partition.index);
            if (order) {
                record.truncations.erase(partition.index);
            }
            if (order && record.resumes == 0 && order.mapped().offset < mirror::Rewind::kNoOffset) {
                record.stops[partition.index] = {StopCause::records_differ, order.mapped().offset};
            }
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
    return !partitions.empty() && std::ranges::all_of(partitions, &PartitionFacts::is_done);
}

std::optional<std::pair<std::int32_t, mirror::Stop>> TopicFacts::first_stop(
    const MirrorRecord& record) const {
    for (const PartitionFacts& partition : partitions) {
        if (record.fetches() && partition.stop(record).cause != StopCause::none) {
            return std::pair(partition.index, partition.stop(record));
        }
    }
    return std::nullopt;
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
        // No epoch tells an absent follower that a compacted log was emptied and filled again.
        for (const PartitionFacts& partition : facts.partitions) {
            const mirror::Rewind* cut = find_value(record.rewinds, partition.index);
            if (facts.is_compacted && cut != nullptr && cut->offset < mirror::Rewind::kNoOffset &&
                partition.report->high_watermark < cut->offset) {
                next.unconfirmed_cuts.insert(partition.index);
            }
        }
        next.epoch_floor = std::max(record.epoch_floor, facts.highest_epoch) + 1;
        for (auto& [index, truncation] : next.truncations) {
            truncation.next_epoch = std::min(truncation.next_epoch, next.epoch_floor);
        }
    } else if (record.phase == Phase::stopping && cut_over_goes_on(record, facts)) {
        note_cut_overs(next, facts);
        next.phase = Phase::sealing;
    } else if (record.phase == Phase::sealing) {
        note_cut_overs(next, facts);
    }
    return next == record ? std::nullopt : NextRecord(std::move(next));
}

std::optional<std::map<std::int32_t, std::int64_t>> group_limits(const MirrorRecord& record,
                                                                 const TopicFacts& facts) {
    const bool is_rewound = record.phase == Phase::rewinding && record.is_rewound;
    std::map<std::int32_t, std::int64_t> limits;
    if (record.phase == Phase::promoted && record.owes_limits) {
        for (const auto& [index, cut] : record.cut_overs) {
            limits.emplace(index, cut.offset);
        }
        return limits;
    }
    if (is_rewound ? !facts.is_done()
                   : record.phase != Phase::sealing || !cut_over_goes_on(record, facts)) {
        return std::nullopt;
    }
    for (const PartitionFacts& partition : done_partitions(facts)) {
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
    if (record.phase == Phase::promoted) {
        record.owes_limits = false;
        return record;
    }
    record.promoted_at = record.released.empty() ? facts.now_millis : record.promoted_at;
    // An unclean election may have shortened a log since its end was recorded.
    for (const PartitionFacts& partition : done_partitions(facts)) {
        record.released.insert(partition.index);
        record.cut_overs[partition.index].offset = partition.report->copied_end;
        record.cut_overs[partition.index].epoch = partition.report->copied_epoch;
    }
    record.phase = Phase::stopping;
    if (record.released.size() == facts.partitions.size()) {
        record.phase = Phase::promoted;
        record.released.clear();
    }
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
        const std::int32_t least =
            std::max({record.epoch_floor, facts.highest_epoch, source_epoch_of(facts)}) +
            kEpochLead;
        record.epoch_floor = facts.has_old_broker ? least : kafka::next_cut_over_epoch(least);
    }
    // A later attachment has to know of a divergence, and of lost tombstones.
    std::erase_if(record.stops,
                  [](const auto& stop) { return stop.second.cause == StopCause::own_records; });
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

MirrorRecord attached(MirrorRecord fresh, const TopicFacts& facts, const Attachment& topic,
                      bool sets_aside) {
    fresh.phase = Phase::rewinding;
    fresh.epoch_floor = std::max(fresh.epoch_floor, facts.highest_epoch + 1);
    inherit_history(fresh, topic);
    const bool is_mirror = topic.before != nullptr && topic.before->fetches();
    // The time of the last append here may be that of a tail, which says nothing about the source.
    std::int64_t complete_at = topic.complete_at >= 0 ? topic.complete_at : facts.now_millis;
    for (const PartitionFacts& partition : facts.partitions) {
        const Comparison found = value_or(topic.partitions, partition.index, {});
        const mirror::CutOver* cut = find_value(topic.cut_overs, partition.index);
        if (topic.complete_at < 0 ||
            found.common_end < (cut != nullptr ? cut->offset : found.own_end)) {
            complete_at = std::min(complete_at, found.common_time.value_or(complete_at));
        }
        // Behind its cut-over the source has higher epochs, by which every replica finds the cut.
        const bool is_at_cut = cut != nullptr && cut->offset == found.common_end;
        if (!is_at_cut || !topic.is_reversal) {
            fresh.unconfirmed_cuts.insert(partition.index);
        }
        // A mirror without a tail may have copied more since the comparison.
        const bool cuts = sets_aside && (!is_mirror || found.common_end < found.own_end);
        fresh.rewinds[partition.index] =
            cuts ? mirror::Rewind{found.common_end, is_at_cut ? cut->epoch : -1}
                 : mirror::Rewind{mirror::Rewind::kNoOffset};
        if (cuts && found.common_end < found.own_end) {
            fresh.truncations[partition.index] = {found.common_end};
        }
    }
    fresh.behind_since = std::max<std::int64_t>(complete_at, 0);
    return fresh;
}

}  // namespace millrace::broker::link
