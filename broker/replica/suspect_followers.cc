#include "broker/replica/suspect_followers.h"

#include <algorithm>

#include "lib/base/limited_log.h"

namespace millrace::broker::replica {

void SuspectFollowers::fetched(Partition& partition) {
    if (!partition.log().is_suspect() || partition.follower_lag() > 0) {
        return;
    }
    const Leadership& leadership = partition.leadership();
    if (std::ranges::count(leadership.isr, x_replicas.surroundings().broker_id) == 0) {
        partition.log().set_suspect(false);
    } else if (Member& member = x_members[partition.id()];
               member.leader_epoch != leadership.leader_epoch) {
        member = {.leader_epoch = leadership.leader_epoch};
    }
}

void SuspectFollowers::ask_for_ends(kafka::Client& leader, std::int16_t version) {
    constexpr std::int64_t kLatest = -1;
    if (x_replicas.surroundings().loop.now() < x_asks_from) {
        return;
    }
    kafka::ListOffsetsRequest request;
    request.replica_id = x_replicas.surroundings().broker_id;
    for (const auto& [id, member] : x_members) {
        if (member.needed_end != log::kNoLimit) {
            continue;
        }
        if (request.topics.empty() || request.topics.back().name != id.topic) {
            request.topics.emplace_back().name = id.topic;
        }
        auto& asked = request.topics.back().partitions.emplace_back();
        asked.partition_index = id.partition.value();
        asked.current_leader_epoch = member.leader_epoch;
        asked.timestamp = kLatest;
    }
    if (!request.topics.empty()) {
        leader.send<kafka::ListOffsetsRequest>(
            std::move(request), version,
            x_life.guard([this](const auto& response) { answered(response); }));
    }
}

// The answer arrives before that of the next fetch, so the members are those that were asked for.
void SuspectFollowers::answered(const Result<kafka::ListOffsetsResponse>& response) {
    if (!response) {
        return;
    }
    const Instant now = x_replicas.surroundings().loop.now();
    for (const auto& topic : response->topics) {
        for (const auto& answer : topic.partitions) {
            const kafka::TopicPartition id{topic.name, kafka::PartitionId(answer.partition_index)};
            const kafka::ErrorCode error = kafka::error_from_wire(answer.error_code);
            const auto found = x_members.find(id);
            if (found != x_members.end() && error == kafka::ErrorCode::none && answer.offset >= 0) {
                found->second.needed_end = answer.offset;
                continue;
            }
            x_asks_from = now + 1s;
            if (error == kafka::ErrorCode::topic_authorization_failed) {
                log_limited(LogLevel::warning, "replica", now,
                            "{} stays suspect, because its leader does not tell where its log "
                            "ends; allow this broker's principal Describe on the topic",
                            id.to_string());
            }
        }
    }
    trust_complete_logs();
}

void SuspectFollowers::trust_complete_logs() {
    std::erase_if(x_members, [this](const auto& entry) {
        Partition* held = x_replicas.find(entry.first);
        if (held == nullptr || held->leadership().leader_epoch != entry.second.leader_epoch) {
            return true;
        }
        if (held->stored_end() >= entry.second.needed_end) {
            held->log().set_suspect(false);
        }
        return !held->log().is_suspect();
    });
}

}  // namespace millrace::broker::replica
