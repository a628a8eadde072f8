// Judges the first leadership that a log gets after a start. The controller may not know what the
// log has been through, and two different records must never get the same offset and leader epoch.
// A pure core.
#pragma once

#include <cstdint>
#include <map>

#include "broker/log/format/log_config.h"

namespace millrace::broker::replica {

class EpochGate {
 public:
    struct Offer {
        std::int32_t leader_epoch = -1;
        std::int32_t controller_epoch = -1;  // of the controller that sends it
        std::int32_t log_epoch = -1;         // the latest one of the log
        // This broker is to lead other replicas, and its last run did not end in order.
        bool leads_after_crash = false;
    };
    enum class Verdict {
        admitted,
        // Followers may have records of this epoch that the crash has taken from this log. Every
        // controller begins a new epoch when the broker registers again.
        spent,
        // The log has a later epoch, so the floor of leader epochs has to be raised.
        behind,
        // The log has a later epoch and the controller ignores the floor, as Apache Kafka's does.
        admitted_behind
    };

    Verdict judge(const kafka::TopicPartition& id, const Offer& offer);
    // Controllers after this epoch have read the floor.
    void floor_raised(std::int32_t floor, std::int32_t controller_epoch);

 private:
    std::map<kafka::TopicPartition, std::int32_t> x_spent;
    std::int32_t x_floor = 0;
    std::int32_t x_controller_epoch = 0;
};

}  // namespace millrace::broker::replica
