#include "tests/sim/tier/tier_admin.h"

#include <fmt/format.h>

#include "lib/kafka/configs.h"
#include "lib/kafka/features.h"
#include "lib/kafka/log_dirs.h"
#include "lib/kafka/record.h"
#include "lib/kafka/topics.h"
#include "lib/kafka/transactions.h"
#include "tests/sim/servers.h"

namespace millrace::sim::tier {

namespace {

constexpr std::int32_t kOrderTimeoutMillis = 3'000;
constexpr const char* kHeads = "/kafka/millrace_tier";

std::string head_path(const PartitionHistory& history) {
    return fmt::format("{}/{}/{}", kHeads, history.topic_id.to_string(), history.place.partition);
}

}  // namespace

Status TierAdmin::reassign(const Place& place, const std::vector<std::int32_t>& brokers) {
    kafka::AlterPartitionReassignmentsRequest request{.timeout_ms = kOrderTimeoutMillis};
    request.topics.push_back({place.topic, {{place.partition, brokers}}});
    TRY(x_caller.ask(kafka::TheController{}, request, 0));
    return {};
}

Status TierAdmin::elect_preferred(const Place& place) {
    kafka::ElectLeadersRequest request{.election_type = 0, .timeout_ms = kOrderTimeoutMillis};
    request.topic_partitions.emplace().push_back({place.topic, {place.partition}});
    TRY(x_caller.ask(kafka::TheController{}, request, 2));
    return {};
}

Status TierAdmin::move(const Place& place, std::int32_t broker, const std::string& directory) {
    kafka::AlterReplicaLogDirsRequest request;
    request.dirs.push_back({directory, {{place.topic, {place.partition}}}});
    TRY(x_caller.ask(kafka::BrokerId(broker), request, 2));
    return {};
}

Status TierAdmin::lower_level() {
    kafka::UpdateFeaturesRequest request{.timeout_ms = kOrderTimeoutMillis};
    request.feature_updates.push_back(
        {.feature = std::string(kafka::info_of(kafka::Feature::tier).name),
         .max_version_level = 0,
         .upgrade_type = 2});
    const auto response = TRY(x_caller.ask(kafka::TheController{}, request, 2));
    return response.error_code == 0 ? Status{}
                                    : fail(Errc::conflict, response.error_message.value_or(""));
}

Result<std::int64_t> TierAdmin::produce(const Place& place, std::int32_t broker,
                                        const Bytes& batch) {
    kafka::ProduceRequest request{.acks = -1, .timeout_ms = kOrderTimeoutMillis};
    request.topics.push_back(
        {.name = place.topic, .partitions = {{place.partition, kafka::Records{.bytes = batch}}}});
    const auto response = TRY(x_caller.ask(kafka::BrokerId(broker), request, 9));
    if (const auto error = kafka::partition_error(response); error != kafka::ErrorCode::none) {
        return fail(Errc::busy, fmt::format("broker {} answers {}", broker, kafka::name_of(error)));
    }
    return response.topics[0].partitions[0].base_offset;
}

// A step that has failed unnoticed makes the next one fail.
Status TierAdmin::abort_after(const Place& place, std::int32_t broker,
                              const std::function<Status()>& meanwhile) {
    const std::string name = "operator";
    const kafka::CoordinatorOf coordinator{kafka::CoordinatorType::transaction, name};
    const kafka::InitProducerIdRequest init{.transactional_id = name,
                                            .transaction_timeout_ms = 60'000};
    const auto producer = TRY(x_caller.ask(coordinator, init, 4));
    const kafka::AddPartitionsToTxnRequest add{
        .v3_and_below_transactional_id = name,
        .v3_and_below_producer_id = producer.producer_id,
        .v3_and_below_producer_epoch = producer.producer_epoch,
        .v3_and_below_topics = {{place.topic, {place.partition}}}};
    TRY(x_caller.ask(coordinator, add, 3));
    kafka::RecordBatchBuilder builder(
        {.producer_id = kafka::ProducerId(producer.producer_id),
         .producer_epoch = kafka::ProducerEpoch(producer.producer_epoch),
         .base_sequence = 0,
         .transactional = true});
    builder.add({.timestamp = x_caller.runtime().loop.wall_now().millis, .key = as_bytes(name)});
    const Bytes batch = builder.build();
    kafka::ProduceRequest write{
        .transactional_id = name, .acks = -1, .timeout_ms = kOrderTimeoutMillis};
    write.topics.push_back(
        {.name = place.topic, .partitions = {{place.partition, kafka::Records{.bytes = batch}}}});
    if (kafka::partition_error(TRY(x_caller.ask(kafka::BrokerId(broker), write, 9))) !=
        kafka::ErrorCode::none) {
        return fail(Errc::busy, "the batch of the transaction is refused");
    }
    TRY(meanwhile());
    const kafka::EndTxnRequest end{name, producer.producer_id, producer.producer_epoch, false};
    return TRY(x_caller.ask(coordinator, end, 3)).error_code == 0
               ? Status{}
               : fail(Errc::busy, "the abort is refused");
}

template <class T, class Request>
Result<T> TierAdmin::ask_coordinator(const Request& request) {
    zk::ClientOptions options;
    options.servers =
        zk::ConnectString::parse(fmt::format("{}:{}", x_coordinator, kZkPort)).value();
    options.session_timeout = 4s;
    std::unique_ptr<zk::Client> client;
    return x_caller.await<T>([&](const auto& then) {
        const runtime::Runtime& runtime = x_caller.runtime();
        client = std::make_unique<zk::Client>(runtime.loop, runtime.network, options,
                                              [](zk::SessionEvent) {});
        client->start();
        request(*client, [then](zk::Answer<T> answer) {
            if (answer.ok() || answer.error == zk::ErrorCode::no_node) {
                then(std::move(answer.value));
            } else {
                then(fail(Errc::busy, std::string(zk::name_of(answer.error))));
            }
        });
    });
}

Result<broker::bucket::Head> TierAdmin::head_of(const PartitionHistory& history) {
    const zk::NodeData stored =
        TRY(ask_coordinator<zk::NodeData>([&](zk::Client& client, const auto& then) {
            client.get_data(head_path(history), {}, then);
        }));
    return stored.data.empty() ? broker::bucket::Head() : broker::bucket::decode_head(stored.data);
}

Status TierAdmin::delete_head(const PartitionHistory& history) {
    TRY(ask_coordinator<zk::Nothing>([&](zk::Client& client, const auto& then) {
        client.remove(head_path(history), zk::kAnyVersion, then);
    }));
    return {};
}

Status TierAdmin::confirm_clock(std::int64_t now_millis) {
    TRY(ask_coordinator<zk::Stat>([&](zk::Client& client, const auto& then) {
        client.set_data("/kafka/cluster/millrace_clock", to_bytes(std::to_string(now_millis)),
                        zk::kAnyVersion, then);
    }));
    return {};
}

Result<std::set<std::string>> TierAdmin::znodes() {
    const zk::NodeChildren children = TRY(ask_coordinator<zk::NodeChildren>(
        [](zk::Client& client, const auto& then) { client.get_children(kHeads, {}, then); }));
    return std::set(children.names.begin(), children.names.end());
}

}  // namespace millrace::sim::tier
