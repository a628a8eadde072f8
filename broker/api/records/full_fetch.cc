#include "broker/api/records/full_fetch.h"

#include <utility>

namespace millrace::broker::api {
namespace {

std::size_t idle_partitions_of_process = 0;  // all connections belong to one loop

}  // namespace

std::size_t IdlePartitions::total() {
    return idle_partitions_of_process;
}

void IdlePartitions::set_count(std::size_t count) {
    idle_partitions_of_process += count - std::exchange(x_count, count);
}

std::string_view key_of(const AskedTopic& topic) {
    return topic.topic.empty() ? as_text(topic.topic_id.bytes) : std::string_view(topic.topic);
}

std::unique_ptr<FullFetch> FullFetch::begin(std::shared_ptr<IdlePartitions> idle,
                                            kafka::FetchRequest& request, std::int16_t version,
                                            std::function<void(AskedTopic)> on_woken) {
    if (idle == nullptr || idle->x_fetch != nullptr) {
        return nullptr;
    }
    std::size_t count = 0;
    for (const AskedTopic& topic : request.topics) {
        count += topic.partitions.size();
    }
    const bool gains = count >= kPartitionsMin && version >= kMessageSetsBelow &&
                       follower_of(request, version) == -1;
    const auto terms = std::tie(version, request.isolation_level, request.rack_id);
    if (!gains || idle->x_terms != terms) {
        idle->x_terms = terms;
        idle->x_topics.clear();
        idle->set_count(0);
    }
    if (!gains) {
        return nullptr;
    }
    return std::make_unique<FullFetch>(std::move(idle), std::exchange(request.topics, {}),
                                       std::move(on_woken));
}

FullFetch::FullFetch(std::shared_ptr<IdlePartitions> idle, std::vector<AskedTopic> topics,
                     std::function<void(AskedTopic)> on_woken)
    : x_idle(std::move(idle)), x_topics(std::move(topics)), x_on_woken(std::move(on_woken)) {
    x_idle->x_fetch = this;
    ++x_idle->x_fetch_number;
    x_places.reserve(x_idle->x_count + kPartitionsMin);
    for (const AskedTopic& topic : x_topics) {
        const auto known_topic = x_idle->x_topics.find(key_of(topic));
        if (known_topic == x_idle->x_topics.end()) {
            x_places.resize(x_places.size() + topic.partitions.size());
            continue;
        }
        for (const AskedPartition& asked : topic.partitions) {
            Place& place = x_places.emplace_back();
            const auto found = known_topic->second.find(asked.partition);
            if (found != known_topic->second.end() && found->second.asked == asked) {
                place.known = &found->second;
                place.known->topic = &topic;
                place.known->fetch_number = x_idle->x_fetch_number;
                ++x_named;
            }
        }
    }
    forget_unnamed();
}

// A partition that is asked for in another way counts as unnamed.
void FullFetch::forget_unnamed() {
    if (x_idle->x_count == x_named) {
        return;
    }
    x_idle->set_count(x_named);
    for (auto& [key, partitions] : x_idle->x_topics) {
        std::erase_if(partitions, [this](const auto& entry) {
            return entry.second.fetch_number != x_idle->x_fetch_number;
        });
    }
    std::erase_if(x_idle->x_topics, [](const auto& entry) { return entry.second.empty(); });
}

std::vector<AskedTopic> FullFetch::name_awake(const FetchReader& reader, Instant read_since) {
    std::vector<AskedTopic> awake;
    awake.reserve(x_topics.size());
    x_resting = 0;
    auto place = x_places.begin();
    for (const AskedTopic& topic : x_topics) {
        auto& partitions = awake.emplace_back(topic.topic, topic.topic_id).partitions;
        std::optional<bool> may_read;
        for (const AskedPartition& asked : topic.partitions) {
            Known* const known = place->known;
            bool rests =
                known != nullptr && known->partition != nullptr && known->read_at >= read_since;
            if (rests && !may_read) {
                may_read = reader.check_topic(topic) == kafka::ErrorCode::none;
            }
            rests = rests && may_read.value_or(false);
            (place++)->rests = rests;
            if (rests) {
                ++x_resting;
                continue;
            }
            if (known != nullptr) {
                known->partition = nullptr;
            }
            partitions.push_back(asked);
        }
    }
    return awake;
}

void FullFetch::answer(FetchAttempt& attempt, Instant now) {
    auto place = x_places.begin();
    auto at_end = attempt.at_end.begin();
    auto answers = attempt.response.topics.begin();
    for (const AskedTopic& topic : x_topics) {
        std::vector<PartitionResponse>& all = (answers++)->partitions;
        std::vector<PartitionResponse> read = std::exchange(all, {});
        all.reserve(topic.partitions.size());
        auto next_read = read.begin();
        replica::Partition* resting = nullptr;
        for (const AskedPartition& asked : topic.partitions) {
            const auto [known, rests] = *place++;
            if (rests) {
                all.push_back({.partition_index = asked.partition,
                               .high_watermark = known->high_watermark,
                               .last_stable_offset = known->last_stable_offset,
                               .log_start_offset = known->log_start_offset,
                               .aborted_transactions = std::nullopt});
                resting = known->partition;
                continue;
            }
            all.push_back(std::move(*next_read++));
            if (replica::Partition* partition = *at_end++;
                partition && all.back().error_code == 0) {
                remember(topic, asked, all.back(), *partition, now);
            }
        }
        if (resting != nullptr) {
            resting->meter().add(replica::TopicCounter::fetch_requests, all.size() - read.size());
        }
    }
}

void FullFetch::remember(const AskedTopic& topic, const AskedPartition& asked,
                         const PartitionResponse& answer, replica::Partition& partition,
                         Instant now) {
    if (IdlePartitions::total() >= IdlePartitions::kTotalMax) {
        return;
    }
    const auto [entry, is_new] =
        x_idle->x_topics[std::string(key_of(topic))].try_emplace(asked.partition);
    x_idle->set_count(x_idle->x_count + (is_new ? 1 : 0));
    Known& known = entry->second;
    const auto wake = [&known, idle = x_idle.get()] {
        if (std::exchange(known.partition, nullptr) != nullptr && idle->x_fetch != nullptr &&
            known.fetch_number == idle->x_fetch_number) {
            idle->x_fetch->x_on_woken({known.topic->topic, known.topic->topic_id, {known.asked}});
        }
    };
    known = {.asked = asked,
             .high_watermark = answer.high_watermark,
             .last_stable_offset = answer.last_stable_offset,
             .log_start_offset = answer.log_start_offset,
             .read_at = now,
             .partition = &partition,
             .watch = std::make_unique<RestingWatch>(partition, wake)};
}

}  // namespace millrace::broker::api
