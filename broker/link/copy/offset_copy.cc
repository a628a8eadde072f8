#include "broker/link/copy/offset_copy.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/handlers.h"
#include "broker/drivers/group_service.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::link {
namespace {

using kafka::ErrorCode;

constexpr std::size_t kRoundsMax = 4;
constexpr int kGroupsAtOnce = 16;
constexpr std::size_t kGroupsPerCommit = 200;
constexpr kafka::VersionRange kStableOffsetFetch{7, 7};
constexpr kafka::VersionRange kOlderOffsetFetch{2, 6};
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

}  // namespace

struct OffsetCopy::Round {
    struct Topic {
        kafka::Uuid id;
        std::map<std::int32_t, std::int64_t> ends;  // of the partitions whose copy is in order
        std::int32_t lowest_epoch = 0;
    };

    bool is_final = false;
    std::function<void(const Result<Found>&)> then;
    std::map<std::string, Topic> topics = {};
    std::deque<std::pair<kafka::BrokerId, std::string>> unfetched = {};
    std::set<std::string> listed = {};
    std::vector<Group> changed = {};
    std::map<std::string, std::uint64_t> fingerprints = {};  // of the changed groups
    Found found = {};
    Status status = {};

    void note(const Status& step) { status = status ? step : status; }
};

void OffsetCopy::run(bool is_final, std::function<void(const Result<Found>&)> then) {
    if (!x_link.settings.groups || !x_link.metadata) {
        then(Found());
        return;
    }
    if (!is_final && x_rounds.size() >= kRoundsMax) {
        then(fail(Errc::busy, "the source is slow to list its groups"));
        return;
    }
    x_rounds.push_back(std::make_shared<Round>(is_final, std::move(then)));
    if (x_rounds.size() == 1) {
        list_groups(x_rounds.front());
    }
}

void OffsetCopy::finish(const RoundPtr& round, const Status& status) {
    round->note(status);
    if (round->status) {
        std::erase_if(x_written,
                      [&](const auto& one) { return !round->listed.contains(one.first); });
        std::erase_if(x_occupied, [&](const auto& id) { return !round->listed.contains(id); });
    }
    x_rounds.pop_front();
    if (!x_rounds.empty()) {
        list_groups(x_rounds.front());
    }
    round->then(round->status ? Result<Found>(round->found) : fail(round->status.error()));
}

void OffsetCopy::list_groups(const RoundPtr& round) {
    Steps listings;
    listings.note(round->is_final ? check_coordinators(*x_link.metadata) : Status());
    for (const auto& [id, address] : x_link.metadata->brokers) {
        const auto take = [this, round, broker = kafka::BrokerId(id), done = listings.add()](
                              const Result<kafka::ListGroupsResponse>& response) {
            if (!response) {
                done(fail(response.error()));
                return;
            }
            for (const auto& group : response->groups) {
                if (!x_link.settings.takes_group(group.group_id) ||
                    !round->listed.insert(group.group_id).second) {
                    continue;
                }
                if (group.protocol_type == "share") {
                    round->found.share_groups.push_back(group.group_id);
                    continue;
                }
                if (!group.group_state.empty() && group.group_state != "Empty" &&
                    group.group_state != "Dead") {
                    round->found.active_groups.push_back(group.group_id);
                }
                round->unfetched.emplace_back(broker, group.group_id);
            }
            done(check_code(response->error_code));
        };
        x_link.source->call(kafka::BrokerId(id), kafka::ListGroupsRequest(), {0, 5}, take);
    }
    std::move(listings).wait([this, round](const Status& listed) {
        round->note(with_context("cannot list the groups of the source", listed));
        note_topics(*round);
        Steps fetches;
        for (int i = 0; i < kGroupsAtOnce; ++i) {
            fetch_next(round, fetches.add());
        }
        std::move(fetches).wait([this, round](const Status&) {
            commit(round, x_life.guard([this, round](const Status& done) { finish(round, done); }));
        });
    });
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

void OffsetCopy::fetch_next(const RoundPtr& round, const Done& then) {
    if (round->unfetched.empty() || round->topics.empty()) {
        then({});
        return;
    }
    const auto asked = round->unfetched.front();
    round->unfetched.pop_front();
    kafka::OffsetFetchRequest request;
    request.group_id = asked.second;
    request.topics.reset();
    const bool is_stable = x_has_stable_offsets;
    request.require_stable = round->is_final && is_stable;
    x_link.source->call(
        asked.first, std::move(request), is_stable ? kStableOffsetFetch : kOlderOffsetFetch,
        [this, round, asked, is_stable, then](const Result<kafka::OffsetFetchResponse>& response) {
            if (!response && response.error().code == Errc::unsupported && is_stable) {
                x_has_stable_offsets = false;
                round->unfetched.push_back(asked);
            } else {
                round->note(
                    about_group(asked.second, take_offsets(*round, asked.second, response)));
            }
            // Each of the other groups of a broker that does not answer would take as long.
            if (!response && response.error().code == Errc::timed_out) {
                std::erase_if(round->unfetched,
                              [&](const auto& other) { return other.first == asked.first; });
            }
            fetch_next(round, then);
        });
}

// Java's consumer reads nothing while its committed epoch is above the leader's.
Status OffsetCopy::take_offsets(Round& round, const std::string& group_id,
                                const Result<kafka::OffsetFetchResponse>& response) {
    TRY(response ? check_code(response->error_code) : fail(response.error()));
    Status status;
    Group group{.group_id = group_id};
    std::uint64_t fingerprint = round.is_final ? 1 : 0;
    for (const auto& topic : response->topics) {
        const auto own = round.topics.find(topic.name);
        for (std::size_t i = 0; own != round.topics.end() && i < topic.partitions.size(); ++i) {
            const auto& theirs = topic.partitions[i];
            const auto end = own->second.ends.find(theirs.partition_index);
            if (theirs.error_code != 0) {
                status = check_code(theirs.error_code);
            }
            if (theirs.error_code != 0 || theirs.committed_offset < 0 ||
                end == own->second.ends.end()) {
                continue;
            }
            const bool keeps_epoch = theirs.committed_offset <= end->second &&
                                     theirs.committed_leader_epoch < own->second.lowest_epoch;
            const auto& offset = group.offsets.emplace_back(
                topic.name, theirs.partition_index, std::min(theirs.committed_offset, end->second),
                keeps_epoch ? std::max(theirs.committed_leader_epoch, -1) : -1,
                theirs.metadata.value_or(""));
            const std::uint64_t part = fingerprint_of(
                fmt::format("{} {} {} {} {}", own->second.id.to_string(), offset.partition,
                            offset.offset, offset.leader_epoch, group_id));
            fingerprint += part + fingerprint_of(offset.metadata);
            round.found.fingerprint += part;
        }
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

void OffsetCopy::commit(const RoundPtr& round, const Done& then) {
    api::Services& services = x_link.controls.services;
    if (services.metadata.topic(kafka::kGroupTopic) == nullptr && !round->changed.empty()) {
        api::create_group_topic(services);
    }
    Steps commits;
    std::map<std::int32_t, std::vector<Group>> by_broker;
    for (Group& group : round->changed) {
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
            send(broker, std::exchange(by_broker[broker], {}), round, commits.add());
        }
    }
    for (auto& [broker, groups] : by_broker) {
        send(broker, std::move(groups), round, commits.add());
    }
    std::move(commits).wait(then);
}

void OffsetCopy::send(std::int32_t broker, std::vector<Group> groups, const RoundPtr& round,
                      const Done& then) {
    kafka::Client* client = broker < 0 ? nullptr : x_link.controls.brokers.find(broker);
    if (client == nullptr) {
        then(groups.empty() ? Status()
                            : about_group(groups.front().group_id,
                                          fail(Errc::busy, "it has no coordinator here yet")));
        return;
    }
    std::vector<std::string> ids;
    ids.reserve(groups.size());
    for (const Group& group : groups) {
        ids.push_back(group.group_id);
    }
    const auto take = [this, round, ids,
                       then](const Result<kafka::CommitLinkOffsetsResponse>& got) {
        Status status = got ? check_code(got->error_code) : fail(got.error());
        if (status) {
            for (const std::string& id : ids) {
                x_written[id] = {round->fingerprints.at(id), x_link.controls.services.loop.now()};
                x_occupied.erase(id);
            }
            for (const auto& refused : got->groups) {
                x_written.erase(refused.group_id);
                if (means_members(refused.error_code) && round->is_final) {
                    status =
                        about_group(refused.group_id,
                                    fail(Errc::busy,
                                         "it has members here and is further at the source; stop "
                                         "its consumers here until the promotion is done"));
                } else if (means_members(refused.error_code)) {
                    x_occupied.insert(refused.group_id);
                } else {
                    status = about_group(refused.group_id, check_code(refused.error_code));
                }
            }
        }
        // The client of a broker must not be used inside its callback.
        x_link.controls.services.loop.post(
            [then, status] { then(with_context("cannot commit offsets here", status)); });
    };
    client->send<kafka::CommitLinkOffsetsRequest>({.groups = std::move(groups)},
                                                  x_life.guard(take));
}

void lower_group_offsets(const Controls& controls,
                         const std::vector<kafka::CommitLinkOffsetsRequest::Limit>& limits,
                         const Done& then) {
    const controller::MetadataCache& metadata = controls.services.metadata;
    const std::size_t partitions =
        limits.empty() ? 0 : metadata.partition_count(kafka::kGroupTopic);
    const auto covered = std::make_shared<std::set<std::int32_t>>();
    Steps requests;
    for (const auto& [id, broker] : metadata.all_brokers()) {
        kafka::Client* client = partitions == 0 ? nullptr : controls.brokers.find(id);
        if (client == nullptr) {
            continue;
        }
        client->send<kafka::CommitLinkOffsetsRequest>(
            {.limits = limits},
            [covered, done = requests.add()](const Result<kafka::CommitLinkOffsetsResponse>& got) {
                const auto is_left_alone = [](const auto& group) {
                    return means_members(group.error_code);
                };
                if (got && std::ranges::all_of(got->groups, is_left_alone)) {
                    covered->insert(got->coordinated_partitions.begin(),
                                    got->coordinated_partitions.end());
                }
                done({});
            });
    }
    std::move(requests).wait([&loop = controls.services.loop, covered, partitions,
                              then](const Status&) {
        const Status status =
            covered->size() >= partitions
                ? Status()
                : fail(Errc::busy, fmt::format("{} partitions of {} have no working coordinator",
                                               partitions - covered->size(), kafka::kGroupTopic));
        loop.post([then, status] { then(status); });
    });
}

}  // namespace millrace::broker::link
