#include "broker/log/segment/repair_survey.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::broker::log {

namespace {

constexpr std::uint64_t kSurveyPieceBytes = 1 << 20;
constexpr std::int64_t kSurveyMemoryBytes = 256 << 20;

}  // namespace

void TakenBatches::add(const BatchHeader& header) {
    constexpr std::uint64_t kPrime = 1'099'511'628'211;
    for (const std::uint64_t part :
         {static_cast<std::uint64_t>(header.next_offset()), std::uint64_t{header.crc}}) {
        digest = (digest ^ part) * kPrime;
    }
}

std::unexpected<Error> peer_has_changed() {
    return fail(Errc::conflict, "the other replica has compacted the damaged offsets meanwhile");
}

RepairSurvey::RepairSurvey(std::span<const RepairSource> sources, std::size_t damaged,
                           const RepairRules& rules, PeerBatches& peer)
    : x_sources(sources),
      x_damaged(damaged),
      x_rules(rules),
      x_peer(peer),
      x_walk(std::in_place, sources[damaged], rules, peer),
      x_dead(kSurveyMemoryBytes) {}

Result<bool> RepairSurvey::advance() {
    for (x_piece_bytes = 0; x_piece_bytes < kSurveyPieceBytes;) {
        if (TRY(x_is_measured ? compare() : measure())) {
            return true;
        }
    }
    return false;
}

// Passes one batch of the damaged segment. Returns true if no comparison has to follow.
Result<bool> RepairSurvey::measure() {
    const MergedWalk::Step step = TRY(x_walk->next());
    if (step.follows_lost_offsets ||
        (step.batch && step.is_taken && !step.batch->has_all_records())) {
        x_compared_end = x_walk->taken_end();
    }
    if (step.batch) {
        x_piece_bytes += step.batch->header.size;
        x_repaired_bytes += step.batch->header.size;
        if (step.is_taken) {
            x_taken.add(step.batch->header);
        }
        x_was_compacted |= step.gap_offset < step.batch->header.base_offset ||
                           (step.batch->header.attributes & kDeleteHorizonBit) != 0;
        return false;
    }
    x_is_measured = true;
    x_at = x_compared_end > 0 ? 0 : x_damaged;
    x_walk.emplace(x_sources[x_at], x_rules, x_peer);
    // The other replica has all that was ever written there, and this one had no less. Compaction
    // can also lengthen a batch, so equal sizes prove nothing where it has left traces.
    return x_compared_end == 0 && !x_was_compacted &&
           x_repaired_bytes == x_sources[x_damaged].facts.size;
}

// Passes one batch of the log. Returns true at the end.
Result<bool> RepairSurvey::compare() {
    if (!x_step) {
        TRY(begin_step());
    }
    const std::optional<WholeBatch> batch = x_step->batch;
    TRY(pass_gap(batch ? batch->header.base_offset : x_sources[x_at].end_offset));
    if (batch) {
        TRY(pass_batch(*batch));
        x_step.reset();
        return false;
    }
    x_step.reset();
    if (x_at != x_damaged && x_walk->first_fault()) {
        x_faults[x_sources[x_at].facts.base_offset] = *x_walk->first_fault();
    }
    ++x_at;
    if (x_at < x_sources.size() && (x_at <= x_damaged || !x_dead.is_settled())) {
        x_walk.emplace(x_sources[x_at], x_rules, x_peer);
        return false;
    }
    if (x_taken_again != x_taken) {
        return peer_has_changed();
    }
    x_edits = x_dead.finish();
    // Each of these keys needs a tombstone of its own among the offsets that both replicas lack.
    if (x_edits.deleted_keys > x_lost_offsets) {
        return fail(Errc::conflict,
                    fmt::format("the other replica lacks the values of {} keys, and the damage can "
                                "have hidden at most {} tombstones; it may have lost a segment",
                                x_edits.deleted_keys, x_lost_offsets));
    }
    return true;
}

Status RepairSurvey::begin_step() {
    x_step = TRY(x_walk->next());
    if (x_at == x_damaged && x_step->follows_lost_offsets) {
        x_dead.pass_lost_offsets();
    }
    count_lost_offsets();
    if (!x_step->batch) {
        return {};
    }
    WholeBatch& batch = *x_step->batch;
    x_piece_bytes += batch.header.size;
    if (x_step->is_taken) {  // a fetch would take its bytes away
        x_step_bytes.assign(batch.bytes.begin(), batch.bytes.end());
        batch.bytes = x_step_bytes;
    }
    return {};
}

// The count is an upper bound.
void RepairSurvey::count_lost_offsets() {
    const std::optional<WholeBatch>& batch = x_step->batch;
    const std::int64_t first = std::max(x_passed_end, x_sources[x_at].facts.base_offset);
    x_passed_end = batch ? batch->header.next_offset() : x_sources[x_at].end_offset;
    if (x_step->follows_lost_offsets || (batch && x_step->is_taken)) {
        const bool is_counted = batch && batch->header.magic >= 2;
        x_lost_offsets += x_passed_end - first - (is_counted ? batch->header.record_count : 0);
    }
}

// What this replica has compacted away matters only for batches that were taken before it.
Status RepairSurvey::pass_gap(std::int64_t end_offset) {
    std::int64_t& offset = x_step->gap_offset;
    offset = std::max(offset, x_rules.log_start);
    while (offset < end_offset && x_taken_again != TakenBatches{}) {
        const WholeBatch other = TRY(x_peer.from(offset));
        if (other.header.next_offset() > end_offset) {
            break;
        }
        TRY(x_dead.pass_removed(other));
        offset = other.header.next_offset();
    }
    offset = end_offset;
    return {};
}

Status RepairSurvey::pass_batch(const WholeBatch& batch) {
    const BatchHeader& header = batch.header;
    // The values of other damaged segments count as taken too: their repairs may leave them out.
    if (x_step->is_taken) {
        if (x_at == x_damaged) {
            x_taken_again.add(header);
        }
        return x_dead.pass(batch, DeadRecords::Origin::taken, std::nullopt);
    }
    if (header.next_offset() <= x_rules.log_start) {
        return {};
    }
    const bool is_compared = header.base_offset < x_compared_end;
    std::optional<WholeBatch> other;
    if (is_compared || (x_taken_again != TakenBatches{} && !batch.has_all_records())) {
        other = TRY(x_peer.from(std::max(header.base_offset, x_rules.log_start)));
        if (other->header.last_offset() != header.last_offset()) {
            // A compressed set of the old formats bears the offset of the last message that is left
            // in it, so its absence proves nothing about the others.
            if (is_compared && ((header.magic < 2 && header.compressed()) ||
                                other->header.base_offset <= header.last_offset())) {
                return fail(
                    Errc::conflict,
                    fmt::format(
                        "the replicas have compacted the messages of an old format at offset {} differently",
                        header.last_offset()));
            }
            other.reset();
        }
    }
    return x_dead.pass(
        batch, is_compared ? DeadRecords::Origin::compared : DeadRecords::Origin::kept, other);
}

}  // namespace millrace::broker::log
