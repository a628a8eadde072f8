#include "lib/kafka/client/producer.h"

#include <fmt/format.h>

#include "lib/base/check.h"
#include "lib/kafka/hashing.h"

namespace millrace::kafka {
namespace {

// Older versions carry message sets of another format.
constexpr std::int16_t kFirstWithBatches = 3;
// Later versions of AddPartitionsToTxn are for brokers.
constexpr std::int16_t kLastAddOfClients = 3;
// Earlier ones cannot say whether the topic may be created.
constexpr std::int16_t kFirstMetadata = 4;
// Each batch is a request, and a connection refuses more than 1,024 of them.
constexpr std::size_t kBatchesUnderWayMax = 256;

ErrorCode topic_error(const MetadataResponse& response) {
    return response.topics.empty() ? ErrorCode::unknown_topic_or_partition
                                   : error_from_wire(response.topics.front().error_code);
}

// That of the partition which has failed the request.
ErrorCode adding_error(const AddPartitionsToTxnResponse& response) {
    for (const auto& topic : response.results_by_topic_v3_and_below) {
        for (const auto& partition : topic.results_by_partition) {
            const ErrorCode code = error_from_wire(partition.partition_error_code);
            if (code != ErrorCode::none && code != ErrorCode::operation_not_attempted) {
                return code;
            }
        }
    }
    return ErrorCode::none;
}

// The broker has not written the batch, and expects another number or knows of none.
bool forgets_producer(ErrorCode code) {
    return code == ErrorCode::out_of_order_sequence_number ||
           code == ErrorCode::unknown_producer_id;
}

// A request without effect: the metadata of no topic.
MetadataRequest probe() {
    MetadataRequest request;
    request.topics.emplace();
    return request;
}

// In the broker's own words, if it has some (KIP-467).
SendError refused(const ProduceResponse& response) {
    const ErrorCode code = partition_error(response);
    std::string text(message_of(code));
    if (!response.topics.empty() && !response.topics.front().partitions.empty()) {
        text = response.topics.front().partitions.front().error_message.value_or(text);
    }
    return {code, fmt::format("{} ({})", text, name_of(code))};
}

SendError unanswered(const Error& error) {
    return {
        error.code == Errc::timed_out ? ErrorCode::request_timed_out : ErrorCode::network_exception,
        error.message};
}

}  // namespace

Producer::Producer(runtime::Loop& loop, ClusterClient& cluster, ProducerOptions options,
                   Events events)
    : x_loop(loop),
      x_cluster(cluster),
      x_options(std::move(options)),
      x_events(std::move(events)) {}

void Producer::start(std::move_only_function<void(Status)> then) {
    MetadataRequest request;
    request.allow_auto_topic_creation = true;
    request.topics.emplace();
    request.topics->emplace_back().name = x_options.topic;
    ClusterClient::Plan<MetadataRequest> plan;
    plan.versions.least = kFirstMetadata;
    // A topic that is being created has no leader at first: retried until it has.
    plan.error_of = topic_error;
    x_cluster.call<MetadataRequest>(
        AnyBroker{}, std::move(request),
        [this, then = std::move(then)](Result<MetadataResponse> response) mutable {
            if (!response) {
                then(fail(std::move(response).error()));
                return;
            }
            const ErrorCode code = topic_error(*response);
            if (code != ErrorCode::none || response->topics.front().partitions.empty()) {
                then(fail(peer_error(Errc::invalid_argument, code, std::string(message_of(code)))));
                return;
            }
            x_partitions.resize(response->topics.front().partitions.size());
            move_on();
            // Without the leaders, each partition would ask for the metadata of all.
            auto go_on = [this, then = std::move(then)](Status known) mutable {
                known&& x_options.idempotent ? learn_id(std::move(then)) : then(std::move(known));
            };
            x_cluster.refresh(std::vector<std::string>{x_options.topic}, std::move(go_on));
        },
        std::move(plan));
}

void Producer::learn_id(std::move_only_function<void(Status)> then) {
    InitProducerIdRequest request;
    request.transactional_id = x_options.transactional_id;
    request.transaction_timeout_ms = x_options.transaction_timeout_ms;
    x_cluster.call<InitProducerIdRequest>(
        coordinator(), std::move(request),
        [this, then = std::move(then)](const Result<InitProducerIdResponse>& response) mutable {
            if (!response) {
                then(fail(response.error()));
                return;
            }
            const ErrorCode code = error_from_wire(response->error_code);
            if (code != ErrorCode::none) {
                then(fail(peer_error(Errc::invalid_argument, code, std::string(message_of(code)))));
                return;
            }
            x_id = ProducerId(response->producer_id);
            x_epoch = ProducerEpoch(response->producer_epoch);
            then({});
        });
}

// Without transactions any broker gives out an id.
Target Producer::coordinator() const {
    if (!x_options.transactional_id) {
        return AnyBroker{};
    }
    return CoordinatorOf{CoordinatorType::transaction, *x_options.transactional_id};
}

// Adds all partitions whose batches wait for it. A coordinator takes one such request at a time.
void Producer::add_to_transaction() {
    if (std::exchange(x_adding, true)) {
        return;
    }
    std::vector<std::int32_t> added;
    for (std::size_t i = 0; i < x_partitions.size(); ++i) {
        if (!x_partitions[i].is_in_transaction && !x_partitions[i].closed.empty()) {
            added.push_back(static_cast<std::int32_t>(i));
        }
    }
    const auto take = [this, added](const Result<AddPartitionsToTxnResponse>& response) {
        const ErrorCode code = response ? adding_error(*response) : ErrorCode::none;
        const SendError error = response ? SendError{code, std::string(message_of(code))}
                                         : unanswered(response.error());
        for (const std::int32_t number : added) {
            const auto index = static_cast<std::size_t>(number);
            x_partitions[index].is_in_transaction = error.code == ErrorCode::none;
            while (!x_partitions[index].is_in_transaction && !x_partitions[index].closed.empty()) {
                retire(index, error);
            }
        }
        x_adding = false;
        for (std::size_t i = 0; i < x_partitions.size(); ++i) {
            pump(i);
        }
    };
    x_cluster.call<AddPartitionsToTxnRequest>(
        coordinator(),
        {.v3_and_below_transactional_id = *x_options.transactional_id,
         .v3_and_below_producer_id = x_id.value(),
         .v3_and_below_producer_epoch = x_epoch.value(),
         .v3_and_below_topics = {{x_options.topic, added}}},
        take, {.versions = {0, kLastAddOfClients}, .error_of = adding_error});
}

void Producer::end_transaction(std::move_only_function<void(Status)> then) {
    CHECK(idle() && x_options.transactional_id.has_value());
    x_flushing = false;
    bool has_begun = false;
    for (Partition& partition : x_partitions) {
        has_begun |= std::exchange(partition.is_in_transaction, false);
    }
    if (!has_begun) {
        then({});
        return;
    }
    x_cluster.call<EndTxnRequest>(
        coordinator(), {*x_options.transactional_id, x_id.value(), x_epoch.value(), x_lost == 0},
        [then = std::move(then)](const Result<EndTxnResponse>& response) mutable {
            if (!response) {
                then(fail(response.error()));
            } else if (const ErrorCode code = top_error(*response); code != ErrorCode::none) {
                then(fail(peer_error(Errc::conflict, code, std::string(message_of(code)))));
            } else {
                then({});
            }
        });
}

Status Producer::add(const Message& message) {
    CHECK(!x_partitions.empty(), "messages come after start");
    Record record;
    record.timestamp = message.timestamp.value_or(x_loop.wall_now().millis);
    record.key = message.key;
    record.value = message.value;
    record.headers = message.headers;
    const std::size_t size = record_size_max(record);
    if (size + kBatchHeaderSize > x_options.request_bytes_max) {
        ++x_lost;
        return fail(Errc::too_large,
                    fmt::format("The message is {} bytes when serialized which is larger than {}, "
                                "which is the value of the max.request.size configuration.",
                                size + kBatchHeaderSize, x_options.request_bytes_max));
    }
    const std::size_t index = message.partition ? *message.partition : choose(message);
    if (index >= partitions()) {
        ++x_lost;
        return fail(Errc::not_found, fmt::format("the topic {} has no partition {}; its last is {}",
                                                 x_options.topic, index, partitions() - 1));
    }
    Partition& partition = x_partitions[index];
    if (partition.open != nullptr && partition.open->size() + size > x_options.batch_bytes) {
        close_batch(index);
        pump(index);  // a full batch does not linger
        // A message without a key goes on elsewhere.
        if (!message.partition && is_sticky(message) && index != x_sticky) {
            return add(message);
        }
    }
    if (partition.open == nullptr) {
        open_batch(index);
    }
    const std::size_t before = partition.open->size();
    partition.open->add(record);
    partition.open_contents.tags.push_back(message.tag);
    partition.open_contents.value_bytes += message.value ? message.value->size() : 0;
    x_buffered += partition.open->size() - before;
    schedule(index);
    return {};
}

bool Producer::is_sticky(const Message& message) const {
    return x_options.partitioner == Partitioner::sticky ||
           (x_options.partitioner == Partitioner::by_key && !message.key);
}

std::size_t Producer::choose(const Message& message) {
    if (is_sticky(message)) {
        return x_sticky;
    }
    if (x_options.partitioner == Partitioner::round_robin) {
        return x_next_in_turn++ % x_partitions.size();
    }
    return static_cast<std::size_t>(
        partition_for_key(*message.key, static_cast<std::int32_t>(x_partitions.size())));
}

// Chooses where the next messages without a key go: a partition with nothing to do, when there is one.
void Producer::move_on() {
    std::vector<std::size_t> idle;
    for (std::size_t i = 0; i < x_partitions.size(); ++i) {
        if (!x_partitions[i].under_way && x_partitions[i].closed.empty()) {
            idle.push_back(i);
        }
    }
    x_sticky = idle.empty() ? x_loop.random().below(x_partitions.size())
                            : idle[x_loop.random().below(idle.size())];
}

void Producer::open_batch(std::size_t index) {
    Partition& partition = x_partitions[index];
    BatchOptions options;
    options.codec = x_options.codec;
    options.transactional = x_options.transactional_id.has_value();
    partition.open = std::make_unique<RecordBatchBuilder>(options);
    x_buffered += partition.open->size();
}

void Producer::close_batch(std::size_t index) {
    Partition& partition = x_partitions[index];
    const std::size_t counted = partition.open->size();
    partition.closed.push_back({.bytes = partition.open->build(),
                                .contents = std::exchange(partition.open_contents, {}),
                                .closed_at = x_loop.now(),
                                .counted = counted});
    partition.open.reset();
    if (index == x_sticky) {
        move_on();
    }
}

void Producer::schedule(std::size_t index) {
    Partition& partition = x_partitions[index];
    if (partition.under_way || partition.is_queued || partition.lingering) {
        return;
    }
    partition.lingering = true;
    const auto stop_lingering = [this, index] {
        x_partitions[index].lingering = false;
        pump(index);
    };
    if (x_options.linger > Duration{} && !x_flushing && partition.closed.empty()) {
        x_loop.run_after(x_options.linger, stop_lingering);
    } else {
        x_loop.at_turn_end(stop_lingering);
    }
}

void Producer::flush() {
    x_flushing = true;
    for (std::size_t i = 0; i < x_partitions.size(); ++i) {
        pump(i);
    }
}

void Producer::pump(std::size_t index) {
    Partition& partition = x_partitions[index];
    if (partition.under_way) {
        return;
    }
    if (partition.closed.empty() && partition.open != nullptr) {
        close_batch(index);
    }
    if (partition.closed.empty() || x_renewing) {
        return;
    }
    if (x_lacks_id) {
        renew_id();
        return;
    }
    if (x_options.transactional_id && !partition.is_in_transaction) {
        add_to_transaction();
        return;
    }
    if (x_under_way == kBatchesUnderWayMax) {
        if (!std::exchange(partition.is_queued, true)) {
            x_queued.push_back(index);
        }
        return;
    }
    ++x_under_way;
    partition.under_way = true;
    if (x_options.idempotent) {
        number(partition);
    }
    const Client* const leader = x_cluster.connection(x_cluster.view().leader(partition_at(index)));
    if (leader != nullptr && leader->connected()) {
        transmit(index);
    } else {
        reach_leader(index);
    }
}

void Producer::pump_queued() {
    while (x_under_way < kBatchesUnderWayMax && !x_queued.empty()) {
        const std::size_t index = x_queued.front();
        x_queued.pop_front();
        x_partitions[index].is_queued = false;
        expire(index);
        pump(index);
    }
}

// Waits until the leader answers. As in Java's producer, that wait uses up none of a batch's retries.
void Producer::reach_leader(std::size_t index) {
    ClusterClient::Plan<MetadataRequest> plan;
    plan.versions.least = kFirstMetadata;
    x_cluster.call<MetadataRequest>(
        LeaderOf{partition_at(index)}, probe(),
        [this, index](const Result<MetadataResponse>& response) {
            if (response) {
                transmit(index);
            } else {
                finish(index, unanswered(response.error()));
            }
        },
        std::move(plan));
}

TopicPartition Producer::partition_at(std::size_t index) const {
    return {x_options.topic, PartitionId(static_cast<std::int32_t>(index))};
}

// Retries keep the number, by which the broker knows them.
void Producer::number(Partition& partition) {
    Batch& batch = partition.closed.front();
    if (std::exchange(batch.has_number, true)) {
        return;
    }
    set_producer(batch.bytes, x_id, x_epoch, partition.next_sequence);
    // Sequence numbers wrap from 2^31-1 to 0.
    partition.next_sequence =
        static_cast<std::int32_t>((static_cast<std::uint32_t>(partition.next_sequence) +
                                   static_cast<std::uint32_t>(batch.contents.tags.size())) &
                                  0x7fffffffU);
}

// Nothing leaves until the new id is there. Without one, what waits is lost.
void Producer::renew_id() {
    if (std::exchange(x_renewing, true)) {
        return;
    }
    for (Partition& partition : x_partitions) {
        partition.next_sequence = 0;
    }
    learn_id([this](const Status& learned) {
        x_renewing = false;
        x_lacks_id = !learned;
        for (std::size_t i = 0; i < x_partitions.size(); ++i) {
            while (!learned && !x_partitions[i].under_way && !x_partitions[i].closed.empty()) {
                retire(i, unanswered(learned.error()));
            }
            pump(i);
        }
        pump_queued();
    });
}

ProduceRequest Producer::request_for(std::size_t index) const {
    ProduceRequest request;
    request.transactional_id = x_options.transactional_id;
    request.acks = x_options.acks;
    request.timeout_ms = x_options.timeout_ms;
    auto& topic = request.topics.emplace_back();
    topic.name = x_options.topic;
    auto& partition = topic.partitions.emplace_back();
    partition.index = static_cast<std::int32_t>(index);
    partition.records.bytes = x_partitions[index].closed.front().bytes;
    return request;
}

void Producer::transmit(std::size_t index) {
    if (x_options.acks == 0) {
        transmit_unanswered(index);
        return;
    }
    ClusterClient::Plan<ProduceRequest> plan;
    plan.versions.least = kFirstWithBatches;
    plan.error_of = partition_error<ProduceResponse>;
    plan.retries_most = x_options.retries_most;
    // The bytes live in `closed` until the answer, longer than any encoding of the request.
    x_cluster.call<ProduceRequest>(
        LeaderOf{partition_at(index)}, request_for(index),
        [this, index](const Result<ProduceResponse>& response) { answered(index, response); },
        std::move(plan));
}

// With acks=0 the answer to a probe behind the batch tells that the broker has read it. Until then it counts as buffered: else
// batches would pile up in the connection without a bound, and be lost when the process ends.
void Producer::transmit_unanswered(std::size_t index) {
    Client* const client = x_cluster.connection(x_cluster.view().leader(partition_at(index)));
    if (client == nullptr) {
        reach_leader(index);
        return;
    }
    RawRequest raw;
    raw.key = ApiKey::produce;
    raw.versions = {kFirstWithBatches, kDefaultMaxVersion<ProduceRequest>};
    raw.answered = false;
    raw.encode = [request = request_for(index)](wire::Writer& writer, std::int16_t version) {
        request.encode(writer, version);
    };
    const auto handed_over = std::make_shared<Status>();
    raw.then = [handed_over](const Result<RawAnswer>& answer) {
        if (!answer) {
            *handed_over = fail(answer.error());
        }
    };
    client->send_raw(std::move(raw));
    client->send<MetadataRequest>(
        probe(), {kFirstMetadata, kDefaultMaxVersion<MetadataRequest>},
        [this, index, handed_over](const Result<MetadataResponse>& response) {
            if (response && *handed_over) {
                finish(index, std::nullopt);
                return;
            }
            // A broker that leads no more can only say so by closing the connection.
            const SendError error = unanswered(response ? handed_over->error() : response.error());
            x_cluster.refresh(std::vector<std::string>{x_options.topic},
                              [this, index, error](const Status&) { finish(index, error); });
        });
}

void Producer::answered(std::size_t index, const Result<ProduceResponse>& response) {
    if (!response) {
        finish(index, unanswered(response.error()));
        return;
    }
    const ErrorCode code = partition_error(*response);
    if (code == ErrorCode::none || code == ErrorCode::duplicate_sequence_number) {
        finish(index, std::nullopt, response->topics.front().partitions.front().base_offset);
        return;
    }
    Batch& batch = x_partitions[index].closed.front();
    if (forgets_producer(code) && !x_options.transactional_id &&
        !std::exchange(batch.begins_anew, true)) {
        batch.has_number = false;
        x_partitions[index].under_way = false;
        --x_under_way;
        renew_id();
        return;
    }
    finish(index, refused(*response));
}

void Producer::finish(std::size_t index, const std::optional<SendError>& error,
                      std::int64_t base_offset) {
    Partition& partition = x_partitions[index];
    partition.under_way = false;
    --x_under_way;
    retire(index, error, base_offset);
    if (error) {
        expire(index);
    }
    if (error && x_options.idempotent && !x_options.transactional_id) {
        renew_id();
    }
    pump_queued();
    if (!partition.closed.empty() || x_flushing || full()) {
        pump(index);
    } else if (partition.open != nullptr) {
        schedule(index);
    }
}

void Producer::expire(std::size_t index) {
    const Partition& partition = x_partitions[index];
    while (!partition.under_way && !partition.closed.empty() &&
           x_loop.now() - partition.closed.front().closed_at >= x_options.delivery_timeout) {
        retire(index,
               SendError{ErrorCode::request_timed_out, "not sent within delivery.timeout.ms"});
    }
}

// Takes the oldest batch of the partition out of the buffer and reports it.
void Producer::retire(std::size_t index, const std::optional<SendError>& error,
                      std::int64_t base_offset) {
    Partition& partition = x_partitions[index];
    const Batch batch = std::move(partition.closed.front());
    partition.closed.pop_front();
    x_buffered -= batch.counted;
    if (error) {
        const std::size_t count = batch.contents.tags.size();
        x_lost += count;
        x_events.on_loss(fmt::format("Error when sending {} message{} to topic {} partition {}: {}",
                                     count, count == 1 ? "" : "s", x_options.topic, index,
                                     error->message));
    }
    x_events.on_outcome({.partition = static_cast<std::int32_t>(index),
                         .base_offset = base_offset,
                         .tags = batch.contents.tags,
                         .value_bytes = batch.contents.value_bytes,
                         .error = error});
}

}  // namespace millrace::kafka
