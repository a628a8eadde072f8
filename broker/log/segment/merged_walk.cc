#include "broker/log/segment/merged_walk.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/log/format/epoch_check.h"
#include "broker/log/segment/segment_walk.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kMergeWindowBytes = 1 << 20;

// Compaction changes the records of a batch, but not its offsets or its producer.
bool may_be_same_batch(const BatchHeader& own, const BatchHeader& other, bool may_be_compacted) {
    if (own.base_offset != other.base_offset || own.last_offset() != other.last_offset()) {
        return false;
    }
    return may_be_compacted ? own.producer_id == other.producer_id || own.record_count == 0
                            : own.crc == other.crc;
}

std::unexpected<Error> misfit(const BatchHeader& header, std::int64_t first, std::int64_t end) {
    return fail(Errc::conflict,
                fmt::format("the other replica has the offsets {} to {} where {} to {} are needed",
                            header.base_offset, header.last_offset(), first, end - 1));
}

}  // namespace

MergedWalk::MergedWalk(const RepairSource& source, const RepairRules& rules, PeerBatches& peer)
    : x_source(source),
      x_rules(rules),
      x_peer(peer),
      x_next_offset(source.facts.base_offset),
      x_take_until(source.facts.base_offset),
      x_cursor(cursor_at(0, kMergeWindowBytes)) {}

BatchCursor MergedWalk::cursor_at(std::uint64_t position, std::size_t window_bytes) const {
    BatchCursor cursor(x_source.file, position, x_source.facts.size, window_bytes);
    cursor.expect_offsets(x_next_offset, x_source.facts.end_offset);
    cursor.expect_epochs(x_rules.epochs);
    cursor.verify_checksums();
    return cursor;
}

Result<MergedWalk::Step> MergedWalk::next() {
    Step step;
    while (!step.batch && x_next_offset < x_source.end_offset) {
        step.is_taken = x_next_offset < x_take_until;
        if (!step.is_taken && x_is_own_over) {
            break;
        }
        step.batch = TRY(step.is_taken ? next_taken() : next_own());
    }
    step.follows_lost_offsets = std::exchange(x_has_lost_offsets, false);
    step.gap_offset = x_next_offset;
    if (step.batch) {
        step.gap_offset = step.is_taken ? step.batch->header.base_offset : x_next_offset;
        x_next_offset = step.batch->header.next_offset();
    }
    return step;
}

// Returns nothing at damage and at the end of the file.
Result<std::optional<WholeBatch>> MergedWalk::next_own() {
    const auto header = TRY(x_cursor.next_intact());
    if (!header && x_cursor.fault()) {
        TRY(skip_damage(BatchFault(*x_cursor.fault())));
        return std::nullopt;
    }
    if (!header || header->next_offset() > x_source.end_offset) {
        x_is_own_over = true;
        if (!header && x_source.damage_position) {  // the file may have been cut between batches
            x_take_until = x_source.end_offset;
        }
        return std::nullopt;
    }
    if (const std::string_view doubt = TRY(find_doubt(*header)); !doubt.empty()) {
        TRY(skip_damage({x_cursor.batch_position(), x_next_offset, std::string(doubt)}));
        return std::nullopt;
    }
    x_is_resuming = false;
    return WholeBatch{*header, TRY(x_cursor.batch())};
}

// A right checksum says nothing about the offset and the epoch of a batch, and the value of a
// record may hold a whole batch. Returns an empty text if there is no reason for doubt.
Result<std::string_view> MergedWalk::find_doubt(const BatchHeader& header) {
    if (x_source.damage_position == x_cursor.batch_position() &&
        contradicts_epochs(x_rules.epochs, header)) {
        return kWrongEpoch;
    }
    if (header.magic < 2) {
        return "";
    }
    if (x_is_resuming) {
        const auto other = x_peer.find(header.base_offset);
        const bool differs =
            other && other->header.magic >= 2 &&
            other->header.base_offset <= header.last_offset() &&
            other->header.leader_epoch == x_rules.epochs.epoch_at(other->header.base_offset) &&
            !may_be_same_batch(header, other->header, x_rules.may_have_gaps);
        return differs ? kWrongOffset : "";
    }
    if (x_rules.may_have_gaps || header.base_offset <= std::max(x_next_offset, x_rules.log_start)) {
        return "";
    }
    // Behind a gap, only the batch or the segment that follows can confirm the offset.
    const auto after = TRY(x_cursor.peek(x_cursor.position()));
    const bool is_confirmed =
        after ? after->base_offset >= header.next_offset() : x_cursor.at_end();
    return is_confirmed ? "" : kWrongOffset;
}

// The damaged stretch ends at the next intact batch. Offset 0 cannot follow other batches, so zeros
// have run into the header of such a batch.
Status MergedWalk::skip_damage(const BatchFault& fault) {
    if (!x_first_fault) {
        x_first_fault = fault;
    }
    for (std::uint64_t position = fault.position;;) {
        const auto found = TRY(find_intact_batch(x_source.file, position + 1, x_source.facts.size,
                                                 std::max<std::int64_t>(x_next_offset, 1),
                                                 x_source.facts.end_offset));
        if (!found) {
            x_take_until = x_source.end_offset;
            x_is_own_over = true;
            return {};
        }
        position = *found;
        if (const auto header = TRY(cursor_at(position, kBatchHeaderBytes).next_intact())) {
            x_take_until = std::min(header->base_offset, x_source.end_offset);
            x_cursor = cursor_at(position, kMergeWindowBytes);
            x_is_resuming = true;
            return {};
        }
    }
}

// Returns nothing if the other replica has no further batch in the stretch.
Result<std::optional<WholeBatch>> MergedWalk::next_taken() {
    const std::int64_t wanted = std::max(x_next_offset, x_rules.log_start);
    if (wanted >= x_take_until) {
        x_next_offset = x_take_until;
        return std::nullopt;
    }
    const WholeBatch batch = TRY(x_peer.from(wanted));
    const BatchHeader& header = batch.header;
    // A compressed message of the old formats bears the offset of the last message inside it.
    const bool is_set = header.magic < 2 && header.compressed();
    const bool has_gap = header.base_offset > wanted;
    if (header.base_offset < x_next_offset || (has_gap && !is_set && !x_rules.may_have_gaps)) {
        return misfit(header, wanted, x_take_until);
    }
    x_has_lost_offsets |= has_gap;
    if (header.base_offset >= x_take_until) {
        x_next_offset = x_take_until;
        return std::nullopt;
    }
    TRY(check_epoch(header));
    if (header.next_offset() <= x_take_until) {
        return batch;
    }
    if (x_take_until == x_source.end_offset) {
        return misfit(header, wanted, x_take_until);
    }
    // The batch that seemed to end the stretch lies within this one, so it is a part of the damage.
    TRY(skip_damage({x_cursor.position(), x_next_offset, std::string(kWrongOffset)}));
    return std::nullopt;
}

// A batch with the same offset and leader epoch is the same batch on every replica. If the epochs
// were built across this damage, an epoch that began in it seems to begin directly behind it.
Status MergedWalk::check_epoch(const BatchHeader& header) {
    const std::int32_t own = x_rules.epochs.epoch_at(header.last_offset());
    const std::int32_t other = header.leader_epoch;
    const auto next = x_rules.epochs.start_after(header.last_offset());
    if (next && next->start_offset == x_take_until && own < other && other <= next->epoch) {
        if (x_found_epochs.empty() || x_found_epochs.back().epoch < other) {
            x_found_epochs.push_back({other, std::max(header.base_offset, x_rules.log_start)});
        }
        return {};
    }
    if (other < -1 || (own >= 0 && other >= 0 && own != other)) {
        return fail(Errc::conflict,
                    fmt::format("offset {} has leader epoch {} here and {} in the other replica",
                                header.last_offset(), own, other));
    }
    return {};
}

}  // namespace millrace::broker::log
