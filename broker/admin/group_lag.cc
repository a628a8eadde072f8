#include "broker/admin/group_lag.h"

#include "broker/drivers/share_service.h"
#include "lib/base/unicode.h"

namespace millrace::broker::server {
namespace {

// Clients choose the ids and the number of groups; these bound what they can add to the page.
constexpr std::size_t kGroupIdBytesMax = 255;
constexpr std::size_t kLineBytes = 64;  // about what a line has besides its group and topic
constexpr std::size_t kTextBytesMax = 16 << 20;  // of all groups
constexpr Duration kAnswerMax = 2s;              // Prometheus waits 10 s by default
constexpr std::int64_t kLatest = -1;

}  // namespace

void GroupLag::collect(const api::Services& services, std::function<void()> then) {
    note_groups(services);
    std::map<std::int32_t, kafka::ListOffsetsRequest> by_leader;
    for (const auto& [at, high_watermark] : x_collected.high_watermarks) {
        const controller::CachedPartition* known =
            services.metadata.partition(at.topic, at.partition.value());
        if (known == nullptr) {
            continue;
        }
        auto& topics = by_leader[known->leader].topics;
        if (topics.empty() || topics.back().name != at.topic) {
            topics.emplace_back().name = at.topic;
        }
        topics.back().partitions.push_back(
            {.partition_index = at.partition.value(), .timestamp = kLatest});
    }
    std::erase_if(x_clients, [&](const auto& client) {
        return !by_leader.contains(client.first) ||
               x_address_of(client.first) != client.second->endpoint();
    });
    x_then = std::move(then);
    x_open = 1;
    for (auto& [leader, request] : by_leader) {
        ask(leader, std::move(request));
    }
    finish_one();
}

// The position of a share partition is its start offset plus the finished records above it, so
// that the lag is the distance to the high watermark, as for a committed offset.
void GroupLag::note_groups(const api::Services& services) {
    std::map<std::string, Positions> queues;
    services.share.coordinator().for_each(
        [&](const share_state::Key& key, const share_state::State& state) {
            const std::string* const topic = services.metadata.topic_name(key.topic_id);
            if (topic != nullptr && state.start_offset >= 0) {
                const std::int64_t finished = std::clamp<std::int64_t>(
                    state.delivery_complete_count, 0, INT64_MAX - state.start_offset);
                queues[key.group_id].emplace_back(
                    kafka::TopicPartition{*topic, kafka::PartitionId(key.partition)},
                    state.start_offset + finished);
            }
        });
    services.groups.core().for_each_group([&](const group::GroupSummary& summary) {
        Positions positions;
        if (auto queue = queues.extract(summary.id);
            queue && summary.type == group::GroupType::share) {
            positions = std::move(queue.mapped());
        }
        for (const auto& [at, committed] : summary.offsets.committed()) {
            positions.emplace_back(at, committed.value.offset);
        }
        note(summary.id, &summary, positions);
    });
    for (const auto& [id, positions] : queues) {
        note(id, nullptr, positions);
    }
}

void GroupLag::note(const std::string& id, const group::GroupSummary* summary,
                    const Positions& positions) {
    const std::string group = runtime::label("consumergroup", id.substr(0, kGroupIdBytesMax));
    std::size_t bytes = x_collected.text_bytes + 2 * (kLineBytes + group.size());
    for (const auto& [at, position] : positions) {
        bytes += 2 * (kLineBytes + group.size() + at.topic.size());
    }
    if (bytes > kTextBytesMax || id.size() > kGroupIdBytesMax || !unicode::is_utf8(id)) {
        ++x_collected.omitted_groups;
        return;
    }
    x_collected.text_bytes = bytes;
    if (summary != nullptr) {
        x_collected.members.push_back({group, summary->type, summary->members});
    }
    for (const auto& [at, position] : positions) {
        x_collected.offsets.push_back(
            {group + "," + runtime::partition_labels(at.topic, at.partition.value()), position,
             &x_collected.high_watermarks.try_emplace(at, -1).first->second});
    }
}

void GroupLag::ask(std::int32_t leader, kafka::ListOffsetsRequest request) {
    const std::optional<runtime::Endpoint> address = x_address_of(leader);
    if (!address) {
        return;
    }
    std::unique_ptr<kafka::Client>& client = x_clients[leader];
    if (client == nullptr) {
        kafka::ClientOptions options = x_client_options;
        options.client_id = "millrace-group-lag";
        options.connect_timeout = options.request_timeout = kAnswerMax;
        client = std::make_unique<kafka::Client>(x_loop, x_network, *address, std::move(options));
    }
    request.replica_id = -1;  // a consumer is told the high watermark
    ++x_open;
    client->send(std::move(request), [this](const Result<kafka::ListOffsetsResponse>& response) {
        if (response) {
            take(*response);
        }
        finish_one();
    });
}

void GroupLag::take(const kafka::ListOffsetsResponse& response) {
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            const auto asked = x_collected.high_watermarks.find(
                {topic.name, kafka::PartitionId(partition.partition_index)});
            if (asked != x_collected.high_watermarks.end() && partition.error_code == 0) {
                asked->second = partition.offset;
            }
        }
    }
}

void GroupLag::finish_one() {
    if (--x_open == 0) {
        std::exchange(x_then, nullptr)();
    }
}

void GroupLag::write(runtime::MetricText& out) {
    out.family("kafka_consumergroup_members", "Members of a group.");
    for (const Members& members : x_collected.members) {
        out.sample(members.label, members.count);
    }
    out.family("millrace_broker_group_info", "Always 1; the type is classic, consumer or share.");
    for (const Members& members : x_collected.members) {
        out.sample(members.label + "," + runtime::label("type", name_of(members.type)), 1);
    }
    out.family(
        "kafka_consumergroup_current_offset",
        "The offset that a group has committed. For a share group, the start offset plus the finished records above it.");
    for (const Offset& offset : x_collected.offsets) {
        out.sample(offset.labels, offset.committed);
    }
    out.family("kafka_consumergroup_lag", "The high watermark less the current offset.");
    for (const Offset& offset : x_collected.offsets) {
        if (*offset.high_watermark >= 0 && offset.committed >= 0) {
            out.sample(offset.labels,
                       std::max<std::int64_t>(*offset.high_watermark - offset.committed, 0));
        }
    }
    out.single(
        "millrace_broker_omitted_groups",
        "Groups that are not on this page: too many, or an id that is too long or not UTF-8.",
        x_collected.omitted_groups);
    x_collected = {};
}

}  // namespace millrace::broker::server
