// Verification of transactional writes (KIP-890, part 1). Before a batch opens a transaction in a partition, the leader asks the
// coordinator whether the partition belongs to it. A batch that came after its marker would otherwise open a transaction that nobody
// ends, and hold back the last stable offset for ever.
// With version 2 of the protocol the leader has the coordinator add the partition instead.
#pragma once

#include "broker/drivers/broker_clients.h"
#include "broker/metadata/metadata_cache.h"
#include "broker/replica/replica_set.h"
#include "broker/settings/broker_config.h"
#include "broker/txn/coordinator.h"

namespace millrace::broker::api {

// A transactional batch that is about to be appended.
struct TransactionalWrite {
    kafka::TopicPartition partition;
    txn::Producer producer;
    std::int32_t sequence = kafka::kNoSequence;  // its first; committed offsets have none
    bool adds_partition = false;                 // the request is of version 2 of the protocol
};

class TransactionVerifier {
 public:
    // Adds partitions to a transaction of the coordinator on this broker.
    using AddHere = std::function<void(const txn::Sender&, txn::Partitions,
                                       std::function<void(const txn::Respond&)>)>;
    // The referenced objects, except for peers, outlive the verifier.
    TransactionVerifier(const Peers& peers, const settings::BrokerConfig& config,
                        replica::ReplicaSet& replicas, const controller::MetadataCache& metadata,
                        const txn::Coordinator& coordinator, AddHere add_here);

    // False when the transaction is open in the partition, when the partition is not led here, and when
    // verification is off and the write does not add the partition.
    bool is_needed(const TransactionalWrite& write) const;
    // Asks about the writes that need it. then runs once, inside this call or later.
    void verify(const std::string& transactional_id, const std::vector<TransactionalWrite>& writes,
                std::function<void()> then);
    // Whether the batch may be appended now. Errors: invalid_producer_epoch, invalid_producer_id_mapping,
    // out_of_order_sequence_number; transaction_abortable, or invalid_txn_state for a client that does not know it;
    // coordinator_not_available when there is no verdict and the client should retry, or
    // concurrent_transactions if the write adds the partition and the last transaction is not complete.
    kafka::ErrorCode admit(const TransactionalWrite& write, bool knows_abortable) const;
    // A marker is being appended: verdicts about the epochs that it may end are void, also those still on their way.
    void on_marker(const kafka::TopicPartition& partition, const txn::Marker& marker);

 private:
    // Kafka's VerificationStateEntry.
    struct Entry {
        std::uint64_t guard = 0;  // tells it from an earlier entry with the same key
        std::int32_t leader_epoch = -1;
        std::int32_t lowest_sequence = INT32_MAX;
        Instant asked_at;
        kafka::ErrorCode verdict = kafka::ErrorCode::coordinator_not_available;
    };
    using Key = std::pair<kafka::TopicPartition, txn::Producer>;
    using Guards = std::map<kafka::TopicPartition, std::uint64_t>;

    const replica::Partition* find_led(const kafka::TopicPartition& partition) const;
    Entry* entry_for(const TransactionalWrite& write);
    bool is_fenced_here(const TransactionalWrite& write) const;
    void ask(const txn::Sender& sender, const Guards& guards, bool adds,
             std::function<void()> then);
    void ask_here(const txn::Sender& sender, const Guards& guards, bool adds,
                  std::function<void()> then);
    void record(const Key& key, std::uint64_t guard, kafka::ErrorCode verdict);

    runtime::Loop& x_loop;
    std::int32_t x_own_id;
    const settings::BrokerConfig& x_config;
    replica::ReplicaSet& x_replicas;
    const controller::MetadataCache& x_metadata;
    const txn::Coordinator& x_coordinator;
    AddHere x_add_here;
    BrokerClients x_clients;
    // An addition waits for a sync, and would delay the verifications behind it on one connection.
    BrokerClients x_adding_clients;
    std::map<Key, Entry> x_entries;
    std::uint64_t x_last_guard = 0;
    Instant x_swept_at;
};

}  // namespace millrace::broker::api
