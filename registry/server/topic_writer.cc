#include "registry/server/topic_writer.h"

#include <fmt/format.h>

#include <algorithm>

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
constexpr std::size_t kReplicasWanted = 3;

template <class Element>
kafka::ErrorCode first_error(const std::vector<Element>& elements) {
    return elements.empty() ? kafka::ErrorCode::unknown_server_error
                            : kafka::top_error(elements[0]);
}

kafka::ErrorCode adding_error(const kafka::AddPartitionsToTxnResponse& response) {
    const auto& topics = response.results_by_topic_v3_and_below;
    return topics.empty() || topics[0].results_by_partition.empty()
               ? kafka::ErrorCode::unknown_server_error
               : kafka::error_from_wire(topics[0].results_by_partition[0].partition_error_code);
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

runtime::Job<> TopicWriter::check_no_confluent() {
    const std::string& group = x_options.confluent_group;
    const auto error_of = [](const kafka::DescribeGroupsResponse& described) {
        return first_error(described.groups);
    };
    const std::string action = fmt::format("cannot check that the group {} has no members", group);
    const auto response = CO_TRY(with_context(
        action, co_await ask(x_cluster, kafka::CoordinatorOf{kafka::CoordinatorType::group, group},
                             kafka::DescribeGroupsRequest{.groups = {group}},
                             {.versions = {0, 5}, .error_of = error_of})));
    CO_TRY(check_code(error_of(response), action));
    if (!response.groups[0].members.empty()) {
        co_return fail(Errc::unsupported,
                       fmt::format("the group {} has members, so another registry may "
                                   "write to {}; stop it first",
                                   group, x_options.topic));
    }
    co_return {};
}

runtime::Job<> TopicWriter::create_topic() {
    CO_TRY(co_await runtime::Answer<>(
        [&](auto then) { x_cluster.refresh(std::vector<std::string>(), std::move(then)); }));
    const auto replicas =
        std::clamp<std::size_t>(x_cluster.view().brokers().size(), 1, kReplicasWanted);
    kafka::CreateTopicsRequest request{.timeout_ms = kBrokerTimeMs};
    request.topics.push_back(
        {.name = x_options.topic,
         .num_partitions = 1,
         .replication_factor = static_cast<std::int16_t>(replicas),
         .configs = {{"cleanup.policy", "compact"},
                     {"unclean.leader.election.enable", "false"},
                     {"min.insync.replicas", replicas == kReplicasWanted ? "2" : "1"}}});
    const auto error_of = [](const kafka::CreateTopicsResponse& created) {
        const kafka::ErrorCode code = first_error(created.topics);
        return code == kafka::ErrorCode::topic_already_exists ? kafka::ErrorCode::none : code;
    };
    const auto response = CO_TRY(co_await ask(x_cluster, kafka::TheController{}, std::move(request),
                                              {.error_of = error_of}));
    co_return check_code(error_of(response), "cannot create the topic " + x_options.topic);
}

runtime::Job<> TopicWriter::check_compacted() {
    kafka::DescribeConfigsRequest request;
    request.resources.push_back({.resource_type = 2,
                                 .resource_name = x_options.topic,
                                 .configuration_keys = std::vector<std::string>{"cleanup.policy"}});
    const auto error_of = [](const kafka::DescribeConfigsResponse& described) {
        return first_error(described.results);
    };
    const auto response = CO_TRY(
        co_await ask(x_cluster, kafka::AnyBroker{}, std::move(request), {.error_of = error_of}));
    CO_TRY(check_code(error_of(response), "cannot read the settings of " + x_options.topic));
    const auto& configs = response.results[0].configs;
    if (configs.empty() || configs[0].value != "compact") {
        co_return fail(Errc::unsupported,
                       fmt::format("the topic {} could lose schemas; set its cleanup.policy to "
                                   "compact",
                                   x_options.topic));
    }
    co_return {};
}

// The record that it writes shows the present leader epoch to the state before an id is chosen.
runtime::Job<> TopicWriter::fence(Instant deadline) {
    CO_TRY(co_await check_compacted());
    const auto granted = CO_TRY(
        co_await ask(x_cluster, x_coordinator,
                     kafka::InitProducerIdRequest{.transactional_id = x_coordinator.key,
                                                  .transaction_timeout_ms = kTransactionTimeMs},
                     {.versions = {0, 4}}));
    CO_TRY(check_code(kafka::top_error(granted),
                      "cannot take the transactional id " + x_coordinator.key));
    const Producer producer{.id = granted.producer_id,
                            .epoch = granted.producer_epoch,
                            .leadership = x_reader.leadership()};
    const std::vector<Record> noop{{Key{.type = KeyType::noop}.to_string(), std::nullopt}};
    const std::int64_t offset = CO_TRY(co_await produce(producer, noop));
    CO_TRY(co_await commit(producer));
    CO_TRY(co_await x_reader.read_past(offset, deadline));
    x_producer = producer;
    x_producer->sequence = 1;
    log_info(kLogComponent, "This replica writes to {} from offset {}", x_options.topic, offset);
    co_return {};
}

runtime::Job<TopicWriter::Basis> TopicWriter::prepare(Instant deadline) {
    CO_TRY(co_await check_no_confluent());
    while (x_loop.now() < deadline) {
        CO_TRY(co_await x_reader.catch_up(deadline));
        if (!x_reader.leadership()) {
            CO_TRY(co_await create_topic());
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

Status TopicWriter::check_write(kafka::ErrorCode code) const {
    using enum kafka::ErrorCode;
    if (code == policy_violation) {
        return fail(Errc::unsupported,
                    fmt::format("the topic {} is a mirror; write to the registry of "
                                "its source, or promote the link",
                                x_options.topic));
    }
    Status status = check_code(code, "cannot write to " + x_options.topic);
    if (code == producer_fenced || code == invalid_producer_epoch || code == invalid_txn_state ||
        code == invalid_producer_id_mapping || code == unknown_producer_id ||
        code == out_of_order_sequence_number) {
        status.error().code = Errc::conflict;
    }
    return status;
}

runtime::Job<std::int64_t> TopicWriter::produce(Producer producer,
                                                const std::vector<Record>& records) {
    kafka::AddPartitionsToTxnRequest adding{.v3_and_below_transactional_id = x_coordinator.key,
                                            .v3_and_below_producer_id = producer.id,
                                            .v3_and_below_producer_epoch = producer.epoch};
    adding.v3_and_below_topics.push_back({x_options.topic, {0}});
    const auto added = CO_TRY(co_await ask(x_cluster, x_coordinator, std::move(adding),
                                           {.versions = {0, 3}, .error_of = adding_error}));
    CO_TRY(check_write(adding_error(added)));

    kafka::RecordBatchBuilder builder({.producer_id = kafka::ProducerId(producer.id),
                                       .producer_epoch = kafka::ProducerEpoch(producer.epoch),
                                       .base_sequence = producer.sequence,
                                       .transactional = true});
    for (const Record& record : records) {
        builder.add(
            {.timestamp = x_loop.wall_now().millis,
             .key = as_bytes(record.key),
             .value = record.value ? std::optional(as_bytes(*record.value)) : std::nullopt});
    }
    const Bytes batch = builder.build();
    kafka::ProduceRequest request{
        .transactional_id = x_coordinator.key, .acks = -1, .timeout_ms = kBrokerTimeMs};
    request.topics.push_back(
        {.name = x_options.topic, .partitions = {{.records = {.bytes = batch}}}});
    const auto response = CO_TRY(co_await ask(
        x_cluster, kafka::LeaderOf{{x_options.topic, kafka::PartitionId(0)}}, std::move(request),
        {.versions = {3, 11}, .error_of = kafka::partition_error<kafka::ProduceResponse>}));
    CO_TRY(check_write(kafka::partition_error(response)));
    co_return response.topics[0].partitions[0].base_offset;
}

runtime::Job<> TopicWriter::commit(Producer producer) {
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

runtime::Job<> TopicWriter::append(const std::vector<Record>& records, Basis basis,
                                   Instant deadline) {
    if (!x_producer) {
        co_return fail(Errc::conflict, "this replica is not prepared to write");
    }
    Producer producer = *x_producer;
    x_producer.reset();
    const std::int64_t offset = CO_TRY(co_await produce(producer, records));
    // The next fence aborts the transaction.
    if (offset != basis.position || basis.leadership != x_reader.leadership()) {
        co_return fail(Errc::conflict,
                       fmt::format("another program has written to {}", x_options.topic));
    }
    CO_TRY(co_await commit(producer));
    CO_TRY(co_await x_reader.read_past(offset + std::ssize(records) - 1, deadline));
    if (producer.sequence < INT32_MAX / 2) {
        producer.sequence += static_cast<std::int32_t>(records.size());
        x_producer = producer;
    }
    co_return {};
}

}  // namespace millrace::registry
