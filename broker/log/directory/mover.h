// Moves logs between the log directories of a broker (KIP-113; Kafka's ReplicaAlterLogDirsThread). A future log in the destination
// copies the current log, and replaces it when it has caught up. One log is copied at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "broker/log/directory/log_directory.h"

namespace millrace::broker::log {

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
    struct State;
    std::unique_ptr<State> x_state;
};

}  // namespace millrace::broker::log
