// The appends of one Produce request and its response.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/api/call/exchange.h"
#include "broker/api/call/services.h"
#include "broker/api/records/refused_batches.h"
#include "broker/drivers/transaction_verifier.h"
#include "broker/log/format/validation.h"

namespace millrace::broker::api {

// The indexes of a topic and of one of its partitions in the response.
using ResponseIndex = std::pair<std::size_t, std::size_t>;

// One partition's records from a Produce request.
struct ProducedBatch {
    ResponseIndex index;
    kafka::TopicPartition id;
    kafka::Uuid topic_id;  // zero unless the request has topic ids
    // Valid only in the turn in which it was looked up. Null once the batch is refused.
    replica::Partition* partition = nullptr;
    BytesView records;  // exactly one batch, or a set of messages of magic 0 or 1
    SharedBytes owner;  // of the records; empty while they are borrowed from the stream
    std::optional<TransactionalWrite> transactional;
    std::optional<log::ValidBatch> valid;  // set once the records are validated
};

// Sets the partition of the batch if this broker leads it, and to null otherwise. A topic that was
// created again under the same name refuses the id of its predecessor.
kafka::ErrorCode find_destination(Services& services, ProducedBatch& batch);

// Collects the result of every partition. Responds when the last one is known, or when the
// followers take too long.
class ProduceOutcome : public std::enable_shared_from_this<ProduceOutcome> {
 public:
    ProduceOutcome(Services& services, Call<kafka::ProduceRequest> call,
                   const kafka::ProduceRequest& request, RefusedBatches& refused);

    Duration timeout() const { return x_timeout; }
    void refuse(const ProducedBatch& batch, kafka::ErrorCode error, std::string message);
    // Names the current leader if the partition was refused because another broker leads it.
    void add_leader_hint(ResponseIndex index);
    // Appends a validated batch to its partition, or refuses it.
    void append(const ProducedBatch& batch);
    // Called once, when every partition has been appended or refused.
    void finish_appending();
    // Called instead of finish_appending, if nothing was appended.
    void close_connection(const Error& why) { x_call.refuse(why); }

 private:
    kafka::ProduceResponse::Topic::Partition& at(ResponseIndex index) {
        return x_response.topics[index.first].partitions[index.second];
    }
    void set_error(ResponseIndex index, kafka::ErrorCode error, std::string message);
    // Refuses a transactional batch that its coordinator has not confirmed, and returns false then.
    bool admit(const ProducedBatch& batch);
    void acknowledge(std::size_t number, kafka::ErrorCode error);
    void finish_one();

    Services& x_services;       // may be gone after finish_appending
    RefusedBatches& x_refused;  // of the connection; may be gone after finish_appending
    // What x_refused is told once the earlier requests are appended.
    std::vector<std::tuple<std::size_t, log::BatchHeader, kafka::ErrorCode>> x_refusals;
    runtime::Loop& x_loop;
    Call<kafka::ProduceRequest> x_call;
    std::int16_t x_acks;
    Duration x_timeout;
    kafka::ProduceResponse x_response;
    std::size_t x_open = 1;  // unacknowledged appends, and one until finish_appending
    kafka::ErrorCode x_first_error = kafka::ErrorCode::none;
    // One element for each append. It is emptied when the append is acknowledged.
    std::vector<std::optional<ResponseIndex>> x_unacknowledged;
    bool x_needs_followers = false;
    runtime::TimerId x_timer = runtime::TimerId::none;
};

}  // namespace millrace::broker::api
