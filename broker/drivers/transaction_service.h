// A broker's part in transactions. As coordinator it drives the core: records, markers, answers, timers, loading. As the leader of
// partitions it verifies writes and appends markers.
#pragma once

#include "broker/drivers/coordinator_logs.h"
#include "broker/drivers/features.h"
#include "broker/drivers/marker_sender.h"
#include "broker/drivers/transaction_verifier.h"

namespace millrace::broker::api {

class GroupService;

class TransactionService {
 public:
    // All but peers outlive the service.
    TransactionService(const Peers& peers, const settings::BrokerConfig& config,
                       replica::ReplicaSet& replicas, const controller::MetadataCache& metadata,
                       GroupService& groups, Features& features);

    txn::Coordinator& core() { return x_core; }
    TransactionVerifier& verifier() { return x_verifier; }

    using Reply = std::function<void(const txn::Respond&)>;
    // Registers who waits for an answer; the token goes into the request of the core.
    txn::Token expect(Reply reply);
    void perform(txn::Effects effects);
    // Runs then when no change of this id is under way and earlier callers have had their turn, or after a short time; at once when
    // too many wait. It spares a producer CONCURRENT_TRANSACTIONS and its back-off after every commit, and when it adds partitions
    // side by side: Kafka takes the requests of a connection one at a time.
    void in_turn(const std::string& transactional_id, std::function<void()> then);
    // Adds partitions to the sender's transaction in its turn.
    void add_partitions(const txn::Sender& sender, txn::Partitions partitions, std::int8_t version,
                        Reply reply);
    // Lets the requests that wait in in_turn, if any, wait for ten more seconds. For a producer that sends its abort behind such a
    // request, as librdkafka does: it will not repeat the request, and an abort that finds no transaction is fatal to it.
    void prolong_wait(const std::string& transactional_id);

    // This broker leads a partition of __transaction_state in a new leader epoch.
    void lead(const replica::Partition& partition);
    void resign(std::int32_t partition);
    // Resigns from all: the logs are about to be closed.
    void stop();

    // Appends a marker with acks=all; then runs in a later turn. Errors: those of CoordinatorLogs::append, among them
    // invalid_producer_epoch and transaction_coordinator_fenced.
    void write_marker(const kafka::TopicPartition& to, const txn::Marker& marker,
                      MarkerSender::Outcome then);

 private:
    struct Deferred {
        std::vector<std::function<void()>> turns;  // never empty, the earliest first
        runtime::TimerId timer = runtime::TimerId::none;
    };

    // A timer that does nothing once the service is gone.
    runtime::TimerId after(Duration pause, std::function<void()> task);
    void append(const txn::Append& append);
    void resume(const std::string& transactional_id);
    void end_wait(const std::string& transactional_id);
    bool is_current(std::int32_t partition, std::uint64_t load) const;
    void finish_load(std::int32_t partition, std::uint64_t load);
    void abort_timed_out();
    void expire_ids();

    runtime::Loop& x_loop;
    const settings::BrokerConfig& x_config;
    replica::ReplicaSet& x_replicas;
    GroupService& x_groups;
    txn::Coordinator x_core;
    CoordinatorLogs x_logs;
    TransactionVerifier x_verifier;
    MarkerSender x_markers;
    txn::Token x_last_token;
    std::map<txn::Token, Reply> x_waiting;
    std::map<std::string, Deferred> x_deferred;  // by transactional id
    std::uint64_t x_last_load = 0;
    std::map<std::int32_t, std::uint64_t> x_led;  // the number of each partition's latest load
    std::shared_ptr<int> x_alive = std::make_shared<int>();
};

}  // namespace millrace::broker::api
