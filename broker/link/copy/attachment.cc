#include "broker/link/copy/attachment.h"

#include <fmt/format.h>

#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "lib/jobs/in_parallel.h"
#include "lib/jobs/signal.h"
#include "lib/kafka/admin/make_call.h"
#include "lib/kafka/admin/topics.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kComparedAtOnce = 64;     // partitions
constexpr std::int64_t kSamplesPerOrder = 128;  // batches, beside one of each partition
constexpr std::int32_t kBatchWaitMs = 5000;     // a batch may have to come from a bucket
constexpr std::int64_t kLargeReadBytes = 1 << 20;
constexpr std::int64_t kLargeReadsPerOrder = 32;  // on each side
constexpr std::int64_t kBatchesPerTurn = 256;     // of the loop

using BatchHeaders = std::vector<log::BatchHeader>;

BatchHeaders headers_in(BytesView records) {
    BatchHeaders headers;
    while (const FoundBatch header = log::parse_batch_header(records)) {
        headers.push_back(*header);
        records = records.subspan(std::min<std::size_t>(header->size, records.size()));
    }
    return headers;
}

// The leader of a partition, at the source or in this cluster.
struct ComparedLeader {
    const LinkContext& link;
    kafka::TopicPartition id;
    bool is_source = false;
    std::int64_t bytes_left = 0;  // for reading ahead
    BatchHeaders last_read = {};
    std::int64_t look_ups = 0;

    template <class T>
    Job<T> ask(admin::Call<admin::Each<kafka::TopicPartition, T>> call) const {
        if (is_source) {
            co_return admin::only(co_await link.ask_source(std::move(call)));
        }
        CO_TRY(co_await jobs::next_turn(link.controls.runtime.loop));  // a client may be calling
        const auto* known =
            link.controls.services.metadata.partition(id.topic, id.partition.value());
        kafka::Client* leader =
            known == nullptr ? nullptr : link.controls.brokers.find(known->leader);
        if (leader == nullptr) {
            co_return fail(Errc::busy, "it has no leader here");
        }
        co_return admin::only(co_await Future<admin::Each<kafka::TopicPartition, T>>(
            [&](const auto& done) { std::move(call).send(*leader, done); }));
    }

    Job<BatchHeaders> fetch(std::int64_t offset, std::int32_t wait_ms) {
        const auto bytes =
            static_cast<std::int32_t>(std::clamp<std::int64_t>(bytes_left, 1, kLargeReadBytes));
        kafka::FetchRequest request{.max_wait_ms = wait_ms, .min_bytes = 1, .max_bytes = bytes};
        request.replica_id = is_source ? -1 : replica::kAnyReplicaReader;
        admin::partitions_for(request.topics, id)
            .push_back({.partition = id.partition.value(),
                        .fetch_offset = offset,
                        .partition_max_bytes = bytes});
        const auto read = [](kafka::FetchResponse& response) {
            return admin::each_partition<BatchHeaders>(response.topics, [](const auto& answer) {
                return headers_in(answer.records.bytes);
            });
        };
        return ask(
            admin::make_each<BatchHeaders>(kafka::LeaderOf{id}, request, std::vector{id}, read)
                .versions({10, 12})
                .repeating(admin::Repeat::items));
    }

    Job<FoundBatch> batch_at(std::int64_t offset) {
        if (last_read.empty() || offset < last_read.front().base_offset ||
            offset > last_read.back().last_offset()) {
            last_read = CO_TRY(co_await fetch(offset, kBatchWaitMs));
            std::int64_t bytes = last_read.empty() ? kLargeReadBytes : 0;
            std::ranges::for_each(last_read, [&](const auto& batch) { bytes += batch.size; });
            bytes_left -= std::min(bytes, std::max<std::int64_t>(bytes_left, 1));
        } else if (++look_ups % kBatchesPerTurn == 0) {
            CO_TRY(co_await jobs::next_turn(link.controls.runtime.loop));
        }
        const auto found =
            std::ranges::lower_bound(last_read, offset, {}, &log::BatchHeader::last_offset);
        co_return found == last_read.end() ? FoundBatch() : *found;
    }

    // The result refers to this object.
    Job<ComparedLog> open() {
        const auto start =
            CO_TRY(co_await ask(admin::list_offset(id, {.timestamp = admin::kEarliestTimestamp})));
        const auto end = CO_TRY(co_await ask(admin::list_offset(id, {})));
        co_return ComparedLog{start.offset, end.offset,
                              [this](std::int64_t at) { return batch_at(at); },
                              [this] { return bytes_left >= 0; }};
    }
};

bool is_past_retention(const api::Services& services, const std::string& topic, std::int64_t time) {
    auto own = services.cluster.config_of(controller::paths::topic_entity(topic));
    own = settings::read_stored_topic_values(own).readable;
    const log::LogConfig config = settings::with_own(services.config.values().topics, own).log;
    return config.cleanup_delete && config.retention_ms >= 0 && time >= 0 &&
           services.loop.wall_now().millis - time > config.retention_ms;
}

// `among` partitions share what one order may read.
Job<Comparison> compare_partition(const LinkContext& link, const Attachment& topic,
                                  std::int32_t index, std::int64_t among) {
    const std::int64_t samples = 1 + kSamplesPerOrder / among;
    const std::int64_t bytes = kLargeReadsPerOrder * kLargeReadBytes / among;
    ComparedLeader here{link, {topic.name, kafka::PartitionId(index)}, false, bytes};
    ComparedLeader there{link, here.id, true, bytes};
    const ComparedLog own = CO_TRY(co_await here.open());
    const ComparedLog source = CO_TRY(with_context("the source", co_await there.open()));
    Comparison found =
        CO_TRY(co_await compare_logs(own, source, optional_value(topic.cut_overs, index), samples));
    const std::int64_t start = std::min(source.start, found.common_end);
    if (link.settings.follows_log_start && start > own.start) {
        const FoundBatch last = CO_TRY(co_await own.batch_at(start - 1));
        if (!last || !is_past_retention(link.controls.services, topic.name, last->max_timestamp)) {
            found.head = start - own.start;
        }
    }
    co_return found;
}

// A topic that fails holds no other up.
Job<> note_comparison(const LinkContext& link, Attachment& topic, std::int32_t index,
                      std::int64_t among) {
    if (topic.failure.empty()) {
        const Result<Comparison> found = co_await compare_partition(link, topic, index, among);
        topic.partitions[index] = found.value_or(Comparison());
        if (!found) {
            topic.failure =
                fmt::format("cannot compare {}-{}: {}", topic.name, index, found.error().message);
        }
    }
    co_return {};
}

}  // namespace

std::set<std::string> topic_names(const LinkContext& link) {
    auto names = link.metadata ? key_set(link.metadata->topics) : std::set<std::string>();
    std::erase_if(names, [&](const std::string& name) { return !link.settings.takes_topic(name); });
    names.merge(to_set<std::string>(link.topics(), &MirrorTopic::name));
    return names;
}

mirror::MirrorRecord fresh_record(const LinkContext& link,
                                  const mirror::SourceMetadata::Topic& theirs) {
    // The revisions of an earlier topic of this name are not used again.
    return {.link = link.name,
            .source_topic_id = theirs.id,
            .revision = link.controls.services.loop.wall_now().millis,
            .epoch_floor = std::min(theirs.highest_epoch(), kSourceEpochMax) + mirror::kEpochLead};
}

Job<> try_reading(const LinkContext& link, const std::string& topic) {
    ComparedLeader there{link, {topic, kafka::PartitionId(0)}, true};
    const ComparedLog source = CO_TRY(co_await there.open());
    CO_TRY(co_await there.fetch(source.end, 0));
    co_return {};
}

Job<> compare_topics(const LinkContext& link, std::vector<Attachment>& topics) {
    std::vector<std::pair<Attachment*, std::int32_t>> places;
    for (Attachment& topic : topics) {
        for (const std::int32_t index : key_vector(topic.partitions)) {
            places.emplace_back(&topic, index);
        }
    }
    co_return co_await jobs::in_parallel(places.size(), kComparedAtOnce, [&](std::size_t i) {
        return note_comparison(link, *places[i].first, places[i].second, std::ssize(places));
    });
}

Job<> attach_topics(const LinkContext& link, const std::vector<Attachment>& topics,
                    bool sets_aside) {
    std::vector<MirrorWriter::Change> changes;
    for (const Attachment& topic : topics) {
        const controller::CachedTopic* own = link.controls.services.metadata.topic(topic.name);
        const auto* theirs = link.metadata->topic(topic.name, topic.source_id);
        if (own == nullptr || own->id != topic.own_id || theirs == nullptr) {
            co_return fail(Errc::busy,
                           fmt::format("the topic {} has changed meanwhile", topic.name));
        }
        const mirror::MirrorRecord fresh = fresh_record(link, *theirs);
        changes.push_back({topic.name,
                           topic.before ? std::optional(topic.before->revision) : std::nullopt,
                           attached(fresh, link.controls.reports.facts_of(topic.name, fresh), topic,
                                    sets_aside)});
        // An update has stored its new source by now, so a repetition would not attach the topic.
        if (topic.before != nullptr && topic.before->fetches()) {
            changes.back().or_floor = topic.before->epoch_floor;
        }
    }
    co_return co_await link.controls.writer.write_all(std::move(changes));
}

}  // namespace millrace::broker::link
