#include "broker/log/directory/mover.h"

#include <algorithm>

#include "broker/events/event.h"
#include "broker/log/directory/log_move.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

constexpr events::Kind kReplicaMoved{"replica_moved", "log"};

constexpr std::int64_t kPieceBytesMax = 1 << 20;
constexpr std::int64_t kPiecesPerSecond = 10;  // under a throttle
constexpr Duration kPollInterval = 5ms;        // while a move waits for a sync or a compaction
constexpr Duration kFinishingPollInterval = 1ms;
constexpr Duration kBurst = 10ms;  // how far the copy may be ahead of the throttle

}  // namespace

void Mover::add(LogDirectory& source, LogDirectory& destination, const TopicPartition& partition) {
    const auto on_wait_over = [this, partition] {
        const std::uint64_t bytes = x_moves.at(partition)->take_copied_bytes();
        if (x_rate) {
            x_free_at = std::max(x_free_at, x_loop.now()) + Duration(1s) *
                                                                static_cast<std::int64_t>(bytes) /
                                                                std::max<std::int64_t>(*x_rate, 1);
        }
        schedule();
    };
    x_moves.emplace(partition,
                    std::make_unique<LogMove>(source, destination, partition, on_wait_over));
}

Status Mover::cancel(const TopicPartition& partition) {
    if (const auto move = x_moves.find(partition); move != x_moves.end()) {
        if (move->second->is_renaming()) {
            return fail(Errc::busy, "its move to another log directory is being completed");
        }
        x_moves.erase(move);
    }
    Status status;
    for (LogDirectory* directory : x_directories) {
        const Status removed = directory->remove_future(partition);
        if (!removed && (status || status.error().code == Errc::busy)) {
            status = removed;
        }
    }
    return status;
}

// After a disk has failed the future log stays: it may be all that is left.
void Mover::abandon(Moves::iterator move, const Error& why) {
    const TopicPartition partition = move->first;
    log_error("log", "{} is not moved to {}: {}", partition.to_string(),
              move->second->destination().path(), why.message);
    if (move->second->has_failed()) {
        x_moves.erase(move);
    } else {
        (void)cancel(partition);  // a failure takes the directory offline
    }
}

void Mover::schedule(Duration delay) {
    x_loop.cancel(x_timer);
    if (x_is_running && !x_moves.empty()) {
        const Duration wait = x_finishing ? std::min(delay, kFinishingPollInterval)
                                          : std::max(delay, x_free_at - x_loop.now() - kBurst);
        x_timer = x_loop.run_after(wait, [this] { pump(); });
    }
}

void Mover::pump() {
    auto next = x_finishing ? x_moves.find(*x_finishing) : x_moves.end();
    x_finishing.reset();
    if (next == x_moves.end()) {
        next = std::ranges::find_if(x_moves,
                                    [](const auto& move) { return !move.second->must_wait(); });
    }
    if (next != x_moves.end()) {
        step(next);
    }
    schedule(kPollInterval);
}

void Mover::step(Moves::iterator move) {
    const std::int64_t piece_bytes =
        x_rate ? std::clamp<std::int64_t>(*x_rate / kPiecesPerSecond, 1, kPieceBytesMax)
               : kPieceBytesMax;
    const Result<bool> has_moved = move->second->step(static_cast<std::uint32_t>(piece_bytes));
    if (!has_moved) {
        abandon(move, has_moved.error());
    } else if (*has_moved) {
        move->second->destination().sink().emit(
            {kReplicaMoved, events::of_partition(move->first),
             "the replica has moved to " + move->second->destination().path()});
        x_moves.erase(move);
    } else if (move->second->is_finishing()) {
        x_finishing = move->first;
    }
}

Mover::Mover(std::vector<LogDirectory*> directories)
    : x_directories(std::move(directories)), x_loop(x_directories.at(0)->runtime().loop) {
    // Of several future logs of a partition the longest counts.
    std::multimap<std::int64_t, std::pair<LogDirectory*, PartitionLog*>, std::greater<>> found;
    for (LogDirectory* directory : x_directories) {
        for (PartitionLog* future : directory->futures()) {
            found.emplace(future->log_end_offset(), std::pair(directory, future));
        }
    }
    std::map<TopicPartition, int> seen;
    // A failure in here takes its directory offline.
    for (const auto& [end, place] : found) {
        const auto [directory, future] = place;
        const TopicPartition partition = future->partition();
        LogDirectory* source = directory_of(partition);
        const bool is_first = ++seen[partition] == 1;
        if (source == nullptr) {
            if (std::ranges::all_of(x_directories, &LogDirectory::online)) {
                log_warning("log", "{} is the only log of {} and becomes the current one",
                            future->directory(), partition.to_string());
                directory->promote_future(partition);
            }
            continue;
        }
        const PartitionLog& current = *source->find(partition);
        const bool is_of_topic = !future->topic_id() || future->topic_id() == current.topic_id();
        // A move would cut the future log to the end of the current one.
        const bool is_rescued = current.is_suspect() && end > current.log_end_offset() &&
                                (is_of_topic || !current.topic_id());
        if (is_rescued) {
            (void)directory->remove_future(
                partition, "an unfinished move has copied records that the current log has lost");
        }
        if (!is_first || source == directory || !is_of_topic) {
            (void)directory->remove_future(partition);
        } else if (!is_rescued || directory->create_future(current)) {
            add(*source, *directory, partition);
        }
    }
}

Mover::~Mover() {
    stop();
}

void Mover::resume() {
    x_is_running = true;
    schedule();
}

void Mover::stop() {
    x_is_running = false;
    for (auto& [partition, move] : x_moves) {
        move->end_pause();
    }
    schedule();
}

void Mover::set_rate(std::optional<std::int64_t> rate) {
    if (std::exchange(x_rate, rate) != rate) {
        x_free_at = x_loop.now();
        schedule();
    }
}

LogDirectory* Mover::directory_of(const TopicPartition& partition) const {
    const auto found = std::ranges::find_if(x_directories, [&](LogDirectory* directory) {
        return directory->find(partition) != nullptr;
    });
    return found == x_directories.end() ? nullptr : *found;
}

Status Mover::move(const TopicPartition& partition, LogDirectory& destination) {
    const auto present = x_moves.find(partition);
    if (present != x_moves.end() && &present->second->destination() == &destination) {
        return {};
    }
    if (present != x_moves.end() && present->second->is_renaming()) {
        return cancel(partition);  // which says why that is not possible now
    }
    (void)cancel(partition);  // a copy in a failed directory is no obstacle
    LogDirectory* source = directory_of(partition);
    CHECK(source != nullptr);
    if (source != &destination) {
        if (Status room =
                SpaceClaim(destination.ledger()).ask(source->find(partition)->size_bytes());
            !room) {
            log_warning("log", "{} is not moved to {}: {}", partition.to_string(),
                        destination.path(), room.error().message);
            return room;
        }
        TRY(destination.create_future(*source->find(partition)));
        add(*source, destination, partition);
        schedule();
    }
    return {};
}

}  // namespace millrace::broker::log
