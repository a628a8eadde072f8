#include "broker/api/records/dead_letter_writer.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/records/empty_stretches.h"
#include "broker/metadata/zk_paths.h"
#include "broker/queue/delivery/queues.h"
#include "lib/base/limited_log.h"
#include "lib/kafka/produce_fetch.h"

namespace millrace::broker::api {

namespace {

constexpr std::size_t kLetterJobsMax = 16;           // each holds one read and one batch of letters
constexpr std::ptrdiff_t kLetterJobsOfGroupMax = 4;  // a slow group leaves room for the others
constexpr std::uint32_t kLetterReadBytes = 256 << 10;
constexpr std::size_t kLetterRequestOverhead = 1024;
constexpr std::int32_t kLetterReplicationMs = 10'000;
constexpr Duration kLetterRequestTime = 15s;
constexpr Duration kLetterJobTime = 60s;
constexpr kafka::VersionRange kLetterProduceVersions{9, 11};

// The share coordinators report the same, but only once it is stored.
void report_dead_records(const Services& services, kafka::Dependents& out) {
    if (!services.features.is_being_lowered(kafka::Feature::share)) {
        return;
    }
    services.queues.for_each([&out](const queue::Queue& queue) {
        if (queue.state() != nullptr && queue.state()->owes_letters()) {
            out.leftovers.add(
                fmt::format("share group {:.100} is writing dead letters", queue.group()));
        }
    });
}

}  // namespace

struct DeadLetterWriter::Job {
    std::weak_ptr<queue::LetterOrder> order;
    queue::DeadRecords records;
    std::string topic;
    queue::LetterRules rules;
    std::shared_ptr<log::BackgroundRead> read;
    // The worker thread and the request use the letters, and both can outlive the job.
    std::shared_ptr<Result<queue::Letters>> letters;
    runtime::TimerId timer = runtime::TimerId::none;
    runtime::Life life;
};

DeadLetterWriter::DeadLetterWriter(const Peers& peers, Services& services)
    : x_services(services), x_leaders(with_timeouts(peers, kLetterRequestTime), "dead-letters") {
    services.features.add(
        {.feature = kafka::Feature::share,
         .report = [&services](kafka::Dependents& out) { report_dead_records(services, out); }});
    services.queues.set_letter_writer(
        x_life.guard([this](const std::shared_ptr<queue::LetterOrder>& order) {
            x_waiting[order->records.group].emplace_back(order);
            x_services.loop.post(x_life.guard([this] { start_jobs(); }));
        }));
}

DeadLetterWriter::~DeadLetterWriter() {
    for (const std::unique_ptr<Job>& job : x_jobs) {
        x_services.loop.cancel(job->timer);
    }
}

std::shared_ptr<queue::LetterOrder> DeadLetterWriter::next_order() {
    const auto is_of_group = [this](const auto& job) { return job->records.group == x_last_group; };
    for (std::size_t passed = 0; passed < x_waiting.size();) {
        auto group = x_waiting.upper_bound(x_last_group);
        group = group == x_waiting.end() ? x_waiting.begin() : group;
        x_last_group = group->first;
        if (std::ranges::count_if(x_jobs, is_of_group) >= kLetterJobsOfGroupMax) {
            ++passed;
            continue;
        }
        std::shared_ptr<queue::LetterOrder> order = group->second.front().lock();
        group->second.pop_front();
        if (group->second.empty()) {
            x_waiting.erase(group);
        }
        if (order != nullptr) {
            return order;
        }
        passed = 0;
    }
    return nullptr;
}

void DeadLetterWriter::start_jobs() {
    while (x_jobs.size() < kLetterJobsMax) {
        const std::shared_ptr<queue::LetterOrder> order = next_order();
        if (order == nullptr) {
            return;
        }
        Job& job = *x_jobs.emplace_back(std::make_unique<Job>());
        job.order = order;
        job.records = order->records;
        job.timer = x_services.loop.run_after(kLetterJobTime, [this, &job] {
            give_up(job, "the disk, the bucket or the coordinators are too slow");
        });
        find_topic(job);
    }
}

void DeadLetterWriter::find_topic(Job& job) {
    const group::GroupConfigs& configs = x_services.config.groups();
    const group::GroupConfig& config = configs.of(job.records.group);
    job.topic = config.dead_letter_topic;
    job.rules.copies_records = config.copies_dead_records;
    const controller::CachedTopic* topic = x_services.metadata.topic(job.topic);
    const auto known = x_known_topics.find(job.topic);
    if (!config.writes_dead_letters_of(job.records.source.topic)) {
        finish(job, job.records.ranges.back().end_offset);
    } else if (!job.topic.starts_with(configs.dead_letter_prefix)) {
        give_up(job, fmt::format("its name must begin with '{:.249}'; choose another topic, or "
                                 "change errors.deadletterqueue.topic.name.prefix",
                                 configs.dead_letter_prefix));
    } else if (topic == nullptr) {
        create_topic(job);
    } else if (known != x_known_topics.end() && known->second == topic->id) {
        check_topic(job);
    } else {
        // A broker without a replica is not told the settings with which a topic was created.
        x_services.cluster.refresh_config(
            controller::paths::topic_entity(job.topic),
            job.life.guard([this, &job, id = topic->id] {
                std::erase_if(x_known_topics, [this](const auto& entry) {
                    return x_services.metadata.topic(entry.first) == nullptr;
                });
                x_known_topics[job.topic] = id;
                check_topic(job);
            }));
    }
}

void DeadLetterWriter::create_topic(Job& job) {
    if (!x_services.config.groups().creates_dead_letter_topics) {
        give_up(job, fmt::format("it does not exist; create it with {}=true",
                                 settings::kDeadLetterSetting));
        return;
    }
    // The topic must take letters without a key, and late ones, whatever the brokers' defaults are.
    const controller::TopicSpec spec{
        .name = job.topic,
        .configs = {{std::string(settings::kDeadLetterSetting), "true"},
                    {"cleanup.policy", "delete"},
                    {"message.timestamp.before.max.ms", std::to_string(INT64_MAX)},
                    {"message.timestamp.type", "CreateTime"}}};
    const auto created = [this, &job](const std::vector<TopicOutcome>& outcomes) {
        for (const TopicOutcome& outcome : outcomes) {
            if (outcome.error != ErrorCode::none &&
                outcome.error != ErrorCode::topic_already_exists) {
                give_up(job, "it cannot be created: " + outcome.message);
                return;
            }
        }
        finish(job, std::nullopt);  // the queue's next order finds the topic
    };
    x_services.cluster.create_topics({spec}, {.timeout_ms = 0, .automatic = true},
                                     job.life.guard(created));
}

void DeadLetterWriter::check_topic(Job& job) {
    const settings::BrokerSettings& broker = x_services.config.values();
    const settings::TopicSettings topic = settings::with_own(
        broker.topics, x_services.cluster.config_of(controller::paths::topic_entity(job.topic)));
    if (!topic.takes_dead_letters) {
        x_known_topics.erase(job.topic);
        give_up(job, fmt::format("set {}=true on that topic", settings::kDeadLetterSetting));
        return;
    }
    job.rules.batch_bytes_max = std::min(
        static_cast<std::size_t>(std::min(topic.log.max_message_bytes, topic.log.segment_bytes)),
        std::max(broker.request_bytes_max, kLetterRequestOverhead) - kLetterRequestOverhead);
    read(job);
}

void DeadLetterWriter::read(Job& job) {
    replica::Partition* source = x_services.replicas.find(job.records.source);
    if (source == nullptr || !source->leads() || source->log().failed() || job.order.expired()) {
        finish(job, std::nullopt);
        return;
    }
    const std::int64_t first = job.records.ranges.front().first_offset;
    const std::int64_t start = source->log().log_start_offset();
    const std::int64_t end = source->log().log_end_offset();
    // Offsets whose locks have run out can be those of transaction markers, which get no letter.
    const bool needs_log = job.rules.copies_records ||
                           !std::ranges::all_of(job.records.ranges, &queue::DeadRange::is_rejected);
    if (!needs_log || first < start || first >= end) {
        compose(job, log::Records{.end_offset = first < start ? start : INT64_MAX});
        return;
    }
    const log::RecordRequest request{.range = {first, end, kLetterReadBytes, true}};
    log::RecordReader reader(source->log());
    if (job.read == nullptr || !reader.suits(*job.read, request)) {
        job.read = reader.start(request);
    }
    if (job.read->is_done()) {
        compose(job, reader.take(*std::exchange(job.read, nullptr), request));
    } else {
        job.read->when_done(job.life.guard([this, &job] { read(job); }));
    }
}

void DeadLetterWriter::compose(Job& job, Result<log::Records> stored) {
    // Even a damaged record is waited for, because it may be repaired from another replica.
    if (!stored && job.rules.copies_records) {
        give_up(job, "the records cannot be read: " + stored.error().message);
        return;
    }
    log::Records found = std::move(stored).value_or(log::Records{});
    const auto end = std::max(found.end_offset, job.records.ranges.front().first_offset + 1);
    FilePiece piece{std::move(found.file), found.position, found.file_bytes,
                    std::move(found.memory)};
    job.rules.timestamp = x_services.loop.wall_now().millis;
    job.letters = std::make_shared<Result<queue::Letters>>();
    x_services.offload.run(
        [piece = std::move(piece), end, records = job.records, rules = job.rules,
         letters = job.letters] {
            if (const Result<Bytes> bytes = read_piece(piece, SIZE_MAX)) {
                *letters = queue::make_letters(records, *bytes, end, rules);
            } else {
                *letters = fail(bytes.error());
            }
        },
        job.life.guard([this, &job] { produce(job); }));
}

void DeadLetterWriter::produce(Job& job) {
    const Result<queue::Letters>& letters = *job.letters;
    if (!letters) {
        give_up(job, "the records cannot be read: " + letters.error().message);
        return;
    }
    if (letters->count == 0 || job.order.expired()) {
        finish(job, letters->end_offset);
        return;
    }
    const auto count = static_cast<std::int32_t>(x_services.metadata.partition_count(job.topic));
    const std::int32_t index = job.records.source.partition.value() % std::max(count, 1);
    const controller::CachedPartition* partition = x_services.metadata.partition(job.topic, index);
    kafka::Client* leader = partition == nullptr ? nullptr : x_leaders.find(partition->leader);
    if (leader == nullptr) {
        give_up(job, fmt::format("its partition {} has no leader", index));
        return;
    }
    kafka::ProduceRequest request{.acks = -1, .timeout_ms = kLetterReplicationMs};
    request.topics.push_back(
        {.name = job.topic,
         .partitions = {{.index = index, .records = {.bytes = letters->batch}}}});
    ++x_services.queues.letter_counts(job.records.group).requests;
    leader->send(std::move(request), kLetterProduceVersions,
                 job.life.guard([this, &job, borrowed = job.letters](
                                    const Result<kafka::ProduceResponse>& response) {
                     take_response(job, response);
                 }));
}

void DeadLetterWriter::take_response(Job& job, const Result<kafka::ProduceResponse>& response) {
    queue::LetterCounts& counts = x_services.queues.letter_counts(job.records.group);
    if (!response || response->topics.empty() || response->topics[0].partitions.empty()) {
        ++counts.failed_requests;
        give_up(job, response ? "its leader's response is empty" : response.error().message);
        return;
    }
    const auto& answer = response->topics[0].partitions[0];
    const ErrorCode error = kafka::error_from_wire(answer.error_code);
    const queue::Letters& letters = **job.letters;
    if (error == ErrorCode::none) {
        counts.letters += static_cast<std::uint64_t>(letters.count);
        counts.without_copy += static_cast<std::uint64_t>(letters.without_copy);
        finish(job, letters.end_offset);
        return;
    }
    ++counts.failed_requests;
    const bool is_too_large =
        error == ErrorCode::message_too_large || error == ErrorCode::record_list_too_large;
    // The leader may have a lower limit than this broker, or compress the batch differently.
    if (is_too_large && job.rules.shrink_below(letters)) {
        read(job);
    } else if (error == ErrorCode::topic_authorization_failed) {
        give_up(job, "the principal of the brokers needs Write on that topic");
    } else {
        give_up(job, fmt::format("{}: {:.300}", name_of(error),
                                 answer.error_message.value_or(std::string(message_of(error)))));
    }
}

void DeadLetterWriter::give_up(Job& job, std::string_view why) {
    log_limited(LogLevel::warning, "queue", x_services.loop.now(),
                "records of {} wait, because share group {:.200} cannot write to its dead-letter "
                "topic {:.249}: {}",
                job.records.source.to_string(), job.records.group, job.topic, why);
    finish(job, std::nullopt);
}

void DeadLetterWriter::finish(Job& job, std::optional<std::int64_t> end_offset) {
    x_services.loop.cancel(job.timer);
    if (const std::shared_ptr<queue::LetterOrder> order = job.order.lock()) {
        order->done(end_offset);
    }
    x_jobs.erase(std::ranges::find(x_jobs, &job, &std::unique_ptr<Job>::get));
    x_services.loop.post(x_life.guard([this] { start_jobs(); }));
}

}  // namespace millrace::broker::api
