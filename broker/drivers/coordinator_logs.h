// Log access of the group and transaction coordinators: appends with acks=all, and the replay of a partition after an election.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "broker/replica/replica_set.h"
#include "lib/kafka/record.h"
#include "lib/runtime/life.h"
#include "lib/runtime/loop.h"

namespace millrace::broker::api {

struct CoordinatorAppend {
    bool bumps_epoch = false;  // as in log::LeaderAppend
    replica::Acks acks = replica::Acks::all;
};

// No callback runs after the destructor.
class CoordinatorLogs {
 public:
    // Both outlive it.
    CoordinatorLogs(runtime::Loop& loop, replica::ReplicaSet& replicas)
        : x_loop(loop), x_replicas(replicas) {}
    CoordinatorLogs(const CoordinatorLogs&) = delete;
    CoordinatorLogs& operator=(const CoordinatorLogs&) = delete;

    using Appended = std::function<void(kafka::ErrorCode, std::int64_t base_offset)>;
    // then runs once, after this call has returned. Errors: not_leader_or_follower, request_timed_out, those of Partition::append,
    // and coordinator_load_in_progress for records of a transaction while the log is blocked.
    void append(const kafka::TopicPartition& to, BytesView batch, Duration timeout, Appended then,
                CoordinatorAppend how = {});

    struct Replay {
        // Asked before each slice; false ends the replay without on_end.
        std::function<bool()> is_wanted;
        // Each record with a key, markers included. An error is logged, and the replay goes on.
        std::function<Status(const kafka::BatchView&, const kafka::Record&)> on_record;
        std::function<void()> on_end;
    };
    // Replays a partition that this broker leads up to its present log end. Threads read it, and
    // each turn of the loop replays one slice of one partition. At damage the replay waits for the
    // repair. After a disk error the log goes offline.
    void replay(const replica::Partition& partition, Replay replay);

 private:
    // Appends wait, in order, while their log is blocked by the end of a move or by a truncation.
    struct Postponed {
        Bytes batch;
        Duration timeout;
        std::int32_t leader_epoch = 0;
        Appended then;
        CoordinatorAppend how;
    };
    struct Paused {
        std::vector<Postponed> appends;  // what arrives within one time-out
        runtime::TimerId timer = runtime::TimerId::none;
    };
    struct Load;

    void postpone(replica::Partition& partition, Postponed append);
    void resume(const kafka::TopicPartition& id, bool is_too_late);
    // Null if the load is to be given up.
    replica::Partition* partition_of(const Load& load);
    void continue_load(const std::shared_ptr<Load>& load);
    void replay_next();
    void fail_load(const std::shared_ptr<Load>& load, const Error& error);

    runtime::Loop& x_loop;
    replica::ReplicaSet& x_replicas;
    std::deque<std::shared_ptr<Load>> x_to_replay;  // loads that have a slice in memory
    std::map<kafka::TopicPartition, Paused> x_paused;
    runtime::Life x_life;
};

}  // namespace millrace::broker::api
