// Finds the log directories with a write or sync that has taken longer than replica.lag.time.max.ms.
// Their replicas go offline by the means of hand_over.h, and return when the disk has answered.
// A directory that has used up its reserve of space only hands over its leaderships.
#pragma once

#include <map>

#include "broker/replica/hand_over.h"

namespace millrace::broker::replica {

enum class DiskState : std::uint8_t { answering, slow, hanging };

// A disk is slow for one check before it hangs, so a process that was paused can first take its
// completions.
DiskState next_disk_state(DiskState state, Duration oldest_write, Duration lag_max);

class HungDisks {
 public:
    HungDisks(ReplicaSet& replicas, std::function<void()> notify_controller);
    ~HungDisks() { x_replicas.set_hang_check(nullptr); }
    HungDisks(const HungDisks&) = delete;
    HungDisks& operator=(const HungDisks&) = delete;

    // To be called every second. Returns whether a directory has begun or ceased to hang.
    bool check();
    bool hangs(const Partition& partition) const;
    // Its directory hangs, and another replica is in sync.
    bool gives_up(const Partition& partition) const;

 private:
    struct Disk {
        DiskState state = DiskState::answering;
        std::optional<Instant> stalled_since;  // its writes wait for room
        std::map<kafka::TopicPartition, Instant> next_hand_over;
    };

    void hand_over_if_full(log::LogDirectory& directory, Disk& disk);

    ReplicaSet& x_replicas;
    HandOver x_hand_over;
    std::map<log::LogDirectory*, Disk, std::less<>> x_disks;
};

}  // namespace millrace::broker::replica
