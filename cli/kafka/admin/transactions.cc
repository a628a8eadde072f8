// kafka-transactions.sh: shows transactions and producers, finds hanging transactions and aborts them (KIP-664).
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/admin/tab_table.h"
#include "lib/kafka/admin/groups.h"

namespace millrace::cli {
namespace {

using fmt::to_string;
using kafka::ErrorCode;
using kafka::TopicPartition;

constexpr std::array kTransactionsOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"duration-filter", "ms",
           "list: only transactions that have been running for longer than this."},
    Option{"transactional-id", "id", "describe, forceTerminateTransaction: the transactional id."},
    other_spelling("transactionalId", "transactional-id"),
    Option{"transactional-id-pattern", "regex",
           "list: only transactional ids that match this pattern, in RE2's syntax."},
    Option{"topic", "name", "describe-producers, abort, find-hanging: the topic."},
    Option{"partition", "number", "Its partition."},
    Option{"broker-id", "id", "describe-producers, find-hanging: ask this broker, not the leader."},
    Option{
        "max-transaction-timeout", "minutes",
        "find-hanging: only producers that have been idle for more minutes than this; default 15."},
    Option{"start-offset", "offset", "abort: the first offset of the transaction."},
    Option{"producer-id", "id",
           "abort: the producer id; use it with both epochs instead of --start-offset."},
    Option{"producer-epoch", "epoch", "abort: the epoch of the producer."},
    Option{"coordinator-epoch", "epoch", "abort: the epoch of the transaction coordinator."},
};
constexpr Usage kTransactionsUsage{
    .program = "kafka-transactions.sh",
    .summary = "Shows transactions, and finds and aborts hanging ones.",
    .options = kTransactionsOptions,
    .operands = "list|describe|describe-producers|find-hanging|abort|forceTerminateTransaction",
    .examples = "  kafka-transactions.sh --bootstrap-server localhost:9092 list\n",
    .misuse = exit_failed,
};
constexpr std::int64_t kMinuteMs = 60'000;

using Table = std::vector<std::vector<std::string>>;  // the first row is the heading
using Producers = std::vector<kafka::DescribeProducersResponse::Topic::Partition::ActiveProducer>;
using Description = admin::Transaction;

Status succeeded(ErrorCode error, const std::string& what) {
    if (error != ErrorCode::none) {
        return fail(Errc::conflict, fmt::format("Failed to {}: {}", what, message_of(error)));
    }
    return {};
}

Result<std::string> required(const Options& options, std::string_view name) {
    if (!options.has(name)) {
        return invalid("Missing required argument --{}", name);
    }
    return options.text_or(name, "");
}

Result<std::int64_t> required_number(const Options& options, std::string_view name,
                                     std::int64_t greatest) {
    TRY(required(options, name));
    return TRY(options.number(name, -1, greatest)).value_or(-1);
}

Result<TopicPartition> named_partition(const Options& options) {
    const std::string topic = TRY(required(options, "topic"));
    const std::int64_t number = TRY(required_number(options, "partition", INT32_MAX));
    return TopicPartition{topic, kafka::PartitionId(static_cast<std::int32_t>(number))};
}

// kNoBroker: none is named.
Result<kafka::BrokerId> named_broker(const Options& options) {
    return kafka::BrokerId(
        static_cast<std::int32_t>(TRY(options.number("broker-id", 0, INT32_MAX)).value_or(-1)));
}

Result<Producers> producers_of(AdminSession& session, const Options& options,
                               const TopicPartition& at) {
    const kafka::BrokerId broker = TRY(named_broker(options));
    kafka::DescribeProducersRequest request;
    request.topics.push_back({at.topic, {at.partition.value()}});
    const kafka::Target whom =
        broker == kafka::kNoBroker ? kafka::Target(kafka::LeaderOf{at}) : broker;
    const auto response = TRY(session.ask(whom, request, {.error_of = kafka::partition_error}));
    TRY(succeeded(kafka::partition_error(response),
                  "describe producers for partition " + at.to_string()));
    return response.topics[0].partitions[0].active_producers;
}

struct Listed {
    kafka::BrokerId coordinator;
    admin::ListedTransaction state;
};

Result<std::vector<Listed>> list_all(AdminSession& session,
                                     const admin::TransactionFilter& filter) {
    std::vector<Listed> all;
    const auto brokers = TRY(session.brokers());
    for (const auto& [broker, endpoint] : brokers) {
        const auto listed = session.ask(admin::list_transactions(broker, filter));
        TRY(succeeded(admin::refusal_of(listed), "list transactions"));
        for (const auto& state : TRY(listed)) {
            all.push_back({broker, state});
        }
    }
    return all;
}

Result<Description> description_of(AdminSession& session, const std::string& id) {
    auto found = session.ask_about_one(admin::describe_transactions({id}));
    TRY(succeeded(admin::refusal_of(found),
                  "describe transaction state of transactional-id `" + id + "`"));
    return found;
}

std::vector<std::string> partition_names(const Description& description) {
    std::vector<std::string> names;
    for (const auto& topic : description.topics) {
        for (const std::int32_t partition : topic.partitions) {
            names.push_back(fmt::format("{}-{}", topic.topic, partition));
        }
    }
    return names;
}

Result<Table> list_transactions(AdminSession& session, const Options& options) {
    const auto duration = TRY(options.number("duration-filter", INT64_MIN, INT64_MAX));
    const auto all = TRY(
        list_all(session, {.duration_filter = std::max<std::int64_t>(duration.value_or(-1), -1),
                           .transactional_id_pattern = options.text("transactional-id-pattern")}));
    Table table{{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}};
    for (const auto& [coordinator, state] : all) {
        table.push_back({state.transactional_id, to_string(coordinator.value()),
                         to_string(state.producer_id), state.transaction_state});
    }
    return table;
}

Result<Table> describe_transaction(AdminSession& session, const Options& options) {
    const std::string id = TRY(required(options, "transactional-id"));
    const Description found = TRY(description_of(session, id));
    const auto coordinator =
        TRY(session.ask(admin::find_coordinator({kafka::CoordinatorType::transaction, id})));
    const std::int64_t start = found.transaction_start_time_ms;
    const std::int64_t now = session.runner().loop().wall_now().millis;
    return Table{{"CoordinatorId", "TransactionalId", "ProducerId", "ProducerEpoch",
                  "TransactionState", "TransactionTimeoutMs", "CurrentTransactionStartTimeMs",
                  "TransactionDurationMs", "TopicPartitions"},
                 {to_string(coordinator.node_id), id, to_string(found.producer_id),
                  to_string(found.producer_epoch), found.transaction_state,
                  to_string(found.transaction_timeout_ms), start < 0 ? "None" : to_string(start),
                  start < 0 ? "None" : to_string(now - start),
                  to_string(fmt::join(partition_names(found), ","))}};
}

Result<Table> describe_producers(AdminSession& session, const Options& options) {
    const TopicPartition at = TRY(named_partition(options));
    const Producers producers = TRY(producers_of(session, options, at));
    Table table{{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence",
                 "LastTimestamp", "CurrentTransactionStartOffset"}};
    for (const auto& each : producers) {
        const std::int64_t start = each.current_txn_start_offset;
        table.push_back({to_string(each.producer_id), to_string(each.producer_epoch),
                         to_string(each.coordinator_epoch), to_string(each.last_sequence),
                         to_string(each.last_timestamp), start < 0 ? "None" : to_string(start)});
    }
    return table;
}

Result<std::vector<TopicPartition>> partitions_to_search(AdminSession& session,
                                                         const Options& options) {
    if (options.has("partition")) {
        const TopicPartition at = TRY(named_partition(options));
        return std::vector{at};
    }
    const kafka::BrokerId broker = TRY(named_broker(options));
    const auto only = options.text("topic");
    if (broker == kafka::kNoBroker) {
        if (!only) {
            return invalid("find-hanging needs --topic or --broker-id");
        }
        return session.partitions_of({*only});
    }
    const auto metadata = TRY(session.metadata());
    std::vector<TopicPartition> found;
    for (const auto& topic : metadata.topics) {
        for (const auto& partition : topic.partitions) {
            if ((!only || only == topic.name) &&
                std::ranges::count(partition.replica_nodes, broker.value()) > 0) {
                found.push_back(
                    {topic.name.value_or(""), kafka::PartitionId(partition.partition_index)});
            }
        }
    }
    return found;
}

// An open transaction hangs when no coordinator is going to send a marker to its partition.
Result<bool> hangs(AdminSession& session, const TopicPartition& at, std::int64_t producer_id) {
    const auto listed = TRY(list_all(session, {.producer_id_filters = {producer_id}}));
    if (listed.empty()) {
        return true;
    }
    const Description found = TRY(description_of(session, listed[0].state.transactional_id));
    return std::ranges::count(partition_names(found), at.to_string()) == 0;
}

Result<Table> find_hanging(AdminSession& session, const Options& options) {
    const std::int64_t minutes =
        TRY(options.number("max-transaction-timeout", 0, INT32_MAX)).value_or(15);
    const auto partitions = TRY(partitions_to_search(session, options));
    Table table{{"Topic", "Partition", "ProducerId", "ProducerEpoch", "CoordinatorEpoch",
                 "StartOffset", "LastTimestamp", "Duration(min)"}};
    for (const TopicPartition& at : partitions) {
        const Producers producers = TRY(producers_of(session, options, at));
        for (const auto& each : producers) {
            const std::int64_t silent_ms = session.runner().loop().wall_now().millis -
                                           std::max<std::int64_t>(each.last_timestamp, 0);
            if (each.current_txn_start_offset < 0 || silent_ms <= minutes * kMinuteMs) {
                continue;
            }
            if (TRY(hangs(session, at, each.producer_id))) {
                table.push_back({at.topic, to_string(at.partition.value()),
                                 to_string(each.producer_id), to_string(each.producer_epoch),
                                 to_string(each.coordinator_epoch),
                                 to_string(each.current_txn_start_offset),
                                 to_string(each.last_timestamp), to_string(silent_ms / kMinuteMs)});
            }
        }
    }
    return table;
}

Result<Producers::value_type> producer_to_abort(AdminSession& session, const Options& options,
                                                const TopicPartition& at) {
    if (options.has("producer-id") && !options.has("start-offset")) {
        Producers::value_type named;
        named.producer_id = TRY(required_number(options, "producer-id", INT64_MAX));
        named.producer_epoch =
            static_cast<std::int32_t>(TRY(required_number(options, "producer-epoch", INT16_MAX)));
        named.coordinator_epoch = static_cast<std::int32_t>(
            TRY(required_number(options, "coordinator-epoch", INT32_MAX)));
        return named;
    }
    const std::int64_t start = TRY(required_number(options, "start-offset", INT64_MAX));
    const Producers producers = TRY(producers_of(session, options, at));
    const auto found =
        std::ranges::find(producers, start, &Producers::value_type::current_txn_start_offset);
    if (start < 0 || found == producers.end()) {
        return fail(
            Errc::not_found,
            fmt::format(
                "Could not find any open transactions starting at offset {} on partition {}", start,
                at.to_string()));
    }
    return *found;
}

Result<Table> abort_transaction(AdminSession& session, const Options& options) {
    const TopicPartition at = TRY(named_partition(options));
    const auto producer = TRY(producer_to_abort(session, options, at));
    kafka::WriteTxnMarkersRequest request;
    request.markers.push_back({.producer_id = producer.producer_id,
                               .producer_epoch = static_cast<std::int16_t>(producer.producer_epoch),
                               .transaction_result = false,
                               .topics = {{at.topic, {at.partition.value()}}},
                               .coordinator_epoch = std::max(producer.coordinator_epoch, 0)});
    const auto error_of = [](const kafka::WriteTxnMarkersResponse& answer) {
        return answer.markers.empty() ? ErrorCode::unknown_server_error
                                      : kafka::partition_error(answer.markers[0]);
    };
    const auto response = TRY(session.ask(kafka::LeaderOf{at}, request, {.error_of = error_of}));
    TRY(succeeded(error_of(response), "abort the transaction on " + at.to_string()));
    return Table{};
}

// Taking a new epoch fences the producer, and the coordinator aborts its open transaction.
Result<Table> terminate_transaction(AdminSession& session, const Options& options) {
    const std::string id = TRY(required(options, "transactional-id"));
    const kafka::InitProducerIdRequest request{
        .transactional_id = id,
        .transaction_timeout_ms = static_cast<std::int32_t>(to_millis(session.request_timeout()))};
    const auto response =
        TRY(session.ask(kafka::CoordinatorOf{kafka::CoordinatorType::transaction, id}, request));
    TRY(succeeded(kafka::top_error(response), "force terminate transactionalId `" + id + "`"));
    return Table{};
}

struct TransactionAction {
    std::string_view name;
    Result<Table> (*run)(AdminSession&, const Options&);
};
constexpr std::array kTransactionActions{
    TransactionAction{"list", list_transactions},
    TransactionAction{"describe", describe_transaction},
    TransactionAction{"describe-producers", describe_producers},
    TransactionAction{"find-hanging", find_hanging},
    TransactionAction{"abort", abort_transaction},
    TransactionAction{"forceTerminateTransaction", terminate_transaction}};

const TransactionAction* transaction_action(const Options& options) {
    return std::ranges::find(kTransactionActions, sole_operand(options), &TransactionAction::name);
}

OpenedSession open_for_transactions(const Options& options) {
    if (transaction_action(options) == kTransactionActions.end()) {
        return invalid("One command is required: {}", kTransactionsUsage.operands);
    }
    return AdminSession::open(options);
}

Status run_transaction_action(AdminSession& session, const Options& options) {
    print_table(TRY(transaction_action(options)->run(session, options)));
    return {};
}

}  // namespace

int kafka_transactions(const Invocation& invocation) {
    return run_admin_tool(invocation, {.usage = kTransactionsUsage,
                                       .open = open_for_transactions,
                                       .run = run_transaction_action,
                                       .error_prefix = invocation.program + ": "});
}

}  // namespace millrace::cli
