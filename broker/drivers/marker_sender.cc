#include "broker/drivers/marker_sender.h"

#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {

using kafka::ErrorCode;

namespace {

constexpr Duration kMarkerRetryPause = 50ms;
constexpr Duration kWarnAfter = 30s;
constexpr Duration kMetadataDelay = 5s;  // by which the metadata may lag behind those of others
constexpr std::size_t kTransactionsPerRequest = 1000;
// The connection uses the highest that the receiver lists. Version 2 adds the transaction version.
constexpr kafka::VersionRange kMarkerVersions{0, 2};

}  // namespace

MarkerSender::MarkerSender(const Peers& peers, const controller::MetadataCache& metadata,
                           Hooks hooks)
    : x_loop(peers.runtime.loop),
      x_own_id(peers.own_id),
      x_metadata(metadata),
      x_hooks(std::move(hooks)),
      x_clients(peers, "txn-marker-sender") {}

MarkerSender::~MarkerSender() {
    x_loop.cancel(x_timer);
}

void MarkerSender::send(txn::WriteMarkers markers) {
    x_jobs[markers.ticket] = {.marker = markers.marker,
                              .unwritten = markers.partitions.size(),
                              .unsent = std::move(markers.partitions),
                              .since = x_loop.now()};
    dispatch_at(x_loop.now());
}

void MarkerSender::dispatch_at(Instant when) {
    if (x_timer_at && *x_timer_at <= when) {
        return;
    }
    x_loop.cancel(x_timer);
    x_timer_at = when;
    x_timer = x_loop.run_at(when, [this] {
        x_timer_at.reset();
        dispatch();
    });
}

void MarkerSender::dispatch() {
    std::erase_if(x_jobs, [this](const auto& item) { return !x_hooks.is_wanted(item.first); });
    std::map<std::int32_t, Batch> batches;
    std::vector<txn::Ticket> written;
    for (auto& [ticket, job] : x_jobs) {
        if (job.unwritten == 0) {
            written.push_back(ticket);
        } else if (job.retry_at > x_loop.now()) {
            dispatch_at(job.retry_at);
        } else {
            route(ticket, job, batches);
        }
    }
    for (const auto& [broker_id, batch] : batches) {
        transmit(broker_id, batch);
    }
    for (const txn::Ticket ticket : written) {
        x_jobs.erase(ticket);
        x_hooks.on_written(ticket);
    }
}

// A partition was in the metadata of the coordinator that added it to the transaction. Only one of offsets is added unseen.
bool MarkerSender::is_deleted(const kafka::TopicPartition& unknown, const Job& job) const {
    const Instant existed_at =
        unknown.topic == kafka::kGroupTopic ? job.since : std::min(job.since, x_elected_at);
    return x_metadata.topic(kafka::kTransactionTopic) != nullptr &&
           x_loop.now() - existed_at >= kMetadataDelay;
}

void MarkerSender::route(txn::Ticket ticket, Job& job, std::map<std::int32_t, Batch>& batches) {
    for (const kafka::TopicPartition& partition : std::exchange(job.unsent, {})) {
        const auto* known = x_metadata.partition(partition.topic, partition.partition.value());
        if (known == nullptr) {
            settle(ticket, partition,
                   is_deleted(partition, job) ? ErrorCode::none
                                              : ErrorCode::unknown_topic_or_partition);
        } else if (known->leader == x_own_id) {
            x_hooks.write_here(partition, job.marker, [this, ticket, partition](ErrorCode error) {
                settle(ticket, partition, error);
            });
        } else if (x_busy.contains(known->leader) ||
                   batches[known->leader].size() >= kTransactionsPerRequest) {
            job.unsent.insert(partition);
            dispatch_at(x_loop.now() +
                        kMarkerRetryPause);  // the leader may change before it answers
        } else {
            batches[known->leader][ticket].insert(partition);
        }
    }
}

void MarkerSender::transmit(std::int32_t broker_id, const Batch& batch) {
    kafka::Client* client = x_clients.find(broker_id);
    if (client == nullptr) {
        answered(batch, {});
        return;
    }
    kafka::WriteTxnMarkersRequest request;
    for (const auto& [ticket, partitions] : batch) {
        const txn::Marker& marker = x_jobs.at(ticket).marker;
        request.markers.push_back({.producer_id = marker.producer.id,
                                   .producer_epoch = marker.producer.epoch,
                                   .transaction_result = marker.commit,
                                   .coordinator_epoch = marker.coordinator_epoch,
                                   .transaction_version = marker.version});
        txn::group_by_topic(partitions, request.markers.back().topics);
    }
    x_busy.insert(broker_id);
    client->send(std::move(request), kMarkerVersions,
                 [this, broker_id, batch](Result<kafka::WriteTxnMarkersResponse> response) {
                     x_busy.erase(broker_id);
                     answered(batch,
                              std::move(response).value_or(kafka::WriteTxnMarkersResponse{}));
                     dispatch_at(x_loop.now());
                 });
}

// Partitions that the response does not name count as not reached.
void MarkerSender::answered(const Batch& batch, const kafka::WriteTxnMarkersResponse& response) {
    std::map<std::pair<std::int64_t, kafka::TopicPartition>, ErrorCode> errors;
    for (const auto& marker : response.markers) {
        for (const auto& topic : marker.topics) {
            for (const auto& partition : topic.partitions) {
                const kafka::TopicPartition at{topic.name,
                                               kafka::PartitionId(partition.partition_index)};
                errors[{marker.producer_id, at}] = kafka::error_from_wire(partition.error_code);
            }
        }
    }
    for (const auto& [ticket, partitions] : batch) {
        const auto job = x_jobs.find(ticket);
        if (job == x_jobs.end()) {
            continue;
        }
        for (const kafka::TopicPartition& partition : partitions) {
            const auto found = errors.find({job->second.marker.producer.id, partition});
            settle(ticket, partition,
                   found == errors.end() ? ErrorCode::leader_not_available : found->second);
        }
    }
}

void MarkerSender::settle(txn::Ticket ticket, const kafka::TopicPartition& partition,
                          ErrorCode error) {
    const auto found = x_jobs.find(ticket);
    if (found == x_jobs.end()) {
        return;
    }
    Job& job = found->second;
    const bool is_outdated = error == ErrorCode::invalid_producer_epoch;  // no retry can succeed
    if (is_outdated) {
        log_limited(
            LogLevel::warning, "txn", x_loop.now(),
            "{} gets no marker of producer {}: it knows a later epoch than {}; unless this coordinator has just moved, two "
            "producers have this id",
            partition.to_string(), job.marker.producer.id, job.marker.producer.epoch);
    }
    // A partition of a Java broker with an old message format has taken no record of the transaction either.
    // One that has become a mirror gets the end of its transactions from the source.
    if (error == ErrorCode::none || error == ErrorCode::unsupported_for_message_format ||
        error == ErrorCode::policy_violation || is_outdated) {
        if (--job.unwritten == 0) {
            dispatch_at(x_loop.now());
        }
        return;
    }
    // Also when the coordinator is fenced: then this broker is about to learn that it is no longer the coordinator.
    job.unsent.insert(partition);
    job.retry_at = x_loop.now() + kMarkerRetryPause;
    dispatch_at(job.retry_at);
    if (x_loop.now() - job.since >= kWarnAfter && !std::exchange(job.has_warned, true)) {
        log_warning(
            "txn",
            "the transaction of producer {} cannot complete until {} takes its marker: {}; check the leader and ISR of that partition",
            job.marker.producer.id, partition.to_string(), name_of(error));
    }
}

}  // namespace millrace::broker::api
