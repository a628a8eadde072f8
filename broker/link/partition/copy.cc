#include "broker/link/partition/copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "lib/kafka/record_batch.h"

namespace millrace::broker::mirror {
namespace {

// One append must fit into the relative offsets of a segment.
constexpr std::int64_t kAppendedOffsetsMax = INT32_MAX;
constexpr int kRangesInVainMax = 3;

// Compaction keeps the offsets, the epoch and the producer of a batch, and may change all else.
bool is_untouched(const log::BatchHeader& header) {
    return header.magic >= 2 && header.record_count - 1 == header.last_offset_delta &&
           (header.attributes & log::kDeleteHorizonBit) == 0;
}

bool follows_removed_offsets(const log::BatchHeader& header, std::int64_t next_offset) {
    return header.magic >= 2 &&
           (header.base_offset > next_offset || header.record_count <= header.last_offset_delta);
}

bool is_cut(BytesView batch) {
    const auto prefix = kafka::peek_batch(batch);
    return !prefix || prefix->size > batch.size();
}

Result<log::BatchHeader> read_batch(BytesView rest, std::size_t checked_bytes,
                                    std::int64_t expected_offset) {
    const auto header = log::parse_batch_header(rest);
    if (!header || header->size > rest.size()) {
        return fail(
            Errc::malformed,
            fmt::format("the source sent a damaged or cut batch at offset {}", expected_offset));
    }
    if (header->size > checked_bytes && !log::batch_checksum_ok(rest.first(header->size))) {
        return fail(Errc::malformed,
                    fmt::format("the source's batch at offset {} has a wrong checksum",
                                header->base_offset));
    }
    return *header;
}

bool starts_inside(const OwnLog& log, const log::BatchHeader& header) {
    return log.is_empty() && header.base_offset < log.end && header.last_offset() >= log.end;
}

// The logs may have parted anywhere among the records below the source's `start`.
Stop diverged_at(std::int64_t first, std::int64_t start, const OwnLog& log) {
    return {StopCause::diverged, std::min(first, first > start ? log.end : log.start), log.end};
}

std::int64_t common_end(const log::EpochEnd& diverging, const OwnLog& log) {
    const log::EpochEnd own = log.epochs.end_of(diverging.epoch, log.end);
    return std::min({diverging.end_offset, log.end, own.epoch >= 0 ? own.end_offset : log.end});
}

}  // namespace

// Nothing is copied behind an unconfirmed cut. Behind that of a reversed link, the source's batches
// have the epochs of its cut-over.
bool is_cut_undone(const MirrorRecord& record, std::int32_t partition, const OwnLog& log) {
    const auto found = record.past_cuts.find(partition);
    if (found == record.past_cuts.end() || log.is_empty()) {
        return false;
    }
    const Rewind& cut = found->second;
    const std::int64_t lead = std::int64_t{log.epochs.epoch_at(log.end - 1)} - cut.epoch;
    const bool is_beyond = log.end > cut.offset || (cut.epoch >= 0 && lead > 0);
    return is_beyond && (record.unconfirmed_cuts.contains(partition) || lead < kEpochLead);
}

void Copy::reconnected() {
    x_is_verified = false;
    x_asks_at_end = false;
    x_omits_epoch = false;
}

bool Copy::verifies(const OwnLog& log) const {
    return !x_is_verified && !log.is_empty() && x_last && x_last->next_offset() == log.end;
}

Copy::Position Copy::position(const OwnLog& log) const {
    return {verifies(log) && !x_asks_at_end ? log.end - 1 : log.end,
            x_omits_epoch ? -1 : log.epochs.latest()};
}

std::optional<Stop> difference(const log::BatchHeader& ours, const log::BatchHeader& theirs) {
    if (theirs.base_offset > ours.last_offset() || theirs.magic < 2 || ours.magic < 2) {
        const bool are_same_old_messages = theirs.magic < 2 && theirs.magic == ours.magic &&
                                           !theirs.compressed() && !ours.compressed() &&
                                           theirs.base_offset == ours.base_offset;
        return are_same_old_messages && theirs.crc != ours.crc
                   ? std::optional(Stop{StopCause::records_differ, ours.base_offset})
                   : std::nullopt;
    }
    if (theirs.leader_epoch != ours.leader_epoch) {
        return Stop{StopCause::diverged, std::min(theirs.base_offset, ours.base_offset),
                    ours.next_offset()};
    }
    const bool is_same = theirs.base_offset == ours.base_offset &&
                         theirs.last_offset_delta == ours.last_offset_delta &&
                         theirs.producer_id == ours.producer_id &&
                         (theirs.crc == ours.crc || !is_untouched(theirs) || !is_untouched(ours));
    return is_same ? std::nullopt
                   : std::optional(Stop{StopCause::records_differ, ours.base_offset});
}

std::optional<Copy::Step> Copy::judge(const log::BatchHeader& header, const Position& next,
                                      const Response& answer, const Rules& rules) {
    if (header.base_offset < next.offset || header.next_offset() > answer.high_watermark) {
        return Wait{fmt::format(
            "the source sent the offsets {} to {}, where {} to {} were expected",
            header.base_offset, header.last_offset(), next.offset, answer.high_watermark - 1)};
    }
    if (header.leader_epoch < -1 || header.leader_epoch >= rules.epoch_floor) {
        return Wait{
            fmt::format("the batch at offset {} has the leader epoch {}, and this cluster's "
                        "epochs begin at {}",
                        header.base_offset, header.leader_epoch, rules.epoch_floor)};
    }
    // A leader that steps down may cut and refill the file that it is still sending.
    if (header.leader_epoch >= 0 && header.leader_epoch < next.last_epoch) {
        if (std::exchange(x_doubts_epoch, true)) {
            return Stop{StopCause::epoch_went_back, header.leader_epoch, next.last_epoch};
        }
        return Wait{};
    }
    if (rules.overdue_ms && follows_removed_offsets(header, next.offset)) {
        return Stop{StopCause::tombstones_lost, next.offset, *rules.overdue_ms};
    }
    return std::nullopt;
}

// Returns nothing if the copy may go on with this batch, or behind it.
std::optional<Copy::Step> Copy::verify_end(const log::BatchHeader& theirs, std::int64_t start,
                                           const OwnLog& log) {
    if (const auto stop = difference(*x_last, theirs)) {
        return stop->cause == StopCause::diverged ? diverged_at(stop->first, start, log) : *stop;
    }
    x_is_verified = true;
    // The source has removed the batch. Only a request at the end tells whether it had it.
    if (theirs.base_offset >= log.end &&
        (x_parted_at || theirs.leader_epoch != x_last->leader_epoch)) {
        return Wait{};
    }
    x_parted_at.reset();
    return std::nullopt;
}

// What is wrong with a batch counts only when it is the first one that is new. Otherwise the
// batches before it are appended, and the next answer begins with it.
Copy::Step Copy::take_batches(const Response& answer, const OwnLog& log, const Rules& rules) {
    Append append;
    Position next{log.end, log.epochs.latest()};
    std::int64_t first_offset = INT64_MAX;
    std::optional<Step> obstacle;
    for (std::size_t at = 0; at < answer.records.size();) {
        const BytesView rest = answer.records.subspan(at);
        if (at > 0 && is_cut(rest)) {
            break;
        }
        const Result<log::BatchHeader> header = read_batch(
            rest, answer.checked_bytes - std::min(at, answer.checked_bytes), next.offset);
        if (!header) {
            obstacle = Wait{header.error().message};
            break;
        }
        const bool is_first = append.records.empty();
        at += header->size;
        if (is_first && verifies(log) && header->last_offset() >= log.end - 1) {
            if (auto step = verify_end(*header, answer.log_start, log)) {
                return *std::move(step);
            }
            if (header->last_offset() < log.end) {
                continue;
            }
        }
        if (is_first && starts_inside(log, *header)) {
            append.restart_at = next.offset = header->base_offset;
        }
        first_offset = std::min(first_offset, header->base_offset);
        obstacle = judge(*header, next, answer, rules);
        if (obstacle || (!is_first && header->last_offset() - first_offset > kAppendedOffsetsMax)) {
            break;
        }
        const std::size_t taken = append.records.size() + header->size;
        append.records = answer.records.subspan(at - taken, taken);
        next = {header->next_offset(), std::max(next.last_epoch, header->leader_epoch)};
        x_last = *header;
        x_is_verified = true;
        x_doubts_epoch = false;
    }
    return obstacle && append.records.empty() ? *std::move(obstacle) : Step(append);
}

Copy::Step Copy::answered(const Response& answer, const OwnLog& log, const Rules& rules) {
    x_ranges_in_vain = 0;
    if (answer.diverging.epoch >= 0 && answer.diverging.end_offset >= 0) {
        return diverged_at(common_end(answer.diverging, log), answer.log_start, log);
    }
    if (answer.diverging.epoch >= 0 || answer.high_watermark < 0) {
        return Wait{"the source's answer has no offsets"};
    }
    // A source that has lost just the last offset finds no fault with a request for that offset.
    if (verifies(log)) {
        const bool is_short = answer.high_watermark < log.end;
        if (std::exchange(x_asks_at_end, is_short)) {
            return is_short ? Step(Append{}) : Wait{};
        }
    } else if (x_parted_at) {
        return diverged_at(*x_parted_at, answer.log_start, log);
    }
    // Without records here, no deleted key and no open transaction can live on.
    return take_batches(answer, log, log.is_empty() ? Rules{rules.epoch_floor} : rules);
}

Copy::Step Copy::range_known(std::int64_t start, std::int64_t end, const OwnLog& log) {
    if (start > log.end) {
        return log.is_new() ? Step(StartAt{start}) : Stop{StopCause::range_lost, log.end, start};
    }
    if (end < log.end) {
        return diverged_at(end, start, log);
    }
    if (start == log.end && verifies(log)) {
        x_is_verified = true;  // the source has deleted the batch
        return Wait{};
    }
    if (++x_ranges_in_vain < kRangesInVainMax) {
        return Wait{};
    }
    x_omits_epoch = true;
    return Wait{fmt::format("the source refuses the offset {}, although it has {} to {}", log.end,
                            start, end)};
}

}  // namespace millrace::broker::mirror
