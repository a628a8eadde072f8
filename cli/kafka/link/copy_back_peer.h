// The requests of `millrace link copy-back` to one of its two clusters.
#pragma once

#include <string>
#include <utility>

#include "cli/frame/event_runner.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "cli/kafka/link/copy_back_plan.h"
#include "lib/kafka/client/cluster_client.h"

namespace millrace::cli {

using jobs::Job;

// Both clusters are served by one runner. It and the client outlive this object.
class CopyPeer {
 public:
    CopyPeer(EventRunner& runner, kafka::ClusterClient& cluster)
        : x_runner(runner), x_cluster(cluster) {}

    // Retriable refusals of single partitions are waited out too.
    auto ask(auto call) {
        return await_call(x_runner, x_cluster, std::move(call).repeating(admin::Repeat::items));
    }
    template <class T>
    Result<T> wait_for(Job<T> job) {
        jobs::Jobs running;
        return x_runner.await<Result<T>>(
            [&](const auto& then) { running.start(std::move(job), then); });
    }

    Job<std::int64_t> log_start(const kafka::TopicPartition& at);
    Job<std::int64_t> high_watermark(const kafka::TopicPartition& at);
    Job<std::int64_t> stable_end(const kafka::TopicPartition& at);
    Result<std::int64_t> first_unfinished(const std::string& group, const kafka::TopicPartition& at,
                                          std::int32_t leader_epoch);
    // The batches are valid until the job waits again.
    // Errors: not_found if the offset is outside the log.
    Job<FetchedLog> fetch(const kafka::TopicPartition& at, std::int64_t offset, std::int32_t bytes,
                          bool is_committed);
    // It waits until all that the leader has is replicated, so that no earlier write is overlooked.
    Job<SourceTail> tail(const kafka::TopicPartition& at, const CutOver& cut);

    // Sends the step once. Errors: timed_out if it may or may not have been written; conflict if it
    // has got other offsets; invalid_argument for a refusal.
    Job<> write(const kafka::TopicPartition& at, const CutOver& cut, const CopyStep& step) {
        return step.batch.empty() ? fill(at, cut, step) : produce(at, step);
    }
    // Whether a topic has put its own time on records that were written.
    bool has_replaced_timestamps() const { return x_has_replaced_timestamps; }

 private:
    using Listed = admin::FoundOffset;
    using EpochEnd = kafka::OffsetForLeaderEpochResponse::Topic::Partition;

    Job<Listed> list_offset(const kafka::TopicPartition& at, std::int64_t timestamp,
                            bool is_committed);
    Job<EpochEnd> epoch_end(const kafka::TopicPartition& at, std::int32_t epoch);
    Job<std::int64_t> replicated_end(const kafka::TopicPartition& at);
    // These check where what they have written ends.
    Job<> produce(const kafka::TopicPartition& at, const CopyStep& step);
    Job<> fill(const kafka::TopicPartition& at, const CutOver& cut, const CopyStep& step);

    EventRunner& x_runner;
    kafka::ClusterClient& x_cluster;
    bool x_has_replaced_timestamps = false;
};

}  // namespace millrace::cli
