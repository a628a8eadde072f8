// What the console says about a cluster in trouble: its problems, its lags and its partial sums.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "console/consequences.h"
#include "console/group_views.h"
#include "console/lag.h"
#include "console/load_views.h"
#include "console/operator_view.h"
#include "console/verdict.h"
#include "console/views.h"

namespace millrace::console::incident_test {

using nlohmann::json;

// Broker 1 leads the topic t, which broker 2 follows. Broker 2 has the only replica of the topic u.
struct Cluster {
    kafka::MetadataResponse metadata{
        .brokers = {{.node_id = 1}, {.node_id = 2}},
        .controller_id = 1,
        .topics = {{.name = "t",
                    .partitions = {{.leader_id = 1, .replica_nodes = {1, 2}, .isr_nodes = {1, 2}}}},
                   {.name = "u",
                    .partitions = {{.leader_id = 2, .replica_nodes = {2}, .isr_nodes = {2}}}}}};
    ClusterState state;
    Instant now;

    Cluster() {
        state.take(metadata);
        state.take(1, kafka::admin::ListedGroups{{.group_id = "g"}});
        group().is_described = true;
    }

    Group& group() { return state.groups["g"]; }

    void stop_second_broker() {
        metadata.brokers.pop_back();
        metadata.topics[0].partitions[0].isr_nodes = {1};
        metadata.topics[1].partitions[0].leader_id = -1;
        state.take(metadata);
    }

    void log(const char* topic, std::int64_t start, std::int64_t stable, std::int64_t end) {
        for (const auto& [kind, offset] : {std::pair{OffsetKind::start, start},
                                           {OffsetKind::stable, stable},
                                           {OffsetKind::end, end}}) {
            state.take_offsets(
                {{{topic, kafka::PartitionId(0)}, kafka::admin::FoundOffset{.offset = offset}}},
                kind, now);
        }
    }

    void commit(const std::map<std::string, Position>& offsets) {
        Positions positions;
        for (const auto& [topic, position] : offsets) {
            positions[{topic, kafka::PartitionId(0)}] = position;
        }
        state.take_positions(group(), std::move(positions), now);
    }

    // One sample of t and of the group, some time after the previous one.
    Hindrance sample(Duration later, std::int64_t committed, std::int64_t stable,
                     std::int64_t end) {
        now = now + later;
        log("t", 0, stable, end);
        commit({{"t", {committed}}});
        return lag_of(state, group()).worst.hindrance;
    }

    void disk(std::int32_t broker, std::int64_t logs, std::int64_t usable, std::int16_t error = 0,
              std::int64_t total = 1000) {
        Result<admin::LogDirectory> directory =
            admin::LogDirectory{.total_bytes = total,
                                .usable_bytes = usable,
                                .logs = {{{"t", kafka::PartitionId(0)}, {.partition_size = logs}}}};
        if (error != 0) {
            directory = fail(admin::check_code(error).error());
        }
        state.take(broker, admin::LogDirectories{{"/d", directory}}, now);
    }

    void setting(SettingsOwner::Type type, const char* owner, const char* name, const char* value) {
        const Setting entry{.name = name, .value = value};
        state.take(1, admin::Configs{{{type, owner}, std::vector{entry}}}, now);
    }

    std::string problems() const {
        std::string all;
        for (const Problem& problem : problems_of(state)) {
            all += (problem.is_critical ? "!" : "") + problem.message;
        }
        return all;
    }

    json show(void (*view)(Call&, const ClusterState&), Call::Query query = {}) const {
        json answer;
        Call call(std::move(query),
                  [&answer](const std::string& body) { answer = json::parse(body); });
        view(call, state);
        return answer;
    }

    json overview() const {
        return show([](Call& call, const ClusterState& all) {
            show_overview(call, all, problems_of(all));
        });
    }
};

TEST_CASE_METHOD(Cluster,
                 "The load is summed over replicas, and hides topics that are not listed") {
    state.brokers[1].load = {
        .window_ms = 900,
        .busy = 0.25,
        .recent_busy = 0.5,
        .replicas = {{.topic = "t", .whole = {900, 0, 0, 1}, .recent = {10, 20, 0, 1}},
                     {.topic = "secret", .recent = {500, 0, 0, 1}}}};
    state.brokers[2].load = {.window_ms = 900,
                             .replicas = {{.topic = "t", .recent = {0, 0, 5, 1}},
                                          {.topic = "u", .recent = {70, 0, 0, 1}}}};
    disk(1, 100, 250);
    REQUIRE(show(show_load)["brokers"] == json::parse(R"([
        {"id": 1, "in": 510, "out": 20, "requests": 2, "busy": 50, "fill": 75},
        {"id": 2, "in": 70, "out": 5, "requests": 2, "busy": null, "fill": null}])"));
    REQUIRE(show(show_hot_partitions)["partial"] == false);
    REQUIRE(show(show_hot_partitions)["partitions"]["items"] == json::parse(R"([
        {"topic": "u", "partition": 0, "leader": 2, "in": 70, "out": 0, "requests": 1},
        {"topic": "t", "partition": 0, "leader": 1, "in": 10, "out": 25, "requests": 2}])"));
    REQUIRE(show(show_load, {{"whole", "1"}})["brokers"][0]["busy"] == 25);
    REQUIRE(show(show_hot_partitions, {{"whole", "1"}})["partitions"]["items"][0]["in"] == 900);
}

TEST_CASE_METHOD(Cluster, "An idle broker has no load, and a silent one an unknown load") {
    state.brokers[1].load = {.window_ms = 900};
    state.brokers[2].load = {.window_ms = 900,
                             .replicas = {{.topic = "u", .recent = {7, 0, 0, 1}}}};
    SECTION("down") {
        stop_second_broker();
    }
    SECTION("slow") {
        state.brokers[2].is_slow = true;
    }
    SECTION("Apache Kafka") {
        state.brokers[2].load = {};
    }
    REQUIRE(show(show_load)["brokers"][0]["in"] == 0);
    REQUIRE(show(show_load)["brokers"][1]["in"].is_null());
    REQUIRE(show(show_hot_partitions)["partial"] == true);
    REQUIRE(show(show_hot_partitions)["partitions"]["total"] == 0);
}

TEST_CASE_METHOD(Cluster, "A topic below min.insync.replicas is a critical problem") {
    REQUIRE(problems().empty());
    stop_second_broker();
    REQUIRE(overview()["warnings"].dump().contains("min.insync.replicas has not been read"));
    setting(SettingsOwner::topic, "t", "min.insync.replicas", "1");
    REQUIRE_FALSE(problems().contains("refuses"));
    setting(SettingsOwner::topic, "t", "min.insync.replicas", GENERATE("2", "5"));
    REQUIRE(problems().contains("!The topic t refuses writes"));
    REQUIRE(overview()["warnings"].empty());
    metadata.topics[0].partitions[0].isr_nodes = {1, 2};
    state.take(metadata);
    REQUIRE_FALSE(problems().contains("refuses"));
}

TEST_CASE_METHOD(Cluster, "The times of commits and records show a stall at the first look") {
    constexpr std::int64_t kNow = 1'000'000;
    LogPast& past = state.find("t", 0)->past;
    past = {10, 10, kNow - 20'000};
    const auto look = [this](Duration later, std::int64_t committed, std::int64_t commit_time) {
        now = now + later;
        log("t", 0, 10, 10);
        commit({{"t", {.committed = committed, .commit_time_ms = commit_time}}});
        state.record({kNow + to_millis(now.since_start)});
        return lag_of(state, group()).worst.hindrance;
    };
    SECTION("Without members, only recent records that follow the commit count") {
        REQUIRE(look(0s, 0, kNow - 30'000) == Hindrance::no_members);
        REQUIRE(look(0s, 0, kNow - 15'000) == Hindrance::idle);
        past.newest_ms = 2;
        REQUIRE(look(0s, 0, 1) == Hindrance::idle);
    }
    SECTION("With members") {
        group().members = {{.assignment = {{"t", {0}}}}};
        REQUIRE(look(0s, 0, kNow - 90'000) == Hindrance::no_progress);
        REQUIRE(look(0s, 0, kNow - 50'000) == Hindrance::none);
        REQUIRE(is_undecided(state));
        const bool knows_time = GENERATE(true, false);
        REQUIRE(look(0s, 0, knows_time ? kNow : kUnknown) == Hindrance::none);
        REQUIRE(is_undecided(state));
        const std::int64_t next = GENERATE(0, 1);
        REQUIRE(look(kWatchTime, next, knows_time ? kNow + 5000 : kUnknown) ==
                (next == 0 ? Hindrance::no_progress : Hindrance::none));
    }
    REQUIRE_FALSE(is_undecided(state));
}

TEST_CASE_METHOD(Cluster, "What has not been read is a gap, although it is no problem") {
    REQUIRE(problems().empty());
    REQUIRE(gaps_of(state).size() == 2);
    log("u", 0, 0, 0);
    sample(1s, 0, 0, 0);
    REQUIRE(gaps_of(state).empty());
    state.links.take(Trouble{Trouble::denied, "No."}, now);
    state.backup.take(Trouble{Trouble::denied, "No."}, now);
    REQUIRE(gaps_of(state).size() == 2);
}

TEST_CASE_METHOD(Cluster, "A disk is reported before it is full") {
    const auto [logs, usable, health] =
        GENERATE(table<std::int64_t, std::int64_t, std::string>({{0, 120, "ok"},
                                                                 {880, 120, "warning"},
                                                                 {0, 90, "warning"},
                                                                 {0, 20, "critical"},
                                                                 {0, -1, "ok"}}));
    constexpr std::int64_t kGB = 1'000'000'000;
    disk(1, logs * kGB, usable < 0 ? usable : usable * kGB, 0, 1000 * kGB);
    REQUIRE(overview()["health"] == health);
}

TEST_CASE_METHOD(Cluster, "A small disk is critical at its reserve") {
    disk(1, 0, 10'000'000, 0, 100'000'000);
    REQUIRE(overview()["health"] == "critical");
    REQUIRE(problems().contains("refuses producers at its reserve"));
}

TEST_CASE_METHOD(Cluster,
                 "An offline replica is blamed on a log directory only if one is offline") {
    metadata.topics[1].partitions[0].leader_id = -1;
    metadata.topics[1].partitions[0].offline_replicas = {2};
    state.take(metadata);
    disk(2, 90, 500);
    REQUIRE(problems_of(state).at(0).cause ==
            "Broker 2 has taken it offline, and its log says why.");
    disk(2, 0, -1, std::to_underlying(kafka::ErrorCode::kafka_storage_error));
    REQUIRE(problems_of(state).at(0).cause == "Broker 2 has it in an offline log directory.");
}

TEST_CASE_METHOD(Cluster, "A hold on retention is a problem while it lasts") {
    setting(SettingsOwner::broker, "1", "millrace.retention.hold", "true");
    REQUIRE(problems().starts_with("Retention and compaction are on hold on broker 1"));
    setting(SettingsOwner::broker, "1", "millrace.retention.hold", "false");
    REQUIRE(problems().empty());
}

TEST_CASE_METHOD(Cluster, "The stored bytes are those of all replicas, or say that they are not") {
    disk(1, 100, 500);
    disk(2, 90, 500);
    REQUIRE(overview()["counts"]["bytes"] == 190);
    REQUIRE(overview()["counts"]["bytes_partial"] == false);
    std::string directory_state = "unknown";
    SECTION("a broker is down") {
        stop_second_broker();
    }
    SECTION("a broker refuses the request") {
        state.forget_sizes(2);
    }
    SECTION("a directory is offline") {
        disk(2, 0, -1, std::to_underlying(kafka::ErrorCode::kafka_storage_error));
        directory_state = "offline";
        REQUIRE(problems() == "The log directory /d of broker 2 is offline.");
    }
    REQUIRE(overview()["counts"]["bytes"] == 100);
    REQUIRE(overview()["counts"]["bytes_partial"] == true);
    const json broker = show(show_broker, {{"id", "2"}});
    REQUIRE(broker["broker"]["bytes"].is_null());
    REQUIRE(broker["log_dirs"][0]["bytes"].is_null());
    REQUIRE(broker["log_dirs"][0]["state"] == directory_state);
}

TEST_CASE_METHOD(Cluster, "A lag that leaves out a partition says so, and is not drawn") {
    log("t", 0, 10, 10);
    log("u", 0, 1000, 1000);
    commit({{"t", {0}}, {"u", {0}}});
    state.record({1});
    SECTION("it has no leader") {
        stop_second_broker();
    }
    SECTION("its leader does not answer") {
        state.forget_offsets(2);
    }
    SECTION("it is assigned and has no offset") {
        group().members = {{.id = "m", .assignment = {{"u", {0}}}}};
        commit({{"t", {0}}});
    }
    state.record({2});
    const json shown = show(show_groups)["groups"]["items"][0];
    REQUIRE(shown["lag"] == 10);
    REQUIRE(shown["lag_partial"] == true);
    REQUIRE(group().lag == Series{1010, -1});
}

TEST_CASE_METHOD(Cluster, "Old figures do not pass for present ones") {
    sample(1s, 0, 10, 10);
    state.expire(now + 1s);
    REQUIRE(lag_of(state, group()).lag.is_partial());
    REQUIRE(state.topics["t"].totals().records.is_partial());
    metadata.brokers.erase(metadata.brokers.begin());
    state.take(metadata);
    state.expire(now);
    REQUIRE(show(show_groups)["groups"]["items"][0]["lag"].is_null());
    REQUIRE(show(show_groups)["groups"]["items"][0]["members"].is_null());
    REQUIRE(overview()["counts"]["moving"].is_null());
    state.record({1}, false);
    REQUIRE(state.history.offline == Series{-1});
}

TEST_CASE_METHOD(Cluster, "Groups are said to be missing while their offsets have no leader") {
    metadata.topics[1].name = "__consumer_offsets";
    stop_second_broker();
    REQUIRE(show(show_groups)["warnings"].size() == 1);
    REQUIRE(show(show_group, {{"id", "other"}})["error"]["kind"] == "unreachable");
}

TEST_CASE_METHOD(Cluster, "An offset beyond the end is reported once a later end confirms it") {
    REQUIRE(sample(1s, 1000, 10, 10) == Hindrance::none);
    REQUIRE(lag_of(state, group()).lag.value == kUnknown);
    SECTION("the end stays behind") {
        REQUIRE(sample(1s, 1000, 10, 10) == Hindrance::beyond_end);
        REQUIRE(lag_of(state, group()).lag.value == kUnknown);
        REQUIRE(problems().contains("beyond the end of the log at 10"));
    }
    SECTION("the consumer is only faster than the samples") {
        REQUIRE(sample(1s, 2000, 1500, 1500) == Hindrance::none);
        REQUIRE(lag_of(state, group()).lag.value == 0);
    }
}

TEST_CASE_METHOD(Cluster, "Records that were deleted unread are lost and are no lag") {
    log("t", 2700, 3000, 3000);
    commit({{"t", {30, GENERATE(as<std::int64_t>(), kUnknown, 2970)}}});
    const json row = show(show_group, {{"id", "g"}})["offsets"]["items"][0];
    REQUIRE(row["lag"] == 300);
    REQUIRE(row["lost"] == 2670);
    REQUIRE(problems().contains("The group g has lost up to 2670 records"));
}

TEST_CASE_METHOD(Cluster, "Records that were deleted after the offset was read are not lost") {
    sample(1s, 30, 100, 100);
    log("t", 90, 100, 100);
    REQUIRE(lag_of(state, group()).lost == 0);
}

TEST_CASE_METHOD(Cluster, "A transaction stalls the groups that stand before it") {
    const auto [committed, is_stalled] =
        GENERATE(table<std::int64_t, bool>({{10, true}, {9, true}, {3, false}, {20, false}}));
    sample(1s, committed, 10, 31);
    REQUIRE(problems().empty());
    sample(2s, committed, 10, 31);
    REQUIRE(problems().contains("stalled by a transaction in t-0") == is_stalled);
}

TEST_CASE_METHOD(Cluster, "Transactions that always take long are no problem") {
    sample(1s, 5, 5, 10);
    sample(60s, 10, 10, 20);
    sample(60s, 20, 20, 30);
    group().members = {{.id = "m"}};
    REQUIRE(sample(100s, 20, 20, 30) == Hindrance::none);
    REQUIRE(sample(20s, 20, 20, 30) == Hindrance::open_transaction);
}

TEST_CASE_METHOD(Cluster, "A group without members is a problem only while its lag grows") {
    REQUIRE(sample(1s, 0, 10, 10) == Hindrance::idle);
    REQUIRE(sample(kNoMembersPatience, 0, 10, 10) == Hindrance::idle);
    REQUIRE(problems().empty());
    REQUIRE(sample(1s, 0, 11, 11) == Hindrance::no_members);
    REQUIRE(problems().starts_with("The group g has no members"));
    state.links.take(std::vector<ClusterLink>{{.topics = {{.name = "t", .state = "mirroring"}}}},
                     now);
    REQUIRE(problems().empty());
    REQUIRE(sample(1s, 5, 12, 12) == Hindrance::none);
}

TEST_CASE_METHOD(Cluster, "Members that do not commit are stalled only if records wait") {
    group().members = {{.id = "m", .assignment = {{"t", {0}}}}};
    sample(1s, 9, 10, 10);
    REQUIRE(sample(kNoProgressPatience, 9, 10, 10) == Hindrance::none);
    REQUIRE(sample(1s, 9, 50, 50) == Hindrance::none);
    REQUIRE(sample(kNoProgressPatience, 9, 50, 50) == Hindrance::no_progress);
}

TEST_CASE_METHOD(Cluster, "Neither a failed request nor an earlier stall hides a stall") {
    group().members = {{.id = "m", .assignment = {{"t", {0}}}}};
    sample(1s, 9, 50, 50);
    sample(480s, 9, 50, 50);
    state.forget_offsets(1);
    commit({{"t", {9}}});
    REQUIRE(sample(1s, 9, 50, 50) == Hindrance::no_progress);
    sample(1s, 10, 50, 50);
    REQUIRE(sample(kNoProgressPatience, 10, 50, 50) == Hindrance::no_progress);
}

TEST_CASE_METHOD(Cluster, "Markers at the end of a log and topics that were left are no problem") {
    group().state = "Stable";
    group().members = {{.id = "m", .assignment = {{"t", {0}}}}};
    sample(1s, 10, 13, 13);
    REQUIRE(sample(kNoProgressPatience, 10, 13, 13) == Hindrance::none);
    now = now + 1s;
    log("t", 13, 13, 13);
    log("u", 50, 60, 60);
    commit({{"t", {12}}, {"u", {0}}});
    REQUIRE(problems().empty());
}

TEST_CASE_METHOD(Cluster, "Disks and offsets that cannot be read are not called fine") {
    disk(1, 0, -1);
    REQUIRE(overview()["warnings"].dump().contains("free space of broker 1 is unknown"));
    state.brokers[2].sizes_trouble = group().offsets_trouble = {Trouble::failed, "No."};
    REQUIRE(problems() == "The disks of broker 2 cannot be checked. No.");
    REQUIRE(overview()["groups"]["behind"][0]["lost"].is_null());
}

TEST_CASE_METHOD(Cluster, "The verdict names a few groups as text, and counts the others") {
    log("t", 5, 10, 10);
    commit({{"t", {0}}});
    for (const char* const id : {"a\n\"", "b", "c", "d"}) {
        state.groups[id] = group();
    }
    REQUIRE(problems().starts_with(R"(The group "a\n\"" has lost)"));
    REQUIRE(problems().ends_with("also affect 2 other groups."));
}

TEST_CASE_METHOD(Cluster, "A partition lists all members that read it") {
    group().members = {{.id = "b", .assignment = {{"t", {0}}}},
                       {.id = "a", .assignment = {{"t", {0}}}}};
    commit({});
    REQUIRE(show(show_group, {{"id", "g"}})["offsets"]["items"][0]["members"].dump() ==
            R"(["a","b"])");
}

TEST_CASE_METHOD(Cluster, "The map begins with the worst partition, and shows how far a move is") {
    metadata.topics[0].partitions[0].isr_nodes = {1};
    metadata.topics[1].partitions[0].leader_id = -1;
    state.take(metadata);
    state.take(
        kafka::admin::Reassignments{{{"t", kafka::PartitionId(0)}, {.adding_replicas = {2}}}});
    REQUIRE(show(show_partitions)["partitions"]["items"][1]["copied"].is_null());
    disk(2, 40, 500);
    const json rows = show(show_partitions)["partitions"]["items"];
    REQUIRE(rows[0]["topic"] == "u");
    REQUIRE(rows[1]["copied"] == 40);
}

TEST_CASE_METHOD(Cluster, "A disk is critical at the reserve that its broker reports") {
    state.take(1, admin::LogDirectories{{"/d", admin::LogDirectory{1000, 500, 500, {}}}}, now);
    REQUIRE(problems().contains("refuses producers at its reserve of 500"));
}

TEST_CASE("A trend needs known points, and periodic commits are steady") {
    REQUIRE_FALSE(trend_of({1, 2, -1, 3}));
    REQUIRE(trend_of({1, 2, 3, 4}) == "rising");
    REQUIRE(trend_of({9, 8, 3, 4}) == "falling");
    REQUIRE(trend_of({0, 5, 9, 0, 5, 9}) == "steady");
}

TEST_CASE_METHOD(Cluster, "A preview says which writes and records a setting will cost") {
    const auto warnings = [this](const char* name, const char* value) {
        return json(setting_warnings(state, {SettingsOwner::topic, "t"}, name, value)).dump();
    };
    REQUIRE(warnings("min.insync.replicas", "1") == "[]");
    REQUIRE(warnings("min.insync.replicas", "2").contains("whenever one of them is down"));
    REQUIRE(warnings("min.insync.replicas", " 5").contains("has only 2 replicas"));
    REQUIRE(warnings("unclean.leader.election.enable", "true").contains("are lost"));
    disk(1, 100, 500);
    REQUIRE(warnings("retention.bytes", "30").contains("by 70 bytes"));
    stop_second_broker();
    REQUIRE(warnings("min.insync.replicas", "2").contains("refused at once in 1 partition"));
}

TEST_CASE("A reset totals the records that it skips and repeats") {
    ResetEffect effect;
    effect.add({0, 1, 10, 100}, kUnknown, 100);
    REQUIRE(effect.sentence().contains("unknown"));
    effect.add({1, 1, 10, 100}, 0, 100);
    effect.add({2, 1, 10, 100}, 5000, 99);
    REQUIRE(effect.sentence().starts_with(
        "It skips 90 records and reads 1 record again, not counting"));
}

TEST_CASE("What the operator has not reported is not zero") {
    json answer;
    Call call({}, [&answer](const std::string& body) { answer = json::parse(body); });
    show_resources(call, json::parse(R"({
        "cluster": {"metadata": {"name": "c", "generation": 2}, "status": {"observedGeneration": 1}},
        "nodes": {"items": [{"spec": {"role": "broker", "clusterRef": {"name": "c"}}}]},
        "rebalances": {"items": [{"spec": {"clusterRef": {"name": "c"}}}]}})"));
    REQUIRE(answer["nodes"]["items"][0]["restarts"].is_null());
    REQUIRE(answer["rebalances"][0]["bytes"].is_null());
    REQUIRE(answer["rebalances"][0]["bytes_left"].is_null());
    REQUIRE(answer["warnings"].size() == 1);
}

}  // namespace millrace::console::incident_test
