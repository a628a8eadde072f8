// Sends messages to one topic. Each partition has one batch under way at a time, so its order is kept through retries; what
// arrives meanwhile grows into the next batch. An idempotent producer's batches are numbered when they leave. One that is given up
// may have been written or not, so its number is used up: the producer goes on under a new id, or aborts its transaction.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/record.h"

namespace millrace::kafka {

enum class Partitioner {
    by_key,       // the hash of the key; messages without a key are sticky
    sticky,       // one partition until its batch is closed, whatever the key
    round_robin,  // the next partition for each message
};

struct ProducerOptions {
    std::string topic;
    Partitioner partitioner = Partitioner::by_key;
    std::int16_t acks = -1;  // 0, 1 or -1 for all in sync
    Codec codec = Codec::none;
    std::size_t batch_bytes = 256 * 1024;       // a batch is closed at this size
    std::size_t request_bytes_max = 1'048'576;  // a larger message is refused
    std::size_t buffer_bytes = 32 << 20;        // above, full() holds
    Duration linger{};                          // how long a batch waits for company
    std::int32_t timeout_ms = 30'000;           // how long a broker may wait for its replicas
    std::optional<std::int32_t> retries_most;  // of a batch; absent: as long as the cluster's calls
    bool idempotent = false;
    // Of an idempotent producer that sends in transactions; each begins with its first message.
    std::optional<std::string> transactional_id;
    std::int32_t transaction_timeout_ms = 60'000;
    // Batches that have waited so long behind one that fails are given up with it.
    Duration delivery_timeout = 120s;
};

// A message, borrowed for the call.
struct Message {
    std::optional<BytesView> key;
    std::optional<BytesView> value;
    std::vector<RecordHeader> headers;
    std::optional<std::int64_t> timestamp;  // ms since 1970; absent: now
    std::int64_t tag = 0;                   // the caller's; comes back in the outcome of its batch
    std::optional<std::size_t> partition;   // absent: the partitioner chooses
};

// Why messages were not acknowledged.
struct SendError {
    ErrorCode code{};
    std::string message;
};

// What became of a batch; borrowed for the call.
struct BatchOutcome {
    std::int32_t partition = 0;
    std::int64_t base_offset = -1;       // -1: not known, as with acks=0
    std::span<const std::int64_t> tags;  // of its messages, in their order
    std::size_t value_bytes = 0;
    std::optional<SendError> error;  // absent: acknowledged
};

// The loop and the cluster outlive it, and the loop turns no more after its end.
class Producer {
 public:
    struct Events {
        // One sentence; a batch is given up.
        std::function<void(const std::string&)> on_loss = [](const std::string&) {};
        // Once for each batch. Must not add messages.
        std::function<void(const BatchOutcome&)> on_outcome = [](const BatchOutcome&) {};
    };

    Producer(runtime::Loop& loop, ClusterClient& cluster, ProducerOptions options, Events events);

    // Looks the topic up, which may create it. Errors: as the brokers say.
    void start(std::move_only_function<void(Status)> then);

    // After start.
    std::size_t partitions() const { return x_partitions.size(); }
    // After start. Errors: too_large, and not_found for a partition that the topic lacks.
    Status add(const Message& message);
    bool full() const { return x_buffered >= x_options.buffer_bytes; }
    // No batch waits for company any more.
    void flush();
    bool idle() const { return x_buffered == 0; }
    // When idle: commits the transaction, or aborts it if a message was lost. then may run inside the call. Errors: as the brokers say.
    void end_transaction(std::move_only_function<void(Status)> then);
    // Messages that were not acknowledged.
    std::uint64_t lost() const { return x_lost; }

 private:
    struct Contents {
        std::vector<std::int64_t> tags;  // one for each message
        std::size_t value_bytes = 0;
    };
    struct Batch {
        Bytes bytes;
        Contents contents;
        Instant closed_at;
        std::size_t counted = 0;  // in x_buffered
        bool has_number = false;  // of the producer, set when it left
        bool begins_anew =
            false;  // the broker did not know its number: sent again under a new id, once
    };
    struct Partition {
        std::unique_ptr<RecordBatchBuilder> open;
        Contents open_contents;
        std::deque<Batch> closed;  // bounded by buffer_bytes
        bool under_way = false;
        bool lingering = false;
        bool is_queued = false;
        bool is_in_transaction = false;  // its coordinator knows that
        std::int32_t next_sequence = 0;
    };

    void learn_id(std::move_only_function<void(Status)> then);
    void renew_id();
    Target coordinator() const;
    void add_to_transaction();
    void number(Partition& partition);
    bool is_sticky(const Message& message) const;
    std::size_t choose(const Message& message);
    void move_on();
    void open_batch(std::size_t index);
    void close_batch(std::size_t index);
    void schedule(std::size_t index);
    void pump(std::size_t index);
    void pump_queued();
    void expire(std::size_t index);
    void reach_leader(std::size_t index);
    void transmit(std::size_t index);
    void transmit_unanswered(std::size_t index);
    TopicPartition partition_at(std::size_t index) const;
    ProduceRequest request_for(std::size_t index) const;
    void answered(std::size_t index, const Result<ProduceResponse>& response);
    void finish(std::size_t index, const std::optional<SendError>& error,
                std::int64_t base_offset = -1);
    void retire(std::size_t index, const std::optional<SendError>& error,
                std::int64_t base_offset = -1);

    runtime::Loop& x_loop;
    ClusterClient& x_cluster;
    ProducerOptions x_options;
    Events x_events;
    std::vector<Partition> x_partitions;
    std::size_t x_under_way = 0;
    std::deque<std::size_t> x_queued;  // partitions that wait until fewer batches are under way
    std::size_t x_next_in_turn = 0;    // for Partitioner::round_robin
    std::size_t x_sticky = 0;          // where messages without a key go
    std::size_t x_buffered = 0;        // bytes
    std::uint64_t x_lost = 0;
    bool x_flushing = false;
    bool x_renewing = false;
    bool x_lacks_id = false;  // a renewal has failed, and the former id must not be used again
    bool x_adding = false;    // partitions to the transaction
    ProducerId x_id = kNoProducerId;
    ProducerEpoch x_epoch = kNoProducerEpoch;
};

}  // namespace millrace::kafka
