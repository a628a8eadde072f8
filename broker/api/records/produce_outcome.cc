#include "broker/api/records/produce_outcome.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/handlers.h"
#include "broker/api/call/refusals.h"
#include "broker/drivers/transaction_service.h"

namespace millrace::broker::api {

using kafka::ErrorCode;

namespace {

// Kafka reports the log start offset with every result of an append except these errors.
bool omits_log_start(ErrorCode error) {
    return error == ErrorCode::not_leader_or_follower || error == ErrorCode::message_too_large ||
           error == ErrorCode::record_list_too_large || error == ErrorCode::corrupt_message ||
           error == ErrorCode::kafka_storage_error;
}

// A batch has no topic name while its topic id is unknown.
std::size_t partition_hash(const ProducedBatch& batch) {
    return batch.topic_id.is_zero()
               ? std::hash<kafka::TopicPartition>()(batch.id)
               : std::hash<kafka::TopicIdPartition>()({batch.topic_id, batch.id.partition});
}

}  // namespace

ErrorCode find_destination(Services& services, ProducedBatch& batch) {
    const ServedPartition led = find_led(services, batch.id.topic, batch.id.partition.value(), -1);
    const bool is_other_topic =
        led.partition != nullptr && !batch.topic_id.is_zero() &&
        led.partition->log().topic_id().value_or(batch.topic_id) != batch.topic_id;
    batch.partition = is_other_topic ? nullptr : led.partition;
    return is_other_topic ? ErrorCode::unknown_topic_id : led.error;
}

ProduceOutcome::ProduceOutcome(Services& services, Call<kafka::ProduceRequest> call,
                               const kafka::ProduceRequest& request, RefusedBatches& refused)
    : x_services(services),
      x_refused(refused),
      x_loop(services.loop),
      x_call(std::move(call)),
      x_acks(request.acks),
      x_timeout(std::chrono::milliseconds(std::max(request.timeout_ms, 0))) {
    x_response.topics.reserve(request.topics.size());
    for (const auto& topic : request.topics) {
        auto& results = x_response.topics.emplace_back();
        results.name = topic.name;
        results.topic_id = topic.topic_id;
        results.partitions.resize(topic.partitions.size());
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            results.partitions[i].index = topic.partitions[i].index;
            results.partitions[i].base_offset = -1;
        }
    }
}

void ProduceOutcome::refuse(const ProducedBatch& batch, ErrorCode error, std::string message) {
    if (const auto header = log::parse_batch_header(batch.records)) {
        x_refusals.emplace_back(partition_hash(batch), *header, error);
    }
    set_error(batch.index, error, std::move(message));
}

void ProduceOutcome::set_error(ResponseIndex index, ErrorCode error, std::string message) {
    auto& result = at(index);
    // The errors that can follow finish_appending are not reported, so the services still exist.
    if (is_reported(error)) {
        const kafka::TopicPartition id{x_response.topics[index.first].name,
                                       kafka::PartitionId(result.index)};
        const auto& records = result.record_errors;
        report_refusal(
            x_services.events, x_call, events::of_partition(id), error,
            records.empty() ? message : records[0].batch_index_error_message.value_or(message));
    }
    result.error_code = wire_code(error);
    result.base_offset = -1;
    if (!message.empty()) {
        result.error_message = std::move(message);
    }
    if (x_first_error == ErrorCode::none) {
        x_first_error = error;
    }
}

void ProduceOutcome::add_leader_hint(ResponseIndex index) {
    constexpr std::int16_t kLeaderHintFrom = 10;
    auto& result = at(index);
    const controller::CachedPartition* known =
        x_services.metadata.partition(x_response.topics[index.first].name, result.index);
    if (x_call.version() < kLeaderHintFrom || known == nullptr ||
        result.error_code != wire_code(ErrorCode::not_leader_or_follower)) {
        return;
    }
    result.current_leader = {known->leader, known->leader_epoch};
    const auto broker = x_services.metadata.broker(known->leader, x_call.listener());
    const auto same = [&](const auto& endpoint) { return endpoint.node_id == known->leader; };
    if (broker && std::ranges::none_of(x_response.node_endpoints, same)) {
        x_response.node_endpoints.push_back({broker->id, broker->host, broker->port, broker->rack});
    }
}

bool ProduceOutcome::admit(const ProducedBatch& batch) {
    constexpr std::int16_t kAbortableFrom = 11;
    const ErrorCode error = x_services.transactions.verifier().admit(
        *batch.transactional, x_call.version() >= kAbortableFrom);
    if (error == ErrorCode::coordinator_not_available) {
        // As in Kafka: the error that every producer retries without fetching metadata.
        refuse(batch, ErrorCode::not_enough_replicas,
               "the transaction coordinator cannot verify the batch now");
    } else if (error == ErrorCode::concurrent_transactions) {
        refuse(batch, error, "the producer's previous transaction is not complete yet");
    } else if (error != ErrorCode::none) {
        // Kafka finds a wrong sequence in the append, so it reports the log start offset.
        if (error == ErrorCode::out_of_order_sequence_number) {
            at(batch.index).log_start_offset = batch.partition->log().log_start_offset();
        }
        refuse(batch, error,
               "the batch does not continue an ongoing transaction that includes this partition");
    }
    return error == ErrorCode::none;
}

void ProduceOutcome::append(const ProducedBatch& batch) {
    constexpr std::int16_t kAllInSync = -1;
    const ResponseIndex index = batch.index;
    if (!x_refused.empty()) {
        const ErrorCode error = x_refused.check(partition_hash(batch), batch.records,
                                                batch.partition->log().producers());
        if (error != ErrorCode::none) {
            set_error(index, error, "the producer has to send its previous batch again first");
            return;
        }
    }
    if (batch.transactional && !admit(batch)) {
        return;
    }
    ++x_open;
    const bool waits_for_all = x_acks == kAllInSync;
    const std::size_t number = x_unacknowledged.size();
    x_unacknowledged.emplace_back(index);
    const log::AppendResult appended = batch.partition->append(
        {.records = batch.records,
         .leader_epoch = batch.partition->leadership().leader_epoch,
         .validated = &*batch.valid,
         .owner = batch.owner},
        waits_for_all ? replica::Acks::all : replica::Acks::leader,
        [self = shared_from_this(), number](ErrorCode error) { self->acknowledge(number, error); });
    auto& result = at(index);
    result.log_start_offset = omits_log_start(appended.error) ? -1 : appended.log_start_offset;
    if (!appended.ok()) {
        for (const log::RecordError& error : appended.record_errors) {
            result.record_errors.push_back({error.index, error.message});
        }
        refuse(batch, appended.error, appended.message);
        acknowledge(number, ErrorCode::none);
        return;
    }
    x_needs_followers |= waits_for_all && batch.partition->leadership().replicas.size() > 1;
    result.base_offset = appended.first_offset;
    result.log_append_time_ms = appended.log_append_time;
}

void ProduceOutcome::acknowledge(std::size_t number, ErrorCode error) {
    const auto index = std::exchange(x_unacknowledged[number], std::nullopt);
    if (index && error != ErrorCode::none && x_open > 0) {
        set_error(*index, error, "");
    }
    finish_one();
}

void ProduceOutcome::finish_appending() {
    for (const auto& [partition, header, error] : x_refusals) {
        x_refused.note(partition, header, error);
    }
    finish_one();
    if (x_open == 0 || !x_needs_followers) {
        return;
    }
    x_timer = x_loop.run_after(x_timeout, [self = shared_from_this()] {
        for (const auto& index : self->x_unacknowledged) {
            if (index) {
                self->set_error(*index, ErrorCode::request_timed_out,
                                "the records were not stored everywhere in time");
            }
        }
        self->x_open = 1;
        self->finish_one();
    });
}

void ProduceOutcome::finish_one() {
    if (x_open == 0) {
        return;
    }
    --x_open;
    if (x_open > 0) {
        return;
    }
    x_loop.cancel(x_timer);
    if (x_acks != 0) {
        x_call.respond(x_response);
    } else if (x_first_error == ErrorCode::none) {
        x_call.respond_nothing();
    } else {
        // A producer that asked for no response learns of an error by losing the connection.
        x_call.refuse({Errc::invalid_argument,
                       fmt::format("Produce with acks=0 failed: {}", name_of(x_first_error))});
    }
}

}  // namespace millrace::broker::api
