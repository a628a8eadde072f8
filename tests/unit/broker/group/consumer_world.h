// A coordinator with a model of its log, for tests of consumer groups. The group is "g".
#pragma once

#include <fmt/ranges.h>

#include <deque>

#include "broker/group/coordinator.h"
#include "lib/kafka/versioned.h"
#include "tests/support/fixed_cluster.h"

namespace millrace::broker::group::testing {

using Numbers = std::vector<std::int32_t>;
using HeartbeatFields = kafka::ConsumerGroupHeartbeatRequest;

class ConsumerWorld {
 public:
    ConsumerWorld() {
        cluster.is_raised = true;
        cluster.settings.defaults.consumer_assignment_interval = {};
        config.offsets_topic_partitions = 1;
        config.membership.initial_rebalance_delay = {};
        load();
    }

    // Another broker takes over with what the log has. Appends that are under way are lost.
    void load() {
        if (core) {
            take(core->unload(0, std::nullopt, at));
        }
        appends.clear();
        core.emplace(config, random, cluster);
        REQUIRE(core->begin_load(0, 1));
        std::int64_t offset = 0;
        for (const GroupRecord& record : log) {
            LoadedRecord loaded{
                .batch_offset = offset++, .key = record.key, .topic_id = record.topic_id};
            if (record.value) {
                loaded.value = *record.value;
            }
            REQUIRE(core->replay(0, loaded));
        }
        take(core->finish_load(0, at));
    }

    // Keeps the last record of each key, unless it is a tombstone.
    void compact() {
        std::set<Bytes> seen;
        std::vector<GroupRecord> kept;
        for (auto record = log.rbegin(); record != log.rend(); ++record) {
            if (seen.insert(record->key).second && record->value) {
                kept.push_back(*record);
            }
        }
        log.assign(kept.rbegin(), kept.rend());
    }

    void take(std::vector<Effect> effects) {
        for (Effect& effect : effects) {
            if (auto* respond = std::get_if<Respond>(&effect)) {
                if (!answers.emplace(respond->token, std::move(respond->response)).second) {
                    FAIL("a request is answered twice");
                }
            } else if (const auto* event = std::get_if<events::Event>(&effect)) {
                reported.push_back(*event);
            } else {
                appends.push_back(std::get<Append>(std::move(effect)));
            }
        }
        if (const auto broken = is_checked ? core->invariants() : std::nullopt) {
            FAIL(*broken);
        }
    }

    // Ends the oldest append. One that times out is in the log all the same.
    void finish_append(ErrorCode error = ErrorCode::none) {
        const Append append = std::move(appends.front());
        appends.pop_front();
        std::size_t bytes = 0;
        for (const GroupRecord& record : append.records) {
            bytes += record.key.size() + (record.value ? record.value->size() : 0);
        }
        error = bytes > batch_bytes_max ? ErrorCode::message_too_large : error;
        const auto offset = static_cast<std::int64_t>(log.size());
        if (error == ErrorCode::none || error == ErrorCode::request_timed_out) {
            log.insert(log.end(), append.records.begin(), append.records.end());
        }
        take(core->appended(append.ticket, error, offset, at));
    }
    void persist() {
        while (!appends.empty()) {
            finish_append();
        }
    }

    void pass(Duration time) {
        const Instant end = at.now + time;
        at.wall.millis += to_millis(time);
        while (core->next_deadline() && *core->next_deadline() <= end) {
            at.now = std::max(at.now, *core->next_deadline());
            take(core->expire(at));
        }
        at.now = end;
    }

    Token token() { return last_token = last_token.next(); }
    // The answer to the latest request, once the log has taken everything.
    template <class Answer>
    Answer answer(std::vector<Effect> effects) {
        take(std::move(effects));
        persist();
        REQUIRE(answers.contains(last_token));
        return std::get<Answer>(answers.at(last_token));
    }

    Token send(HeartbeatFields request) {
        request.group_id = "g";
        auto outcome = core->consumer_heartbeat(token(), {std::move(request), true, "c", "/h"}, at);
        if (outcome.regex_job) {
            job = std::move(outcome.regex_job);
        }
        take(std::move(outcome.effects));
        return last_token;
    }
    // The error, or the epoch and any assignment, such as "3 [0, 1]".
    std::string ask(HeartbeatFields request) {
        send(std::move(request));
        const auto response = answer<ConsumerHeartbeatResponse>({});
        if (response.error != ErrorCode::none) {
            return std::string(name_of(response.error));
        }
        if (!response.assignment) {
            return std::to_string(response.member_epoch);
        }
        Numbers all;
        for (const auto& topic : response.assignment->topic_partitions) {
            all.insert(all.end(), topic.partitions.begin(), topic.partitions.end());
        }
        return fmt::format("{} {}", response.member_epoch, all);
    }
    static HeartbeatFields joining(std::string id, std::optional<std::string> instance = {}) {
        return {.member_id = std::move(id),
                .instance_id = std::move(instance),
                .rebalance_timeout_ms = 20'000,
                .subscribed_topic_names = std::vector<std::string>{"t"},
                .topic_partitions = std::vector<kafka::TopicIdPartitions>()};
    }
    std::string join(std::string id, std::optional<std::string> instance = {}) {
        return ask(joining(std::move(id), std::move(instance)));
    }
    std::string beat(std::string id, std::int32_t epoch, std::optional<Numbers> owned = {}) {
        HeartbeatFields request{.member_id = std::move(id), .member_epoch = epoch};
        if (owned) {
            request.topic_partitions = {{topic_id, *owned}};
        }
        return ask(std::move(request));
    }

    static JoinRequest classic(std::string id, const Numbers& owned = {}) {
        const kafka::ConsumerProtocolSubscription subscription{.topics = {"t"},
                                                               .owned_partitions = {{"t", owned}}};
        return {.group_id = "g",
                .member_id = std::move(id),
                .rebalance_timeout = std::chrono::seconds(20),
                .session_timeout = std::chrono::seconds(30),
                .protocol_type = "consumer",
                .protocols = {{"range", kafka::encode_versioned(subscription, 1)}}};
    }
    static Bytes classic_assignment(const Numbers& partitions) {
        kafka::ConsumerProtocolAssignment assignment;
        if (!partitions.empty()) {
            assignment.assigned_partitions = {{"t", partitions}};
        }
        return kafka::encode_versioned(assignment, 1);
    }

    // Such as "consumer Stable 2", with the number of members.
    std::string summary() const {
        std::string text = "none";
        core->for_each_group([&](const GroupSummary& group) {
            text = fmt::format("{} {} {}", name_of(group.type), group.state, group.members);
        });
        return text;
    }
    // The types of the records since the last call. Those of tombstones are negative.
    Numbers written() {
        Numbers types;
        for (; x_seen < log.size(); ++x_seen) {
            const std::int32_t type = kafka::peek_version(log[x_seen].key).value();
            types.push_back(log[x_seen].value ? type : -type);
        }
        return types;
    }

    Random random{7};
    Moment at{{Duration{std::chrono::hours(1)}}, {1'700'000'000'000}};
    FixedCluster cluster;
    kafka::Uuid topic_id = cluster.set_topic("t", 4);
    CoordinatorConfig config;
    std::optional<Coordinator> core;
    std::vector<GroupRecord> log;
    std::size_t batch_bytes_max = 1'048'588;
    bool is_checked = true;  // whether the invariants follow every step
    std::deque<Append> appends;
    std::vector<events::Event> reported;
    std::map<Token, Response> answers;
    std::optional<RegexJob> job;
    Token last_token{0};

 private:
    std::size_t x_seen = 0;
};

}  // namespace millrace::broker::group::testing
