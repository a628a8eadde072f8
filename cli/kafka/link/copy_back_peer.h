// The requests of `millrace link copy-back` to one of its two clusters, one at a time.
#pragma once

#include <string>
#include <utility>

#include "cli/frame/event_runner.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "cli/kafka/link/copy_back_plan.h"
#include "lib/kafka/client/cluster_client.h"

namespace millrace::cli {

// Both clusters are served by one runner. It and the client outlive this object.
class CopyPeer {
 public:
    CopyPeer(EventRunner& runner, kafka::ClusterClient& cluster)
        : x_runner(runner), x_cluster(cluster) {}

    // Retriable refusals of single partitions are waited out too.
    auto ask(auto call) {
        return await_call(x_runner, x_cluster, std::move(call).repeating(admin::Repeat::items));
    }
    // Not for Fetch, whose records are valid only in the callback.
    template <class Request>
    Result<kafka::ResponseOf<Request>> ask(kafka::Target whom, Request request,
                                           kafka::ClusterClient::Plan<Request> plan = {}) {
        return x_runner.await<Result<kafka::ResponseOf<Request>>>([&](auto then) {
            x_cluster.call(std::move(whom), std::move(request), std::move(then), plan);
        });
    }

    Result<std::int64_t> log_start(const kafka::TopicPartition& at);
    Result<std::int64_t> high_watermark(const kafka::TopicPartition& at);
    Result<std::int64_t> stable_end(const kafka::TopicPartition& at);
    // Errors: not_found if the offset is outside the log.
    Result<FetchedLog> fetch_committed(const kafka::TopicPartition& at, std::int64_t offset);
    // It waits until all that the leader has is replicated, so that no earlier write is overlooked.
    Result<SourceTail> tail(const kafka::TopicPartition& at, const CutOver& cut);

    // Sends the step once, and checks the offsets that it got. Errors: timed_out if it may or may
    // not have been written; conflict for other offsets; invalid_argument for a refusal.
    Status write(const kafka::TopicPartition& at, const CutOver& cut, const CopyStep& step);
    // Whether a topic has put its own time on records that were written.
    bool has_replaced_timestamps() const { return x_has_replaced_timestamps; }

 private:
    using Listed = admin::FoundOffset;
    using EpochEnd = kafka::OffsetForLeaderEpochResponse::Topic::Partition;

    Result<Listed> list_offset(const kafka::TopicPartition& at, std::int64_t timestamp,
                               bool is_committed);
    Result<EpochEnd> epoch_end(const kafka::TopicPartition& at, std::int32_t epoch);
    Result<std::int64_t> replicated_end(const kafka::TopicPartition& at);
    Result<FetchedLog> fetch(const kafka::TopicPartition& at, std::int64_t offset,
                             bool is_committed);
    // These return the offset after what they have written.
    Result<std::int64_t> produce(const kafka::TopicPartition& at, const CopyStep& step);
    Result<std::int64_t> fill(const kafka::TopicPartition& at, const CutOver& cut,
                              const CopyStep& step);

    EventRunner& x_runner;
    kafka::ClusterClient& x_cluster;
    bool x_has_replaced_timestamps = false;
};

}  // namespace millrace::cli
