// Moves logs between the log directories of a broker (KIP-113; Kafka's ReplicaAlterLogDirsThread). A future log in the destination
// copies the current log, and replaces it when it has caught up. One log is copied at a time.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "broker/log/directory/log_directory.h"

namespace millrace::broker::log {

class LogMove;

class Mover {
 public:
    // The directories, at least one, outlive it. Takes over the future logs in them. One without a current log becomes the current
    // log, unless a directory is offline.
    explicit Mover(std::vector<LogDirectory*> directories);
    ~Mover();
    Mover(const Mover&) = delete;
    Mover& operator=(const Mover&) = delete;

    // Goes on with the moves that were found. The settings of all topics must be known.
    void resume();
    // Nothing is copied any more: the logs are about to be closed.
    void stop();
    // Bytes a second of all moves together. nullopt: no limit.
    void set_rate(std::optional<std::int64_t> rate);

    // The directory of the current log; null when there is none.
    LogDirectory* directory_of(const TopicPartition& partition) const;
    // Begins to move a log that exists, in place of an earlier move. The log's own directory only cancels.
    // Errors: io_error (the destination is offline), busy (the earlier move is being completed).
    Status move(const TopicPartition& partition, LogDirectory& destination);
    // Deletes the future log, if there is one. Errors: io_error (its directory is offline), busy (the
    // deletion is not durable yet, or the move is being completed; call again soon).
    Status cancel(const TopicPartition& partition);

 private:
    using Moves = std::map<TopicPartition, std::unique_ptr<LogMove>>;

    void add(LogDirectory& source, LogDirectory& destination, const TopicPartition& partition);
    void abandon(Moves::iterator move, const Error& why);
    void schedule(Duration delay = {});
    void pump();
    void step(Moves::iterator move);

    std::vector<LogDirectory*> x_directories;
    runtime::Loop& x_loop;
    Moves x_moves;
    std::optional<TopicPartition> x_finishing;  // its log takes no appends, so it goes first
    std::optional<std::int64_t> x_rate;
    Instant x_free_at{};  // when what was copied so far is within the rate
    runtime::TimerId x_timer = runtime::TimerId::none;
    bool x_is_running = false;
};

}  // namespace millrace::broker::log
