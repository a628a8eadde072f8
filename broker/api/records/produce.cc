// Checks a Produce request on arrival. ProduceQueue appends its batches, and ProduceOutcome responds.
#include <algorithm>

#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/api/records/produce_queue.h"
#include "broker/api/records/produce_scan.h"
#include "lib/kafka/record_batch.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {
namespace {

using kafka::ProduceRequest;

constexpr std::int16_t kProduceTopicIdsFrom = 13;
// Limits the reservation, because a request can name many partitions in few bytes.
constexpr std::size_t kReservedBatchesMax = 1024;

// Why one partition's records are refused.
struct ProduceError {
    ErrorCode code = ErrorCode::none;
    std::string message;
};

// Checks what the version of the request allows, and sets the batch's records unless there is
// nothing to append. From version 3 on, the records are exactly one batch of magic 2.
ProduceError take_records(const ProduceRequest& request, std::int16_t version, BytesView records,
                          ProducedBatch& produced) {
    constexpr std::int16_t kBatchesOnly = 3;
    constexpr std::int16_t kZstdFrom = 7;
    constexpr std::int16_t kAddsPartitionFrom = 12;
    const auto prefix = kafka::peek_batch(records);
    if (!prefix || prefix->size > records.size()) {
        if (version >= kBatchesOnly) {
            return {ErrorCode::invalid_record, "a partition without a record batch"};
        }
        return {};  // nothing to append, as Kafka sees it
    }
    if (prefix->magic != kafka::kMagicNow) {
        if (version >= kBatchesOnly) {
            return {ErrorCode::invalid_record,
                    "Produce of this version takes batches of magic 2 only"};
        }
        produced.records = records;
        return {};
    }
    const auto batch = kafka::BatchView::parse(records);
    if (!batch) {
        return {ErrorCode::invalid_record, batch.error().message};
    }
    const BytesView rest = records.subspan(batch->size());
    const auto second = kafka::peek_batch(rest);
    if (second && second->size <= rest.size()) {  // a part of one more does not count
        return {ErrorCode::invalid_record, "a partition with more than one record batch"};
    }
    if (batch->codec() == kafka::Codec::zstd && version < kZstdFrom) {
        return {ErrorCode::unsupported_compression_type, "zstd needs Produce version 7 or later"};
    }
    if (batch->is_transactional()) {
        if (!request.transactional_id) {
            return {ErrorCode::transactional_id_authorization_failed,
                    "a transactional batch without a transactional id"};
        }
        produced.transactional = {produced.id,
                                  {batch->producer_id().value(), batch->producer_epoch().value()},
                                  batch->base_sequence(),
                                  version >= kAddsPartitionFrom};
    }
    produced.records = batch->bytes();
    return {};
}

ProduceError check_partition(Services& services, const ProduceRequest& request,
                             std::int16_t version, BytesView records, ProducedBatch& batch) {
    if (request.acks < -1 || request.acks > 1) {
        return {ErrorCode::invalid_required_acks, "acks must be 0, 1 or -1"};
    }
    if (kafka::is_internal_topic(batch.id.topic)) {
        return {ErrorCode::invalid_topic_exception, "clients may not write to internal topics"};
    }
    if (const ErrorCode error = find_destination(services, batch); batch.partition == nullptr) {
        return {error, ""};
    }
    return take_records(request, version, records, batch);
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

std::size_t count_partitions(const ProduceRequest& request) {
    std::size_t count = 0;
    for (const auto& topic : request.topics) {
        count += topic.partitions.size();
    }
    return count;
}

// Validates the batch unless that needs a worker thread. What a network thread has not inflated is
// too large for the loop, too.
void validate_on_loop(Services& services, const runtime::FrameOrigin& origin,
                      ProducedBatch& batch) {
    const auto* scans = static_cast<const ProduceScan*>(origin.note.get());
    std::size_t no_budget = 0;
    batch.valid = log::validate_quickly(
        batch.records, batch.id, batch.partition->log().config(), services.loop.wall_now().millis,
        scans != nullptr ? scans->find(batch.records) : nullptr,
        scans != nullptr ? no_budget : services.offload.loop_budget(services.loop.now()));
}

}  // namespace

void handle_produce(Services& services, ProduceRequest request, Call<ProduceRequest> call) {
    if (request.acks == 0) {
        call.exempt_from_request_quota();
    }
    call.throttle(
        services.quotas.record_produce(call.client(), call.request_bytes(), services.loop.now()));
    const std::shared_ptr<ProduceQueue> queue =
        call.produce_queue() ? call.produce_queue()
                             : std::make_shared<ProduceQueue>(services, [] {});
    auto outcome = std::make_shared<ProduceOutcome>(services, call, request, queue->refused());
    const Access access(services, call);
    const bool may_use_id = may_use_transactional_id(access, request);
    std::vector<ProducedBatch> batches;
    batches.reserve(std::min(count_partitions(request), kReservedBatchesMax));
    for (std::size_t t = 0; t < request.topics.size(); ++t) {
        const auto& topic = request.topics[t];
        const ErrorCode denied = may_use_id
                                     ? access.check_topic(AclOperation::write, topic.name,
                                                          call.version() >= kProduceTopicIdsFrom)
                                     : ErrorCode::transactional_id_authorization_failed;
        for (std::size_t p = 0; p < topic.partitions.size(); ++p) {
            const auto& partition = topic.partitions[p];
            ProducedBatch batch{.index = {t, p},
                                .id = {topic.name, kafka::PartitionId(partition.index)},
                                .topic_id = topic.topic_id};
            ProduceError error = denied == ErrorCode::none
                                     ? check_partition(services, request, call.version(),
                                                       partition.records.bytes, batch)
                                     : ProduceError{denied, ""};
            if (error.code != ErrorCode::none) {
                batch.records = partition.records.bytes;
                outcome->refuse(batch, error.code, std::move(error.message));
                outcome->add_leader_hint(batch.index);
            } else if (!batch.records.empty()) {
                batch.owner = call.origin().buffer;
                validate_on_loop(services, call.origin(), batch);
                batches.push_back(std::move(batch));
            }
        }
    }
    queue->submit(std::move(outcome), std::move(batches), request.transactional_id);
}

}  // namespace millrace::broker::api
