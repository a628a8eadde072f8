// Producers, consumers, group members and the makers of topics, and a reader of the final state.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lib/kafka/client/cluster_client.h"
#include "tests/sim/checks/ownership_history.h"
#include "tests/sim/checks/queue_history.h"
#include "tests/sim/group_history.h"
#include "tests/sim/kafka_history.h"
#include "tests/sim/transaction_history.h"
#include "tests/sim/world.h"

namespace millrace::sim {

inline constexpr std::string_view kTopic = "numbers";
inline constexpr std::int32_t kPartitions = 3;
inline constexpr std::string_view kGroup = "readers";
inline constexpr std::int32_t kCounters = kPartitions - 1;  // transactional ids

// A topic that a client made, besides the one that is written to.
struct MadeTopic {
    std::int32_t partitions = 0;
    bool is_made = false;            // acknowledged
    bool is_deletion_asked = false;  // it may be gone
    bool is_deleted = false;         // acknowledged
};

// Shared by the programs of a scenario; outlives them.
struct KafkaWorkload {
    KafkaHistory history;
    GroupHistory group;
    TransactionHistory transactions;
    OwnershipHistory owners;
    QueueHistory queue;
    std::map<std::string, MadeTopic> topics;
    std::set<std::int64_t> producer_ids;
    std::vector<runtime::Endpoint> bootstrap;
    std::int16_t replicas = 1;       // of each partition that is written to
    bool is_compacted = false;       // the topic, whose keys never come again: nothing may go
    bool is_transactional = false;   // all records are written in transactions and read committed
    bool prepared = false;           // the topic is there
    bool issuing = true;             // false: nothing more is sent
    bool makes_topics = true;        // false: the set of topics stays as it is
    bool gains_replicas = false;     // reassignments add replicas, however few there are at first
    bool expects_damage = false;     // a consumer may be sent a batch whose checksum is wrong
    bool uses_version_2 = false;     // most transactions use version 2 of the protocol
    bool has_late_requests = false;  // transactional requests are also delayed and repeated
    bool has_dead_letters = false;   // the share group has a dead-letter topic
    double classic_share = 0;        // of the joins of a consumer group
    // How often clients have met the cases that a world exists for. The report prints them.
    std::map<std::string, std::size_t> counts;
    std::set<kafka::BrokerId> knows_queue_settings;
    // By partition: retention or DeleteRecords has ordered the deletion of the records below it.
    std::map<std::int32_t, std::int64_t> deletable_end;
    // By partition: the highest epoch in which a broker has led, and that broker.
    std::map<std::int32_t, std::pair<std::int32_t, kafka::BrokerId>> latest_leaders;
    std::set<std::int32_t> reassigned;  // partitions that were ordered to move to other brokers
    // When the latest request of a client that was answered with success was sent.
    std::map<std::string, Instant> answered_since;
    std::map<std::string, std::size_t> outstanding;
    std::map<std::string, std::uint64_t> lives;

    explicit KafkaWorkload(const KafkaHistory::Report& report)
        : history(report), group(report), transactions(report), owners(report), queue(report) {}

    void answered(const std::string& client, Instant begun) {
        Instant& since = answered_since[client];
        since = std::max(since, begun);
    }
    // Whether a client's view fails to name the broker that has led in the highest epoch.
    bool is_outdated(const kafka::ClusterView& view, std::int32_t partition) const {
        const auto latest = latest_leaders.find(partition);
        return latest != latest_leaders.end() &&
               latest->second.second !=
                   view.leader({std::string(kTopic), kafka::PartitionId(partition)});
    }
    bool has_one_replica() const { return replicas == 1 && !gains_replicas; }
    void allow_deletion(std::int32_t partition, std::int64_t end) {
        deletable_end[partition] = std::max(deletable_end[partition], end);
    }
    // The client's name with the number of its life, so that nothing is named twice.
    std::string new_life(const std::string& client) {
        return client + "." + std::to_string(++lives[client]);
    }
};

// The name under which the work of a group on one partition counts as a client's progress.
inline std::string partition_progress(std::int32_t partition) {
    return "partition-" + std::to_string(partition);
}

kafka::ClusterClientOptions cluster_options(const std::string& client);

// Sends every record once, with acks=all or acks=1.
MakeProgram kafka_producer(World& world, std::string name, std::int16_t acks,
                           KafkaWorkload& workload);
// Sends with sequence numbers, and again until it is acknowledged.
MakeProgram kafka_idempotent_producer(World& world, std::string name, KafkaWorkload& workload);
// Counts in transactions, with the offset of a partition as its counter; aborts some and leaves some open. Producers of one counter
// have one transactional id and fence each other.
MakeProgram kafka_transactional_producer(World& world, std::string name, std::int32_t counter,
                                         KafkaWorkload& workload);
// Follows all partitions as they grow.
MakeProgram kafka_consumer(World& world, KafkaWorkload& workload);
// Shares the partitions with the other members and commits offsets.
MakeProgram kafka_member(World& world, std::string name, KafkaWorkload& workload);
// The same in a group of the consumer protocol, which it sometimes joins as a classic member.
MakeProgram kafka_consumer_member(World& world, const std::string& name, KafkaWorkload& workload);
// Shows the dead letters of the share group to the queue history.
MakeProgram kafka_letter_reader(World& world, KafkaWorkload& workload);
// Consumes the partitions as a queue, together with the other share consumers.
MakeProgram kafka_share_consumer(World& world, const std::string& name, KafkaWorkload& workload);
// Makes the topic that is written to, and others, and deletes some of those.
MakeProgram kafka_topic_maker(World& world, std::string name, KafkaWorkload& workload);
// Moves the partitions that are written to, and those of the coordinators, over three brokers. It is done when all have arrived.
MakeProgram kafka_mover(World& world, std::string name, KafkaWorkload& workload);
// Sends DeleteRecords for the partitions that are written to.
MakeProgram kafka_record_deleter(World& world, KafkaWorkload& workload);
// Raises and lowers all feature levels.
MakeProgram kafka_feature_switcher(World& world, const std::string& name, KafkaWorkload& workload);
// Moves replicas between these log directories of their brokers.
MakeProgram kafka_disk_mover(World& world, KafkaWorkload& workload,
                             std::vector<std::string> directories);

struct KafkaFinal {
    std::map<std::int32_t, KafkaHistory::Log> logs;
    // What ListOffsets says, for partitions that are read up to it.
    std::map<std::int32_t, std::int64_t> ends;
    std::map<std::int32_t, std::int64_t> committed;
    std::map<std::string, std::int32_t> topics;  // with their numbers of partitions
    bool is_committed_read = false;
    bool are_topics_read = false;

    bool done() const {
        return ends.size() == static_cast<std::size_t>(kPartitions) && is_committed_read &&
               are_topics_read;
    }
};
MakeProgram kafka_reader(World& world, KafkaWorkload& workload, KafkaFinal& final);

}  // namespace millrace::sim
