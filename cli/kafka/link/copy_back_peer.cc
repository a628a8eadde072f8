#include "cli/kafka/link/copy_back_peer.h"

#include <fmt/format.h>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/jobs/signal.h"
#include "lib/kafka/admin/share_state.h"

namespace millrace::cli {
namespace {

using kafka::ErrorCode;

// Below the client's own limit, so that the broker answers first.
constexpr std::int32_t kProduceTimeoutMs = 20'000;
constexpr Duration kReplicationTime = 60s;
constexpr Duration kReplicationPause = 100ms;

// The first error among the markers. An answer without them is an error too.
ErrorCode marker_error(const kafka::WriteTxnMarkersResponse& response) {
    for (const auto& marker : response.markers) {
        if (const ErrorCode code = kafka::partition_error(marker); code != ErrorCode::none) {
            return code;
        }
    }
    return response.markers.empty() ? ErrorCode::unknown_server_error : ErrorCode::none;
}

ErrorCode fetch_error(const kafka::FetchResponse& response) {
    return response.error_code != 0 ? kafka::top_error(response) : kafka::partition_error(response);
}

Result<FetchedLog> fetched_log_of(const Result<kafka::FetchResponse>& response) {
    if (!response) {
        return fail(response.error());
    }
    if (const ErrorCode code = fetch_error(*response); code != ErrorCode::none) {
        return fail(
            code == ErrorCode::offset_out_of_range ? Errc::not_found : Errc::invalid_argument,
            std::string(kafka::message_of(code)));
    }
    const auto& partition = response->topics.front().partitions.front();
    FetchedLog log{.batches = partition.records.bytes};
    if (partition.aborted_transactions) {
        for (const auto& aborted : *partition.aborted_transactions) {
            log.aborted.push_back({aborted.producer_id, aborted.first_offset});
        }
    }
    return log;
}

// After these errors of the client, a request may have been carried out or not.
Error as_write_error(const Error& error) {
    const bool is_uncertain = kafka::Client::worth_retrying(error.code) ||
                              error.code == Errc::timed_out || error.code == Errc::not_found;
    return {is_uncertain ? Errc::timed_out : error.code, error.message};
}

Status check_written(const CopyStep& step, std::int64_t end) {
    if (end != step.offset + step.count) {
        return fail(Errc::conflict,
                    fmt::format("what belongs at offset {} has reached offset {} of the source, so "
                                "another producer writes there or the log was cut",
                                step.offset, end - step.count));
    }
    return {};
}

}  // namespace

Job<CopyPeer::Listed> CopyPeer::list_offset(const kafka::TopicPartition& at, std::int64_t timestamp,
                                            bool is_committed) {
    auto call = admin::list_offset(at, {timestamp, is_committed, {}}).versions({4, 7});
    co_return admin::only(
        co_await admin::ask(x_cluster, std::move(call).repeating(admin::Repeat::items)));
}

Job<std::int64_t> CopyPeer::log_start(const kafka::TopicPartition& at) {
    co_return CO_TRY(co_await list_offset(at, kEarliestTimestamp, false)).offset;
}

Job<std::int64_t> CopyPeer::high_watermark(const kafka::TopicPartition& at) {
    co_return CO_TRY(co_await list_offset(at, kLatestTimestamp, false)).offset;
}

Job<std::int64_t> CopyPeer::stable_end(const kafka::TopicPartition& at) {
    co_return CO_TRY(co_await list_offset(at, kLatestTimestamp, true)).offset;
}

Result<std::int64_t> CopyPeer::first_unfinished(const std::string& group,
                                                const kafka::TopicPartition& at,
                                                std::int32_t leader_epoch) {
    const auto topics = TRY(fetch_metadata(x_runner, x_cluster, {at.topic})).topics;
    const kafka::Uuid id = topics.empty() ? kafka::Uuid() : topics.front().topic_id;
    return wait_for(
        admin::first_unfinished(x_cluster, group, id, at.partition.value(), leader_epoch));
}

Job<CopyPeer::EpochEnd> CopyPeer::epoch_end(const kafka::TopicPartition& at, std::int32_t epoch) {
    kafka::OffsetForLeaderEpochRequest request{.replica_id = -1};
    request.topics.push_back(
        {at.topic, {{.partition = at.partition.value(), .leader_epoch = epoch}}});
    const auto response =
        CO_TRY(co_await admin::ask(x_cluster, kafka::LeaderOf{at}, std::move(request),
                                   {.versions = {3, 4}, .error_of = kafka::partition_error}));
    CO_TRY(check_code(std::to_underlying(kafka::partition_error(response))));
    co_return response.topics.front().partitions.front();
}

// The present leader epoch ends where the leader's log does.
Job<std::int64_t> CopyPeer::replicated_end(const kafka::TopicPartition& at) {
    const Instant deadline = x_runner.loop().now() + kReplicationTime;
    while (true) {
        const Listed latest = CO_TRY(co_await list_offset(at, kLatestTimestamp, false));
        const EpochEnd log = CO_TRY(co_await epoch_end(at, latest.leader_epoch));
        if (log.end_offset <= latest.offset) {
            co_return latest.offset;
        }
        if (x_runner.loop().now() >= deadline) {
            co_return fail(Errc::timed_out,
                           "the source's high watermark stays below the end of its log: another "
                           "producer is writing, or too few replicas are in sync");
        }
        CO_TRY(co_await jobs::after(x_runner.loop(), kReplicationPause));
    }
}

Job<FetchedLog> CopyPeer::fetch(const kafka::TopicPartition& at, std::int64_t offset,
                                std::int32_t bytes, bool is_committed) {
    kafka::FetchRequest request{.max_bytes = bytes,
                                .isolation_level = static_cast<std::int8_t>(is_committed)};
    auto& topic = request.topics.emplace_back();
    topic.topic = at.topic;
    topic.partitions.push_back(
        {.partition = at.partition.value(), .fetch_offset = offset, .partition_max_bytes = bytes});
    co_return fetched_log_of(co_await admin::ask(x_cluster, kafka::LeaderOf{at}, std::move(request),
                                                 {.versions = {4, 12}, .error_of = fetch_error}));
}

Job<SourceTail> CopyPeer::tail(const kafka::TopicPartition& at, const CutOver& cut) {
    SourceTail tail;
    tail.end = CO_TRY(co_await replicated_end(at));
    if (cut.epoch >= 0) {
        const EpochEnd found = CO_TRY(co_await epoch_end(at, cut.epoch));
        tail.epoch = found.leader_epoch;
        tail.epoch_end = found.end_offset;
    }
    if (tail.end > cut.offset && tail.end > CO_TRY(co_await log_start(at))) {
        const FetchedLog last = CO_TRY(co_await fetch(at, tail.end - 1, 1, false));
        tail.last_batch.assign(last.batches.begin(), last.batches.end());
    }
    co_return tail;
}

Job<> CopyPeer::produce(const kafka::TopicPartition& at, const CopyStep& step) {
    kafka::ProduceRequest request{.acks = -1, .timeout_ms = kProduceTimeoutMs};
    auto& topic = request.topics.emplace_back();
    topic.name = at.topic;
    topic.partitions.push_back({.index = at.partition.value(), .records = {.bytes = step.batch}});
    // Later versions have fields behind the records, for which the request is copied once more.
    const auto response = co_await admin::ask(
        x_cluster, kafka::LeaderOf{at}, std::move(request),
        {.versions = {3, 8}, .error_of = kafka::partition_error, .retries_most = 0});
    if (!response) {
        co_return fail(as_write_error(response.error()));
    }
    const ErrorCode code = kafka::partition_error(*response);
    // A request of an earlier run has arrived late, or the one before this has failed.
    if (code == ErrorCode::out_of_order_sequence_number) {
        co_return fail(Errc::timed_out, std::string(kafka::message_of(code)));
    }
    if (response->topics.empty() || response->topics.front().partitions.empty()) {
        co_return invalid("the source's answer names no partition");
    }
    const auto& result = response->topics.front().partitions.front();
    CO_TRY(with_context(fmt::format("the source refuses the records from offset {}", step.offset),
                        check_code(result.error_code, result.error_message)));
    x_has_replaced_timestamps = x_has_replaced_timestamps || result.log_append_time_ms >= 0;
    co_return check_written(step, result.base_offset + step.count);
}

Job<> CopyPeer::fill(const kafka::TopicPartition& at, const CutOver& cut, const CopyStep& step) {
    kafka::WriteTxnMarkersRequest request;
    for (std::int64_t offset = step.offset; offset < step.offset + step.count; ++offset) {
        request.markers.push_back({.producer_id = cut.id_base + offset,
                                   .transaction_result = false,
                                   .topics = {{at.topic, {at.partition.value()}}}});
    }
    const auto response = co_await admin::ask(x_cluster, kafka::LeaderOf{at}, std::move(request),
                                              {.error_of = marker_error, .retries_most = 0});
    if (!response) {
        co_return fail(as_write_error(response.error()));
    }
    const ErrorCode code = marker_error(*response);
    if (code == ErrorCode::cluster_authorization_failed) {
        co_return invalid(
            "the source refuses to write markers; the user needs ClusterAction on that cluster");
    }
    CO_TRY(with_context(fmt::format("the source refuses the markers from offset {}", step.offset),
                        check_code(std::to_underlying(code))));
    co_return check_written(step, CO_TRY(co_await high_watermark(at)));
}

}  // namespace millrace::cli
