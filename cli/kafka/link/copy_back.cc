#include "cli/kafka/link/copy_back.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cli/frame/progress.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/link/copy_back_groups.h"
#include "cli/kafka/link/copy_back_peer.h"
#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "lib/java/java_pattern.h"
#include "lib/jobs/in_parallel.h"
#include "lib/jobs/signal.h"
#include "lib/kafka/link_terms.h"

namespace millrace::cli {
namespace {

using TopicMetadata = kafka::MetadataResponse::Topic;

constexpr int kAttemptsMax = 10;  // in a row without progress
// It also gives a request that was lost with its connection time to arrive.
constexpr Duration kAttemptPause = 1s;
constexpr Duration kReportPause = 2s;
// For this long after an acknowledgement, the source is taken to know the producer.
constexpr Duration kProducerKnownTime = 1s;
constexpr std::size_t kPartitionsAtOnce = 256;
constexpr std::size_t kStepsAtOnce = 64;            // of one partition
constexpr std::size_t kFetchedBytesMax = 24 << 20;  // by all partitions; more would leave the cache
constexpr std::size_t kLargeBatchBytes = 112 << 10;  // larger ones outgrow the processor's cache
// To one broker: enough to carry kFetchedBytesMax in large batches within one round trip.
constexpr std::size_t kRequestsInFlight = 256;

const TopicMetadata* topic_in(const kafka::MetadataResponse& metadata, const std::string& name) {
    return find_by(metadata.topics, name, &TopicMetadata::name);
}

Status add_partitions(const LinkView::Topic& topic, const TopicMetadata* here,
                      const TopicMetadata* source, std::vector<ReturningPartition>& all) {
    if (kafka::link_state_of(topic.state) == kafka::LinkState::failed_over) {
        return invalid(
            "it was failed over, so the source may have records that this cluster lacks, and "
            "Apache Kafka cannot drop them. To a source that runs Millrace, create a link there "
            "with --reverse. --topics chooses other topics");
    }
    if (kafka::link_state_of(topic.state) != kafka::LinkState::promoted) {
        return invalid("its cut-over is not complete");
    }
    if (here == nullptr || here->partitions.empty()) {
        return invalid("this cluster does not describe it");
    }
    if (source == nullptr || source->partitions.empty()) {
        return invalid("the source does not have it, or does not let this user describe it");
    }
    if (!topic.source_topic_id.is_zero() && source->topic_id != topic.source_topic_id) {
        return invalid("it was deleted and created again at the source");
    }
    if (source->partitions.size() < here->partitions.size()) {
        return invalid(
            "it has {} partitions here and {} at the source; add the others there with "
            "kafka-topics.sh --alter",
            here->partitions.size(), source->partitions.size());
    }
    for (std::int32_t index = 0; index < std::ssize(here->partitions); ++index) {
        // A partition that was added after the cut-over has no offset of one.
        const auto* const known =
            find_by(topic.partitions, index, &LinkView::Topic::Partition::index);
        CutOver cut{.id_base = producer_id_base(topic.topic_id)};
        if (known != nullptr && known->cut_over_offset > 0) {
            cut.offset = known->cut_over_offset;
            cut.epoch = known->cut_over_epoch;
        }
        all.push_back({{topic.name, kafka::PartitionId(index)}, cut});
    }
    return {};
}

// The brokers do not hand out the link's secrets, so the login comes from the user's file.
Result<std::unique_ptr<kafka::ClusterClient>> connect_source(EventRunner& runner,
                                                             const LinkView& link,
                                                             const LinkTask& task) {
    const std::string protocol = setting_of(link, "security.protocol");
    if (task.source.empty() && task.source_config.empty() && protocol.starts_with('S')) {
        return invalid("the source takes {}; give its client properties with --source-config",
                       protocol);
    }
    const Config properties =
        TRY(client_properties(ClientKind::admin, {.file = task.source_config}));
    std::string addresses = task.source;
    if (addresses.empty()) {
        addresses = properties.has("bootstrap.servers")
                        ? properties.text("bootstrap.servers")
                        : setting_of(link, kafka::link_setting::kSource);
    }
    auto endpoints = TRY(with_context("the source", parse_bootstrap(addresses)));
    kafka::ClusterClientOptions options = TRY(cluster_options(properties));
    options.connection.in_flight_max = kRequestsInFlight;
    options.connection.queued_max = kPartitionsAtOnce * kStepsAtOnce;
    runner.when_slow(
        fmt::format("No answer from the source at {} yet.", unicode::visible(addresses)));
    return std::make_unique<kafka::ClusterClient>(runner.loop(), runner.network(),
                                                  std::move(endpoints), std::move(options));
}

void warn_of_other_topics(const LinkView& link, const kafka::MetadataResponse& here) {
    const auto linked = to_set<std::string>(link.topics, &LinkView::Topic::name);
    std::vector<std::string> others;
    for (const TopicMetadata& topic : here.topics) {
        if (!topic.is_internal && topic.name && !linked.contains(*topic.name)) {
            others.push_back(*topic.name);
        }
    }
    if (!others.empty()) {
        std::ranges::sort(others);
        warn_of("topics that did not come by this link are not copied: {}", some_names(others));
    }
}

// Copies the records of partitions, side by side.
class RecordCopier {
 public:
    RecordCopier(EventRunner& runner, CopyPeer& here, CopyPeer& source)
        : x_runner(runner), x_here(here), x_source(source) {}

    // Checks that the partition can go back, without writing. Returns where its copy will end.
    Job<std::int64_t> inspect(const ReturningPartition& partition) {
        CopyPosition position = CO_TRY(co_await locate(partition));
        const std::int64_t end = CO_TRY(co_await x_here.stable_end(partition.at));
        if (position.offset > end) {
            co_return invalid("the source ends at offset {}, and this cluster already at {}",
                              position.offset, end);
        }
        x_total += end - position.offset;
        const std::int64_t start = CO_TRY(co_await x_here.log_start(partition.at));
        CO_TRY(plan_gap(position, start));
        ++x_unfinished;
        co_return end;
    }

    // After a write with an unknown outcome, the source's log says where to go on.
    Job<> copy(const ReturningPartition& partition, std::int64_t end) {
        for (Pace pace;;) {
            const Status copied = co_await copy_rest(partition, end, pace);
            const kafka::ErrorCode refusal = admin::refusal_of(copied);
            if ((refusal == kafka::ErrorCode::message_too_large ||
                 refusal == kafka::ErrorCode::record_list_too_large) &&
                std::exchange(pace.joined_bytes, kSmallBatchBytes) > kSmallBatchBytes) {
                continue;
            }
            if (copied || copied.error().code != Errc::timed_out ||
                ++pace.failures == kAttemptsMax) {
                --x_unfinished;
                co_return with_context(partition.at.to_string(), copied);
            }
            fmt::print(stderr, "{}: {}; trying again\n", partition.at.to_string(),
                       unicode::visible(copied.error().message));
            // A slow network may not carry that much within the time-out of a request.
            pace.fetched_bytes = std::max(fetch_size(pace) / 2, kSmallBatchBytes);
            CO_TRY(co_await jobs::after(x_runner.loop(), kAttemptPause));
        }
    }

    std::int64_t total() const { return x_total; }
    std::int64_t records() const { return x_records; }
    std::int64_t fillers() const { return x_fillers; }

 private:
    struct Pace {
        std::size_t fetched_bytes = 8 << 20;
        std::size_t joined_bytes = kLargeBatchBytes;
        int failures = 0;
    };

    std::size_t fetch_size(const Pace& pace) const {
        return std::min(pace.fetched_bytes,
                        kFetchedBytesMax / std::min(x_unfinished, kPartitionsAtOnce));
    }

    Job<CopyPosition> locate(const ReturningPartition& partition) {
        const auto tail = co_await x_source.tail(partition.at, partition.cut);
        co_return resume_position(partition.cut, CO_TRY(with_context("the source", tail)));
    }

    Job<std::vector<CopyStep>> next_steps(const ReturningPartition& partition,
                                          CopyPosition& position, std::int64_t end,
                                          const Pace& pace) {
        const auto log = co_await x_here.fetch(partition.at, position.offset,
                                               static_cast<std::int32_t>(fetch_size(pace)), true);
        if (log) {
            co_return plan_copy(partition.cut, position, *log, end, pace.joined_bytes);
        }
        if (log.error().code != Errc::not_found) {
            co_return fail(log.error());
        }
        const std::int64_t start = std::min(CO_TRY(co_await x_here.log_start(partition.at)), end);
        if (start > position.offset) {
            warn_of("{}: the offsets {} to {} are deleted here, and stay empty",
                    partition.at.to_string(), position.offset, start - 1);
        }
        co_return plan_gap(position, start);
    }

    // The next records are fetched while those before them are written.
    Job<> copy_rest(const ReturningPartition& partition, std::int64_t end, Pace& pace) {
        CopyPosition position = CO_TRY(co_await locate(partition));
        std::vector<CopyStep> fetched;
        const auto fetch = [&]() -> Job<> {
            if (position.offset >= end) {
                co_return {};
            }
            fetched = CO_TRY(co_await next_steps(partition, position, end, pace));
            if (fetched.empty()) {
                co_return fail(
                    Errc::timed_out,
                    fmt::format("this cluster returns nothing at offset {}", position.offset));
            }
            co_return {};
        };
        CO_TRY(co_await fetch());
        for (Instant known_until{}; !fetched.empty();) {
            const std::vector<CopyStep> steps = std::exchange(fetched, {});
            CO_TRY(co_await jobs::in_parallel(2, 2, [&](std::size_t i) {
                return i == 0 ? write_all(partition, steps, pace, known_until) : fetch();
            }));
            pace.fetched_bytes = std::min(pace.fetched_bytes * 9 / 8, Pace().fetched_bytes);
        }
        co_return {};
    }

    // A log takes any sequence number from a producer that it does not know. So batches travel
    // together only after one of their producer has just been acknowledged.
    Job<> write_all(const ReturningPartition& partition, std::span<const CopyStep> steps,
                    Pace& pace, Instant& known_until) {
        for (auto next = steps.begin(); next != steps.end();) {
            if (!next->continues || x_runner.loop().now() >= known_until) {
                CO_TRY(co_await write(partition, *next++));
                pace.failures = 0;
            }
            const std::span run(next,
                                std::ranges::find(next, steps.end(), false, &CopyStep::continues));
            CO_TRY(co_await jobs::in_parallel(
                run.size(), kStepsAtOnce, [&](std::size_t i) { return write(partition, run[i]); }));
            next += std::ssize(run);
            known_until = x_runner.loop().now() + kProducerKnownTime;
        }
        co_return {};
    }

    Job<> write(const ReturningPartition& partition, const CopyStep& step) {
        report();
        CO_TRY(co_await x_source.write(partition.at, partition.cut, step));
        (step.batch.empty() ? x_fillers : x_records) += step.count;
        co_return {};
    }

    void report() {
        const Instant now = x_runner.loop().now();
        const std::int64_t done = x_records + x_fillers;
        if (done == 0) {
            x_began = x_reported = now;
        } else if (now - x_reported >= kReportPause) {
            x_reported = now;
            const double taken = seconds_of(now - x_began);
            const double left =
                taken * static_cast<double>(x_total - done) / static_cast<double>(done);
            fmt::print(stderr, "{:6.1f} s  {} of {} offsets copied, time left {}\n", taken, done,
                       x_total, time_span_text(static_cast<std::int64_t>(left * 1000)));
        }
    }

    EventRunner& x_runner;
    CopyPeer& x_here;
    CopyPeer& x_source;
    std::int64_t x_total = 0;      // offsets that were missing when the partitions were inspected
    std::size_t x_unfinished = 0;  // partitions
    std::int64_t x_records = 0;
    std::int64_t x_fillers = 0;
    Instant x_began;
    Instant x_reported;
};

Job<CopiedEnds> inspect_all(RecordCopier& copier, std::span<const ReturningPartition> partitions) {
    CopiedEnds ends;
    const auto inspect = [&](std::size_t i) -> Job<> {
        const kafka::TopicPartition& at = partitions[i].at;
        if (const auto end = co_await copier.inspect(partitions[i])) {
            ends[at] = *end;
        } else if (end.error().code == Errc::timed_out) {
            co_return invalid("{}: {}", at.to_string(), end.error().message);
        } else {
            fmt::print(stderr, "{}: {}\n", at.to_string(), unicode::visible(end.error().message));
        }
        co_return {};
    };
    CO_TRY(co_await jobs::in_parallel(partitions.size(), kPartitionsAtOnce, inspect));
    if (ends.size() < partitions.size()) {
        co_return invalid(
            "{} cannot go back, so nothing was written; --topics chooses other topics",
            counted(std::ssize(partitions) - std::ssize(ends), "partition"));
    }
    co_return ends;
}

Status check_all_copied(CopyPeer& here, const CopiedEnds& ends) {
    std::vector<std::string> growing_partitions;
    for (const auto& [at, end] : ends) {
        if (TRY(with_context(at.to_string(), here.wait_for(here.high_watermark(at)))) > end) {
            growing_partitions.push_back(at.to_string());
        }
    }
    if (!growing_partitions.empty()) {
        return invalid(
            "this cluster has newer records or open transactions in {}. Stop the producers here, "
            "and repeat the command; the offsets of groups are copied then",
            some_names(growing_partitions));
    }
    return {};
}

}  // namespace

Result<std::vector<ReturningPartition>> returning_partitions(
    const LinkView& link, const std::string& pattern, const kafka::MetadataResponse& here,
    const kafka::MetadataResponse& source) {
    if (source.cluster_id != link.source_cluster_id) {
        return invalid("link {} has copied from the cluster {}, but that address belongs to {}",
                       link.name, link.source_cluster_id,
                       source.cluster_id.value_or("a cluster without an id"));
    }
    const kafka::JavaPattern filter = TRY(kafka::topic_filter(pattern.empty() ? ".*" : pattern));
    // As for the brokers, the name of a topic means only that topic, although it may have dots.
    const bool is_name = find_by(link.topics, pattern, &LinkView::Topic::name) != nullptr;
    std::vector<ReturningPartition> all;
    for (const LinkView::Topic& topic : link.topics) {
        // Nothing has been written here to a topic that is still a mirror.
        const bool is_mirror = kafka::link_state_of(topic.state) == kafka::LinkState::mirroring ||
                               kafka::link_state_of(topic.state) == kafka::LinkState::paused ||
                               kafka::link_state_of(topic.state) == kafka::LinkState::stopped;
        if (pattern.empty() && kafka::link_state_of(link.state) == kafka::LinkState::promoted &&
            kafka::link_state_of(topic.state) == kafka::LinkState::failed_over) {
            warn_of("{} was detached before the promotion, and is not copied", topic.name);
        } else if (!is_mirror &&
                   (is_name ? topic.name == pattern : TRY(filter.matches(topic.name)))) {
            TRY(with_context(fmt::format("topic {} cannot go back", topic.name),
                             add_partitions(topic, topic_in(here, topic.name),
                                            topic_in(source, topic.name), all)));
        }
    }
    if (all.empty()) {
        return invalid("link {} has no promoted topic{}", link.name,
                       pattern.empty() ? "" : " that matches --topics");
    }
    return all;
}

Status copy_back(AdminSession& session, const LinkView& link, const LinkTask& task) {
    EventRunner& runner = session.runner();
    const kafka::MetadataResponse local = TRY(session.metadata());
    const auto client = TRY(connect_source(runner, link, task));
    const auto remote = TRY(with_context("the source", fetch_metadata(runner, *client, {})));
    runner.when_slow("");
    const auto partitions = TRY(returning_partitions(link, task.topics, local, remote));
    if (task.topics.empty()) {
        warn_of_other_topics(link, local);
    }
    CopyPeer here(runner, session.cluster());
    CopyPeer source(runner, *client);
    RecordCopier copier(runner, here, source);
    const CopiedEnds ends = TRY(here.wait_for(inspect_all(copier, partitions)));
    print_flushed("Copying {} of {} back. No other producer may write to them at the source.\n",
                  counted(copier.total(), "offset"), counted(std::ssize(partitions), "partition"));
    TRY(here.wait_for(jobs::in_parallel(partitions.size(), kPartitionsAtOnce, [&](std::size_t i) {
        return copier.copy(partitions[i], ends.at(partitions[i].at));
    })));
    print_flushed("Copied {}, and filled {} with markers.\n", counted(copier.records(), "record"),
                  counted(copier.fillers(), "other offset"));
    if (copier.fillers() > 0) {
        warn_of("kafka-go and kafka-python 2.0 hand such markers to the application as records");
    }
    if (source.has_replaced_timestamps()) {
        warn_of(
            "topics with message.timestamp.type=LogAppendTime have given the records "
            "new timestamps");
    }
    TRY(check_all_copied(here, ends));
    TRY(copy_groups_back(session, source, link, ends));
    fmt::print("The source is up to date. Restart the clients with its address.\n");
    return {};
}

}  // namespace millrace::cli
