// A producer that reads a counter, writes records and raises the counter in one transaction, again and again.
#include <fmt/format.h>

#include "lib/kafka/error_code.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/hashing.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record.h"
#include "lib/kafka/topic_name.h"
#include "lib/kafka/transactions.h"
#include "tests/sim/kafka_workload.h"

namespace millrace::sim {

namespace {

using kafka::ErrorCode;

constexpr Duration kTransactionRetry = 50ms;
constexpr std::int32_t kSparePartition = kCounters;  // its offset is no counter

// The error of a response about one partition.
template <class Response>
ErrorCode error_of(const Response& response) {
    if (kafka::top_error(response) != ErrorCode::none) {
        return kafka::top_error(response);
    }
    if constexpr (requires { response.results_by_topic_v3_and_below; }) {
        return kafka::error_from_wire(response.results_by_topic_v3_and_below.at(0)
                                          .results_by_partition.at(0)
                                          .partition_error_code);
    } else if constexpr (requires { response.topics; }) {
        return kafka::error_from_wire(response.topics.at(0).partitions.at(0).error_code);
    }
    return ErrorCode::none;
}

// The versions that clients send, with one group or transaction in a request.
template <class Request>
constexpr kafka::VersionRange kVersions{Request::kMinVersion, kafka::kDefaultMaxVersion<Request>};
template <>
constexpr kafka::VersionRange kVersions<kafka::AddPartitionsToTxnRequest>{3, 3};
template <>
constexpr kafka::VersionRange kVersions<kafka::OffsetFetchRequest>{7, 7};

// The same for version 2 of the protocol.
template <class Request>
constexpr kafka::VersionRange kNewVersions = kVersions<Request>;
template <>
constexpr kafka::VersionRange kNewVersions<kafka::ProduceRequest>{12, 12};
template <>
constexpr kafka::VersionRange kNewVersions<kafka::TxnOffsetCommitRequest>{5, 5};
template <>
constexpr kafka::VersionRange kNewVersions<kafka::EndTxnRequest>{5, 5};

// Kafka 3.9 tells the transactions of one epoch apart by their order alone: a request that arrives late would count for the next one
// (KIP-890). So this producer takes a new epoch after each transaction in which it had to repeat a request.
// With version 2 it needs no such care, and it sends late copies of requests and markers on connections of their own.
class TransactionalProducerProgram : public Program {
 public:
    TransactionalProducerProgram(const runtime::Runtime& runtime, World& world,
                                 const std::string& name, std::int32_t counter,
                                 KafkaWorkload& workload)
        : x_loop(runtime.loop),
          x_world(world),
          x_name(name),
          x_counter(counter),
          x_id(fmt::format("counter-{}", counter)),
          x_workload(workload),
          x_history(workload.transactions),
          x_cluster(runtime.loop, runtime.network, workload.bootstrap, cluster_options(name)),
          x_late(runtime.loop, runtime.network, workload.bootstrap, cluster_options(name)),
          x_timeout_ms(runtime.loop.random().chance(0.5) ? 1'000 : 20'000) {
        x_workload.outstanding[x_name] = 1;  // until it has ended its last transaction
    }

    Status start() override {
        initialize(false);
        return {};
    }

 private:
    using Step = std::function<void()>;
    template <class Request>
    using Then = std::function<void(const kafka::ResponseOf<Request>&)>;

    kafka::Target coordinator() const {
        return kafka::CoordinatorOf{kafka::CoordinatorType::transaction, x_id};
    }
    static kafka::Target group() {
        return kafka::CoordinatorOf{kafka::CoordinatorType::group, std::string(kGroup)};
    }

    // The step does not run when the producer has started over meanwhile.
    void after(Duration pause, Step step) {
        x_loop.run_after(pause, [this, session = x_session, step = std::move(step)] {
            if (session == x_session) {
                step();
            }
        });
    }

    Duration up_to(std::int64_t millis) {
        return std::chrono::microseconds(x_loop.random().between(0, millis * 1'000));
    }

    template <class Request>
    kafka::VersionRange versions() const {
        return x_is_v2 ? kNewVersions<Request> : kVersions<Request>;
    }

    bool draws_late(double probability) {
        return (x_is_v2 || x_workload.has_late_requests) && x_loop.random().chance(probability);
    }

    // Sends the request later, whatever the producer does then. `kept` is what the request refers to.
    template <class Request>
    void send_late(const kafka::Target& target, const Request& request,
                   const std::shared_ptr<const Bytes>& kept = {}) {
        ++x_workload.counts["late requests"];
        x_loop.run_after(up_to(300), [=, this, range = versions<Request>()] {
            x_late.call<Request>(
                target, request,
                [this, kept](const Result<kafka::ResponseOf<Request>>& response) {
                    x_world.note(
                        x_name, "late",
                        fmt::format("{} {}", kafka::name_of(kafka::ApiKey{Request::kApiKey}),
                                    response ? kafka::name_of(error_of(*response)) : "unanswered"));
                },
                {.versions = range,
                 .error_of = error_of<kafka::ResponseOf<Request>>,
                 .retries_most = 0});
        });
    }

    // Sends a marker of the ended transaction once more, in the name of the partition's last coordinator.
    void repeat_marker(bool commits) {
        const bool is_of_offsets = x_loop.random().chance(0.4);
        const std::string topic(is_of_offsets ? kafka::kGroupTopic : kTopic);
        const auto partition = is_of_offsets
                                   ? kafka::partition_for_id(kGroup, 2)
                                   : static_cast<std::int32_t>(x_loop.random().below(kPartitions));
        const kafka::LeaderOf leader{{topic, kafka::PartitionId(partition)}};
        kafka::WriteTxnMarkersRequest request;
        request.markers.push_back({x_producer_id,
                                   static_cast<std::int16_t>(x_epoch + 1),
                                   commits,
                                   {{topic, {partition}}},
                                   -1,
                                   2});
        const auto send = [this, leader, request](
                              const Result<kafka::DescribeProducersResponse>& response) mutable {
            if (!response) {
                return;
            }
            for (const auto& known : response->topics.at(0).partitions.at(0).active_producers) {
                if (known.producer_id == request.markers[0].producer_id &&
                    known.coordinator_epoch >= 0) {
                    ++x_workload.counts["late requests"];
                    request.markers[0].coordinator_epoch = known.coordinator_epoch;
                    x_late.call(leader, request,
                                [](const Result<kafka::WriteTxnMarkersResponse>&) {},
                                {.versions = {2, 2}, .retries_most = 0});
                }
            }
        };
        x_loop.run_after(up_to(60), [this, leader, topic, partition, send] {
            x_late.call(
                leader, kafka::DescribeProducersRequest{{{topic, {partition}}}}, send,
                {.error_of = error_of<kafka::DescribeProducersResponse>, .retries_most = 0});
        });
    }

    // Asks until the request succeeds or is refused for good. again: what to do in place of repeating it.
    template <class Request>
    void ask(const kafka::Target& target, const Request& request, Then<Request> then,
             Step again = {}) {
        auto answered = [=, this,
                         session = x_session](const Result<kafka::ResponseOf<Request>>& response) {
            if (session != x_session) {
                return;
            }
            x_world.note(x_name, kafka::name_of(kafka::ApiKey{Request::kApiKey}),
                         response ? std::string(kafka::name_of(error_of(*response)))
                                  : response.error().message);
            if (!response) {
                x_has_repeated = true;
                after(
                    kTransactionRetry,
                    again ? again : [=, this] { ask<Request>(target, request, then); });
            } else if (const ErrorCode error = error_of(*response); error != ErrorCode::none) {
                refused(error);
            } else {
                then(*response);
            }
        };
        x_cluster.call<Request>(target, request, std::move(answered),
                                {.versions = versions<Request>(),
                                 .error_of = error_of<kafka::ResponseOf<Request>>,
                                 .retries_most = 0});
    }

    // Another producer or the time-out has fenced it; or a former coordinator, asked to verify a write, does not know the transaction.
    void refused(ErrorCode error) {
        using enum ErrorCode;
        // With version 2 this is the response to a commit after the time-out.
        const bool is_timed_out = x_is_v2 && error == invalid_txn_state;
        if (error != producer_fenced && error != invalid_producer_epoch && !is_timed_out &&
            error != transaction_abortable && error != invalid_producer_id_mapping) {
            x_world.violation(fmt::format("{} was refused with {}", x_name, kafka::name_of(error)));
        }
        ++x_session;
        after(up_to(2'000), [this] { initialize(false); });
    }

    // Ends whatever transaction the id has. is_bump: as its present producer (KIP-360), not as a new one.
    void initialize(bool is_bump) {
        ++x_session;
        if (!x_workload.prepared) {
            after(kTransactionRetry, [this] { initialize(false); });
            return;
        }
        ask<kafka::InitProducerIdRequest>(coordinator(),
                                          {.transactional_id = x_id,
                                           .transaction_timeout_ms = x_timeout_ms,
                                           .producer_id = is_bump ? x_producer_id : -1,
                                           .producer_epoch = is_bump ? x_epoch : std::int16_t{-1}},
                                          [this](const kafka::InitProducerIdResponse& response) {
                                              x_producer_id = response.producer_id;
                                              x_epoch = response.producer_epoch;
                                              x_sequences.clear();
                                              x_has_repeated = false;
                                              x_is_v2 = x_workload.uses_version_2 &&
                                                        x_loop.random().chance(0.85);
                                              if (x_workload.issuing) {
                                                  read_counter();
                                              } else {
                                                  x_workload.outstanding[x_name] = 0;
                                              }
                                          });
    }

    // A former coordinator of the group would answer with an old offset; one that has just stored a commit is the present one.
    void read_counter() {
        kafka::OffsetCommitRequest commit{.group_id = std::string(kGroup)};
        commit.topics.push_back(
            {.name = std::string(kTopic), .partitions = {{.partition_index = kSparePartition}}});
        ask<kafka::OffsetCommitRequest>(group(), commit, [this](const auto&) {
            kafka::OffsetFetchRequest fetch{.group_id = std::string(kGroup),
                                            .require_stable = true};
            fetch.topics.emplace().push_back({std::string(kTopic), {x_counter}});
            const auto take = [this](const kafka::OffsetFetchResponse& response) {
                x_number =
                    std::max<std::int64_t>(response.topics[0].partitions[0].committed_offset, 0);
                begin();
            };
            ask<kafka::OffsetFetchRequest>(group(), fetch, take, [this] { read_counter(); });
        });
    }

    // The partitions and the offset are written side by side.
    void begin() {
        Random& random = x_loop.random();
        x_transaction = x_history.begun(x_counter, x_number);
        x_begun = x_loop.now();
        const auto first = static_cast<std::int32_t>(random.below(kPartitions));
        const auto count = static_cast<std::int32_t>(random.between(1, kPartitions));
        x_unfinished = count + 1;
        x_must_abort = false;
        if (x_is_v2) {
            for (std::int32_t i = 0; i < count; ++i) {
                produce((first + i) % kPartitions);
            }
            raise_counter();
        } else {
            add_partitions(first, count);
        }
        if (random.chance(0.03)) {  // in the middle of whatever it does then
            after(up_to(30), [this] { initialize(x_loop.random().chance(0.5)); });
        }
    }

    // One after the other, as a coordinator takes them; the group's is the last.
    void add_partitions(std::int32_t partition, std::int32_t count) {
        if (count == 0) {
            ask<kafka::AddOffsetsToTxnRequest>(coordinator(),
                                               {x_id, x_producer_id, x_epoch, std::string(kGroup)},
                                               [this](const auto&) { raise_counter(); });
            return;
        }
        ask<kafka::AddPartitionsToTxnRequest>(
            coordinator(),
            {.v3_and_below_transactional_id = x_id,
             .v3_and_below_producer_id = x_producer_id,
             .v3_and_below_producer_epoch = x_epoch,
             .v3_and_below_topics = {{std::string(kTopic), {partition}}}},
            [this, partition, count](const auto&) {
                produce(partition);
                add_partitions((partition + 1) % kPartitions, count - 1);
            });
    }

    void produce(std::int32_t partition) {
        kafka::RecordBatchBuilder builder({.producer_id = kafka::ProducerId(x_producer_id),
                                           .producer_epoch = kafka::ProducerEpoch(x_epoch),
                                           .base_sequence = x_sequences[partition],
                                           .transactional = true});
        std::vector<std::string> values(1 + x_loop.random().below(3));
        for (std::string& value : values) {
            value = x_history.new_value(x_transaction, partition);
            builder.add({.timestamp = x_loop.wall_now().millis,
                         .key = as_bytes(value),
                         .value = as_bytes(value)});
        }
        x_sequences[partition] += builder.record_count();
        const auto batch =
            std::make_shared<const Bytes>(builder.build());  // the request refers to it
        kafka::ProduceRequest request{.transactional_id = x_id, .acks = -1, .timeout_ms = 5'000};
        request.topics.push_back({.name = std::string(kTopic),
                                  .partitions = {{partition, kafka::Records{.bytes = *batch}}}});
        const auto take = [this, partition, values, batch](const kafka::ProduceResponse& response) {
            std::int64_t offset = response.topics[0].partitions[0].base_offset;
            for (const std::string& value : values) {
                x_history.value_acknowledged(value, offset++);
            }
            if (x_loop.random().chance(0.3)) {
                produce(partition);
            } else {
                finish_part();
            }
        };
        const kafka::LeaderOf leader{{std::string(kTopic), kafka::PartitionId(partition)}};
        if (draws_late(0.1)) {
            send_late(leader, request, batch);
            if (x_loop.random().chance(0.3)) {  // the producer gives up on the only copy
                x_must_abort = true;
                finish_part();
                return;
            }
        }
        ask<kafka::ProduceRequest>(leader, request, take);
    }

    void raise_counter() {
        kafka::TxnOffsetCommitRequest request{.transactional_id = x_id,
                                              .group_id = std::string(kGroup),
                                              .producer_id = x_producer_id,
                                              .producer_epoch = x_epoch};
        request.topics.push_back(
            {.name = std::string(kTopic),
             .partitions = {{.partition_index = x_counter, .committed_offset = x_number + 1}}});
        if (draws_late(0.1)) {
            send_late(group(), request);
        }
        ask<kafka::TxnOffsetCommitRequest>(group(), request,
                                           [this](const auto&) { finish_part(); });
    }

    // A few transactions stay open for about as long as the shorter time-out.
    void finish_part() {
        if (--x_unfinished == 0) {
            after(up_to(x_loop.random().chance(0.02) ? 2'500 : 20),
                  [this] { end(x_loop.random().chance(0.7) && !x_must_abort); });
        }
    }

    void end(bool commits) {
        if (commits) {
            x_history.commit_asked(x_transaction);
        }
        const kafka::EndTxnRequest request{x_id, x_producer_id, x_epoch, commits};
        if (draws_late(0.3)) {
            send_late(coordinator(), request);
        }
        ask<kafka::EndTxnRequest>(
            coordinator(), request, [this, commits](const kafka::EndTxnResponse& response) {
                if (x_is_v2) {
                    take_epoch(response, commits);
                }
                if (commits) {
                    x_history.commit_acknowledged(x_transaction);
                    x_workload.answered(x_name, x_begun);
                    ++x_number;
                }
                after(up_to(x_loop.random().chance(0.5) ? 0 : 200), [this] { go_on(); });
            });
    }

    // A few producers return to the old protocol, as they do when the level is lowered.
    void take_epoch(const kafka::EndTxnResponse& response, bool commits) {
        if (draws_late(0.3)) {
            repeat_marker(commits);
        }
        const bool overflows = x_epoch == INT16_MAX - 1;
        if (overflows
                ? response.producer_id == x_producer_id
                : response.producer_id != x_producer_id || response.producer_epoch != x_epoch + 1) {
            x_world.violation(
                fmt::format("producer {} has ended epoch {} and got id {} with epoch {}",
                            x_producer_id, x_epoch, response.producer_id, response.producer_epoch));
        }
        x_workload.counts["overflows"] += overflows ? 1 : 0;
        x_producer_id = response.producer_id;
        x_epoch = response.producer_epoch;
        x_sequences.clear();
        x_has_repeated = false;
        x_is_v2 = x_loop.random().chance(0.98);
    }

    void go_on() {
        const bool upgrades = x_workload.uses_version_2 && !x_is_v2 && x_loop.random().chance(0.2);
        if (x_has_repeated || upgrades || !x_workload.issuing) {
            initialize(true);
        } else if (x_loop.random().chance(0.2)) {
            read_counter();
        } else {
            begin();
        }
    }

    runtime::Loop& x_loop;
    World& x_world;
    std::string x_name;
    std::int32_t x_counter;
    std::string x_id;  // transactional.id
    KafkaWorkload& x_workload;
    TransactionHistory& x_history;
    kafka::ClusterClient x_cluster;
    kafka::ClusterClient x_late;
    std::int32_t x_timeout_ms;

    std::uint64_t x_session = 0;  // rises whenever it starts over
    std::int64_t x_producer_id = -1;
    std::int16_t x_epoch = -1;
    std::map<std::int32_t, std::int32_t> x_sequences;  // the next of each partition
    bool x_has_repeated = false;
    bool x_is_v2 = false;
    std::int64_t x_number = 0;  // of the counter

    TransactionHistory::Id x_transaction = 0;
    Instant x_begun;
    std::int32_t x_unfinished = 0;  // its partitions, and its offset
    bool x_must_abort = false;
};

}  // namespace

MakeProgram kafka_transactional_producer(World& world, std::string name, std::int32_t counter,
                                         KafkaWorkload& workload) {
    return [&world, name, counter, &workload](const runtime::Runtime& runtime,
                                              const std::function<void(std::string)>&) {
        return std::make_unique<TransactionalProducerProgram>(runtime, world, name, counter,
                                                              workload);
    };
}

}  // namespace millrace::sim
