// Gives up the leadership of a partition, with the means that every controller of Kafka knows: the
// broker reports a failed log directory and answers LeaderAndIsr for the partition with
// KAFKA_STORAGE_ERROR. The controller elects another replica in sync. A second report, answered
// without an error, brings this replica back online as a follower.
//
// The leader first stops taking appends and waits until its whole log is committed, so it loses no
// record by the change, not even one that was written with acks=1.
#pragma once

#include <functional>
#include <map>

#include "broker/replica/replica_set.h"
#include "lib/runtime/life.h"

namespace millrace::broker::replica {

class HandOver {
 public:
    // All references outlive it.
    HandOver(runtime::Loop& loop, ReplicaSet& replicas, std::function<void()> notify_controller)
        : x_loop(loop), x_replicas(replicas), x_notify_controller(std::move(notify_controller)) {}

    // Does nothing unless this broker leads the partition. If no other broker leads it after five
    // seconds, this one takes appends again.
    void begin(Partition& partition, std::string_view reason = "its log is damaged");

 private:
    struct Pending {
        Instant deadline;
        bool is_reported = false;
    };

    void check();

    runtime::Loop& x_loop;
    ReplicaSet& x_replicas;
    std::function<void()> x_notify_controller;
    std::map<kafka::TopicPartition, Pending> x_pending;
    runtime::Life x_life;
};

}  // namespace millrace::broker::replica
