// Takes transaction markers to the leaders of their partitions (Kafka's TransactionMarkerChannelManager). Each broker has one
// WriteTxnMarkers request in flight; the next carries what has collected meanwhile. A marker is retried until it is written, its
// topic is deleted, its partition knows a later epoch of the producer, or the coordinator has moved. Bound: one entry for each
// partition of each prepared transaction.
#pragma once

#include "broker/drivers/broker_clients.h"
#include "broker/metadata/metadata_cache.h"
#include "broker/txn/coordinator.h"

namespace millrace::broker::api {

class MarkerSender {
 public:
    using Outcome = std::function<void(kafka::ErrorCode)>;
    struct Hooks {
        std::function<bool(txn::Ticket)> is_wanted;
        // For partitions that this broker leads. The outcome comes in a later turn, and not after the sender is gone.
        std::function<void(const kafka::TopicPartition&, const txn::Marker&, Outcome)> write_here;
        std::function<void(txn::Ticket)> on_written;
    };
    // The metadata outlive the sender.
    MarkerSender(const Peers& peers, const controller::MetadataCache& metadata, Hooks hooks);
    ~MarkerSender();
    MarkerSender(const MarkerSender&) = delete;
    MarkerSender& operator=(const MarkerSender&) = delete;

    void send(txn::WriteMarkers markers);
    // This broker takes over transactions, whose partitions its metadata may lack for a moment.
    void on_election() { x_elected_at = x_loop.now(); }

 private:
    // The markers of one transaction.
    struct Job {
        txn::Marker marker;
        std::size_t unwritten = 0;
        txn::Partitions unsent;  // of the unwritten ones, those that are not in flight
        Instant since;
        Instant retry_at;
        bool has_warned = false;
    };
    using Batch = std::map<txn::Ticket, txn::Partitions>;

    void dispatch_at(Instant when);
    void dispatch();
    bool is_deleted(const kafka::TopicPartition& unknown, const Job& job) const;
    void route(txn::Ticket ticket, Job& job, std::map<std::int32_t, Batch>& batches);
    void transmit(std::int32_t broker_id, const Batch& batch);
    void answered(const Batch& batch, const kafka::WriteTxnMarkersResponse& response);
    void settle(txn::Ticket ticket, const kafka::TopicPartition& partition, kafka::ErrorCode error);

    runtime::Loop& x_loop;
    std::int32_t x_own_id;
    const controller::MetadataCache& x_metadata;
    Hooks x_hooks;
    BrokerClients x_clients;
    std::map<txn::Ticket, Job> x_jobs;
    std::set<std::int32_t> x_busy;  // brokers with a request in flight
    Instant x_elected_at;
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::optional<Instant> x_timer_at;
};

}  // namespace millrace::broker::api
