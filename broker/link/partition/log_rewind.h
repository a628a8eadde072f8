// Performs one order to cut or restart the log of a mirror partition. Records that a cut would
// remove are first copied to a directory "topic-partition.<id>-stray" beside the log, and only a
// person removes that.
#pragma once

#include <string>

#include "broker/link/partition/mirror_record.h"
#include "broker/replica/replica_set.h"
#include "lib/runtime/life.h"

namespace millrace::broker::mirror {

class LogRewind {
 public:
    // The references outlive this object, which its owner destroys when the partition is led no more.
    LogRewind(runtime::Loop& loop, replica::ReplicaSet& replicas, kafka::TopicPartition id,
              const Rewind& order);

    // Begins the work, or tries it again after a failure.
    void advance();
    bool is_done() const { return x_is_done; }
    // Where the records end that the source has too; -1 for a restart.
    std::int64_t common_end() const { return x_common_end; }
    const std::string& problem() const { return x_problem; }

 private:
    struct Piece;

    replica::Partition* led() const;
    bool is_at_cut_over() const { return x_order.epoch >= 0 && x_order.offset == x_common_end; }
    void restart(log::PartitionLog& log);
    void look_for_gap(log::PartitionLog& log);
    void save_piece(log::PartitionLog& log);
    void cut(log::PartitionLog& log);
    void go_on(const Status& step);
    void finish(const Status& status);

    runtime::Loop& x_loop;
    replica::ReplicaSet& x_replicas;
    kafka::TopicPartition x_id;
    Rewind x_order;
    std::int64_t x_common_end = -1;  // -1 before the first step
    std::int64_t x_new_end = -1;
    std::int64_t x_saved_end = 0;
    std::int64_t x_dense_end = 0;  // how far the search for a gap has come
    bool x_has_gap = false;
    std::string x_directory;  // empty until something is saved
    bool x_is_running = false;
    bool x_is_done = false;
    Instant x_retry_at{};
    std::string x_problem;
    runtime::Life x_life;
};

}  // namespace millrace::broker::mirror
