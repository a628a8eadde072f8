#include "broker/log/partition/producer_history.h"

#include <algorithm>

#include "broker/log/format/file_names.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/look_up.h"
#include "broker/log/partition/replay.h"

namespace millrace::broker::log {
namespace {

// Sequence numbers wrap.
bool is_after(std::int64_t sequence, std::int64_t other) {
    return ((sequence - other - 1) & INT32_MAX) < INT32_MAX / 2;
}

}  // namespace

std::int64_t ProducerHistory::last_stable_offset() const {
    const SegmentSet& segments = x_log.segments();
    return std::clamp(x_state.first_unstable_offset().value_or(kNoLimit), segments.start_offset(),
                      segments.high_watermark());
}

// Once the damage is deleted or truncated, no repair can come that would end the doubt.
bool ProducerHistory::is_in_doubt() const {
    return x_state.last_unread() >= x_log.segments().start_offset() && x_state.has_transactions() &&
           has_damage_from(0);
}

bool ProducerHistory::has_damage_from(std::int64_t offset) const {
    const SegmentSet& segments = x_log.segments();
    return std::any_of(segments.floor(offset), segments.end(),
                       [](const auto& segment) { return segment.second->damage().has_value(); });
}

std::optional<AbortedEntry> ProducerHistory::apply(const BatchHeader& header,
                                                   const std::optional<TransactionMarker>& marker) {
    if (const auto trail = x_trail.lock()) {
        trail->note(header, marker);
    }
    return apply_batch(x_state, header, marker);
}

std::shared_ptr<const AppendTrail> ProducerHistory::start_trail() {
    auto trail = std::make_shared<AppendTrail>();
    x_trail = trail;
    return trail;
}

void ProducerHistory::replace(ProducerState state) {
    x_state = std::move(state);
    note_high_watermark();
}

void ProducerHistory::copy_from(const ProducerHistory& other) {
    x_state = other.x_state;
    x_unloaded_end = other.x_unloaded_end;
}

void ProducerHistory::note_high_watermark() {
    x_state.on_high_watermark(x_log.segments().high_watermark());
}

void ProducerHistory::expire(std::int64_t expiration_ms) {
    x_state.expire(x_log.expiry_millis(), expiration_ms);
}

void ProducerHistory::forget_deleted_damage() {
    const std::int64_t start = x_log.segments().start_offset();
    if (x_state.last_unread() >= start) {
        return;
    }
    // If the damage reaches beyond the log start, the next reader finds it again.
    Segment& first = *x_log.segments().floor(start)->second;
    if (first.damage() && first.damage()->offset < start && !x_log.claims().is_rewriting()) {
        first.forget_damage();
    }
    if (x_state.last_unread() < 0) {
        return;
    }
    // A transaction that does go on is opened again by its next batch.
    for (const auto& [producer_id, producer] : x_state.producers()) {
        if (producer.transaction_first_offset.value_or(kNoLimit) <= x_state.last_unread() &&
            (producer.batches.empty() || producer.batches.back().last_offset < start)) {
            x_state.forget_transaction(producer_id);
        }
    }
    x_state.forget_unread();
}

bool ProducerHistory::is_reloading(const BatchHeader& batch) {
    const ProducerEntry* producer = x_state.find(batch.producer_id);
    if (producer == nullptr || producer->epoch != batch.producer_epoch ||
        producer->batches.empty()) {
        return false;
    }
    // The batch may follow one that damage hides until the repair. A snapshot that was taken beside
    // the damage does not say what it lacks, so a gap in the sequence waits too.
    const std::int64_t last = producer->batches.back().last_offset;
    const bool has_gap =
        is_after(batch.base_sequence, advance_sequence(producer->last_sequence(), 1));
    if ((last < x_state.last_unread() || has_gap) && !x_log.life().is_only_replica() &&
        has_damage_from(last)) {
        return true;
    }
    if (!x_unloaded_end) {
        return false;
    }
    const std::int64_t end = *x_unloaded_end;
    // Damage can hide batches between those that are known.
    const auto& known = producer->batches;
    if (known.front().last_offset >= end ||
        !is_after(known.back().first_sequence(), batch.last_sequence())) {
        return false;
    }
    if (std::exchange(x_is_reloading, true)) {
        return true;
    }
    const bool was_damaged = has_damage_from(end - kRecentOffsets);
    look_up_value(
        x_log, {.first_offset = end - kRecentOffsets, .last_offset = end - 1, .is_urgent = true},
        [end](LogView& view) { return read_recent_headers(view, end); },
        x_log.while_alive([this, end, was_damaged](const auto& headers) {
            x_is_reloading = false;
            if (headers) {
                for (const BatchHeader& header : *headers) {
                    x_state.recall(header);
                }
            }
            const bool awaits_repair = !x_log.life().is_only_replica() &&
                                       (was_damaged || has_damage_from(end - kRecentOffsets));
            // Until the repair, and after these two errors, the producer's next attempt reads again.
            if (!awaits_repair && (headers || (headers.error().code != Errc::busy &&
                                               headers.error().code != Errc::conflict))) {
                x_unloaded_end.reset();
            }
        }));
    return true;
}

void ProducerHistory::set_snapshots(Snapshots snapshots) {
    for (const std::int64_t offset : std::exchange(x_snapshots, std::move(snapshots))) {
        if (!x_snapshots.contains(offset)) {
            x_log.durability().note_snapshot(offset, false);
        }
    }
}

Status ProducerHistory::save_snapshot(std::int64_t offset) {
    if (is_in_doubt()) {
        return {};
    }
    x_snapshots.insert(offset);
    x_log.durability().note_snapshot(offset, true);
    return x_log.queue()->write_file(segment_file_name(offset, kSnapshotSuffix),
                                     encode_producer_snapshot(x_state));
}

Status ProducerHistory::store_snapshot(std::int64_t offset, BytesView bytes) {
    TRY(x_log.queue()->adopt(segment_file_name(offset, kSnapshotSuffix), 0)->replace(bytes));
    x_snapshots.insert(offset);
    x_log.durability().note_snapshot(offset, false);
    return {};
}

Status ProducerHistory::remove_snapshots(const std::function<bool(std::int64_t)>& is_removed) {
    for (auto at = x_snapshots.begin(); at != x_snapshots.end();) {
        if (!is_removed(*at)) {
            ++at;
            continue;
        }
        TRY(x_log.queue()->remove(segment_file_name(*at, kSnapshotSuffix)));
        x_log.durability().note_unsynced({.directory = true});
        x_log.durability().note_snapshot(*at, false);
        at = x_snapshots.erase(at);
    }
    return {};
}

}  // namespace millrace::broker::log
