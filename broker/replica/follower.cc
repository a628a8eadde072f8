#include "broker/replica/follower.h"

#include <algorithm>
#include <utility>

#include "broker/log/format/batch_header.h"

namespace millrace::broker::replica {

namespace {

constexpr Duration kFencedPause = 5s;

}  // namespace

Follower::Step Follower::answered(const Answer& answer, const OwnLog& own, Instant now) {
    const std::optional<Cut> probe = std::exchange(x_probe, std::nullopt);
    if (answer.error == kafka::ErrorCode::offset_out_of_range) {
        return AskRange{};
    }
    if (answer.error == kafka::ErrorCode::offset_moved_to_tiered_storage) {
        return AskRange{.with_local_start = true};
    }
    // The leader is in a later epoch. The controller's LeaderAndIsr will end this pause; early
    // retries would only load both brokers while it is on its way.
    if (answer.error == kafka::ErrorCode::fenced_leader_epoch) {
        failed(now + kFencedPause);
        return Pause{};
    }
    const bool is_broken = answer.diverging.epoch >= 0 && answer.diverging.end_offset < 0;
    if (answer.error != kafka::ErrorCode::none || is_broken) {
        failed(now);
        return Pause{};
    }
    if (answer.diverging.epoch < 0) {
        return probe ? probe_answered(*probe, answer, own, now) : Append{};
    }
    x_backoff.succeeded();
    // Both logs are the same up to the smaller end of the epoch that both know. If the leader named an epoch that is unknown here,
    // the next answer names an earlier one.
    std::int64_t end = std::min(answer.diverging.end_offset, own.end);
    if (own.same_epoch.epoch >= 0) {
        end = std::min(end, own.same_epoch.end_offset);
    }
    return Cut{end,
               answer.diverging.end_offset,
               answer.high_watermark,
               answer.log_start,
               answer.diverging.epoch,
               probe.has_value()};
}

Follower::Step Follower::probe_answered(Cut cut, const Answer& answer, const OwnLog& own,
                                        Instant now) {
    const auto first = log::parse_batch_header(answer.records);
    if (!first && answer.high_watermark > cut.leader_epoch_end) {
        failed(now);  // the response had no room for the records
        return Pause{};
    }
    cut.is_probed = true;
    if (!first || first->base_offset < own.high_watermark) {
        return cut;
    }
    cut.end = own.high_watermark;
    return cut.end < own.end ? Step(cut) : Append{};
}

BytesView Follower::trusted(BytesView records, std::int32_t latest_epoch) {
    std::int32_t epoch = std::exchange(x_doubts, false) ? -1 : latest_epoch;
    for (std::size_t at = 0; at < records.size();) {
        const auto header = log::parse_batch_header(records.subspan(at));
        if (!header) {
            break;  // the append says what is wrong with it
        }
        // Messages of old formats have no epoch.
        if (header->leader_epoch >= 0 && header->leader_epoch < epoch) {
            x_doubts = at == 0;
            return records.first(at);
        }
        epoch = std::max(epoch, header->leader_epoch);
        at += header->size;
    }
    return records;
}

Follower::Step Follower::range_known(const Range& leader, std::int64_t own_end, Instant now) {
    if (leader.end < own_end) {
        return Cut{leader.end};
    }
    if (leader.start > own_end) {
        return StartAt{leader.start};
    }
    if (leader.local_start > own_end) {
        failed(now);  // it asks again until the log has been restarted
        return StartFromBucket{leader.start, leader.local_start};
    }
    failed(now);  // it was out of range, and is in it now
    return Pause{};
}

TailVerdict judge_tail(const Tail& tail, const std::optional<PastElections>& elections) {
    const bool is_committed = tail.first < tail.high_watermark;
    // An unclean election takes this replica out of the ISR, so a normal failover needs no inquiry.
    if (tail.first >= tail.end || (tail.is_in_sync && !is_committed)) {
        return TailVerdict::truncate;
    }
    const TailVerdict give_up =
        is_committed && tail.is_held ? TailVerdict::hold : TailVerdict::set_aside;
    // The leader of a mirror has cut its log on an order, or copies the records again.
    if (tail.is_mirror) {
        return is_committed ? give_up : TailVerdict::truncate;
    }
    if (!elections) {
        return TailVerdict::inquire;
    }
    // After a crash the high watermark is behind, so all that an unclean election costs is saved.
    const bool was_unclean = elections->unclean_epoch > tail.last_epoch;
    if (!was_unclean && !is_committed) {
        // A leader can have lost records only in a restart, which takes an epoch of its own.
        const bool is_in_doubt = tail.has_crashed && elections->leader_epoch - 1 > tail.last_epoch;
        return is_in_doubt ? TailVerdict::offer : TailVerdict::truncate;
    }
    if (was_unclean || elections->allows_unclean || elections->may_be_forgotten) {
        return give_up;
    }
    if (tail.may_be_compacted) {
        return tail.is_probed ? give_up : TailVerdict::probe;
    }
    return TailVerdict::keep;
}

bool must_start_anew(const Tail& tail, TailVerdict verdict) {
    // A member of the ISR can be elected at any time, and must not be empty then.
    if (tail.is_in_sync || tail.first <= tail.log_start) {
        return false;
    }
    // After a reversal the leader has other records where this replica has none yet.
    if (tail.first >= tail.end) {
        return tail.end < tail.compaction_reach && tail.has_missed_cut_over;
    }
    // The reach covers neither later markers nor what Kafka or an earlier release has copied.
    const bool may_be_relied_on =
        verdict == TailVerdict::set_aside || (tail.has_missed_cut_over && tail.has_crashed);
    return tail.first < tail.compaction_reach || (tail.is_compacted && may_be_relied_on);
}

}  // namespace millrace::broker::replica
