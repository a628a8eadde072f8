#include "broker/log/directory/log_move.h"

#include <algorithm>

#include "broker/log/format/batch_header.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr std::uint64_t kMoveSyncBytes = 8 << 20;
constexpr std::uint32_t kFinalPieceBytes = 1 << 20;
constexpr int kFinalPiecesMax = 8;
constexpr Duration kMovePauseMax = 16s;

bool may_repeat(const Error& error) {
    return error.code == Errc::busy || error.code == Errc::conflict ||
           error.code == Errc::shutting_down;
}

// Damage in the copy does not end the move, so it is reported as a piece without batches.
void read_copy(PartitionLog& copy, std::int64_t offset, std::uint32_t max_bytes,
               std::function<void(Result<CopiedPiece>)> then) {
    read_piece(copy, offset, max_bytes, [then = std::move(then)](Result<CopiedPiece> piece) {
        const bool is_damaged = !piece && piece.error().code == Errc::malformed;
        then(is_damaged ? CopiedPiece() : std::move(piece));
    });
}

// How far the batches hold every offset from the first one on.
std::int64_t gapless_end(BytesView batches, std::int64_t first) {
    std::int64_t end = first;
    for (auto header = parse_batch_header(batches); header && header->size <= batches.size();
         header = parse_batch_header(batches)) {
        // A compressed message of the old formats bears the offset of the last message inside it.
        if (header->base_offset > end && !(header->magic < 2 && header->compressed())) {
            break;
        }
        end = header->next_offset();
        batches = batches.subspan(header->size);
    }
    return end;
}

}  // namespace

LogMove::LogMove(LogDirectory& source, LogDirectory& destination, const TopicPartition& partition,
                 std::function<void()> on_wait_over)
    : x_source(source),
      x_destination(destination),
      x_current(*source.find(partition)),
      x_future(destination.find_future(partition)),
      x_on_wait_over(std::move(on_wait_over)) {
    log_info("log", "{} is moving from {} to {}", partition.to_string(), source.path(),
             destination.path());
    // A move that goes on after a restart was accepted before, and pauses if it does not fit.
    (void)x_room.ask(x_current.size_bytes() -
                     std::min(x_current.size_bytes(), x_future->size_bytes()));
}

bool LogMove::must_wait() const {
    const bool lacks_room = x_refused_bytes > 0 && !has_failed() &&
                            !x_destination.ledger()->check(SpaceUse::bulk, x_refused_bytes);
    return (x_current.parts().claims().is_rewriting() || lacks_room) && !is_finishing();
}

LogMove::~LogMove() {
    end_pause();
}

template <class Then>
auto LogMove::waiting(Then then) {
    x_is_waiting = true;
    return x_life.guard([this, then = std::move(then)](const auto& outcome) {
        x_is_waiting = false;
        x_status = outcome ? then(outcome) : fail(outcome.error());
        x_on_wait_over();
    });
}

void LogMove::end_pause() {
    if (is_finishing() && !is_renaming()) {
        x_current.parts().life().set_paused(false);
        x_phase = Phase::ready;
        x_has_caught_up = false;
    }
}

Result<bool> LogMove::step(std::uint32_t piece_bytes) {
    if (x_phase == Phase::moved) {
        return true;
    }
    if (is_finishing() && x_source.runtime().loop.now() - x_paused_at > x_pause_max) {
        x_pause_max = std::min(2 * x_pause_max, kMovePauseMax);
        end_pause();
    }
    if (has_failed() && !is_renaming()) {
        return fail(Errc::io_error, "one of the two log directories is offline");
    }
    Status status = std::exchange(x_status, {});
    if (status && !x_is_waiting) {
        status = advance(piece_bytes);
    }
    if (!status && !may_repeat(status.error())) {
        return fail(status.error());
    }
    return false;
}

Status LogMove::advance(std::uint32_t piece_bytes) {
    x_future->set_config(x_current.config());
    if (x_truncations != x_current.parts().segments().generation()) {
        return align();
    }
    TRY(follow_bounds(x_current, *x_future));
    if (!reaches_local_start(x_current, *x_future)) {
        return begin_at_local_start();
    }
    x_unverified_start = std::max(x_unverified_start, x_future->local_start_offset());
    x_unverified_end = std::min(x_unverified_end, x_future->log_end_offset());
    if (x_unverified_start < x_unverified_end) {
        verify(piece_bytes);
        return {};
    }
    if (!x_future->durability().is_settled() || !x_future->gate().prepare() ||
        x_future->gate().is_backlogged() || x_phase == Phase::checkpointing) {
        return {};
    }
    const bool may_pause = x_phase == Phase::ready && x_has_caught_up &&
                           !x_future->durability().is_syncing() &&
                           x_current.durability().is_settled() && !x_current.is_truncating();
    if (may_pause) {
        x_current.parts().life().set_paused(true);
        x_phase = Phase::paused;
        x_paused_at = x_source.runtime().loop.now();
        x_final_pieces = 0;
    }
    return is_finishing() ? finish() : copy(piece_bytes);
}

// Removes what the current log does not have: by leader epoch, and everything if the last batches
// differ even then.
Status LogMove::align() {
    end_pause();
    x_has_caught_up = false;
    const std::uint64_t truncations = x_current.parts().segments().generation();
    // While the destination was offline, tombstones may have gone whose keys the copy still holds.
    if (!x_truncations && x_current.config().cleanup_compact) {
        TRY(clear_copy(x_current, *x_future));
        x_truncations = truncations;
        return {};
    }
    x_future->truncate_to(common_end(x_current, *x_future),
                          waiting([this, truncations](const Status& /*done*/) {
                              return compare_last_batches(truncations);
                          }));
    return {};
}

// The remote part of a tiered log stays in the bucket.
Status LogMove::begin_at_local_start() {
    end_pause();
    x_has_caught_up = false;
    x_unverified_end = 0;
    if (!x_current.has_remote_part()) {
        return clear_copy(x_current, *x_future);
    }
    read_remote_base(x_current, waiting([this](const Result<RemoteBase>& base) {
                         return start_above_remote(*x_future, *base);
                     }));
    return {};
}

Status LogMove::compare_last_batches(std::uint64_t truncations) {
    const auto conclude = [this, truncations](bool is_same) -> Status {
        if (!is_same) {
            TRY(clear_copy(x_current, *x_future));
        }
        x_truncations = truncations;
        return {};
    };
    const std::int64_t last = x_future->log_end_offset() - 1;
    if (last < std::max(x_current.local_start_offset(), x_future->local_start_offset()) ||
        last >= x_current.log_end_offset() ||
        x_future->log_start_offset() > x_current.log_start_offset()) {
        return conclude(false);
    }
    const auto read_original = [this, last, conclude](const Result<CopiedPiece>& copied) {
        if (copied->batches.empty()) {
            return conclude(false);
        }
        const auto compare = [conclude, batch = copied->batches](const Result<CopiedPiece>& piece) {
            return conclude(batch == piece->batches);
        };
        read_piece(x_current, last, 1, waiting(compare));
        return Status{};
    };
    read_copy(*x_future, last, 1, waiting(read_original));
    return {};
}

// The current log is deleted after the move, so a copy with damage or a gap is made again.
void LogMove::verify(std::uint32_t piece_bytes) {
    read_copy(*x_future, x_unverified_start, piece_bytes,
              waiting([this](const Result<CopiedPiece>& piece) { return take_verified(*piece); }));
}

Status LogMove::take_verified(const CopiedPiece& piece) {
    const std::int64_t end = gapless_end(piece.batches, x_unverified_start);
    if (end > x_unverified_start) {
        x_unverified_start = end;
        return {};
    }
    log_warning("log", "{} cannot be read at offset {}, so the move starts over",
                x_future->directory(), x_unverified_start);
    TRY(clear_copy(x_current, *x_future));
    x_unverified_end = 0;
    return {};
}

Status LogMove::copy(std::uint32_t piece_bytes) {
    const bool needs_sync = x_has_caught_up || x_unsynced_bytes >= kMoveSyncBytes;
    if (needs_sync &&
        (x_future->durability().is_syncing() || (x_has_caught_up && x_phase == Phase::ready))) {
        return {};
    }
    if (needs_sync && x_future->durability().synced_end() < x_future->log_end_offset()) {
        x_unsynced_bytes = 0;
        x_future->durability().sync_soon();
    } else if (!x_has_caught_up) {
        read(piece_bytes);
    } else {
        x_phase = Phase::checkpointing;
        x_destination.save_checkpoints(x_life.guard([this] { x_phase = Phase::ready; }));
    }
    return {};
}

void LogMove::read(std::uint32_t piece_bytes) {
    read_piece(x_current, x_future->log_end_offset(), piece_bytes,
               waiting([this](const Result<CopiedPiece>& piece) { return append(*piece); }));
}

// Damage ends the move, at the latest when the next piece begins with it.
Status LogMove::append(const CopiedPiece& piece) {
    if (x_truncations != x_current.parts().segments().generation()) {
        return {};
    }
    if (!piece.batches.empty()) {
        const Status room = x_room.take(piece.batches.size());
        x_refused_bytes = room ? 0 : piece.batches.size();
        if (!room) {
            log_limited(LogLevel::warning, "log", x_source.runtime().loop.now(),
                        "the move to {} pauses: {}", x_future->directory(), room.error().message);
            end_pause();
            return {};
        }
        x_unsynced_bytes += piece.batches.size();
        x_copied_bytes += piece.batches.size();
        TRY(append_to_copy(*x_future, piece.batches));
    } else if (x_future->log_end_offset() < piece.log_end) {
        // Compaction has taken the last records. Recovery takes such a gap for a loss unless it is
        // below the recovery point.
        end_pause();
        x_phase = Phase::copying;
        TRY(x_future->parts().life().offline_unless_busy(
            x_future->parts().roller().roll_to(piece.log_end)));
    }
    x_has_caught_up = x_future->log_end_offset() >= piece.log_end;
    return {};
}

// Writes to an open file succeed even after somebody has removed it.
Status LogMove::check_files() {
    std::vector<std::shared_ptr<LogFile>> needed;
    for (const auto& [base_offset, segment] : x_future->parts().segments()) {
        needed.push_back(segment->log_file());
        if (segment->txn_index().count() > 0) {
            needed.push_back(segment->txn_index().file());
        }
    }
    const auto is_whole = std::make_shared<bool>(true);
    FileQueue& queue = *x_future->parts().queue();
    TRY(queue.run([needed = std::move(needed), is_whole](runtime::FileSystem& files) -> Status {
        for (const auto& file : needed) {
            *is_whole &= file->harm() == LogFile::Harm::none && TRY(files.is_present(file->path()));
        }
        return {};
    }));
    queue.after(waiting([this, is_whole](const Status& /*done*/) -> Status {
        if (*is_whole) {
            x_phase = x_phase == Phase::syncing ? Phase::checked : x_phase;
            return {};
        }
        log_warning("log", "{} has lost files, so the move starts over", x_future->directory());
        end_pause();
        x_phase = Phase::copying;
        return x_future->truncate_fully_and_start_at(x_current.log_start_offset());
    }));
    return {};
}

Status LogMove::finish() {
    if (x_future->log_end_offset() < x_current.log_end_offset()) {
        if (++x_final_pieces > kFinalPiecesMax) {
            end_pause();  // the rest is too much, so the move goes on as before
        } else {
            read(kFinalPieceBytes);
        }
        return {};
    }
    if (x_phase == Phase::paused) {
        TRY(complete_copy(x_current, *x_future));
        x_future->durability().sync_soon();
        x_phase = Phase::syncing;
        return {};
    }
    const TopicPartition& partition = x_current.partition();
    if (x_future->durability().is_syncing() ||
        x_future->durability().synced_end() < x_future->log_end_offset() ||
        x_destination.is_changing(partition)) {
        return {};
    }
    if (x_phase == Phase::syncing) {
        return check_files();
    }
    x_phase = Phase::renaming;
    x_is_waiting = true;
    x_destination.replace_with_future(partition, x_source, x_life.guard([this](const Status& done) {
        if (done) {
            x_future = &x_current;
            x_phase = Phase::moved;
        } else {
            x_phase = Phase::syncing;
            x_status = done;
            end_pause();
        }
        x_is_waiting = false;
        x_on_wait_over();
    }));
    return {};
}

}  // namespace millrace::broker::log
