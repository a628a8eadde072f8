// Keeps Apache Kafka's controller from electing a replica that may have lost records. That
// controller compares no logs, and Kafka's followers truncate whatever their leader lacks. So the
// replica answers LeaderAndIsr with KAFKA_STORAGE_ERROR, which takes it offline. A pure core.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "broker/metadata/metadata_cache.h"

namespace millrace::broker::api {

enum class ControllerKind { millrace, kafka, unknown };

// What the coordinators know about one LeaderAndIsr request.
struct ElectionFacts {
    ControllerKind controller = ControllerKind::millrace;
    // An offline replica would hold up the deletion of its topic.
    std::set<std::string> deleted_topics;
    // They were created after this broker had registered, so it has not lost their logs.
    std::set<kafka::TopicPartition> new_partitions;
};

class SuspectGate {
 public:
    // The state of a partition whose ISR has this broker, although its log is suspect or missing.
    struct Offer {
        std::int32_t leader_epoch = -1;
        bool leads = false;              // otherwise the partition has no leader
        bool is_unclean = false;         // an unclean election takes this broker into the ISR
        bool has_followed = false;       // it was a follower in the ISR until this state
        std::int32_t writer_epoch = -1;  // of the controller that has written the state
        std::int32_t sender_epoch = -1;  // of the controller that sends it
    };

    bool refuses(const kafka::TopicPartition& id, const Offer& offer, const ElectionFacts& facts);
    void forget(const kafka::TopicPartition& id) {
        x_refused.erase(id);
        x_followers_without_log.erase(id);
    }
    // This broker is a follower in the ISR, and creates no log while the leader is down.
    void note_follower_without_log(const kafka::TopicPartition& id) {
        x_followers_without_log.insert(id);
    }
    bool has_refused(const kafka::TopicPartition& id) const { return x_refused.contains(id); }
    // Whether a refused partition has reached another leader epoch. A controller sends an offline
    // replica no further state until its broker asks for it.
    bool must_ask_again(const controller::MetadataCache& metadata);

 private:
    std::map<kafka::TopicPartition, std::int32_t> x_refused;  // with the last known leader epoch
    std::set<kafka::TopicPartition> x_followers_without_log;
    std::set<std::int32_t> x_comparing_epochs;  // of the controllers that are known to be ours
};

}  // namespace millrace::broker::api
