#include "broker/log/partition/replay.h"

#include <algorithm>

#include "broker/log/format/careful_read.h"
#include "broker/log/format/epoch_check.h"
#include "broker/log/format/file_names.h"
#include "broker/log/segment/segment_walk.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint32_t kMarkerBytes = 78;

// Calls visit with the cursor and the header of each batch that has offsets in [from, end_offset).
// Returns the last offset at which damage hides a part of that range, or -1.
template <class Visit>
Result<std::int64_t> visit_batches(LogView& view, std::int64_t from, std::int64_t end_offset,
                                   Visit visit) {
    std::int64_t last_unread = -1;
    for (auto at = view.segments().floor(from);
         from < end_offset && at != view.segments().end() && at->first < end_offset; ++at) {
        Segment& segment = *at->second;
        std::uint64_t position = 0;
        if (from > at->first) {
            TRY(segment.ensure_indexes(view.config().index_interval_bytes));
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
    const ProducerEntry* known = producers.find(header.producer_id);
    return known == nullptr || !known->transaction_first_offset;
}

}  // namespace

Result<ProducerState> read_producer_snapshot(runtime::FileSystem& files,
                                             const std::string& directory, std::int64_t offset) {
    const Bytes bytes = TRY(read_replaceable_file(
        files, runtime::join_path(directory, segment_file_name(offset, kSnapshotSuffix)),
        kSnapshotBytesMax));
    ProducerState decoded = TRY(decode_producer_snapshot(bytes));
    if (decoded.last_offset() >= offset) {
        return fail(Errc::malformed, "it knows of batches behind its own offset");
    }
    return decoded;
}

Result<ProducerState> find_aborted_below(std::int64_t offset, std::span<const TxnIndex> indexes) {
    ProducerState producers;
    std::set<std::int64_t> opened;  // a damaged index can repeat an offset
    for (const TxnIndex& index : indexes) {
        const auto entries = index.all();
        if (!entries && entries.error().code != Errc::malformed) {
            return fail(entries.error());
        }
        for (const auto& [id, first, last, stable] :
             entries.value_or(std::vector<AbortedEntry>{})) {
            if (id >= 0 && first >= 0 && first < offset && last >= offset &&
                producers.find(id) == nullptr && opened.insert(first).second) {
                producers.restore(
                    {.producer_id = id, .batches = {}, .transaction_first_offset = first});
            }
        }
    }
    return producers;
}

Result<std::optional<AbortedEntry>> replay_batch(ProducerState& producers, BatchCursor& cursor,
                                                 const BatchHeader& header) {
    if (decides_transaction(producers, header) && !TRY(cursor.confirm_checksum())) {
        producers.note_unread(header.base_offset);
        return std::nullopt;
    }
    const auto marker = header.control() ? parse_marker(TRY(cursor.batch())) : std::nullopt;
    return apply_batch(producers, header, marker);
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

Result<std::vector<BatchHeader>> read_recent_headers(LogView& view, std::int64_t end_offset) {
    std::vector<BatchHeader> headers;
    const auto collect = [&](BatchCursor&, const BatchHeader& header) -> Status {
        if (header.resets_producers() ||
            (!headers.empty() && kafka::cut_over_of(header.leader_epoch) >
                                     kafka::cut_over_of(headers.back().leader_epoch))) {
            headers.clear();
        }
        headers.push_back(header);
        return {};
    };
    TRY(visit_batches(view, end_offset - kRecentOffsets, end_offset, collect));
    return headers;
}

Result<LeaderEpochs> read_epochs(LogView& view, std::int64_t from, std::int64_t end_offset) {
    LeaderEpochs epochs;
    std::optional<BatchHeader> before;
    const auto assign = [&](BatchCursor& cursor, const BatchHeader& header) -> Status {
        if (header.leader_epoch == epochs.latest() ||
            !is_epoch_outlier(header, {before, TRY(cursor.peek(cursor.position()))})) {
            epochs.assign(header.leader_epoch, header.base_offset);
        }
        before = header;
        return {};
    };
    TRY(visit_batches(view, from, end_offset, assign));
    return epochs;
}

Result<std::int64_t> ProducerReplay::load_snapshot(std::int64_t offset) {
    const LogView::Source& log = x_view.source();
    x_state = {};
    for (auto at = x_snapshots.upper_bound(offset); at != x_snapshots.begin();) {
        at = std::prev(at);
        auto decoded = read_producer_snapshot(log.files, log.directory, *at);
        if (!decoded &&
            (decoded.error().code == Errc::io_error || decoded.error().code == Errc::busy)) {
            return fail(decoded.error());
        }
        if (decoded) {
            x_state = std::move(*decoded);
            return *at;
        }
        const std::string path =
            runtime::join_path(log.directory, segment_file_name(*at, kSnapshotSuffix));
        log_warning("log", "{}: {}; using an older producer snapshot", path,
                    decoded.error().to_string());
        if (x_removes_damaged) {
            (void)log.files.remove(path);
        }
        at = x_snapshots.erase(at);
    }
    // A loading log does not know its start yet, and has made the first snapshot again.
    if (!x_removes_damaged && log.segments.has_remote_part()) {
        std::vector<TxnIndex> indexes(log.later_aborts.begin(), log.later_aborts.end());
        for (const auto& [base_offset, segment] : log.segments) {
            indexes.push_back(segment->txn_index());
        }
        x_state = TRY(find_aborted_below(log.segments.begin()->first, indexes));
    }
    return log.segments.start_offset();
}

Result<std::optional<Bytes>> ProducerReplay::remake_first_snapshot() {
    const std::int64_t first = x_view.segments().begin()->first;
    if (TRY(load_snapshot(first)) == first) {
        return std::nullopt;
    }
    ProducerState state = take_state();
    TRY(load_snapshot(kNoLimit));
    for (const auto& [id, producer] : x_state.producers()) {
        const auto open = producer.transaction_first_offset;
        if (open && *open < first && state.find(id) == nullptr) {
            state.restore({.producer_id = id,
                           .epoch = producer.epoch,
                           .batches = {},
                           .transaction_first_offset = open});
        }
    }
    return state.has_open_transaction() ? std::optional(encode_producer_snapshot(state))
                                        : std::nullopt;
}

Status ProducerReplay::replay(std::int64_t from, std::int64_t end_offset,
                              std::vector<AbortedEntry>* aborts) {
    const auto apply_one = [&](BatchCursor& cursor, const BatchHeader& header) -> Status {
        if (const auto aborted = TRY(apply(cursor, header)); aborted && aborts != nullptr) {
            aborts->push_back(*aborted);
        }
        return {};
    };
    x_state.note_unread(TRY(visit_batches(x_view, from, end_offset, apply_one)));
    return {};
}

Status ProducerReplay::rebuild(std::int64_t end_offset) {
    const std::int64_t from = TRY(load_snapshot(end_offset));
    TRY(replay(from, end_offset));
    note_replicated(std::min(x_view.segments().high_watermark(), end_offset));
    return {};
}

Status ProducerReplay::rebuild_with_recent(std::int64_t end_offset) {
    TRY(rebuild(end_offset));
    if (!x_state.producers().empty()) {
        for (const BatchHeader& header : TRY(read_recent_headers(x_view, end_offset))) {
            x_state.recall(header);
        }
    }
    return {};
}

}  // namespace millrace::broker::log
