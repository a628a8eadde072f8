// A broker without its network and its coordinators: log directory, partitions, groups and metadata behind the API handlers, in a
// world that moves only when a test says so.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/api/dispatch/api_dispatch.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/share_service.h"
#include "broker/drivers/transaction_service.h"
#include "broker/events/recorder.h"
#include "broker/queue/delivery/queues.h"
#include "broker/replica/replication.h"
#include "lib/base/check.h"
#include "tests/support/agreeable_cluster.h"
#include "tests/support/kept_exchange.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/silent_network.h"

namespace millrace::broker::testing {

using kafka::ErrorCode;

inline constexpr std::int32_t kLoneBrokerId = 1;

struct LoneBroker {
    static constexpr const char* kLogs = "/logs";
    static constexpr const char* kSecondLogs = "/second";
    enum class Disks { one, two };

    // settings: besides those that every broker needs.
    explicit LoneBroker(std::vector<Property> settings = {}, Disks disks = Disks::one)
        : config(lone_config(settings)), x_disks(disks) {
        CHECK(files.make_directories(kLogs));
        open();
    }

    // What is open is of no use afterwards; whoever holds on to the services lets go before.
    void crash() {
        queues.reset();
        services.reset();
        offload.reset();
        share.reset();
        transactions.reset();
        groups.reset();
        replication.reset();
        replicas.reset();
        directory.reset();
        second_directory.reset();
        files.crash();
        open();
    }

    // Makes the broker the leader of the first partitions of a topic. All replicas are in sync.
    void lead(const std::string& topic, std::int32_t partitions = 1,
              const std::vector<std::int32_t>& members = {kLoneBrokerId}) {
        kafka::UpdateMetadataRequest known;
        known.controller_epoch = 1;
        auto& told = known.topic_states.emplace_back();
        told.topic_name = topic;
        for (std::int32_t i = 0; i < partitions; ++i) {
            CHECK((*replicas->obtain({topic, kafka::PartitionId(i)}, {}, true))
                      ->apply({.leader = kLoneBrokerId,
                               .leader_epoch = 0,
                               .partition_epoch = 0,
                               .controller_epoch = 1,
                               .isr = members,
                               .replicas = members}));
            auto& state = told.partition_states.emplace_back();
            state.partition_index = i;
            state.leader = kLoneBrokerId;
            state.replicas = state.isr = members;
        }
        metadata.apply(known);
        disk.run_until_idle();
    }

    // Shows the request to the broker. The disk does nothing meanwhile.
    template <class Request>
    std::shared_ptr<KeptExchange> offer(const Request& request, std::int16_t version);
    // Shows the request to the broker and lets it do all it can without time passing.
    template <class Request>
    std::shared_ptr<KeptExchange> begin(const Request& request, std::int16_t version) {
        auto exchange = offer(request, version);
        disk.run_until_idle();
        return exchange;
    }
    // The answer to it; nothing when there is none yet.
    template <class Request>
    std::optional<kafka::ResponseOf<Request>> ask(const Request& request, std::int16_t version) {
        return answer_of<Request>(*begin(request, version));
    }
    template <class Request>
    static std::optional<kafka::ResponseOf<Request>> answer_of(const KeptExchange& exchange);

    settings::BrokerConfig config;
    millrace::testing::ManualLoop loop;
    millrace::testing::ManualDiskPool disk{loop};
    millrace::testing::MemoryFileSystem files;
    millrace::testing::SilentNetwork network;
    runtime::Runtime runtime{loop, network, files, disk};
    events::Recorder recorder{loop};
    AgreeableCluster cluster{loop};
    controller::MetadataCache metadata;
    api::Features features;
    std::unique_ptr<log::LogDirectory> directory;
    std::unique_ptr<log::LogDirectory> second_directory;  // null with Disks::one
    std::optional<replica::ReplicaSet> replicas;
    std::optional<replica::Replication> replication;
    std::optional<api::GroupService> groups;
    std::optional<api::TransactionService> transactions;
    std::optional<api::ShareService> share;
    std::optional<api::Offload> offload;
    std::optional<api::Services> services;
    std::optional<queue::Queues> queues;
    // How the queues reach the share coordinator. A test may put its own in its place.
    queue::SubmitState submit_share_state = [this](auto request, auto done) {
        share->client().submit(std::move(request), std::move(done));
    };
    api::ConnectionEnd* connection_end = nullptr;          // of the next requests
    std::shared_ptr<api::IdlePartitions> idle_partitions;  // of the next requests

 private:
    Disks x_disks;

    static Config lone_config(std::vector<Property> settings) {
        settings.insert(
            settings.end(),
            {{"broker.id", "1", 0}, {"log.dirs", kLogs, 0}, {"zookeeper.connect", "c:1", 0}});
        const ConfigSource source{.name = "", .entries = std::move(settings), .origin = "test"};
        auto built = Config::build(settings::schema(), std::span(&source, 1));
        CHECK(built.has_value());
        return std::move(*built);
    }

    std::unique_ptr<log::LogDirectory> open_directory(const char* path) {
        log::LogDirectoryOptions options;
        options.path = path;
        options.config_of = [this](const std::string&) { return config.values().topics.log; };
        auto opened = log::LogDirectory::open(runtime, std::move(options));
        CHECK(opened.has_value(), "what a broker wrote can be read again");
        (*opened)->invariants();
        return std::move(*opened);
    }

    void open() {
        directory = open_directory(kLogs);
        std::vector directories{directory.get()};
        if (x_disks == Disks::two) {
            second_directory = open_directory(kSecondLogs);
            directories.push_back(second_directory.get());
        }
        replicas.emplace(std::move(directories),
                         replica::Surroundings{.loop = loop, .broker_id = kLoneBrokerId});
        replication.emplace(
            runtime, *replicas,
            replica::Replication::Options{.broker_id = kLoneBrokerId,
                                          .broker_epoch = [] { return std::int64_t{5}; },
                                          .endpoint = [](std::int32_t) { return std::nullopt; },
                                          .controller = [] { return std::nullopt; }});
        groups.emplace(loop, *replicas, config, metadata, features);
        transactions.emplace(
            api::Peers{runtime, kLoneBrokerId, [](std::int32_t) { return std::nullopt; }}, config,
            *replicas, metadata, *groups, features);
        transactions->core().set_partition_count(1);
        share.emplace(api::Peers{runtime, kLoneBrokerId, [](std::int32_t) { return std::nullopt; }},
                      config, features, *replicas, metadata, *groups, [] {});
        queues.emplace(loop, *replicas, config.groups(), std::ref(submit_share_state));
        offload.emplace(disk);
        services.emplace(
            api::Services{.loop = loop,
                          .config = config,
                          .broker_id = kLoneBrokerId,
                          .cluster_id = "lone",
                          .broker_epoch = [] { return std::int64_t{5}; },
                          .features = features,
                          .replicas = *replicas,
                          .replication = *replication,
                          .metadata = metadata,
                          .groups = *groups,
                          .transactions = *transactions,
                          .share = *share,
                          .queues = *queues,
                          .cluster = cluster,
                          .offload = *offload,
                          .fetch_sessions = {config.values().fetch_sessions_max, loop.random()},
                          .on_metadata = [] {},
                          .recorder = &recorder});
    }
};

template <class Request>
std::shared_ptr<KeptExchange> LoneBroker::offer(const Request& request, std::int16_t version) {
    wire::Writer body;
    request.encode(body, version);
    auto exchange = std::make_shared<KeptExchange>();
    exchange->header.key = static_cast<kafka::ApiKey>(Request::kApiKey);
    exchange->header.version = version;
    exchange->listener = "PLAINTEXT";
    exchange->connection_end = connection_end;
    exchange->idle_partitions = idle_partitions;
    const Bytes bytes = body.take();
    api::dispatch(*services, exchange, wire::Reader(bytes));
    return exchange;
}

template <class Request>
std::optional<kafka::ResponseOf<Request>> LoneBroker::answer_of(const KeptExchange& exchange) {
    if (!exchange.answer) {
        return std::nullopt;
    }
    const kafka::RequestHeader& header = exchange.header;
    const BytesView frame = BytesView(*exchange.answer).subspan(kafka::kFrameLengthSize);
    auto parsed = kafka::parse_response_frame(frame, header.key, header.version);
    CHECK(parsed.has_value());
    auto response = kafka::ResponseOf<Request>::decode(parsed->body, header.version);
    CHECK(response.has_value());
    return std::move(*response);
}

}  // namespace millrace::broker::testing
