#include "broker/log/partition/state_rebuild.h"

#include <algorithm>
#include <ranges>

#include "broker/log/partition/index_repair.h"
#include "broker/log/partition/replay.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint64_t kReplayPieceBytes = 8 << 20;
// Older snapshots are removed instead of being held in memory. They only shorten a replay.
constexpr std::size_t kRebuiltSnapshotsMax = 16;

bool has_same_place(const ProducerEntry& one, const ProducerEntry& other) {
    return one.epoch == other.epoch && one.last_sequence() == other.last_sequence() &&
           one.transaction_first_offset == other.transaction_first_offset;
}

// Whether the damage has had no effect on the stored snapshot, and so none on anything behind it.
bool agrees(const ProducerState& stored, const ProducerState& rebuilt, std::int64_t damage_end) {
    const auto is_stored = [&](const auto& producer) {
        const ProducerEntry* found = stored.find(producer.first);
        return found != nullptr && has_same_place(*found, producer.second) &&
               producer.second.transaction_first_offset.value_or(damage_end) >= damage_end;
    };
    const auto is_rebuilt = [&](const auto& producer) {
        return !producer.second.transaction_first_offset ||
               rebuilt.producers().contains(producer.first);
    };
    return std::ranges::all_of(rebuilt.producers(), is_stored) &&
           std::ranges::all_of(stored.producers(), is_rebuilt);
}

}  // namespace

StateRebuild::StateRebuild(LogParts& log, std::shared_ptr<Segment> repaired, bool is_last)
    : x_files(log.context().files),
      x_log_queue(log.queue()),
      x_directory(log.directory()),
      x_repaired(std::move(repaired)),
      x_is_last(is_last),
      x_log_start(log.segments().start_offset()),
      x_first(log.segments().begin()->first),
      x_high_watermark(log.segments().high_watermark()),
      x_may_have_gaps(log.config().cleanup_compact || log.segments().cleaned_to()),
      x_is_tiered(log.config().is_tiered()),
      x_has_passed_log_start(log.segments().start_offset() <= x_repaired->base_offset()) {
    x_repaired->txn_index() = log.segments().at(x_repaired->base_offset()).txn_index();
    for (ProducerEntry producer : log.producers().state().producers() | std::views::values) {
        const auto open = producer.transaction_first_offset;
        if (open) {
            x_open_in_log.insert(*open);
            std::erase_if(producer.batches,
                          [&](const auto& batch) { return batch.last_offset >= x_first; });
        }
        // No replay finds these, and the first snapshot may be lost.
        if (open ? *open < x_first
                 : !producer.batches.empty() && producer.batches.back().last_offset < x_first) {
            x_producers.begin_epoch(log.producers().state().cut_over() * kafka::kCutOverStep);
            x_producers.restore(producer);
        }
    }
    for (const auto& [base_offset, segment] : log.segments()) {
        if (x_log_start < x_first) {
            x_txn_indexes.push_back(segment->txn_index());
        }
    }
    look_at(log);
}

void StateRebuild::look_at(LogParts& log) {
    x_walk.reset();
    for (const auto& [base_offset, segment] : log.segments()) {
        if (base_offset == x_repaired->base_offset()) {
            x_segments[base_offset] = x_repaired;
        } else if (base_offset >= x_at.value_or(0) &&
                   (!x_is_last || base_offset < x_repaired->base_offset())) {
            x_segments[base_offset] = segment->copy_for_view();
        }
    }
    x_stored_snapshots.merge(Snapshots(log.producers().snapshots()));
    x_trail = log.producers().start_trail();
    x_outcome = Outcome::running;
}

Result<bool> StateRebuild::advance() {
    TRY(x_at ? replay_piece() : begin());
    return x_outcome != Outcome::running;
}

// Returns nothing if the snapshot is missing or damaged.
Result<std::optional<ProducerState>> StateRebuild::read_snapshot(std::int64_t offset) const {
    if (!x_stored_snapshots.contains(offset)) {
        return std::nullopt;
    }
    auto state = read_producer_snapshot(x_files, x_directory, offset);
    if (!state && (state.error().code == Errc::io_error || state.error().code == Errc::busy)) {
        return fail(state.error());
    }
    return state ? std::optional(std::move(*state)) : std::nullopt;
}

Status StateRebuild::begin() {
    TRY(x_log_queue->drain());  // snapshots are read by their names
    for (const std::int64_t offset : x_stored_snapshots | std::views::reverse) {
        if (offset > x_repaired->base_offset()) {
            continue;
        }
        if (auto stored = TRY(read_snapshot(offset))) {
            x_producers = std::move(*stored);
            x_from = offset;
            break;
        }
    }
    const ProducerState aborted = TRY(find_aborted_below(x_first, x_txn_indexes));
    for (const auto& [producer_id, producer] : aborted.producers()) {
        const ProducerEntry* known = x_producers.find(producer_id);
        ProducerEntry entry = known != nullptr ? *known : producer;
        if (x_from < x_first && !x_open_in_log.contains(*producer.transaction_first_offset) &&
            (known == nullptr || !known->transaction_first_offset)) {
            entry.transaction_first_offset = producer.transaction_first_offset;
            x_producers.restore(std::move(entry));
        }
    }
    // Since the snapshot was written, compaction may have removed a whole transaction that it has
    // as open. So the walk begins where the first of them did.
    std::int64_t first_offset = x_from;
    for (const auto& [producer_id, producer] : x_producers.producers()) {
        const auto open = producer.transaction_first_offset;
        const bool is_in_bucket =
            x_log_start < x_first && open && *open < x_first &&
            (x_open_in_log.contains(*open) || aborted.find(producer_id) != nullptr);
        if (x_may_have_gaps && open && !is_in_bucket) {
            x_unconfirmed.insert(producer_id);
            first_offset = std::min(first_offset, *open);
        }
    }
    const auto behind = x_segments.upper_bound(first_offset);
    x_at = (behind == x_segments.begin() ? behind : std::prev(behind))->first;
    return {};
}

Status StateRebuild::replay_piece() {
    Segment& segment = *x_segments.at(*x_at);
    if (!x_walk) {
        x_walk.emplace(segment, x_position);
        x_walk->on_damage([this](std::int64_t first_offset, std::int64_t) {
            x_unconfirmed.clear();
            if (first_offset >= x_from) {
                x_producers.note_unread(first_offset);
            }
        });
    }
    for (const std::uint64_t end = x_position + kReplayPieceBytes; x_position < end;) {
        const auto header = TRY(x_walk->next());
        if (!header) {
            return end_segment();
        }
        TRY(replay(*header));
        x_position = x_walk->cursor().position();
    }
    return {};
}

Status StateRebuild::replay(const BatchHeader& header) {
    if (header.next_offset() <= x_from) {
        if (header.transactional() && x_unconfirmed.contains(header.producer_id) &&
            header.base_offset >=
                x_producers.producers().at(header.producer_id).transaction_first_offset) {
            x_unconfirmed.erase(header.producer_id);
        }
        return {};
    }
    close_vanished(header.next_offset());
    const auto aborted = TRY(replay_batch(x_producers, x_walk->cursor(), header));
    if (aborted && *x_at >= x_repaired->base_offset()) {
        x_aborted[*x_at].push_back(*aborted);
    }
    return {};
}

// Closes the transactions of which no readable batch is left below the offset, and whose markers
// may be gone too. One that goes on is opened again by its next batch.
void StateRebuild::close_vanished(std::int64_t offset) {
    // A repair does not fetch damaged offsets below the log start.
    if (offset > x_log_start && !std::exchange(x_has_passed_log_start, true)) {
        for (const auto& [producer_id, producer] : x_producers.producers()) {
            x_unconfirmed.insert(producer_id);
        }
    }
    for (const std::int64_t producer_id : x_unconfirmed) {
        const auto first = x_producers.producers().at(producer_id).transaction_first_offset;
        if (first && !(*first < x_log_start && x_open_in_log.contains(*first))) {
            x_producers.forget_transaction(producer_id);
        }
    }
    x_unconfirmed.clear();
}

Status StateRebuild::end_segment() {
    const std::int64_t repaired_base = x_repaired->base_offset();
    const auto next = x_segments.upper_bound(*x_at);
    const std::int64_t end_offset = next == x_segments.end() ? kNoLimit : next->first;
    if (end_offset > x_from) {
        close_vanished(end_offset);
    }
    if (*x_at > repaired_base && x_producers.last_unread() >= *x_at) {
        x_aborted.erase(*x_at);  // the repair of that segment goes on from its snapshot
        x_outcome = Outcome::met_damage;
        return {};
    }
    if (*x_at < repaired_base) {
        x_is_tainted = x_producers.last_unread() >= x_log_start;
    } else {
        const auto stored = TRY(read_sound_aborts(*x_segments.at(*x_at), end_offset));
        std::vector<AbortedEntry>& found = x_aborted[*x_at];
        if (x_is_tainted && stored && !x_is_last) {
            found = merge_aborts(*stored, found);
        }
        const auto harm = x_segments.at(*x_at)->txn_index().file()->harm();
        if (found == stored && next != x_segments.end() && harm == LogFile::Harm::none) {
            x_aborted.erase(*x_at);
        }
    }
    if (next == x_segments.end()) {
        x_outcome = Outcome::at_end;
        return {};
    }
    x_walk.reset();
    x_at = end_offset;
    x_position = 0;
    x_producers.on_high_watermark(std::min(end_offset, x_high_watermark));
    if (end_offset <= repaired_base) {
        return {};
    }
    const auto stored = TRY(read_snapshot(end_offset));
    const std::int64_t damage_end = x_segments.upper_bound(repaired_base)->first;
    // A log in doubt rolls without snapshots, and local retention stops only at a snapshot.
    const bool owes_snapshots =
        x_is_tiered && !x_is_tainted && !x_stored_snapshots.contains(x_segments.rbegin()->first);
    if (stored && !owes_snapshots && agrees(*stored, x_producers, damage_end)) {
        x_outcome = Outcome::agreed;
    } else if (stored && x_is_tainted) {
        x_outcome = Outcome::met_damage;
    } else {
        note_snapshot(end_offset);
    }
    return {};
}

void StateRebuild::note_snapshot(std::int64_t offset) {
    if (x_is_tainted) {
        return;
    }
    x_snapshots[offset] = encode_producer_snapshot(x_producers);
    if (x_snapshots.size() > kRebuiltSnapshotsMax) {
        x_snapshots.erase(x_snapshots.begin());
    }
}

bool StateRebuild::catch_up(LogParts& log) {
    if (x_outcome != Outcome::at_end || x_is_last) {
        return true;
    }
    if (x_trail->is_full()) {
        look_at(log);
        return false;
    }
    const auto roll_up_to = [&](std::int64_t offset) {
        for (auto next = log.segments().all().upper_bound(*x_at);
             next != log.segments().end() && next->first <= offset; ++next) {
            x_at = next->first;
            x_aborted[*x_at] = {};
            note_snapshot(*x_at);
        }
    };
    for (const auto& [header, marker] : x_trail->batches()) {
        roll_up_to(header.base_offset);
        if (const auto aborted = apply_batch(x_producers, header, marker)) {
            x_aborted[*x_at].push_back(*aborted);
        }
    }
    roll_up_to(kNoLimit);
    return true;
}

// All this is durable before the repaired file gets its name. After a crash in between, the damage
// is still there, and is repaired again.
Status StateRebuild::install(LogParts& log) {
    x_trail.reset();
    for (const auto& [base_offset, entries] : x_aborted) {
        TxnIndex& index = log.segments().at(base_offset).txn_index();
        if (!entries.empty() || index.count() > 0) {
            TRY(index.replace(entries));
        }
    }
    for (const auto& [base_offset, copy] : x_segments) {
        if (copy->damage() && !log.segments().at(base_offset).damage()) {
            (void)log.segments().at(base_offset).note_damage(*copy->damage());
        }
    }
    if (!x_is_tainted) {
        TRY(install_snapshots(log));
    }
    if (x_outcome == Outcome::at_end) {
        log.producers().replace(std::move(x_producers));
        log.producers().set_unloaded_end(x_from);
    } else if (x_outcome == Outcome::met_damage) {
        log.producers().note_unread(x_producers.last_unread());
    } else if (std::ranges::none_of(log.segments(), [&](const auto& segment) {
                   return segment.second->damage() && segment.first != x_repaired->base_offset();
               })) {
        log.producers().forget_unread();
    }
    return {};
}

// A replay ends at the first snapshot that is right, so no crash may leave a wrong one behind that.
Status StateRebuild::install_snapshots(LogParts& log) {
    const std::int64_t end_offset = x_outcome == Outcome::at_end   ? kNoLimit
                                    : x_outcome == Outcome::agreed ? *x_at
                                                                   : *x_at + 1;
    TRY(log.producers().remove_snapshots([&](std::int64_t offset) {
        return offset > x_repaired->base_offset() && offset < end_offset;
    }));
    TRY(log.queue()->sync_folder());
    for (const auto& [offset, bytes] : x_snapshots) {
        TRY(log.producers().store_snapshot(offset, bytes));
    }
    return {};
}

}  // namespace millrace::broker::log
