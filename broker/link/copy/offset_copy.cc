#include "broker/link/copy/offset_copy.h"

#include <fmt/format.h>

#include <algorithm>

#include <deque>
#include "broker/api/call/handlers.h"
#include "broker/drivers/group_service.h"
#include "lib/base/collections.h"
#include "lib/jobs/in_parallel.h"
#include "lib/kafka/group_state.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::link {
namespace {

using kafka::ErrorCode;

constexpr std::size_t kGroupsAtOnce = 16;
constexpr std::size_t kGroupsPerCommit = 200;
// Unchanged offsets are committed again this often, so that they do not expire here.
constexpr Duration kRecommitMax = 600s;

bool means_members(std::int16_t error_code) {
    const ErrorCode error = kafka::error_from_wire(error_code);
    return error == ErrorCode::unknown_member_id || error == ErrorCode::illegal_generation ||
           error == ErrorCode::rebalance_in_progress || error == ErrorCode::stale_member_epoch;
}

std::uint64_t fingerprint_of(std::string_view text) {
    return std::hash<std::string_view>{}(text);
}

Status about_group(const std::string& group_id, const Status& status) {
    return with_context(fmt::format("group {:.200}", group_id), status);
}

// No broker lists the groups of a partition without a leader.
Status check_coordinators(const mirror::SourceMetadata& source) {
    const auto* topic = source.topic(kafka::kGroupTopic, {});
    if (topic == nullptr) {
        return {};
    }
    for (const auto& [index, partition] : topic->partitions) {
        if (!source.brokers.contains(partition.leader)) {
            return fail(Errc::busy, fmt::format("{}-{} has no leader", kafka::kGroupTopic, index));
        }
    }
    return {};
}

Future<kafka::CommitLinkOffsetsResponse> send_offsets(kafka::Client& client,
                                                      kafka::CommitLinkOffsetsRequest request) {
    return Future<kafka::CommitLinkOffsetsResponse>([&](const auto& done) {
        client.send<kafka::CommitLinkOffsetsRequest>(std::move(request), done);
    });
}

}  // namespace

struct OffsetCopy::Round {
    struct Topic {
        kafka::Uuid id;
        std::map<std::int32_t, std::int64_t> ends;  // of the partitions whose copy is in order
        std::int32_t lowest_epoch = 0;
    };

    bool is_final = false;
    std::map<std::string, Topic> topics = {};
    std::deque<std::pair<kafka::BrokerId, std::string>> unfetched = {};
    std::set<std::string> listed = {};
    std::vector<Group> changed = {};
    std::map<std::string, std::uint64_t> fingerprints = {};  // of the changed groups
    Found found = {};
    Status status = {};

    void note(const Status& step) { status = status ? step : status; }
    // Keeps the failure of one job from ending the others.
    Job<> note_job(std::string_view what, Job<> step) {
        note(with_context(what, co_await step));
        co_return {};
    }
};

Job<OffsetCopy::Found> OffsetCopy::run(bool is_final) {
    if (!x_link.settings.groups || !x_link.metadata) {
        co_return Found();
    }
    if (!is_final && !x_places.is_free()) {
        co_return fail(Errc::busy, "the source is slow to list its groups");
    }
    const auto place = co_await x_places.take();
    const auto turn = co_await x_running.take();
    Round round{is_final};
    constexpr std::string_view kUnlisted = "cannot list the groups of the source";
    round.note(is_final ? with_context(kUnlisted, check_coordinators(*x_link.metadata)) : Status());
    const std::vector<std::int32_t> brokers = key_vector(x_link.metadata->brokers);
    CO_TRY(co_await jobs::in_parallel(brokers.size(), brokers.size(), [&](std::size_t i) {
        return round.note_job(kUnlisted, list_groups(round, kafka::BrokerId(brokers[i])));
    }));
    note_topics(round);
    CO_TRY(co_await jobs::in_parallel(kGroupsAtOnce, kGroupsAtOnce,
                                      [&](std::size_t /*number*/) { return fetch_groups(round); }));
    CO_TRY(co_await commit(round));
    CO_TRY(round.status);
    std::erase_if(x_written, [&](const auto& one) { return !round.listed.contains(one.first); });
    std::erase_if(x_occupied, [&](const auto& id) { return !round.listed.contains(id); });
    co_return round.found;
}

Job<> OffsetCopy::list_groups(Round& round, kafka::BrokerId broker) {
    const auto groups = CO_TRY(co_await x_link.ask_source(admin::list_groups(broker)));
    for (const auto& group : groups) {
        if (!x_link.settings.takes_group(group.group_id) ||
            !round.listed.insert(group.group_id).second) {
            continue;
        }
        if (group.protocol_type == "share") {
            round.found.share_groups.push_back(group.group_id);
            continue;
        }
        const kafka::GroupState state = kafka::group_state_of(group.group_state);
        if (!group.group_state.empty() && state != kafka::GroupState::empty &&
            state != kafka::GroupState::dead) {
            round.found.active_groups.push_back(group.group_id);
        }
        round.unfetched.emplace_back(broker, group.group_id);
    }
    co_return {};
}

// The offsets of a stopped partition may be those of other records.
void OffsetCopy::note_topics(Round& round) const {
    for (const MirrorTopic& topic : x_link.topics()) {
        if (!topic.record->fetches() || x_link.at_source(topic) == nullptr ||
            (round.is_final && topic.record->phase != mirror::Phase::draining)) {
            continue;
        }
        const TopicFacts facts = x_link.controls.reports.facts_of(topic.name, *topic.record);
        Round::Topic& noted = round.topics[topic.name] = {
            .id = x_link.controls.services.metadata.topic(topic.name)->id,
            .lowest_epoch = facts.lowest_epoch};
        for (const PartitionFacts& partition : facts.partitions) {
            if (partition.report != nullptr && partition.report->source_end_offset >= 0 &&
                partition.stop(*topic.record).cause == mirror::StopCause::none) {
                noted.ends[partition.index] = partition.high_watermark;
            } else if (round.is_final) {
                round.note(fail(Errc::busy, fmt::format("{}-{} has not been reported yet",
                                                        topic.name, partition.index)));
            }
        }
    }
}

Job<> OffsetCopy::fetch_groups(Round& round) {
    while (!round.unfetched.empty() && !round.topics.empty()) {
        const auto [broker, id] = round.unfetched.front();
        round.unfetched.pop_front();
        const auto offsets =
            co_await x_link.ask_source(admin::fetch_offsets(id, round.is_final).to(broker));
        round.note(
            about_group(id, offsets ? take_offsets(round, id, *offsets) : fail(offsets.error())));
        // Each of the other groups of a broker that does not answer would take as long.
        if (!offsets && offsets.error().code == Errc::timed_out) {
            std::erase_if(round.unfetched,
                          [&](const auto& other) { return other.first == broker; });
        }
    }
    co_return {};
}

// Java's consumer reads nothing while its committed epoch is above the leader's.
Status OffsetCopy::take_offsets(Round& round, const std::string& group_id,
                                const admin::GroupOffsets& offsets) {
    Status status;
    Group group{.group_id = group_id};
    std::uint64_t fingerprint = round.is_final ? 1 : 0;
    for (const auto& [id, theirs] : offsets) {
        const auto own = round.topics.find(id.topic);
        if (own == round.topics.end()) {
            continue;
        }
        if (!theirs) {
            status = worded(theirs.error());
        }
        const auto end = own->second.ends.find(id.partition.value());
        if (!theirs || theirs->offset < 0 || end == own->second.ends.end()) {
            continue;
        }
        const bool keeps_epoch =
            theirs->offset <= end->second && theirs->leader_epoch < own->second.lowest_epoch;
        const auto& offset = group.offsets.emplace_back(
            id.topic, end->first, std::min(theirs->offset, end->second),
            keeps_epoch ? std::max(theirs->leader_epoch, -1) : -1, theirs->metadata);
        const std::uint64_t part = fingerprint_of(
            fmt::format("{} {} {} {} {}", own->second.id.to_string(), offset.partition,
                        offset.offset, offset.leader_epoch, group_id));
        fingerprint += part + fingerprint_of(offset.metadata);
        round.found.fingerprint += part;
    }
    const api::Services& services = x_link.controls.services;
    const Duration age_max =
        std::min<Duration>(services.config.values().groups.offsets_retention / 4, kRecommitMax);
    const auto written = x_written.find(group_id);
    if (!group.offsets.empty() &&
        (written == x_written.end() || written->second.fingerprint != fingerprint ||
         services.loop.now() - written->second.at >= age_max)) {
        round.fingerprints[group_id] = fingerprint;
        round.changed.push_back(std::move(group));
    }
    return status;
}

Job<> OffsetCopy::commit(Round& round) {
    api::Services& services = x_link.controls.services;
    if (services.metadata.topic(kafka::kGroupTopic) == nullptr && !round.changed.empty()) {
        api::create_group_topic(services);
    }
    std::vector<std::pair<std::int32_t, std::vector<Group>>> requests;
    std::map<std::int32_t, std::vector<Group>> by_broker;
    for (Group& group : round.changed) {
        // A cut-over may have begun since the round did.
        std::erase_if(group.offsets, [&](const auto& offset) {
            const auto record = x_link.controls.records.find(offset.topic);
            return record == x_link.controls.records.end() || !record->second->fetches();
        });
        const kafka::TopicPartition home = services.groups.partition_of(group.group_id);
        const auto* partition = services.metadata.partition(home.topic, home.partition.value());
        const std::int32_t broker = partition == nullptr ? -1 : partition->leader;
        by_broker[broker].push_back(std::move(group));
        if (by_broker[broker].size() == kGroupsPerCommit) {
            requests.emplace_back(broker, std::move(by_broker.extract(broker).mapped()));
        }
    }
    std::ranges::move(by_broker, std::back_inserter(requests));
    co_return co_await jobs::in_parallel(requests.size(), requests.size(), [&](std::size_t i) {
        return round.note_job("cannot commit offsets here",
                              send(round, requests[i].first, requests[i].second));
    });
}

Job<> OffsetCopy::send(const Round& round, std::int32_t broker, const std::vector<Group>& groups) {
    kafka::Client* client = broker < 0 ? nullptr : x_link.controls.brokers.find(broker);
    if (client == nullptr) {
        co_return about_group(groups.front().group_id,
                              fail(Errc::busy, "it has no coordinator here yet"));
    }
    const auto got = CO_TRY(co_await send_offsets(*client, {.groups = groups}));
    CO_TRY(check_code(got.error_code));
    for (const Group& group : groups) {
        x_written[group.group_id] = {round.fingerprints.at(group.group_id),
                                     x_link.controls.services.loop.now()};
        x_occupied.erase(group.group_id);
    }
    Status status;
    for (const auto& refused : got.groups) {
        x_written.erase(refused.group_id);
        if (means_members(refused.error_code) && round.is_final) {
            status = about_group(refused.group_id,
                                 fail(Errc::busy,
                                      "it has members here and is further at the source; stop "
                                      "its consumers here until the promotion is done"));
        } else if (means_members(refused.error_code)) {
            x_occupied.insert(refused.group_id);
        } else {
            status = about_group(refused.group_id, check_code(refused.error_code));
        }
    }
    co_return status;
}

Job<> lower_group_offsets(const Controls& controls,
                          const std::vector<kafka::CommitLinkOffsetsRequest::Limit>& limits) {
    const controller::MetadataCache& metadata = controls.services.metadata;
    const std::size_t partitions =
        limits.empty() ? 0 : metadata.partition_count(kafka::kGroupTopic);
    std::vector<Future<kafka::CommitLinkOffsetsResponse>> calls;
    for (const auto& [id, broker] : metadata.all_brokers()) {
        if (kafka::Client* client = partitions == 0 ? nullptr : controls.brokers.find(id)) {
            calls.push_back(send_offsets(*client, {.limits = limits}));
        }
    }
    const auto is_left_alone = [](const auto& group) { return means_members(group.error_code); };
    std::set<std::int32_t> covered;
    for (auto& call : calls) {
        const auto got = co_await call;
        if (got && std::ranges::all_of(got->groups, is_left_alone)) {
            covered.insert(got->coordinated_partitions.begin(), got->coordinated_partitions.end());
        }
    }
    if (covered.size() < partitions) {
        co_return fail(Errc::busy, fmt::format("{} partitions of {} have no working coordinator",
                                               partitions - covered.size(), kafka::kGroupTopic));
    }
    co_return {};
}

}  // namespace millrace::broker::link
