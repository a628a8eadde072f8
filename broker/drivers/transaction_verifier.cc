#include "broker/drivers/transaction_verifier.h"

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {

using kafka::ErrorCode;

namespace {

constexpr std::size_t kEntriesMax = 500'000;  // beyond it producers are told to retry
constexpr Duration kEntryLife = 300s;         // of an entry that no marker removes
constexpr kafka::VersionRange kVerifyVersions{4, 5};

using Verdicts = std::map<kafka::TopicPartition, ErrorCode>;

Verdicts verdicts_of(const kafka::AddPartitionsToTxnResponse& response) {
    Verdicts verdicts;
    for (const auto& transaction : response.results_by_transaction) {
        for (const auto& topic : transaction.topic_results) {
            for (const auto& result : topic.results_by_partition) {
                verdicts[{topic.name, kafka::PartitionId(result.partition_index)}] =
                    kafka::error_from_wire(result.partition_error_code);
            }
        }
    }
    return verdicts;
}

txn::Partitions partitions_of(const std::map<kafka::TopicPartition, std::uint64_t>& guards) {
    return key_set(guards);
}

bool is_final(ErrorCode verdict) {
    return verdict == ErrorCode::invalid_producer_id_mapping ||
           verdict == ErrorCode::producer_fenced || verdict == ErrorCode::invalid_request;
}

// The coordinator's answer as an error that a writer understands.
ErrorCode writer_error(ErrorCode verdict, bool knows_abortable) {
    using enum ErrorCode;
    if (verdict == producer_fenced) {
        return invalid_producer_epoch;
    }
    if (verdict == transaction_abortable) {
        return knows_abortable ? verdict : invalid_txn_state;
    }
    const bool is_transient = kafka::is_retriable(verdict) || verdict == concurrent_transactions ||
                              verdict == operation_not_attempted;
    return is_transient ? coordinator_not_available : verdict;
}

}  // namespace

TransactionVerifier::TransactionVerifier(const Peers& peers, const settings::BrokerConfig& config,
                                         replica::ReplicaSet& replicas,
                                         const controller::MetadataCache& metadata,
                                         const txn::Coordinator& coordinator, AddHere add_here)
    : x_loop(peers.runtime.loop),
      x_own_id(peers.own_id),
      x_config(config),
      x_replicas(replicas),
      x_metadata(metadata),
      x_coordinator(coordinator),
      x_add_here(std::move(add_here)),
      x_clients(peers, "txn-verifier"),
      x_adding_clients(peers, "txn-partition-adder") {}

const replica::Partition* TransactionVerifier::find_led(
    const kafka::TopicPartition& partition) const {
    const replica::Partition* held = x_replicas.find(partition);
    return held != nullptr && held->leads() ? held : nullptr;
}

bool TransactionVerifier::is_needed(const TransactionalWrite& write) const {
    const replica::Partition* partition = find_led(write.partition);
    if (partition == nullptr || !(write.adds_partition || x_config.values().verify_transactions)) {
        return false;
    }
    const auto* known = partition->log().producers().find(write.producer.id);
    return known == nullptr || known->epoch != write.producer.epoch ||
           !known->transaction_first_offset;
}

// Whether the write would add a partition that knows a later epoch. The partition is led here.
bool TransactionVerifier::is_fenced_here(const TransactionalWrite& write) const {
    const auto* known = find_led(write.partition)->log().producers().find(write.producer.id);
    return write.adds_partition && known != nullptr && known->epoch > write.producer.epoch;
}

// nullptr: there is no room.
TransactionVerifier::Entry* TransactionVerifier::entry_for(const TransactionalWrite& write) {
    const Instant now = x_loop.now();
    if (now - x_swept_at > kEntryLife) {
        x_swept_at = now;
        std::erase_if(x_entries,
                      [&](const auto& item) { return now - item.second.asked_at > kEntryLife; });
    }
    const Key key{write.partition, write.producer};
    if (x_entries.size() >= kEntriesMax && !x_entries.contains(key)) {
        return nullptr;
    }
    Entry& entry = x_entries[key];
    const std::int32_t leader_epoch = find_led(write.partition)->leadership().leader_epoch;
    if (entry.leader_epoch != leader_epoch) {  // another leader may have appended a marker
        entry = {.guard = ++x_last_guard,
                 .leader_epoch = leader_epoch,
                 .lowest_sequence = entry.lowest_sequence};
    }
    entry.lowest_sequence = std::min(entry.lowest_sequence, write.sequence);
    entry.asked_at = now;
    return &entry;
}

void TransactionVerifier::verify(const std::string& transactional_id,
                                 const std::vector<TransactionalWrite>& writes,
                                 std::function<void()> then) {
    Guards guards;
    for (const TransactionalWrite& write : writes) {
        Entry* entry = is_needed(write) && !is_fenced_here(write) ? entry_for(write) : nullptr;
        if (entry != nullptr && write.producer == writes.front().producer) {
            guards[write.partition] = entry->guard;
        } else if (entry != nullptr) {  // a transactional id has one producer
            entry->verdict = ErrorCode::invalid_producer_id_mapping;
        }
    }
    // Producers that are refused for good leave no entry: made-up ones would fill the table. Nor does a batch that has opened its
    // transaction: the marker may go to another leader, and the lowest sequence would refuse the producer once the log has forgotten it.
    auto finish = [this, writes, then = std::move(then)] {
        then();
        for (const TransactionalWrite& write : writes) {
            const auto found = x_entries.find({write.partition, write.producer});
            const bool is_open = find_led(write.partition) != nullptr && !is_needed(write);
            if (found != x_entries.end() && (is_open || is_final(found->second.verdict))) {
                x_entries.erase(found);
            }
        }
    };
    if (guards.empty()) {
        finish();
    } else {
        ask({transactional_id, writes.front().producer}, guards, writes.front().adds_partition,
            std::move(finish));
    }
}

void TransactionVerifier::ask_here(const txn::Sender& sender, const Guards& guards, bool adds,
                                   std::function<void()> then) {
    if (!adds) {
        for (const auto& [partition, guard] : guards) {
            record({partition, sender.producer}, guard, x_coordinator.verify(sender, partition));
        }
        then();
        return;
    }
    // A partition that the coordinator's metadata lack counts as deleted, and would get no marker.
    const bool is_unknown = std::ranges::any_of(guards, [this](const auto& item) {
        return x_metadata.partition(item.first.topic, item.first.partition.value()) == nullptr;
    });
    auto answered = [this, producer = sender.producer, guards,
                     then = std::move(then)](const txn::Respond& added) {
        for (const auto& [partition, guard] : guards) {
            record({partition, producer}, guard, added.error);
        }
        then();
    };
    if (is_unknown) {
        answered({.error = ErrorCode::unknown_topic_or_partition});
    } else {
        x_add_here(sender, partitions_of(guards), std::move(answered));
    }
}

void TransactionVerifier::ask(const txn::Sender& sender, const Guards& guards, bool adds,
                              std::function<void()> then) {
    const auto* state = x_metadata.partition(kafka::kTransactionTopic,
                                             x_coordinator.partition_of(sender.transactional_id));
    BrokerClients& clients = adds ? x_adding_clients : x_clients;
    kafka::Client* client =
        state == nullptr || state->leader == x_own_id ? nullptr : clients.find(state->leader);
    if (client == nullptr) {
        // The coordinator is here, or unknown: then the one here answers not_coordinator.
        ask_here(sender, guards, adds, std::move(then));
        return;
    }
    kafka::AddPartitionsToTxnRequest request;
    request.transactions.push_back({.transactional_id = sender.transactional_id,
                                    .producer_id = sender.producer.id,
                                    .producer_epoch = sender.producer.epoch,
                                    .verify_only = !adds});
    txn::group_by_topic(partitions_of(guards), request.transactions.back().topics);
    auto answered = [this, producer = sender.producer, guards, adds, then = std::move(then)](
                        const Result<kafka::AddPartitionsToTxnResponse>& response) {
        // A coordinator before Kafka 3.6 cannot be asked; as in Kafka, the write goes ahead.
        // Without an addition no marker would follow it.
        const bool is_old = !response && response.error().code == Errc::unsupported;
        const ErrorCode otherwise = !is_old ? ErrorCode::coordinator_not_available
                                    : adds  ? ErrorCode::transaction_abortable
                                            : ErrorCode::none;
        const Verdicts verdicts = response ? verdicts_of(*response) : Verdicts{};
        for (const auto& [partition, guard] : guards) {
            record({partition, producer}, guard, value_or(verdicts, partition, otherwise));
        }
        then();
    };
    client->send(std::move(request), kVerifyVersions, std::move(answered));
}

void TransactionVerifier::record(const Key& key, std::uint64_t guard, ErrorCode verdict) {
    const auto found = x_entries.find(key);
    if (found != x_entries.end() && found->second.guard == guard) {
        found->second.verdict = verdict;
    }
}

ErrorCode TransactionVerifier::admit(const TransactionalWrite& write, bool knows_abortable) const {
    if (!is_needed(write)) {
        return ErrorCode::none;
    }
    if (is_fenced_here(write)) {
        return ErrorCode::invalid_producer_epoch;
    }
    const replica::Partition& partition = *find_led(write.partition);
    const auto found = x_entries.find({write.partition, write.producer});
    if (found == x_entries.end() ||
        found->second.leader_epoch != partition.leadership().leader_epoch) {
        return ErrorCode::coordinator_not_available;
    }
    const Entry& entry = found->second;
    if (write.adds_partition && entry.verdict == ErrorCode::concurrent_transactions) {
        return entry.verdict;
    }
    if (entry.verdict != ErrorCode::none) {
        return writer_error(entry.verdict, knows_abortable);
    }
    // A log takes any sequence from a producer it does not know: this batch must not overtake one that was told to retry.
    // With version 2 every transaction begins with sequence 0.
    const bool overtakes = write.sequence > (write.adds_partition ? 0 : entry.lowest_sequence) &&
                           partition.log().producers().find(write.producer.id) == nullptr;
    return overtakes ? ErrorCode::out_of_order_sequence_number : ErrorCode::none;
}

void TransactionVerifier::on_marker(const kafka::TopicPartition& partition,
                                    const txn::Marker& marker) {
    // The epoch of a marker of version 2 is that of the next transaction, which may wait already.
    const std::int64_t id = marker.producer.id;
    x_entries.erase(x_entries.lower_bound({partition, {id, INT16_MIN}}),
                    marker.version >= txn::kVersion2
                        ? x_entries.lower_bound({partition, marker.producer})
                        : x_entries.upper_bound({partition, {id, INT16_MAX}}));
}

}  // namespace millrace::broker::api
