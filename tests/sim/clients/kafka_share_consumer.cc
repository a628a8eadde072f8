// A consumer of a share group (KIP-932). It accepts most records, releases or rejects some, and
// lets a few locks run out. Its heartbeats and its fetches run side by side.
#include <algorithm>
#include <optional>

#include "lib/kafka/configs.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/record.h"
#include "lib/kafka/share.h"
#include "tests/sim/clients/kafka_caller.h"

namespace millrace::sim {

namespace {

using kafka::ErrorCode;

class ShareConsumerProgram : public CallerProgram {
 public:
    ShareConsumerProgram(const runtime::Runtime& runtime, World& world, const std::string& name,
                         KafkaWorkload& workload)
        : CallerProgram(runtime, world, name, workload), x_member_id(workload.new_life(name)) {}

 private:
    static constexpr const char* kQueue = "workers";
    static constexpr const char* kResetSetting = "share.auto.offset.reset";
    static constexpr std::int8_t kGroupResource = 32;
    enum Type : std::int8_t { kGap, kAccept, kRelease, kReject };

    using Acknowledgements = std::map<QueueHistory::Place, Type>;
    struct Fetch {
        kafka::BrokerId broker;
        Instant sent;
    };

    void begin() override {
        kafka::IncrementalAlterConfigsRequest request;
        request.resources.push_back(
            {kGroupResource,
             kQueue,
             {{kResetSetting, 0, "earliest"},
              {"errors.deadletterqueue.topic.name", 0,
               x_workload.has_dead_letters ? QueueHistory::kDeadLetterTopic : ""},
              {"errors.deadletterqueue.copy.record.enable", 0, "true"},
              {"share.isolation.level", 0,
               x_workload.is_transactional ? "read_committed" : "read_uncommitted"}}});
        const auto take = [this](ErrorCode error,
                                 const kafka::IncrementalAlterConfigsResponse& response) {
            if (error == ErrorCode::none && response.responses.at(0).error_code == 0) {
                heartbeat();
                poll();
            } else {
                after_up_to(300, [this] { begin(); });
            }
        };
        ask(kafka::AnyBroker{}, request, 1, take);
    }

    // A leader that has not yet learned the setting would begin at the end of the log.
    void check_settings(kafka::BrokerId broker) {
        const kafka::DescribeConfigsRequest request{
            .resources = {{kGroupResource, kQueue, std::vector<std::string>{kResetSetting}}}};
        ask(broker, request, 4,
            [this, broker](ErrorCode, const kafka::DescribeConfigsResponse& response) {
                if (!response.results.empty() && !response.results[0].configs.empty() &&
                    response.results[0].configs[0].value == "earliest") {
                    x_workload.knows_queue_settings.insert(broker);
                }
                poll_after_failure(broker);
            });
    }

    void heartbeat() {
        const bool leaves = x_epoch > 0 && x_workload.issuing && x_random.chance(0.02);
        const kafka::ShareGroupHeartbeatRequest request{
            .group_id = kQueue,
            .member_id = x_member_id,
            .member_epoch = leaves ? -1 : x_epoch,
            .subscribed_topic_names = std::vector{std::string(kTopic)}};
        const auto take = [this, leaves](ErrorCode error,
                                         const kafka::ShareGroupHeartbeatResponse& response) {
            using enum ErrorCode;
            if (leaves || error == unknown_member_id || error == fenced_member_epoch) {
                x_epoch = 0;
                x_assigned.clear();
            } else if (error == none) {
                x_epoch = response.member_epoch;
                if (response.assignment) {
                    const auto& topics = response.assignment->topic_partitions;
                    x_assigned =
                        topics.empty() ? std::vector<std::int32_t>{} : topics[0].partitions;
                }
            } else if (error != kUnanswered) {
                report_fatal("ShareGroupHeartbeat", error);
            }
            after_up_to(600, [this] { heartbeat(); });
        };
        ask(kafka::CoordinatorOf{kafka::CoordinatorType::group, kQueue}, request, 1, take);
    }

    void poll() {
        if (x_assigned.empty()) {
            after_up_to(200, [this] { poll(); });
            return;
        }
        const std::int32_t partition = x_assigned[x_random.below(x_assigned.size())];
        const kafka::BrokerId leader =
            x_cluster.view().leader({std::string(kTopic), kafka::PartitionId(partition)});
        if (leader == kafka::kNoBroker) {
            poll_after_failure(leader);
        } else if (!x_workload.knows_queue_settings.contains(leader)) {
            check_settings(leader);
        } else {
            fetch(leader,
                  {{.topic_id = x_topic_id, .partitions = {{.partition_index = partition}}}}, {});
        }
    }

    void poll_after_failure(kafka::BrokerId broker) {
        x_sessions.erase(broker);
        after_up_to(300, [this] { refresh([this] { poll(); }); });
    }

    void fetch(kafka::BrokerId broker, std::vector<kafka::ShareRequestTopic> topics,
               const Acknowledgements& acknowledgements) {
        const Fetch fetch{broker, x_loop.now()};
        const kafka::ShareFetchRequest request{
            .group_id = kQueue,
            .member_id = x_member_id,
            .share_session_epoch = x_sessions[broker]++,
            .max_wait_ms = 200,
            .min_bytes = 1,
            .max_bytes = x_random.chance(0.2) ? 300 : 1 << 20,
            .max_records = static_cast<std::int32_t>(x_random.between(1, 60)),
            .batch_size = static_cast<std::int32_t>(x_random.between(1, 20)),
            .share_acquire_mode = static_cast<std::int8_t>(x_random.below(2)),
            .topics = std::move(topics)};
        ask(broker, request, 2,
            [this, fetch, acknowledgements](ErrorCode error,
                                            const kafka::ShareFetchResponse& response) {
                fetched(fetch, acknowledgements, error, response);
            });
    }

    void fetched(const Fetch& fetch, const Acknowledgements& sent, ErrorCode error,
                 const kafka::ShareFetchResponse& response) {
        Acknowledgements next;
        for (const auto& topic : response.responses) {
            for (const auto& partition : topic.partitions) {
                settle(sent, partition.partition_index, partition.acknowledge_error_code);
                take_records(fetch, partition, next);
                error = error == ErrorCode::none ? kafka::top_error(partition) : error;
            }
        }
        if (error != ErrorCode::none) {
            if (!kafka::is_retriable(error)) {
                report_fatal("ShareFetch", error);
            }
            poll_after_failure(fetch.broker);  // the locks run out
            return;
        }
        x_workload.answered(x_name, fetch.sent);
        if (next.empty()) {
            after_up_to(10, [this] { poll(); });
        } else {
            const bool is_slow = x_workload.issuing && x_random.chance(0.02);
            after_up_to(is_slow ? 2'000 : 20,
                        [this, broker = fetch.broker, next] { acknowledge(broker, next); });
        }
    }

    void take_records(const Fetch& fetch,
                      const kafka::ShareFetchResponse::Topic::Partition& partition,
                      Acknowledgements& next) {
        constexpr std::size_t kInflatedBytesMax = 1 << 20;
        std::map<std::int64_t, std::string> values;
        kafka::BatchReader batches(partition.records.bytes);
        while (batches.next()) {
            auto records = kafka::RecordReader::open(batches.batch(), kInflatedBytesMax);
            while (!batches.batch().is_control() && records && records->next()) {
                values[records->record().offset] = to_text(*records->record().value);
            }
        }
        for (const auto& range : partition.acquired_records) {
            x_world.note(x_name, "acquired",
                         fmt::format("partition {}, {} to {}, count {}", partition.partition_index,
                                     range.first_offset, range.last_offset, range.delivery_count));
            for (std::int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
                const QueueHistory::Place place{partition.partition_index, offset};
                if (!values.contains(offset)) {
                    next[place] = kGap;
                    continue;
                }
                x_workload.queue.delivered(place, values[offset], range.delivery_count, fetch.sent);
                x_workload.counts["redeliveries"] += range.delivery_count > 1 ? 1 : 0;
                next[place] = decide(place, range.delivery_count);
            }
        }
    }

    Type decide(const QueueHistory::Place& place, std::int16_t deliveries) {
        const bool is_poison = x_workload.has_dead_letters && place.second % 97 == 5;
        if (is_poison || (deliveries < 3 && x_random.chance(0.1))) {
            return kRelease;
        }
        if (x_random.chance(0.05)) {
            x_workload.queue.rejected(place);
            return kReject;
        }
        x_workload.queue.processed(place);
        return kAccept;
    }

    static bool finishes(Type type) { return type == kAccept || type == kReject; }

    void acknowledge(kafka::BrokerId broker, const Acknowledgements& acknowledgements) {
        kafka::ShareRequestTopic topic{.topic_id = x_topic_id};
        for (const auto& [place, type] : acknowledgements) {
            if (topic.partitions.empty() ||
                topic.partitions.back().partition_index != place.first) {
                topic.partitions.push_back({.partition_index = place.first});
            }
            auto& batches = topic.partitions.back().acknowledgement_batches;
            if (batches.empty() || batches.back().last_offset + 1 != place.second) {
                batches.push_back({.first_offset = place.second});
            }
            batches.back().last_offset = place.second;
            batches.back().acknowledge_types.push_back(type);
            if (finishes(type)) {
                x_workload.queue.acceptance_sent(place);
            }
        }
        if (x_random.chance(0.5)) {
            fetch(broker, {std::move(topic)}, acknowledgements);
            return;
        }
        const bool closes = x_random.chance(0.1);
        const kafka::ShareAcknowledgeRequest request{
            .group_id = kQueue,
            .member_id = x_member_id,
            .share_session_epoch = closes ? -1 : x_sessions[broker]++,
            .topics = {std::move(topic)}};
        const auto take = [=, this](ErrorCode error,
                                    const kafka::ShareAcknowledgeResponse& response) {
            for (const auto& answered : response.responses) {
                for (const auto& partition : answered.partitions) {
                    settle(acknowledgements, partition.partition_index, partition.error_code);
                }
            }
            if (error == ErrorCode::none && !closes) {
                poll();
            } else {
                poll_after_failure(broker);
            }
        };
        ask(broker, request, 2, take);
    }

    void settle(const Acknowledgements& sent, std::int32_t partition, std::int16_t error_code) {
        const ErrorCode error = kafka::error_from_wire(error_code);
        for (const auto& [place, type] : sent) {
            if (place.first != partition || !finishes(type)) {
                continue;
            }
            x_world.note(x_name, "acknowledged",
                         fmt::format("partition {}, {}: {}", partition, place.second,
                                     kafka::name_of(error)));
            if (error == ErrorCode::none) {
                x_workload.queue.acceptance_confirmed(place, x_loop.now());
                x_workload.answered(partition_progress(partition), x_loop.now());
            } else if (error == ErrorCode::invalid_record_state) {
                x_workload.queue.acceptance_refused(place);
                ++x_workload.counts["acceptances refused"];
            }
        }
    }

    std::string x_member_id;
    std::int32_t x_epoch = 0;
    std::vector<std::int32_t> x_assigned;
    std::map<kafka::BrokerId, std::int32_t> x_sessions;  // the epoch of the next request
};

}  // namespace

MakeProgram kafka_share_consumer(World& world, const std::string& name, KafkaWorkload& workload) {
    return [&world, name, &workload](const runtime::Runtime& runtime,
                                     const std::function<void(std::string)>&) {
        return std::make_unique<ShareConsumerProgram>(runtime, world, name, workload);
    };
}

}  // namespace millrace::sim
