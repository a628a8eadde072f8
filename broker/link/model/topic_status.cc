#include "broker/link/model/topic_status.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::broker::link {
namespace {

using kafka::LinkState;
using mirror::Phase;
using mirror::StopCause;

// An older end of the source says nothing about the lag in records.
constexpr std::int64_t kSourceAgeMsMax = 5000;
// After that, a broker that does not report is taken for dead, and not for one that is behind.
constexpr std::int64_t kConfirmationMsMax = 60'000;

std::int64_t add_lag(std::int64_t sum, std::int64_t part) {
    return sum < 0 || part < 0 ? -1 : sum + std::min(part, INT64_MAX - sum);
}

std::int64_t longest_lag(std::int64_t longest, std::int64_t part) {
    return longest < 0 || part < 0 ? -1 : std::max(longest, part);
}

std::int64_t lag_records_of(const PartitionFacts& facts, bool is_fetched) {
    const bool is_known = is_fetched && facts.report != nullptr && facts.report->problem.empty() &&
                          facts.report->source_end_offset >= 0 &&
                          facts.source_age_ms <= kSourceAgeMsMax;
    return is_known ? std::max<std::int64_t>(facts.source_end - facts.high_watermark, 0) : -1;
}

LinkStatus::Topic::Partition partition_status(const std::string& topic,
                                              const mirror::MirrorRecord& record,
                                              const PartitionFacts& facts) {
    LinkStatus::Topic::Partition status{.index = facts.index,
                                        .end_offset = facts.high_watermark,
                                        .source_end_offset = facts.source_end,
                                        .source_age_ms = facts.source_age_ms,
                                        .lag_ms = facts.lag_ms};
    if (const auto cut = record.cut_overs.find(facts.index); cut != record.cut_overs.end()) {
        status.source_end_offset = cut->second.source_end;
        status.source_age_ms = cut->second.source_age_ms;
        status.lag_ms = -1;
        if (record.phase >= Phase::sealing) {
            status.end_offset = status.cut_over_offset = cut->second.offset;
            status.cut_over_epoch = cut->second.epoch;
        }
        for (const mirror::OpenTransaction& aborted : cut->second.aborted) {
            status.aborted.push_back({aborted.producer_id, aborted.first_offset});
        }
    }
    const mirror::Stop stop = record.fetches() ? facts.stop(record) : mirror::Stop();
    status.is_stopped = stop.cause != StopCause::none;
    if (status.is_stopped) {
        status.problem = describe_stop(record.link, topic, stop);
    } else if (facts.report != nullptr) {
        status.problem = facts.report->problem;
    }
    return status;
}

std::string awaited_in_phase(const std::string& name, const mirror::MirrorRecord& record,
                             const TopicFacts& facts, const TopicSurroundings& around) {
    if (record.fetches()) {
        return around.awaited_by_drain.empty() ? "a first look at the source"
                                               : around.awaited_by_drain;
    }
    if (record.phase == Phase::promoted) {
        return fmt::format("broker {} to accept writes", around.broker_behind.value_or(-1));
    }
    const auto open = std::ranges::find_if(facts.partitions, [&](const PartitionFacts& partition) {
        return !partition.is_done() && !record.released.contains(partition.index);
    });
    if (open == facts.partitions.end()) {
        return around.awaited_by_groups.empty() ? "the controller" : around.awaited_by_groups;
    }
    if (!open->has_leader) {
        return fmt::format("a leader of {}-{}; {} of the topic's {} partitions take writes", name,
                           open->index, record.released.size(), facts.partitions.size());
    }
    const bool has_problem = open->report != nullptr && !open->report->problem.empty();
    return fmt::format("the leader of {}-{} to {}{}{}", name, open->index,
                       record.phase == Phase::rewinding ? "change its log" : "end the copy",
                       has_problem ? ": " : "", has_problem ? open->report->problem : "");
}

LinkState state_of(const mirror::MirrorRecord& record, const TopicFacts& facts,
                   const TopicSurroundings& around, bool has_stop) {
    const bool is_failover = record.phase >= Phase::stopping
                                 ? record.is_failover
                                 : around.link.phase == LinkPhase::failed_over;
    if (record.phase == Phase::promoted &&
        (!around.broker_behind || facts.now_millis - record.promoted_at > kConfirmationMsMax)) {
        return is_failover ? LinkState::failed_over : LinkState::promoted;
    }
    if (is_failover) {
        return LinkState::failing_over;
    }
    if (around.link.is_paused && record.phase < Phase::stopping) {
        return LinkState::paused;
    }
    if (record.phase >= Phase::draining || around.link.phase != LinkPhase::open) {
        return LinkState::promoting;
    }
    return has_stop ? LinkState::stopped : LinkState::mirroring;
}

}  // namespace

std::string describe_stop(const std::string& link, const std::string& topic,
                          const mirror::Stop& stop) {
    const std::string resume = fmt::format("millrace link resume {} --topics {}", link, topic);
    const std::string keep = fmt::format(
        "To keep the copy as it is and write to it, run `millrace link failover {} --topics {}`.",
        link, topic);
    const std::string anew =
        fmt::format("To delete the topic here and copy it again, run `{} --copy-anew`.", resume);
    const std::string attach = fmt::format(
        "To see how much of it differs, and keep the rest, run `millrace link attach {} --topics {}`.",
        link, topic);
    const std::string all = "It acts on all partitions of the topic that have stopped by then. ";
    const std::string whole = all + "A compacted partition may be set aside as a whole. " + keep;
    switch (stop.cause) {
        case StopCause::diverged:
            return fmt::format(
                "The source has diverged: it no longer has the offsets {} to {} as they were copied, "
                "as after an unclean election. To set their whole batches aside and go on, run `{} "
                "--set-aside-tail`. {}",
                stop.first, stop.end - 1, resume, whole);
        case StopCause::records_differ:
            return fmt::format(
                "The source has diverged: its batch at offset {} is not the one that was copied, as "
                "after a restore. {} {} {}",
                stop.first, anew, attach, keep);
        case StopCause::epoch_went_back:
            return fmt::format(
                "The source's leader epoch went back from {} to {}, as after a restore. To set the "
                "records of the later epochs aside and go on, run `{} --set-aside-tail`. {}",
                stop.end, stop.first, resume, whole);
        case StopCause::range_lost:
            return fmt::format(
                "The source has deleted the offsets {} to {} before they were copied, so they are "
                "lost. To drop the older records here too and go on, run `{} --skip-lost`. {}",
                stop.first, stop.end - 1, resume, all + keep);
        case StopCause::tombstones_lost:
            return fmt::format(
                "The copy has been behind for {} s, which is longer than delete.retention.ms, and "
                "the source has compacted the offsets from {} on. Tombstones and transaction markers "
                "may be gone. {} To go on without them, give --accept-gaps instead.",
                stop.end / 1000, stop.first, anew);
        case StopCause::topic_deleted:
            return fmt::format("The topic was deleted at the source. {}", keep);
        case StopCause::topic_replaced:
            return fmt::format(
                "The topic was deleted and created again at the source: it has another topic id. "
                "{} {} {}",
                anew, attach, keep);
        case StopCause::other_cluster:
            return fmt::format(
                "Another cluster answers at the source's address. To correct the address, or to follow "
                "a source that was restored, run millrace link update. {}",
                keep);
        case StopCause::own_records:
            return fmt::format(
                "The log has records that were written to this cluster, as after a restore of the "
                "coordinators. {}",
                keep);
        case StopCause::cut_undone:
            return fmt::format(
                "A replica that had missed a cut has become the leader, and has brought records "
                "back that were set aside. If the link does not cut them again by itself, as during "
                "a promotion, run `{}`.",
                resume);
        case StopCause::none:
            break;
    }
    return {};
}

LinkStatus::Topic topic_status(const std::string& name, const mirror::MirrorRecord& record,
                               const TopicFacts& facts, const TopicSurroundings& around) {
    LinkStatus::Topic status{.name = name,
                             .source_topic_id = record.source_topic_id,
                             .partition_count = static_cast<std::int32_t>(facts.partitions.size()),
                             .lag_records = 0,
                             .lag_ms = 0,
                             .aborted_count = record.aborted_count};
    if (record.phase == Phase::promoted && record.promoted_at >= 0) {
        status.cut_over_age_ms = std::max<std::int64_t>(facts.now_millis - record.promoted_at, 0);
    }
    for (const auto& [cause, word] : {std::pair(StopCause::topic_deleted, "deleted"),
                                      std::pair(StopCause::topic_replaced, "replaced")}) {
        const auto has_it = [&](const auto& one) { return one.stop(record).cause == cause; };
        if (!facts.partitions.empty() && std::ranges::all_of(facts.partitions, has_it)) {
            status.source_change = word;
        }
    }
    bool has_stop = false;
    for (const PartitionFacts& partition : facts.partitions) {
        auto one = partition_status(name, record, partition);
        has_stop |= one.is_stopped;
        if (record.phase < Phase::stopping || record.is_failover) {
            const bool is_fetched = record.fetches() && !one.is_stopped && !around.link.is_paused;
            status.lag_records = add_lag(status.lag_records, lag_records_of(partition, is_fetched));
            status.lag_ms = longest_lag(status.lag_ms, one.lag_ms);
        }
        if (around.with_partitions || !one.problem.empty()) {
            status.partitions.push_back(std::move(one));
        }
    }
    const LinkState state = state_of(record, facts, around, has_stop);
    status.state = name_of(state);
    if (state == LinkState::promoting || state == LinkState::failing_over ||
        record.phase == Phase::rewinding) {
        status.waiting_for = awaited_in_phase(name, record, facts, around);
    }
    return status;
}

void sum_up(LinkStatus& status, const LinkRecord& link, bool knows_all_topics) {
    const auto has = [&](LinkState wanted) {
        return std::ranges::count(status.topics, name_of(wanted), &LinkStatus::Topic::state) > 0;
    };
    const bool is_failover = link.phase == LinkPhase::failed_over;
    if (link.is_closed() && !has(LinkState::promoting) && !has(LinkState::failing_over) &&
        !has(LinkState::paused)) {
        status.state = name_of(is_failover ? LinkState::failed_over : LinkState::promoted);
    } else {
        status.state = name_of(is_failover                     ? LinkState::failing_over
                               : link.is_paused                ? LinkState::paused
                               : link.phase != LinkPhase::open ? LinkState::promoting
                               : has(LinkState::stopped)       ? LinkState::stopped
                                                               : LinkState::mirroring);
    }
    status.lag_records = status.lag_ms = (knows_all_topics || link.is_closed()) ? 0 : -1;
    for (const LinkStatus::Topic& topic : status.topics) {
        if (kafka::link_state_of(topic.state) != LinkState::failed_over || is_failover) {
            status.lag_records = add_lag(status.lag_records, topic.lag_records);
            status.lag_ms = longest_lag(status.lag_ms, topic.lag_ms);
        }
    }
}

}  // namespace millrace::broker::link
