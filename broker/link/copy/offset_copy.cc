#include "broker/link/copy/offset_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <ranges>

#include "broker/api/call/handlers.h"
#include "broker/drivers/group_service.h"
#include "broker/link/copy/group_settings_copy.h"
#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/jobs/in_parallel.h"
#include "lib/jobs/signal.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/make_call.h"
#include "lib/kafka/admin/share_state.h"
#include "lib/kafka/group_state.h"
#include "lib/kafka/link_positions.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::link {
namespace {

using kafka::ErrorCode;

constexpr std::size_t kGroupsAtOnce = 16;
constexpr std::size_t kGroupsPerCommit = 200;
constexpr std::size_t kSentencesMax = 100;
constexpr Duration kGroupSettingsInterval = 5s;
// The pauses between the looks at the leaders grow by this step, and add up to about 5 s.
constexpr Duration kConfirmationStep = 50ms;
constexpr int kConfirmationLooksMax = 14;

bool means_members(std::int16_t error_code) {
    const ErrorCode error = kafka::error_from_wire(error_code);
    return error == ErrorCode::unknown_member_id || error == ErrorCode::illegal_generation ||
           error == ErrorCode::rebalance_in_progress || error == ErrorCode::stale_member_epoch ||
           error == ErrorCode::non_empty_group;
}

void say_of_group(std::vector<std::string>& sentences, const std::string& id,
                  std::string_view what) {
    if (sentences.size() < kSentencesMax) {
        sentences.push_back(fmt::format("group {:.200}: {}", id, what));
    }
}

std::vector<std::string> unseen_groups(const LinkContext& link,
                                       const std::set<std::string>& listed) {
    const std::string pattern = value_or(link.record.settings, kafka::link_setting::kGroups, "");
    std::vector<std::string> unseen;
    for (const std::string_view list : split_text(pattern, ',')) {
        for (const std::string_view part : split_text(list, '|')) {
            const auto filter = kafka::topic_filter(part);
            const auto is_taken = [&](const auto& id) {
                return filter->matches(id).value_or(true);
            };
            if (filter && !pattern.contains('(') && std::ranges::none_of(listed, is_taken)) {
                unseen.emplace_back(part);
            }
        }
    }
    return listed.empty() ? std::vector{pattern} : unseen;
}

Status about_group(const std::string& group_id, const Status& status) {
    return with_context(fmt::format("group {:.200}", group_id), status);
}

// No broker lists the groups of a partition without a leader. Kafka reports a queue whose state it
// cannot read as one that has not started.
Status check_coordinators(const LinkContext& link, std::string_view name) {
    const auto* topic = link.metadata->topic(name, {});
    if (topic == nullptr) {
        return {};
    }
    for (const auto& [index, partition] : topic->partitions) {
        if (!link.metadata->brokers.contains(partition.leader)) {
            return fail(Errc::busy, fmt::format("{}-{} has no leader", name, index));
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

// A queue that has not started yet has only its settings, which decide whether it gets the backlog.
Job<> add_configured_groups(const LinkContext& link, admin::ListedGroups& groups) {
    using Response = kafka::ListConfigResourcesResponse;
    const kafka::ListConfigResourcesRequest request{{std::to_underlying(admin::ConfigType::group)}};
    auto call =
        admin::make_call<Response>(kafka::AnyBroker{}, request, std::identity()).versions({1, 1});
    const Response found = CO_TRY(co_await link.ask_source(std::move(call)));
    auto known = to_set<std::string>(groups, &admin::ListedGroups::value_type::group_id);
    for (const auto& one : found.config_resources) {
        if (link.settings.takes_group(one.resource_name) &&
            known.insert(one.resource_name).second) {
            groups.emplace_back().group_id = one.resource_name;
        }
    }
    co_return {};
}

}  // namespace

struct OffsetCopy::Round {
    struct Topic {
        kafka::Uuid source_id;
        kafka::Uuid own_id;
        std::shared_ptr<const mirror::MirrorRecord> record;
        std::int32_t lowest_epoch = 0;
        std::size_t partition_count = 0;
        std::map<std::int32_t, std::int64_t> ends = {};  // of the partitions whose copy is in order
        bool is_written = false;
    };

    bool is_final = false;
    std::map<std::string, Topic> topics = {};
    std::deque<std::pair<kafka::BrokerId, std::string>> unfetched = {};
    std::set<std::string> listed = {};
    std::set<std::string> queues = {};
    admin::ListedGroups typed = {};  // of brokers that may have settings for them
    std::vector<Group> groups = {};
    std::map<kafka::TopicPartition, std::uint64_t> fingerprints = {};
    Found found = {};
    Status status = {};
    std::map<std::string, bool> is_stored = {};  // of the groups that the source has listed
    bool is_listed = false;
    std::string delay = {};

    void note(const Status& step) {
        status = status ? step : status;
        note_delay(step);
    }
    // Keeps the first failure that may pass.
    void note_delay(const Status& step) {
        if (!step && delay.empty() && step.error().code != Errc::conflict &&
            step.error().code != Errc::unsupported) {
            delay = step.error().message;
        }
    }
    void note_unstored(const std::string& id) {
        if (is_stored.contains(id)) {
            is_stored[id] = false;
        }
    }
    // Keeps the failure of one job from ending the others.
    Job<> note_job(std::string_view what, Job<> step) {
        note(with_context(what, co_await step));
        co_return {};
    }
    // Null unless the partition's copy is in order.
    const std::int64_t* end_of(const std::string& topic, std::int32_t partition) const {
        return topics.contains(topic) ? find_value(topics.at(topic).ends, partition) : nullptr;
    }

    void note_difference(const kafka::CommitLinkOffsetsResponse::Position& position) {
        const auto& [id, topic, partition, here, linked, source] = position;
        const auto step = kafka::compare_positions(here, linked, source);
        const std::string both =
            fmt::format("it is at offset {} of {}-{} here, and at {} at the source", here, topic,
                        partition, source);
        if (source < 0) {
            if (linked >= 0 && end_of(topic, partition) != nullptr &&
                (found.gone.empty() || found.gone.back() != id)) {
                found.gone.push_back(id);
            }
        } else if (step == kafka::PositionStep::keep) {
            say_of_group(found.differences, id,
                         both + "; it has moved here, so this position stays");
        } else if (step == kafka::PositionStep::conflict) {
            say_of_group(found.conflicts, id,
                         fmt::format("{}, and both have changed from {}; make them equal with "
                                     "`kafka-{}-groups.sh --reset-offsets` on either cluster",
                                     both, linked, queues.contains(id) ? "share" : "consumer"));
            note_unstored(id);
        } else if (is_final) {
            note(about_group(id, fail(Errc::busy, both + ", and cannot follow yet")));
        } else if (value_or(is_stored, id, false)) {
            note_unstored(id);
            note_delay(about_group(id, fail(Errc::busy, both + ", and cannot follow yet")));
        }
    }
};

Job<OffsetCopy::Found> OffsetCopy::run(bool is_final) {
    if (!x_link.settings.groups || !x_link.metadata) {
        co_return Found();
    }
    if (!is_final && !x_places.is_free()) {
        co_return fail(Errc::busy, "the source is slow to list its groups");
    }
    const Instant begun = x_loop.now();
    const auto place = co_await x_places.take();
    const auto turn = co_await x_running.take();
    Round round{is_final};
    round.found.idle_time = x_loop.now() - begun;
    constexpr std::string_view kUnlisted = "cannot list the groups of the source";
    const std::vector<std::int32_t> brokers = key_vector(x_link.metadata->brokers);
    CO_TRY(co_await jobs::in_parallel(brokers.size(), brokers.size(), [&](std::size_t i) {
        return round.note_job(kUnlisted, list_groups(round, kafka::BrokerId(brokers[i])));
    }));
    for (const Status& led :
         {with_context(kUnlisted, check_coordinators(x_link, kafka::kGroupTopic)),
          round.queues.empty() ? Status() : check_coordinators(x_link, kafka::kShareTopic)}) {
        is_final ? round.note(led) : round.note_delay(led);
    }
    round.is_listed = round.status && round.delay.empty();
    round.found.unseen = unseen_groups(x_link, round.listed);
    note_topics(round);
    CO_TRY(co_await jobs::in_parallel(kGroupsAtOnce, kGroupsAtOnce,
                                      [&](std::size_t /*number*/) { return fetch_groups(round); }));
    // The coordinators tell which positions are left of the groups that the source lists no more.
    for (const auto* known : {&x_last.copied, &x_last.gone}) {
        for (const std::string& id : *known) {
            if (!is_final && round.listed.insert(id).second) {
                round.groups.push_back({.group_id = id});
            }
        }
    }
    CO_TRY(co_await round.note_job("cannot copy the settings of groups", copy_settings(round)));
    CO_TRY(co_await confirm(round));
    CO_TRY(co_await commit(round));
    if (!is_final) {
        remember(round);
    }
    CO_TRY(round.status);
    std::ranges::sort(round.found.copied);
    if (!is_final) {
        x_last = round.found;
    } else if (!round.found.conflicts.empty()) {
        co_return fail(Errc::busy, round.found.conflicts.front());
    }
    co_return round.found;
}

void OffsetCopy::remember(Round& round) {
    x_stored.take_round(std::move(round.is_stored), round.is_listed, round.delay);
    for (const auto& [name, topic] : round.topics) {
        if (round.delay.empty() && topic.ends.size() == topic.partition_count) {
            x_stored.cover(name, {topic.own_id, topic.record->epoch_floor, topic.partition_count});
        }
    }
}

Job<> OffsetCopy::copy_settings(Round& round) {
    const Instant now = x_loop.now();
    if (!round.topics.empty() && x_settings_due && (round.is_final || now >= *x_settings_due)) {
        // That list needs Kafka 4.1. The source logs each denial, so it is then asked less often.
        if (round.is_final || now >= x_denied_until.value_or(now)) {
            const Status listed = co_await add_configured_groups(x_link, round.typed);
            const bool is_denied = !listed && listed.error().code == Errc::conflict;
            x_denied_until = is_denied ? std::optional(now + 60s) : std::nullopt;
        }
        const auto left = co_await copy_group_settings(x_link, round.typed);
        if (!left && left.error().code == Errc::unsupported) {
            x_settings_due.reset();  // Kafka 3 logs an error for each such request
            co_return {};
        }
        x_setting_differences = CO_TRY(left);
        x_setting_differences.resize(std::min(left->size(), kSentencesMax / 2));
        x_settings_due = now + kGroupSettingsInterval;
    }
    std::ranges::copy(x_setting_differences, std::back_inserter(round.found.differences));
    co_return {};
}

Job<> OffsetCopy::list_groups(Round& round, kafka::BrokerId broker) {
    const auto groups = CO_TRY(co_await x_link.ask_source(admin::list_groups(broker)));
    for (const auto& group : groups) {
        if (!x_link.settings.takes_group(group.group_id) ||
            !round.listed.insert(group.group_id).second) {
            continue;
        }
        if (group.protocol_type == "share") {
            round.queues.insert(group.group_id);
        } else if (lower_case(group.group_type) == "streams") {
            round.found.streams_groups.push_back(group.group_id);
        }
        if (!group.group_type.empty()) {
            round.typed.push_back(group);
        }
        const kafka::GroupState state = kafka::group_state_of(group.group_state);
        const bool reads = group.protocol_type == "consumer" || group.protocol_type == "share" ||
                           group.protocol_type == "streams";
        if (reads && !group.group_state.empty() && state != kafka::GroupState::empty &&
            state != kafka::GroupState::dead) {
            round.found.active_groups.push_back(group.group_id);
        }
        round.is_stored[group.group_id] = x_stored.has(group.group_id);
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
        const kafka::Uuid& own_id = x_link.controls.services.metadata.topic(topic.name)->id;
        Round::Topic& noted = round.topics[topic.name];
        noted = {x_link.at_source(topic)->id, own_id, topic.record, facts.lowest_epoch,
                 facts.partitions.size()};
        for (const PartitionFacts& partition : facts.partitions) {
            noted.is_written |= partition.is_written;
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
        const auto offsets = co_await fetch_group(round, broker, id);
        const Status taken = offsets ? take_offsets(round, id, *offsets) : fail(offsets.error());
        round.note(about_group(id, taken));
        round.is_stored[id] |= taken.has_value();
        // Each of the other groups of a broker that does not answer would take as long.
        if (!offsets && offsets.error().code == Errc::timed_out) {
            std::erase_if(round.unfetched,
                          [&](const auto& other) { return other.first == broker; });
        }
    }
    co_return {};
}

Job<admin::GroupOffsets> OffsetCopy::fetch_group(Round& round, kafka::BrokerId broker,
                                                 const std::string& id) {
    if (!round.queues.contains(id)) {
        co_return co_await x_link.ask_source(admin::fetch_offsets(id, round.is_final).to(broker));
    }
    const auto fetched = co_await x_link.ask_source(admin::fetch_share_offsets({id}).to(broker));
    admin::GroupOffsets offsets = CO_TRY(admin::only(fetched));
    for (auto& [at, start] : offsets) {
        if (start && start->offset >= 0 &&
            round.end_of(at.topic, at.partition.value()) != nullptr) {
            CO_TRY(co_await pass_finished(round, id, at, *start));
        }
    }
    co_return offsets;
}

// The lag leaves out finished records. A lag of 0 may refer to an older end than that of the copy,
// as after a change of the leader, so the queue's state counts while the topic is being written.
Job<> OffsetCopy::pass_finished(Round& round, const std::string& id,
                                const kafka::TopicPartition& at, admin::GroupOffset& start) {
    const Round::Topic& topic = round.topics.at(at.topic);
    const std::int64_t end = topic.ends.at(at.partition.value());
    const std::int32_t epoch = std::exchange(start.leader_epoch, -1);
    const bool is_draining = topic.record->phase == mirror::Phase::draining;
    if ((!is_draining && std::ranges::count(round.found.active_groups, id) > 0) ||
        std::max<std::int64_t>(start.lag, 0) >= end - start.offset) {
        co_return {};
    }
    Result<std::int64_t> first = end;
    if (start.lag != 0 || (topic.is_written && !is_draining)) {
        first = co_await admin::first_unfinished(x_link.source->cluster(), id, topic.source_id,
                                                 at.partition.value(), epoch);
    }
    const bool is_denied = admin::refusal_of(first) == ErrorCode::cluster_authorization_failed;
    start.offset = std::max(start.offset, first.value_or(is_denied && start.lag == 0 ? end : 0));
    if (start.lag > 0 && start.lag < end - start.offset) {
        say_of_group(round.found.differences, id,
                     fmt::format("{} finished records of {} are delivered again here, because {}",
                                 end - start.offset - start.lag, at.to_string(),
                                 first ? "an earlier one is not finished"
                                       : "their state cannot be read, which needs ClusterAction: " +
                                             first.error().message));
    }
    co_return {};
}

// Java's consumer reads nothing while its committed epoch is above the leader's.
Status OffsetCopy::take_offsets(Round& round, const std::string& group_id,
                                const admin::GroupOffsets& offsets) {
    Status status;
    Group group{.group_id = group_id};
    for (const auto& [at, theirs] : offsets) {
        if (!theirs && round.topics.contains(at.topic)) {
            status = worded(theirs.error());
        }
        const std::int64_t* end = round.end_of(at.topic, at.partition.value());
        if (!theirs || theirs->offset < 0 || end == nullptr) {
            continue;
        }
        const bool keeps_epoch =
            theirs->offset <= *end && theirs->leader_epoch < round.topics.at(at.topic).lowest_epoch;
        const auto& offset = group.offsets.emplace_back(
            at.topic, at.partition.value(), std::min(theirs->offset, *end),
            keeps_epoch ? std::max(theirs->leader_epoch, -1) : -1, theirs->metadata);
        round.fingerprints[at] += std::hash<std::string>{}(fmt::format(
            "{} {} {} {}", at.to_string(), offset.offset, offset.leader_epoch, group_id));
    }
    if (group.offsets.empty()) {
        round.listed.erase(group_id);
    } else {
        round.found.copied.push_back(group_id);
        round.groups.push_back(std::move(group));
    }
    return status;
}

// A source that has gone back gives the same offsets to other records. So positions count only when
// the leader here has found its log to be the source's, in a fetch that began after they were read.
Job<> OffsetCopy::confirm(Round& round) {
    const Instant read_at = x_loop.now();
    const mirror::MirrorRecords& mirrors = x_link.controls.records;
    std::erase_if(x_readings, [&](const auto& one) { return !mirrors.contains(one.first.topic); });
    for (const auto& [at, fingerprint] : round.fingerprints) {
        round.found.fingerprint += fingerprint;
        if (x_readings[at].first != fingerprint) {
            x_readings[at] = {fingerprint, read_at};
        }
    }
    int looks = 0;
    while (!std::ranges::all_of(round.topics, [&](const auto& topic) {
        return is_decided(round, topic.first, looks < kConfirmationLooksMax);
    })) {
        CO_TRY(co_await jobs::after(x_loop, kConfirmationStep * ++looks));
        CO_TRY(co_await x_link.controls.reports.poll());
    }
    round.found.idle_time += x_loop.now() - read_at;
    co_return {};
}

// Takes the partitions out of the round whose leaders will not confirm their positions.
bool OffsetCopy::is_decided(Round& round, const std::string& topic, bool may_wait) const {
    Round::Topic& noted = round.topics.at(topic);
    const auto record = value_or(x_link.controls.records, topic, nullptr);
    const auto* own = x_link.controls.services.metadata.topic(topic);
    // A cut or a cut-over may have begun since the round did. Both raise the floor.
    if (record == nullptr || own == nullptr || own->id != noted.own_id || !record->fetches() ||
        record->epoch_floor != noted.record->epoch_floor) {
        noted.ends.clear();
        return true;
    }
    for (const PartitionFacts& one : x_link.controls.reports.facts_of(topic, *record).partitions) {
        const kafka::TopicPartition at{topic, kafka::PartitionId(one.index)};
        if (!round.fingerprints.contains(at) || !noted.ends.contains(one.index) ||
            x_loop.now() - 1ms * one.source_age_ms >= x_readings.at(at).second) {
            continue;
        }
        const bool is_copying = one.has_leader &&
                                one.stop(*record).cause == mirror::StopCause::none &&
                                (one.report == nullptr || one.report->problem.empty());
        if (is_copying && may_wait) {
            return false;
        }
        noted.ends.erase(one.index);
        if (is_copying || round.is_final) {
            round.note(fail(Errc::busy, fmt::format("the positions in {} wait for its next fetch",
                                                    at.to_string())));
        }
    }
    return true;
}

Job<> OffsetCopy::commit(Round& round) {
    api::Services& services = x_link.controls.services;
    if (services.metadata.topic(kafka::kGroupTopic) == nullptr && !round.groups.empty()) {
        api::create_group_topic(services);
    }
    std::vector<std::pair<std::int32_t, std::vector<Group>>> requests;
    std::map<std::int32_t, std::vector<Group>> by_broker;
    for (Group& group : round.groups) {
        const std::size_t dropped = std::erase_if(group.offsets, [&](const auto& offset) {
            return round.end_of(offset.topic, offset.partition) == nullptr;
        });
        if (dropped > 0 && !x_stored.has(group.group_id)) {
            round.note_unstored(group.group_id);
        }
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

Job<> OffsetCopy::send(Round& round, std::int32_t broker, const std::vector<Group>& groups) {
    const auto lose = [&](const std::vector<Group>& lost, Status why = {}) {
        std::ranges::for_each(lost, [&](const Group& one) { round.note_unstored(one.group_id); });
        return why;
    };
    kafka::Client* client = broker < 0 ? nullptr : x_link.controls.brokers.find(broker);
    if (client == nullptr) {
        co_return lose(groups, about_group(groups.front().group_id,
                                           fail(Errc::busy, "it has no coordinator here yet")));
    }
    kafka::CommitLinkOffsetsRequest request;
    for (const Group& group : groups) {
        (round.queues.contains(group.group_id) ? request.share_groups : request.groups)
            .push_back(group);
    }
    const auto answer = co_await send_offsets(*client, request);
    if (const Status sent = answer ? check_code(answer->error_code) : fail(answer.error()); !sent) {
        co_return lose(groups, sent);
    }
    const auto& got = *answer;
    if (!request.share_groups.empty() && !got.knows_share_groups) {
        (void)lose(request.share_groups);
        say_of_group(
            round.found.conflicts, request.share_groups.front().group_id,
            "it is a share group; upgrade all brokers here and enable share.version, or take it out of --groups");
    }
    std::ranges::for_each(got.groups, [&](const auto& one) { round.note_unstored(one.group_id); });
    std::ranges::for_each(got.positions, [&](const auto& one) { round.note_difference(one); });
    Status status;
    for (const auto& refused : got.groups) {
        if (means_members(refused.error_code)) {
            say_of_group(
                round.found.conflicts, refused.group_id,
                "it has members here and has moved at the source; stop its consumers here until the promotion is done");
        } else {
            status = about_group(refused.group_id, check_code(refused.error_code));
            round.note_delay(status);
        }
    }
    co_return status;
}

Job<> lower_group_offsets(const Controls& controls,
                          const std::vector<kafka::CommitLinkOffsetsRequest::Limit>& limits) {
    const controller::MetadataCache& metadata = controls.services.metadata;
    if (limits.empty() || metadata.topic(kafka::kGroupTopic) == nullptr) {
        co_return {};
    }
    kafka::CommitLinkOffsetsRequest request;
    for (const auto& limit : limits) {
        (limit.before_ms < 0 ? request.limits : request.late_limits).push_back(limit);
    }
    std::map<std::int32_t, bool> left;  // whether each partition is worth waiting for
    for (const auto& [index, state] : metadata.topic(kafka::kGroupTopic)->partitions) {
        left[index] = state.leader >= 0;
    }
    std::vector<Future<kafka::CommitLinkOffsetsResponse>> calls;
    for (const auto& [id, broker] : metadata.all_brokers()) {
        if (kafka::Client* client = controls.brokers.find(id)) {
            calls.push_back(send_offsets(*client, request));
        }
    }
    std::string refusal;
    std::size_t refused_count = 0;  // of the partitions that are left
    for (auto& call : calls) {
        const auto got = (co_await call).value_or(kafka::CommitLinkOffsetsResponse());
        if (!got.groups.empty()) {
            refused_count += got.coordinated_partitions.size();
            refusal = fmt::format("the positions of the group {} cannot be changed: {}",
                                  got.groups.front().group_id,
                                  kafka::name_of(kafka::ErrorCode{got.groups.front().error_code}));
        }
        for (const std::int32_t index : got.coordinated_partitions) {
            left[index] = false;
            if (got.groups.empty()) {
                left.erase(index);
            }
        }
    }
    if (!left.empty()) {
        co_return fail(
            std::ranges::count(left | std::views::values, true) > 0 ? Errc::busy : Errc::not_found,
            left.size() <= refused_count
                ? refusal
                : fmt::format(
                      "{} partitions of {} have no working coordinator; start their brokers",
                      left.size() - refused_count, kafka::kGroupTopic));
    }
    co_return {};
}

}  // namespace millrace::broker::link
