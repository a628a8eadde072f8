// Appends to the topic of the schemas in transactions, so that Kafka fences an earlier writer.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "registry/server/id_ledger.h"
#include "registry/server/topic_reader.h"

namespace millrace::registry {

// One job at a time may prepare and append.
class TopicWriter {
 public:
    // A decision is valid for the log up to here.
    struct Basis {
        std::optional<TopicReader::Leadership> leadership;
        std::int64_t position = 0;
    };

    TopicWriter(runtime::Loop& loop, runtime::Network& network, const Options& options,
                TopicReader& reader);

    // Catches up, exchanges the highest ids with the ledger, and mends the topic's cleanup.policy.
    // Any replica may do that at any time.
    jobs::Job<> tend(Instant deadline);
    bool has_ledger_failed() const { return x_loop.now() < x_ledger_retry; }
    // Creates the topic and fences other writers if necessary, and reads the log to its end.
    // Errors: unsupported (the topic is another registry's, a mirror or not compacted, or the
    // cluster has no transactions).
    jobs::Job<Basis> prepare(Instant deadline);
    // Commits the records only if they directly follow the basis, and waits until they are read.
    // Errors: conflict (nothing was committed, and a new decision may succeed). After any other
    // error the records may be committed.
    jobs::Job<> append(const std::vector<Record>& records, Basis basis, Instant deadline);

 private:
    struct Producer {
        std::int64_t id = -1;
        std::int16_t epoch = -1;
        std::int32_t sequence = 0;
        bool is_transactional = true;
        std::optional<TopicReader::Leadership> leadership;
    };

    jobs::Job<> check_no_confluent();
    // A setting of the topic, or else of this broker.
    jobs::Job<std::string> read_setting(std::string name, std::optional<kafka::BrokerId> broker);
    // A number that the brokers are configured with. Nothing if this user may not read it.
    jobs::Job<std::optional<std::size_t>> broker_number(std::string name);
    jobs::Job<> create_topic(std::string name);
    // Errors: unsupported, if the answer is no and the options do not allow that.
    jobs::Job<bool> has_transactions();
    jobs::Job<> keep_compacted();
    jobs::Job<> fill_ledger();
    // A failure is only logged, because the ids are still in the topic of the schemas.
    jobs::Job<> try_filling_ledger();
    jobs::Job<> fence(Instant deadline);
    // Returns the offset of the first record.
    jobs::Job<std::int64_t> produce(std::string topic, Producer producer,
                                    const std::vector<Record>& records);
    jobs::Job<> commit(Producer producer);
    std::optional<std::string> transactional_id(bool is_transactional) const {
        return is_transactional ? std::optional(x_coordinator.key) : std::nullopt;
    }
    Status check_write(const std::string& topic, kafka::ErrorCode code) const;

    runtime::Loop& x_loop;
    const Options& x_options;
    TopicReader& x_reader;
    kafka::ClusterClient x_cluster;
    IdLedger x_ledger{x_cluster, x_options};
    Instant x_ledger_retry;
    kafka::CoordinatorOf x_coordinator;
    std::optional<Producer> x_producer;  // absent after any failure
    jobs::Signal x_pause;
};

}  // namespace millrace::registry
