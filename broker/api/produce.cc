#include <fmt/format.h>

#include <algorithm>

#include "broker/api/access.h"
#include "broker/api/handlers.h"
#include "broker/api/transaction_service.h"
#include "lib/kafka/message_set.h"
#include "lib/kafka/record_batch.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {
namespace {

using kafka::ErrorCode;
using kafka::ProduceRequest;
using kafka::ProduceResponse;

constexpr std::int16_t kAllInSync = -1;

// Collects the outcome of every partition; answers when the last one is in, or when followers take too long.
struct Produce {
    using Place = std::pair<std::size_t, std::size_t>;  // topic and partition in the answer

    Call<ProduceRequest> call;
    runtime::Loop& loop;
    std::int16_t acks = 0;
    Duration timeout{};
    ProduceResponse response;
    std::size_t open =
        1;  // appends that are not acknowledged, and one for the loop that starts them
    ErrorCode first_error = ErrorCode::none;
    std::vector<Place> waiting;  // appends with acks=all that are not acknowledged
    bool needs_followers = false;
    runtime::TimerId timer = runtime::TimerId::none;

    ProduceResponse::Topic::Partition& at(Place place) {
        return response.topics[place.first].partitions[place.second];
    }
    void refuse(Place place, ErrorCode error, std::string message) {
        ProduceResponse::Topic::Partition& answer = at(place);
        answer.error_code = wire_code(error);
        answer.base_offset = -1;
        if (!message.empty()) {
            answer.error_message = std::move(message);
        }
        if (first_error == ErrorCode::none) {
            first_error = error;
        }
    }

    void finish_one() {
        if (open == 0 || --open > 0) {
            return;
        }
        loop.cancel(timer);
        if (acks != 0) {
            call.respond(response);
        } else if (first_error == ErrorCode::none) {
            call.respond_nothing();
        } else {
            // A producer that asked for no answer learns of an error by losing the connection.
            call.refuse({Errc::invalid_argument,
                         fmt::format("Produce with acks=0 failed: {}", name_of(first_error))});
        }
    }

    // All appends are begun.
    static void finish_starting(const std::shared_ptr<Produce>& produce) {
        produce->finish_one();
        if (produce->open > 0 && produce->needs_followers) {
            produce->timer = produce->loop.run_after(produce->timeout, [produce] {
                for (const Place place : produce->waiting) {
                    produce->refuse(place, ErrorCode::request_timed_out,
                                    "the records were not stored everywhere in time");
                }
                produce->open = 1;
                produce->finish_one();
            });
        }
    }
};

using Partition = ProduceResponse::Topic::Partition;

void fill_leader_hint(Services& services, const std::string& topic, Produce& produce,
                      Partition& answer) {
    const controller::CachedPartition* known = services.metadata.partition(topic, answer.index);
    if (produce.call.version() < 10 || known == nullptr ||
        answer.error_code != wire_code(ErrorCode::not_leader_or_follower)) {
        return;
    }
    answer.current_leader = {known->leader, known->leader_epoch};
    const auto broker = services.metadata.broker(known->leader, produce.call.listener());
    const auto same = [&](const auto& endpoint) { return endpoint.node_id == known->leader; };
    if (broker && std::ranges::none_of(produce.response.node_endpoints, same)) {
        produce.response.node_endpoints.push_back(
            {broker->id, broker->host, broker->port, broker->rack});
    }
}

// The records of one partition before anybody looked into them.
struct Incoming {
    std::size_t topic = 0;  // places in the answer
    std::size_t partition = 0;
    replica::Partition* to = nullptr;
    BytesView records;  // exactly one batch, or a set of messages of magic 0 or 1
    ErrorCode error = ErrorCode::none;
    std::string message;
    std::optional<TransactionalWrite> transactional;

    bool is_old() const { return kafka::peek_batch(records)->magic != kafka::kMagicNow; }
    void refuse(ErrorCode why, std::string text) {
        error = why;
        message = std::move(text);
        records = {};
    }
};

// What the version of the request allows. From version 3 on it is exactly one batch of magic 2.
void check_version(const ProduceRequest& request, std::int16_t version, Incoming& incoming) {
    constexpr std::int16_t kBatchesOnly = 3;
    constexpr std::int16_t kZstdFrom = 7;
    const BytesView records = std::exchange(incoming.records, {});
    const auto prefix = kafka::peek_batch(records);
    if (!prefix || prefix->size > records.size()) {
        if (version >= kBatchesOnly) {
            incoming.refuse(ErrorCode::invalid_record, "a partition without a record batch");
        }
        return;  // nothing to append, as Kafka sees it
    }
    if (prefix->magic != kafka::kMagicNow) {
        if (version >= kBatchesOnly) {
            incoming.refuse(ErrorCode::invalid_record,
                            "Produce of this version takes batches of magic 2 only");
        }
        incoming.records = version >= kBatchesOnly ? BytesView{} : records;
        return;
    }
    const auto batch = kafka::BatchView::parse(records);
    if (!batch) {
        incoming.refuse(ErrorCode::invalid_record, batch.error().message);
        return;
    }
    const BytesView rest = records.subspan(batch->size());
    const auto second = kafka::peek_batch(rest);
    if (second && second->size <= rest.size()) {  // a part of one more does not count
        incoming.refuse(ErrorCode::invalid_record, "a partition with more than one record batch");
    } else if (batch->codec() == kafka::Codec::zstd && version < kZstdFrom) {
        incoming.refuse(ErrorCode::unsupported_compression_type,
                        "zstd needs Produce version 7 or later");
    } else if (batch->is_transactional() && !request.transactional_id) {
        incoming.refuse(ErrorCode::transactional_id_authorization_failed,
                        "a transactional batch without a transactional id");
    } else {
        incoming.records = batch->bytes();
        if (batch->is_transactional()) {
            const log::TopicPartition& id = incoming.to->id();
            incoming.transactional = {
                {id.topic, kafka::PartitionId(id.partition)},
                {batch->producer_id().value(), batch->producer_epoch().value()},
                batch->base_sequence()};
        }
    }
}

void check_partition(Services& services, const ProduceRequest& request, std::int16_t version,
                     const log::TopicPartition& id, Incoming& incoming) {
    if (kafka::is_internal_topic(id.topic)) {
        incoming.refuse(ErrorCode::invalid_topic_exception,
                        "clients may not write to internal topics");
        return;
    }
    const ServedPartition led = find_led(services, id.topic, id.partition, -1);
    if (led.partition == nullptr) {
        incoming.refuse(led.error, "");
        return;
    }
    incoming.to = led.partition;
    check_version(request, version, incoming);
}

// A request with a transactional batch is refused as a whole unless its client may use the transactional id.
bool may_use_transactional_id(const Access& access, const ProduceRequest& request) {
    const auto is_transactional = [](const auto& partition) {
        const auto batch = kafka::BatchView::parse(partition.records.bytes);
        return batch && batch->is_transactional();
    };
    const auto has_transactional = [&](const auto& topic) {
        return std::ranges::any_of(topic.partitions, is_transactional);
    };
    return !access.is_checked() || std::ranges::none_of(request.topics, has_transactional) ||
           (request.transactional_id &&
            access.may(AclOperation::write, ResourceType::transactional_id,
                       *request.transactional_id));
}

bool needs_verification(Services& services, const Incoming& incoming) {
    return incoming.transactional &&
           services.transactions.verifier().is_needed(*incoming.transactional);
}

// Refuses a transactional batch that its coordinator has not confirmed. Returns whether it may be appended.
bool admit(Services& services, Produce& produce, Produce::Place place,
           const TransactionalWrite& write) {
    constexpr std::int16_t kAbortableFrom = 11;
    const ErrorCode error =
        services.transactions.verifier().admit(write, produce.call.version() >= kAbortableFrom);
    if (error == ErrorCode::coordinator_not_available) {
        // As in Kafka: the error that every producer retries without fetching metadata.
        produce.refuse(place, ErrorCode::not_enough_replicas,
                       "the transaction coordinator cannot verify the batch now");
    } else if (error != ErrorCode::none) {
        produce.refuse(
            place, error,
            "the batch does not continue an ongoing transaction that includes this partition");
    }
    return error == ErrorCode::none;
}

void append(Services& services, const std::shared_ptr<Produce>& produce, const Incoming& incoming,
            const log::ValidBatch* validated) {
    const Produce::Place place{incoming.topic, incoming.partition};
    if (incoming.transactional && !admit(services, *produce, place, *incoming.transactional)) {
        return;
    }
    ++produce->open;
    const bool waits_for_all = produce->acks == kAllInSync;
    const log::AppendResult result =
        incoming.to->append({.records = incoming.records,
                             .leader_epoch = incoming.to->leadership().leader_epoch,
                             .validated = validated},
                            waits_for_all ? replica::Acks::all : replica::Acks::leader,
                            [produce, place](ErrorCode error) {
                                std::erase(produce->waiting, place);
                                if (error != ErrorCode::none && produce->open > 0) {
                                    produce->refuse(place, error, "");
                                }
                                produce->finish_one();
                            });
    Partition& answer = produce->at(place);
    answer.log_start_offset = result.log_start_offset;
    if (!result.ok()) {
        produce->refuse(place, result.error, result.message);
        for (const log::RecordError& error : result.record_errors) {
            answer.record_errors.push_back({error.index, error.message});
        }
        produce->finish_one();
        return;
    }
    if (waits_for_all) {
        produce->waiting.push_back(place);
        produce->needs_followers |= incoming.to->leadership().replicas.size() > 1;
    }
    answer.base_offset = result.first_offset;
    answer.log_append_time_ms = result.log_append_time;
}

// What a thread needs to validate the records of one partition: all of it is its own.
struct Job {
    Incoming incoming;
    log::TopicPartition id;
    log::LogConfig config;
    Bytes records;
    log::ValidBatch valid;

    void run(std::int64_t now_millis) {
        if (incoming.is_old()) {
            Result<Bytes> batch = kafka::batch_of_message_set(records, log::kInflatedBytesMax);
            if (!batch) {
                const Errc code = batch.error().code;
                valid.error = code == Errc::too_large     ? ErrorCode::message_too_large
                              : code == Errc::unsupported ? ErrorCode::invalid_record
                                                          : ErrorCode::corrupt_message;
                valid.message = batch.error().message;
                return;
            }
            records = std::move(*batch);
        }
        valid = log::validate_batch(records, id, config, now_millis);
    }
};

// For batches that are slow to validate or wait for their transaction coordinator.
// Other records of the client wait until these are in the log: those of one producer keep their order.
void append_from_threads(Services& services, const std::shared_ptr<Produce>& produce,
                         const std::vector<Incoming>& incoming,
                         const std::string& transactional_id) {
    std::vector<TransactionalWrite> writes;
    auto jobs = std::make_shared<std::vector<Job>>();
    for (const Incoming& one : incoming) {
        Job& job = jobs->emplace_back(
            Job{.incoming = one, .id = one.to->id(), .config = one.to->log().config()});
        job.records.assign(one.records.begin(), one.records.end());
        job.incoming.records = job.records;
        if (one.transactional) {
            writes.push_back(*one.transactional);
        }
    }
    const auto append_all = [&services, produce, jobs] {
        for (Job& job : *jobs) {
            const ServedPartition led = find_led(services, job.id.topic, job.id.partition, -1);
            if (led.partition == nullptr) {
                produce->refuse({job.incoming.topic, job.incoming.partition}, led.error, "");
                continue;
            }
            job.incoming.to = led.partition;
            job.incoming.records = job.records;  // old messages have become a batch
            append(services, produce, job.incoming, &job.valid);
        }
        Produce::finish_starting(produce);
        produce->call.hold_requests(false);
    };
    produce->call.hold_requests(true);
    services.offload.run(
        [jobs, now = services.loop.wall_now().millis] {
            for (Job& job : *jobs) {
                job.run(now);
            }
        },
        [&services, transactional_id, writes = std::move(writes), append_all] {
            services.transactions.verifier().verify(transactional_id, writes, append_all);
        });
}

}  // namespace

void handle_produce(Services& services, ProduceRequest request, Call<ProduceRequest> call) {
    if (request.acks == 0) {
        call.exempt_from_request_quota();
    }
    call.throttle(
        services.quotas.record_produce(call.client(), call.request_bytes(), services.loop.now()));
    auto produce = std::make_shared<Produce>(
        Produce{.call = call,
                .loop = services.loop,
                .acks = request.acks,
                .timeout = std::chrono::milliseconds(std::max(request.timeout_ms, 0))});
    const bool acks_known = request.acks >= -1 && request.acks <= 1;
    const Access access(services, call);
    const bool may_use_id = may_use_transactional_id(access, request);
    std::vector<Incoming> accepted;
    bool is_slow = false;
    for (const auto& topic : request.topics) {
        const bool may_write = may_use_id && access.may_on_topic(AclOperation::write, topic.name);
        auto& answers = produce->response.topics.emplace_back();
        answers.name = topic.name;
        answers.partitions.resize(topic.partitions.size());
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            const auto& part = topic.partitions[i];
            Partition& answer = answers.partitions[i];
            answer.index = part.index;
            answer.base_offset = -1;
            Incoming incoming{.topic = produce->response.topics.size() - 1,
                              .partition = i,
                              .records = part.records.bytes};
            if (!may_write) {
                incoming.refuse(may_use_id ? ErrorCode::topic_authorization_failed
                                           : ErrorCode::transactional_id_authorization_failed,
                                "");
            } else if (acks_known) {
                check_partition(services, request, call.version(), {topic.name, part.index},
                                incoming);
            } else {
                incoming.refuse(ErrorCode::invalid_required_acks, "acks must be 0, 1 or -1");
            }
            if (incoming.error != ErrorCode::none) {
                produce->refuse({incoming.topic, i}, incoming.error, std::move(incoming.message));
                fill_leader_hint(services, topic.name, *produce, answer);
            } else if (!incoming.records.empty()) {
                is_slow |= incoming.is_old() || needs_verification(services, incoming) ||
                           log::is_slow_to_validate(incoming.records, incoming.to->log().config());
                accepted.push_back(std::move(incoming));
            }
        }
    }
    if (is_slow) {
        append_from_threads(services, produce, accepted, request.transactional_id.value_or(""));
        return;
    }
    for (const Incoming& incoming : accepted) {
        append(services, produce, incoming, nullptr);
    }
    Produce::finish_starting(produce);
}

}  // namespace millrace::broker::api
