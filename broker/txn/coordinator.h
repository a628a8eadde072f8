// The transaction coordinator (KIP-98; Kafka's TransactionCoordinator and TransactionStateManager). A pure core: requests and
// outcomes come in with the time, effects come out.
#pragma once

#include <expected>
#include <functional>
#include <map>
#include <variant>

#include "broker/events/event.h"
#include "broker/txn/transaction.h"
#include "lib/base/time.h"
#include "lib/kafka/error_code.h"
#include "lib/kafka/features.h"

namespace millrace::broker::txn {

// Names a request; chosen by the driver, answered exactly once.
using Token = StrongId<struct TokenTag, std::uint64_t>;
// Names an Append or a WriteMarkers; chosen by the core.
using Ticket = StrongId<struct TicketTag, std::uint64_t>;

struct Respond {
    Token token;
    kafka::ErrorCode error = kafka::ErrorCode::none;
    Producer producer = {};  // after a successful InitProducerId or EndTxn of version 2
};

// The ticket of the record that completes a transaction. Nothing waits for it: if it is lost, the next coordinator writes the markers
// again, and any later record of the id stands in for it.
inline constexpr Ticket kUnawaited{};

// One record for __transaction_state, with acks=all. The outcome goes to appended().
struct Append {
    Ticket ticket;
    std::int32_t partition = 0;
    std::string transactional_id;
    std::optional<Bytes> value;  // none: a tombstone
};

struct Marker {
    Producer producer;
    std::int32_t coordinator_epoch = 0;
    bool commit = false;
    // With kVersion2 the marker's epoch is above that of the records that it ends.
    std::int8_t version = 0;
};

// A marker for each partition, retried for as long as the core awaits the ticket. Success goes to markers_written().
struct WriteMarkers {
    Ticket ticket;
    Marker marker;
    Partitions partitions;
};

using Effects = std::vector<std::variant<Respond, Append, WriteMarkers, events::Event>>;

struct InitRequest {
    std::string transactional_id;
    std::int32_t timeout_ms = 0;
    std::optional<Producer> current =
        {};  // of a producer that wants its own epoch bumped (KIP-360)
    std::optional<std::int64_t> fresh_producer_id = {};  // required when needs_producer_id()
    events::Asker by = {};
};

// The sender of a request, as it names itself.
struct Sender {
    std::string transactional_id;
    Producer producer;
};

// EndTxn of version 2 of the protocol.
struct EndRequest {
    Sender sender;
    bool commit = false;
    std::optional<std::int64_t> fresh_producer_id = {};  // required when needs_producer_id()
};

// Errors of all requests: invalid_request (an empty id), not_coordinator, coordinator_load_in_progress, and coordinator_not_available
// when the record could not be replicated. With a Sender also invalid_producer_id_mapping and producer_fenced.
// concurrent_transactions: another change of this id is under way, and the client retries.
class Coordinator {
 public:
    static constexpr std::size_t kExpiredAtOnce = 1000;

    // transaction.max.timeout.ms and transactional.id.expiration.ms.
    Coordinator(Duration timeout_max, Duration id_expiration)
        : x_timeout_max(timeout_max), x_id_expiration(id_expiration) {}

    // The level of transaction.version. It selects the format of the records.
    // Requests of both versions are served at any level.
    void set_level(std::int16_t level) { x_level = level; }
    // The epoch of a new producer id. The simulator raises it to reach the overflow often.
    void set_first_epoch(std::int16_t epoch) { x_first_epoch = epoch; }

    // The number of partitions of __transaction_state. No id is served before it is known.
    void set_partition_count(std::int32_t count) { x_partition_count = count; }
    bool knows_partition_count() const { return x_partition_count > 0; }
    // -1 while the number is unknown.
    std::int32_t partition_of(std::string_view transactional_id) const;

    // Drops what is known of the partition and expects its records. The leader epoch becomes the coordinator epoch.
    Effects begin_load(std::int32_t partition, std::int32_t leader_epoch);
    // One record, between begin_load and finish_load. Errors: malformed, unsupported; the record is skipped.
    Status replay(std::int32_t partition, BytesView key, std::optional<BytesView> value);
    // All records are replayed. They can be described and listed from here on; producers are served from finish_load on.
    void end_replay(std::int32_t partition) { x_shards.at(partition).is_replaying = false; }
    // All replayed records must be below the high watermark: prepared transactions are completed from here.
    Effects finish_load(std::int32_t partition);
    Effects unload(std::int32_t partition);
    // Whether the records of any partition are being replayed.
    bool is_replaying() const;

    // True for a new id and for one whose epochs are exhausted.
    bool needs_producer_id(const InitRequest& request) const;
    // InitProducerId. An ongoing transaction is aborted first. Errors: invalid_transaction_timeout, producer_fenced.
    Effects init_producer(Token token, const InitRequest& request, WallTime now);
    // AddPartitionsToTxn and AddOffsetsToTxn. The version is kVersion2 when a leader adds them.
    Effects add_partitions(Token token, const Sender& sender, const Partitions& partitions,
                           WallTime now, std::int8_t version = 0);
    // EndTxn, answered when the outcome is replicated. Errors: invalid_txn_state.
    Effects end(Token token, const Sender& sender, bool commit, WallTime now);
    // True if the request ends the last epoch of its producer id.
    bool needs_producer_id(const EndRequest& request) const;
    // EndTxn of version 2. The response has the producer id and epoch of the next transaction. An
    // abort needs no ongoing transaction. Errors: invalid_txn_state.
    Effects end_and_bump(Token token, const EndRequest& request, WallTime now);
    // Whether the partition is in the sender's ongoing transaction (KIP-890). Errors: transaction_abortable.
    kafka::ErrorCode verify(const Sender& sender, const kafka::TopicPartition& partition) const;

    // The state of an id, valid until the next step. Errors: transactional_id_not_found.
    std::expected<const Transaction*, kafka::ErrorCode> describe(
        const std::string& transactional_id) const;
    // Whether a record or the markers of this id are under way, so that a request would get concurrent_transactions.
    bool is_changing(const std::string& transactional_id) const;
    void for_each(const std::function<void(const std::string&, const Transaction&)>& visit) const;
    // Adds the ids whose producers still use version 2, which Kafka 3.9 could not take over.
    void report_version_2(WallTime now, kafka::Dependents& dependents) const;

    // False once the partition was unloaded: the effect must not be performed any more, and its outcome is ignored.
    bool awaits(Ticket ticket) const { return x_changes.contains(ticket); }
    Effects appended(Ticket ticket, kafka::ErrorCode error);
    // The transaction is complete: one Append with kUnawaited.
    Effects markers_written(Ticket ticket, WallTime now);

    // Aborts transactions that are older than their time-out and fences their producers: one Append each.
    Effects abort_timed_out(WallTime now);
    // Removes ids that have been idle for too long: one Append each, at most kExpiredAtOnce.
    Effects expire_ids(WallTime now);

    // The first invariant that is broken.
    std::optional<std::string> invariants() const;

 private:
    // One partition of __transaction_state that this broker leads.
    struct Shard {
        std::int32_t coordinator_epoch = 0;
        bool is_loading = true;
        bool is_replaying = true;                         // the first part of loading
        std::map<std::string, Transaction> transactions;  // as replicated, or completed
        std::set<std::string> changing;                   // ids with a Change
    };
    // A transition that waits for its markers or its record.
    struct Change {
        std::int32_t partition = 0;
        std::string transactional_id;
        std::optional<Transaction> next;  // none: the id is removed
        std::optional<Respond> on_success = {};
        std::optional<events::Event> event = {};  // reported when the record is replicated
    };

    std::expected<const Transaction*, kafka::ErrorCode> served(
        const std::string& transactional_id) const;
    std::expected<const Transaction*, kafka::ErrorCode> transaction_of(const Sender& sender) const;
    kafka::ErrorCode check_init(const InitRequest& request) const;
    std::expected<const Transaction*, kafka::ErrorCode> check_end(const EndRequest& request) const;
    static Transaction fenced(Transaction transaction, WallTime now);
    Ticket begin(Change change);
    Append record_of(Ticket ticket) const;
    Effects store(const std::string& transactional_id, Transaction next, Respond on_success,
                  std::optional<events::Event> event = {});
    WriteMarkers complete(std::int32_t partition, const std::string& transactional_id);

    Duration x_timeout_max;
    Duration x_id_expiration;
    std::int16_t x_level = 0;
    std::int16_t x_first_epoch = 0;
    std::int32_t x_partition_count = 0;
    std::map<std::int32_t, Shard> x_shards;
    std::map<Ticket, Change> x_changes;  // at most one for each id
    Ticket x_last_ticket;
};

}  // namespace millrace::broker::txn
