#include "registry/server/topic_writer.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/limited_log.h"
#include "lib/base/text.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/groups.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/record.h"
#include "lib/kafka/topics.h"
#include "lib/kafka/transactions.h"
#include "registry/server/kafka_calls.h"

namespace millrace::registry {
namespace {

constexpr std::int32_t kTransactionTimeMs = 30'000;
constexpr std::int32_t kBrokerTimeMs = 8000;
constexpr Duration kLedgerRetry = 60s;
constexpr std::size_t kReplicasForQuorum = 3;

kafka::ErrorCode adding_error(const kafka::AddPartitionsToTxnResponse& response) {
    const auto& topics = response.results_by_topic_v3_and_below;
    return topics.empty() || topics[0].results_by_partition.empty()
               ? kafka::ErrorCode::unknown_server_error
               : kafka::error_from_wire(topics[0].results_by_partition[0].partition_error_code);
}

admin::Call<admin::Each<admin::ConfigOwner>> compaction_of(const std::string& topic) {
    const admin::ConfigEdits edits{{"cleanup.policy", "compact"}};
    return admin::alter_configs({{{admin::ConfigType::topic, topic}, edits}});
}

}  // namespace

TopicWriter::TopicWriter(runtime::Loop& loop, runtime::Network& network, const Options& options,
                         TopicReader& reader)
    : x_loop(loop),
      x_options(options),
      x_reader(reader),
      x_cluster(loop, network, options.bootstrap, brisk(options.kafka)),
      x_coordinator{kafka::CoordinatorType::transaction, options.writer_name()},
      x_pause(loop) {}

jobs::Job<> TopicWriter::check_no_confluent() {
    const std::string& group = x_options.confluent_group;
    auto call = admin::describe_classic_groups({group}).repeating(admin::Repeat::items);
    const std::string action = fmt::format("cannot check that the group {} has no members", group);
    const auto view = admin::only(co_await ask(x_cluster, std::move(call)));
    CO_TRY(check_code(admin::refusal_of(view), action));
    if (!CO_TRY(with_context(action, view)).members.empty()) {
        co_return fail(Errc::unsupported,
                       fmt::format("the group {} has members, so another registry may "
                                   "write to {}; stop it first",
                                   group, x_options.topic));
    }
    co_return {};
}

jobs::Job<std::string> TopicWriter::read_setting(std::string name,
                                                 std::optional<kafka::BrokerId> broker) {
    const std::string owner = broker ? std::to_string(broker->value()) : x_options.topic;
    const auto type = broker ? admin::ConfigType::broker : admin::ConfigType::topic;
    auto call = admin::describe_configs({{{type, owner}, std::vector{std::move(name)}}})
                    .repeating(admin::Repeat::items);
    const auto described = admin::only(co_await ask(x_cluster, std::move(call)));
    if (admin::refusal_of(described) == kafka::ErrorCode::cluster_authorization_failed) {
        co_return "";
    }
    CO_TRY(check_code(admin::refusal_of(described), fmt::format("cannot read the settings of {}{}",
                                                                broker ? "broker " : "", owner)));
    const auto configs = CO_TRY(described);
    co_return configs.empty() ? "" : configs[0].value.value_or("");
}

jobs::Job<std::optional<std::size_t>> TopicWriter::broker_number(std::string name) {
    const auto& brokers = x_cluster.view().brokers();
    if (brokers.empty()) {
        co_return fail(Errc::connection_lost, "the broker does not know its cluster yet");
    }
    const std::string text = CO_TRY(co_await read_setting(std::move(name), brokers.begin()->first));
    co_return parse_integer<std::size_t>(text);
}

jobs::Job<> TopicWriter::create_topic(std::string name) {
    const auto known = CO_TRY(co_await find_topic(x_cluster, name));
    if (known) {
        (void)co_await ask(x_cluster, compaction_of(name));  // a consumer may have created it
        co_return {};
    }
    const std::size_t running = x_cluster.view().brokers().size();
    auto replicas = static_cast<std::size_t>(x_options.replication_factor);
    if (running < replicas) {
        // The replicas of the offsets tell a small cluster from a large one whose brokers are down.
        const auto usual = CO_TRY(co_await broker_number("offsets.topic.replication.factor"));
        if (usual > running) {
            co_return fail(
                Errc::conflict,
                fmt::format(
                    "the topic {} is to be created with {} replicas, and the number of "
                    "running brokers is {}; start the others, or lower the registry's replication factor",
                    name, std::min(*usual, replicas), running));
        }
        log_warning(
            kLogComponent,
            "The topic {} is created with the replication factor {}; raise it when there are more brokers",
            name, running);
        replicas = running;
    }
    const admin::NewTopic topic{
        .name = name,
        .num_partitions = 1,
        .replication_factor = static_cast<std::int16_t>(replicas),
        .configs = {{"cleanup.policy", "compact"},
                    {"unclean.leader.election.enable", "false"},
                    {"min.insync.replicas", replicas >= kReplicasForQuorum ? "2" : "1"}}};
    auto call = admin::create_topics({topic}, kBrokerTimeMs).repeating(admin::Repeat::items);
    const auto created = CO_TRY(co_await ask(x_cluster, std::move(call)));
    const kafka::ErrorCode code = admin::refusal_of(admin::check_all(created));
    co_return code == kafka::ErrorCode::topic_already_exists
        ? Status()
        : check_code(code, "cannot create the topic " + name);
}

jobs::Job<bool> TopicWriter::has_transactions() {
    const auto log = CO_TRY(co_await find_topic(x_cluster, "__transaction_state"));
    if (log) {
        co_return true;
    }
    const std::size_t running = x_cluster.view().brokers().size();
    const auto needed = CO_TRY(co_await broker_number("transaction.state.log.replication.factor"));
    if (!needed || *needed <= running) {
        co_return true;
    }
    const auto usual = CO_TRY(co_await broker_number("offsets.topic.replication.factor"));
    const std::string reason = fmt::format(
        "the cluster has no transactions, because transaction.state.log.replication.factor is {} "
        "and the number of running brokers is {}; lower it and transaction.state.log.min.isr, or start more brokers",
        *needed, running);
    if (!x_options.may_write_unfenced || usual > running) {
        co_return fail(Errc::unsupported, reason);
    }
    if (!x_producer) {
        log_warning(kLogComponent, "Kafka does not fence this writer, so run only one replica: {}",
                    reason);
    }
    co_return false;
}

jobs::Job<> TopicWriter::keep_compacted() {
    const std::string policy = CO_TRY(co_await read_setting("cleanup.policy", std::nullopt));
    if (policy == "compact") {
        co_return {};
    }
    const Status mended = admin::only(co_await ask(x_cluster, compaction_of(x_options.topic)));
    const std::string danger = fmt::format("the topic {} could lose schemas by cleanup.policy={}",
                                           x_options.topic, policy);
    CO_TRY(with_context(danger + "; set it to compact, which the registry cannot", mended,
                        Errc::unsupported));
    log_warning(kLogComponent, "The policy is now compact, because {}", danger);
    co_return {};
}

jobs::Job<> TopicWriter::fill_ledger() {
    const HighestIds ids = x_reader.state().marks().highest();
    for (auto records = x_ledger.lacking(ids); !records.empty(); records = x_ledger.lacking(ids)) {
        if (x_ledger.ids().empty()) {
            CO_TRY(co_await create_topic(x_ledger.place().topic));
        }
        const Producer plain{.sequence = -1, .is_transactional = false};
        CO_TRY(co_await produce(x_ledger.place().topic, plain, records));
        for (const Record& record : records) {
            x_ledger.take(record.key, *record.value);
        }
    }
    co_return {};
}

jobs::Job<> TopicWriter::try_filling_ledger() {
    if (x_loop.now() < x_ledger_retry) {
        co_return {};
    }
    if (const Status filled = co_await fill_ledger(); !filled) {
        x_ledger_retry = x_loop.now() + kLedgerRetry;
        log_warning(kLogComponent, "Ids could be given out again if {} were lost: {}",
                    x_options.topic, filled.error().message);
    }
    co_return {};
}

jobs::Job<> TopicWriter::tend(Instant deadline) {
    const Status read = co_await x_ledger.read();
    const HighestIds given = x_ledger.ids();
    CO_TRY(co_await x_reader.catch_up(deadline));
    for (const auto& [context, id] : given) {
        if (x_reader.state().marks().next(context).value_or(INT32_MAX) - 1 < id) {
            log_limited(LogLevel::warning, kLogComponent, x_loop.now(),
                        "The topic {} has lost schemas; ids up to {} stay taken in the context {}",
                        x_options.topic, id, context);
            x_reader.remember_id(context, id);
        }
    }
    if (!x_reader.leadership()) {
        co_return read;
    }
    const Status compacted = co_await keep_compacted();
    CO_TRY(read);
    CO_TRY(co_await try_filling_ledger());
    co_return compacted;
}

// The record that it writes shows the present leader epoch to the state before an id is chosen.
jobs::Job<> TopicWriter::fence(Instant deadline) {
    CO_TRY(co_await tend(deadline));
    const bool is_transactional = CO_TRY(co_await has_transactions());
    const kafka::Target target =
        is_transactional ? kafka::Target(x_coordinator) : kafka::AnyBroker{};
    kafka::InitProducerIdRequest request{.transactional_id = transactional_id(is_transactional),
                                         .transaction_timeout_ms = kTransactionTimeMs};
    const auto granted =
        CO_TRY(co_await ask(x_cluster, target, std::move(request), {.versions = {0, 4}}));
    CO_TRY(check_code(kafka::top_error(granted),
                      "cannot take the transactional id " + x_coordinator.key));
    const Producer producer{.id = granted.producer_id,
                            .epoch = granted.producer_epoch,
                            .is_transactional = is_transactional,
                            .leadership = x_reader.leadership()};
    const std::vector<Record> noop{{Key{.type = KeyType::noop}.to_string(), std::nullopt}};
    const std::int64_t offset = CO_TRY(co_await produce(x_options.topic, producer, noop));
    CO_TRY(co_await commit(producer));
    CO_TRY(co_await x_reader.read_past(offset, deadline));
    x_producer = producer;
    x_producer->sequence = 1;
    log_info(kLogComponent, "This replica writes to {} from offset {}", x_options.topic, offset);
    co_return {};
}

jobs::Job<TopicWriter::Basis> TopicWriter::prepare(Instant deadline) {
    CO_TRY(co_await check_no_confluent());
    if (x_producer && !x_producer->is_transactional) {
        const bool can_be_fenced = CO_TRY(co_await has_transactions());
        if (can_be_fenced) {
            x_producer.reset();
        }
    }
    while (x_loop.now() < deadline) {
        CO_TRY(co_await x_reader.catch_up(deadline));
        if (!x_reader.leadership()) {
            CO_TRY(co_await create_topic(x_options.topic));
            (void)co_await x_pause.wait(10ms);
        } else if (!x_producer || x_producer->leadership != x_reader.leadership()) {
            x_producer.reset();
            CO_TRY(co_await fence(deadline));
        } else {
            co_return Basis{x_reader.leadership(), x_reader.position()};
        }
    }
    co_return fail(Errc::timed_out, "the topic has no steady leader");
}

Status TopicWriter::check_write(const std::string& topic, kafka::ErrorCode code) const {
    using enum kafka::ErrorCode;
    if (code == policy_violation) {
        return fail(Errc::unsupported,
                    fmt::format("the topic {} is a mirror; write to the registry of "
                                "its source, or promote the link",
                                topic));
    }
    Status status = check_code(code, "cannot write to " + topic);
    if (code == producer_fenced || code == invalid_producer_epoch || code == invalid_txn_state ||
        code == invalid_producer_id_mapping || code == unknown_producer_id ||
        code == out_of_order_sequence_number) {
        status.error().code = Errc::conflict;
    }
    return status;
}

jobs::Job<std::int64_t> TopicWriter::produce(std::string topic, Producer producer,
                                             const std::vector<Record>& records) {
    if (producer.is_transactional) {
        kafka::AddPartitionsToTxnRequest adding{.v3_and_below_transactional_id = x_coordinator.key,
                                                .v3_and_below_producer_id = producer.id,
                                                .v3_and_below_producer_epoch = producer.epoch};
        adding.v3_and_below_topics.push_back({topic, {0}});
        const auto added = CO_TRY(co_await ask(x_cluster, x_coordinator, std::move(adding),
                                               {.versions = {0, 3}, .error_of = adding_error}));
        CO_TRY(check_write(topic, adding_error(added)));
    }
    kafka::RecordBatchBuilder builder({.producer_id = kafka::ProducerId(producer.id),
                                       .producer_epoch = kafka::ProducerEpoch(producer.epoch),
                                       .base_sequence = producer.sequence,
                                       .transactional = producer.is_transactional});
    for (const Record& record : records) {
        builder.add(
            {.timestamp = x_loop.wall_now().millis,
             .key = as_bytes(record.key),
             .value = record.value ? std::optional(as_bytes(*record.value)) : std::nullopt});
    }
    const Bytes batch = builder.build();
    kafka::ProduceRequest request{.transactional_id = transactional_id(producer.is_transactional),
                                  .acks = -1,
                                  .timeout_ms = kBrokerTimeMs};
    request.topics.push_back({.name = topic, .partitions = {{.records = {.bytes = batch}}}});
    const auto response = CO_TRY(co_await ask(
        x_cluster, kafka::LeaderOf{{topic, kafka::PartitionId(0)}}, std::move(request),
        {.versions = {3, 11}, .error_of = kafka::partition_error<kafka::ProduceResponse>}));
    CO_TRY(check_write(topic, kafka::partition_error(response)));
    co_return response.topics[0].partitions[0].base_offset;
}

jobs::Job<> TopicWriter::commit(Producer producer) {
    if (!producer.is_transactional) {
        co_return {};
    }
    const auto response =
        CO_TRY(co_await ask(x_cluster, x_coordinator,
                            kafka::EndTxnRequest{.transactional_id = x_coordinator.key,
                                                 .producer_id = producer.id,
                                                 .producer_epoch = producer.epoch,
                                                 .committed = true},
                            {.versions = {0, 4}}));
    // An earlier try of the same request may have succeeded, so no error here is a conflict.
    co_return check_code(kafka::top_error(response), "cannot commit to " + x_options.topic);
}

jobs::Job<> TopicWriter::append(const std::vector<Record>& records, Basis basis, Instant deadline) {
    if (!x_producer) {
        co_return fail(Errc::conflict, "this replica is not prepared to write");
    }
    Producer producer = *x_producer;
    x_producer.reset();
    const std::int64_t offset = CO_TRY(co_await produce(x_options.topic, producer, records));
    // The next fence aborts the transaction.
    if (offset != basis.position || basis.leadership != x_reader.leadership()) {
        co_return fail(producer.is_transactional ? Errc::conflict : Errc::io_error,
                       fmt::format("another program has written to {}", x_options.topic));
    }
    CO_TRY(co_await commit(producer));
    CO_TRY(co_await x_reader.read_past(offset + std::ssize(records) - 1, deadline));
    if (producer.sequence < INT32_MAX / 2) {
        producer.sequence += static_cast<std::int32_t>(records.size());
        x_producer = producer;
    }
    co_return co_await try_filling_ledger();
}

}  // namespace millrace::registry
