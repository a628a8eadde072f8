#include "broker/log/replay.h"

#include <algorithm>

#include "broker/log/epoch_check.h"
#include "broker/log/file_names.h"
#include "broker/log/look_up.h"
#include "broker/log/segment_walk.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr std::int64_t kRecalledOffsets = 2'000;
constexpr std::uint32_t kMarkerBytes = 78;

// Loads the newest snapshot at or below an offset, and returns its offset. Damaged ones are
// removed.
Result<std::int64_t> load_newest_snapshot(LogState& state, std::int64_t offset) {
    state.producers.clear();
    for (auto at = state.snapshots.upper_bound(offset); at != state.snapshots.begin();) {
        at = std::prev(at);
        const std::string path = state.path_of(segment_file_name(at->first, kSnapshotSuffix));
        auto decoded = read_producer_snapshot(state.context.files, state.directory, at->first);
        if (!decoded &&
            (decoded.error().code == Errc::io_error || decoded.error().code == Errc::busy)) {
            return fail(decoded.error());
        }
        if (decoded) {
            state.producers = std::move(*decoded);
            return at->first;
        }
        log_warning("log", "{}: {}; using an older producer snapshot", path,
                    decoded.error().to_string());
        if (!state.view) {
            (void)state.context.files.remove(path);
        }
        at = state.snapshots.erase(at);
    }
    return state.log_start;
}

// Calls visit with the cursor and the header of each batch that has offsets in [from, end_offset).
// Returns the last offset at which damage hides a part of that range, or -1.
template <class Visit>
Result<std::int64_t> visit_batches(LogState& state, std::int64_t from, std::int64_t end_offset,
                                   Visit visit) {
    std::int64_t last_unread = -1;
    for (auto at = state.floor_segment(from);
         from < end_offset && at != state.segments.end() && at->first < end_offset; ++at) {
        Segment& segment = *at->second;
        std::uint64_t position = 0;
        if (from > at->first) {
            TRY(segment.ensure_indexes(state.config.index_interval_bytes));
            const auto place = segment.find(from);
            if (place) {
                position = *place ? (*place)->position : segment.size();
            } else if (place.error().code != Errc::malformed) {
                return fail(place.error());
            }
        }
        SegmentWalk walk(segment, position);
        walk.on_damage([&](std::int64_t first, std::int64_t end) {
            if (first < end_offset && end > from) {
                last_unread = std::max(first, from);
            }
        });
        while (const auto header = TRY(walk.next())) {
            if (header->base_offset >= end_offset) {
                return last_unread;
            }
            if (header->next_offset() > from) {
                TRY(visit(walk.cursor(), *header));
            }
        }
    }
    return last_unread;
}

// Most walks read headers only. The batches that begin or end a transaction are verified, because
// one wrong bit in them changes the fate of other records.
bool decides_transaction(const ProducerState& producers, const BatchHeader& header) {
    if (header.control() || header.size == kMarkerBytes) {
        return true;
    }
    if (!header.transactional()) {
        return false;
    }
    const auto known = producers.producers().find(header.producer_id);
    return known == producers.producers().end() || !known->second.transaction_first_offset;
}

}  // namespace

// Once the damage is deleted or cut off, no repair can come that would end the doubt.
bool LogState::is_in_doubt() const {
    const auto is_damaged = [](const auto& segment) {
        return segment.second->damage().has_value();
    };
    return producers.last_unread() >= log_start && producers.has_transactions() &&
           std::ranges::any_of(segments, is_damaged);
}

void forget_deleted_damage(LogState& state) {
    ProducerState& producers = state.producers;
    if (producers.last_unread() >= state.log_start) {
        return;
    }
    // If the damage reaches beyond the log start, the next reader finds it again.
    Segment& first = *state.floor_segment(state.log_start)->second;
    if (first.damage() && first.damage()->offset < state.log_start && !state.is_compacting) {
        first.forget_damage();
    }
    if (producers.last_unread() < 0) {
        return;
    }
    // A transaction that does go on is opened again by its next batch.
    for (const auto& [producer_id, producer] : producers.producers()) {
        if (producer.transaction_first_offset.value_or(kNoLimit) <= producers.last_unread() &&
            (producer.batches.empty() || producer.batches.back().last_offset < state.log_start)) {
            producers.forget_transaction(producer_id);
        }
    }
    producers.forget_unread();
}

Result<ProducerState> read_producer_snapshot(runtime::FileSystem& files,
                                             const std::string& directory, std::int64_t offset) {
    constexpr std::uint64_t kSnapshotBytesMax = 1U << 30;
    const Bytes bytes = TRY(
        files.read_file(runtime::join_path(directory, segment_file_name(offset, kSnapshotSuffix)),
                        kSnapshotBytesMax));
    ProducerState decoded = TRY(decode_producer_snapshot(bytes));
    if (decoded.last_offset() >= offset) {
        return fail(Errc::malformed, "it knows of batches behind its own offset");
    }
    return decoded;
}

Result<std::optional<TransactionMarker>> marker_of(BatchCursor& cursor, const BatchHeader& header) {
    if (!header.control()) {
        return std::nullopt;
    }
    return parse_marker(TRY(cursor.batch()));
}

Result<std::optional<AbortedEntry>> replay_batch(ProducerState& producers, BatchCursor& cursor,
                                                 const BatchHeader& header) {
    if (decides_transaction(producers, header) && !TRY(cursor.confirm_checksum())) {
        producers.note_unread(header.base_offset);
        return std::nullopt;
    }
    return apply_batch(producers, header, TRY(marker_of(cursor, header)));
}

std::optional<AbortedEntry> apply_batch(ProducerState& producers, const BatchHeader& header,
                                        const std::optional<TransactionMarker>& marker) {
    const auto ended = producers.apply(header, marker);
    if (!ended || !ended->aborted) {
        return std::nullopt;
    }
    return AbortedEntry{ended->producer_id, ended->first_offset, ended->last_offset,
                        producers.stable_offset_after(*ended)};
}

Status replay_producers(LogState& state, std::int64_t from, std::int64_t end_offset) {
    const auto replay = [&](BatchCursor& cursor, const BatchHeader& header) -> Status {
        TRY(replay_batch(state.producers, cursor, header));
        return {};
    };
    state.producers.note_unread(TRY(visit_batches(state, from, end_offset, replay)));
    return {};
}

Status rebuild_producers(LogState& state, std::int64_t end_offset) {
    const std::int64_t from = TRY(load_newest_snapshot(state, end_offset));
    TRY(replay_producers(state, from, end_offset));
    state.producers.on_high_watermark(state.high_watermark);
    return {};
}

// A producer that got no answer sends its last five batches again, and a snapshot knows one of
// them.
Status recall_batches(LogState& state, std::int64_t end_offset) {
    if (state.producers.producers().empty()) {
        return {};
    }
    const auto recall = [&](BatchCursor&, const BatchHeader& header) -> Status {
        state.producers.recall(header);
        return {};
    };
    TRY(visit_batches(state, end_offset - kRecalledOffsets, end_offset, recall));
    return {};
}

bool is_recalling(LogState& state, const BatchHeader& batch) {
    const auto producer = state.producers.producers().find(batch.producer_id);
    if (!state.unrecalled_end || producer == state.producers.producers().end() ||
        producer->second.epoch != batch.producer_epoch || producer->second.batches.empty()) {
        return false;
    }
    const std::int64_t end = *state.unrecalled_end;
    const ProducerBatch& oldest = producer->second.batches.front();
    if (oldest.last_offset >= end || batch.last_sequence() >= oldest.first_sequence()) {
        return false;
    }
    if (std::exchange(state.is_recall_running, true)) {
        return true;
    }
    const auto headers = std::make_shared<std::vector<BatchHeader>>();
    look_up(
        state, {.first_offset = end - kRecalledOffsets, .last_offset = end - 1, .is_urgent = true},
        [headers, end](LogState& view) -> Status {
            const auto collect = [&](BatchCursor&, const BatchHeader& header) -> Status {
                headers->push_back(header);
                return {};
            };
            TRY(visit_batches(view, end - kRecalledOffsets, end, collect));
            return {};
        },
        [headers, weak = state.self](const Status& status) {
            const auto log = weak.lock();
            if (!log) {
                return;
            }
            log->is_recall_running = false;
            if (status) {
                for (const BatchHeader& header : *headers) {
                    log->producers.recall(header);
                }
            }
            // After these two errors the producer's next attempt reads again.
            if (status ||
                (status.error().code != Errc::busy && status.error().code != Errc::conflict)) {
                log->unrecalled_end.reset();
            }
        });
    return true;
}

Result<bool> has_transactions_in_snapshot(LogState& state) {
    TRY(load_newest_snapshot(state, kNoLimit));
    return state.producers.has_transactions();
}

Status rebuild_epochs(LogState& state) {
    state.epochs.clear();
    std::optional<BatchHeader> before;
    const auto assign = [&](BatchCursor& cursor, const BatchHeader& header) -> Status {
        if (header.leader_epoch == state.epochs.latest() ||
            !is_epoch_outlier(header, {before, TRY(cursor.peek(cursor.position()))})) {
            state.epochs.assign(header.leader_epoch, header.base_offset);
        }
        before = header;
        return {};
    };
    TRY(visit_batches(state, 0, state.log_end, assign));
    return {};
}

}  // namespace millrace::broker::log
