#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "tests/unit/broker/controller/cluster.h"

namespace features_test {

using namespace millrace;
using namespace millrace::broker::controller;

namespace {

using Catch::Contains;
using Catch::StartsWith;
using kafka::Feature;
using Updates = std::map<std::string, std::int16_t>;

constexpr std::int8_t kUp = 1;
constexpr std::int8_t kDown = 2;
constexpr std::int8_t kUnsafe = 3;
const Updates kAllOn{{"group.version", 1}, {"share.version", 2}, {"transaction.version", 2}};
const Updates kAllOff{{"group.version", 0}, {"share.version", 0}, {"transaction.version", 0}};

// Brokers 1 and 2 with a topic. Broker 2 coordinates all groups.
struct FeatureCluster : Cluster {
    FeatureCluster() {
        start(1);
        run();
        start(2);
        create("orders", kOrders);
        create("__consumer_offsets", R"({"version":1,"partitions":{"0":[2]}})");
        run();
        reports[2].group_partitions = {0};
    }
    LevelsRecord stored() const { return *zk.levels(); }
    bool is_marked() const {
        return is_controller_epoch_marked(zk.nodes.at("/controller_epoch").data);
    }
    bool is_live(std::int32_t id) { return active()->controller.state().brokers.contains(id); }
    kafka::Dependents& dependents(Feature feature) {
        return reports[2].dependents.at(static_cast<std::size_t>(feature));
    }
    // The brokers answer the present survey, and the controller reads their reports.
    void tick() {
        now = now + std::chrono::milliseconds(100);
        std::map<std::int32_t, FeatureReport> answers;
        if (const auto asked = zk.nodes.find(std::string(paths::kSurvey));
            asked != zk.nodes.end()) {
            for (const std::int32_t id : active()->controller.state().live_ids()) {
                reports[id].survey = silent.contains(id) ? 0 : decode_survey(asked->second.data);
                answers[id] = *decode_feature_report(encode(reports[id]));
            }
        }
        active()->take(active()->controller.feature_reports_read(answers, now));
        run();
    }
    Host& send(const Updates& updates, std::int8_t type, bool validate_only = false) {
        kafka::UpdateFeaturesRequest request{.timeout_ms = 2'000, .validate_only = validate_only};
        for (const auto& [name, level] : updates) {
            request.feature_updates.push_back(
                {.feature = name, .max_version_level = level, .upgrade_type = type});
        }
        Host& host = *active();
        host.take(host.controller.update_features(ControlToken(++token), request, now));
        return host;
    }
    // Returns the name of the error and the message.
    std::string answer_of(const Host& host) {
        const std::string prefix = fmt::format("answer {} features error=", token);
        run();
        for (int i = 0; i < 30 && !host.sent(prefix); ++i) {
            tick();
        }
        return host.log.at(host.position(prefix)).substr(prefix.size());
    }
    std::string ask(const Updates& updates, std::int8_t type, bool validate_only = false) {
        return answer_of(send(updates, type, validate_only));
    }

    std::map<std::int32_t, FeatureReport> reports;
    Instant now{};
    std::uint64_t token = 0;
};

}  // namespace

TEST_CASE("feature levels go up and down under a rising epoch, and leave /feature alone") {
    FeatureCluster cluster;
    const Bytes kafka_features = cluster.zk.nodes.at("/feature").data;
    REQUIRE(cluster.ask(kAllOn, kUp, true) == "NONE ");
    REQUIRE(cluster.ask(kAllOff, kDown, true) == "NONE ");
    REQUIRE_FALSE(cluster.zk.nodes.contains(std::string(paths::kLevels)));
    for (int round = 0; round < 2; ++round) {
        REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
        REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
        REQUIRE(cluster.ask(kAllOff, kDown, true) == "NONE ");
        REQUIRE(cluster.stored() ==
                LevelsRecord{2 * round + 1, kafka::FeatureLevels::of_kafka_4(), {}});
        REQUIRE(cluster.is_marked());
        REQUIRE(cluster.ask(kAllOff, kDown) == "NONE ");
        REQUIRE(cluster.stored() == LevelsRecord{2 * round + 2, {}, {}});
        REQUIRE_FALSE(cluster.is_marked());
    }
    REQUIRE(cluster.zk.nodes.at("/feature").data == kafka_features);
    REQUIRE(cluster.active()->controller.epoch() == 1);
}

TEST_CASE("an update of features with one bad entry changes nothing") {
    FeatureCluster cluster;
    REQUIRE(cluster.ask({{"transaction.version", 1}}, kUp) == "NONE ");
    const LevelsRecord before = cluster.stored();
    const auto refused = [&](const Updates& updates, std::int8_t type, const char* why) {
        REQUIRE_THAT(cluster.ask(updates, type),
                     StartsWith("INVALID_UPDATE_VERSION") && Contains(why));
        REQUIRE(cluster.stored() == before);
    };
    refused({{"group.version", 1}, {"share.version", 3}}, kUp, "only supports versions 0-2");
    refused({{"group.version", 1}, {"streams.version", 1}}, kUp, "not supported");
    refused({{"group.verison", 0}}, kDown, "not supported");
    refused({{"group.version", -1}}, kDown, "less than 0");
    refused({{"group.version", 1}}, 0, "upgrade type");
    refused({{"group.version", 1}}, kDown, "Can't downgrade to a newer version");
    refused({{"transaction.version", 0}}, kUp, "without setting the upgrade type");
}

TEST_CASE("feature levels are raised only while every broker runs and supports them") {
    FeatureCluster cluster;
    std::string why;
    SECTION("Java") {
        cluster.java_brokers = {3};
        cluster.start(3);
        why = "broker 3 runs Apache Kafka";
    }
    SECTION("an older release") {
        cluster.older_brokers = {3};
        cluster.start(3);
        why = "broker 3 runs an earlier release of Millrace";
    }
    SECTION("down") {
        cluster.kill(2);
        why = "broker 2 is down and holds a replica of __consumer_offsets-0";
    }
    cluster.run();
    for (const bool validate_only : {false, true}) {
        REQUIRE_THAT(cluster.ask(kAllOn, kUp, validate_only), Contains(why));
    }
    REQUIRE(cluster.stored().epoch == 0);
    REQUIRE_FALSE(cluster.is_marked());
}

TEST_CASE("a broker without the features counts as down until lowering is complete") {
    FeatureCluster cluster;
    const bool is_racing = GENERATE(false, true);
    const Host& first = cluster.send(kAllOn, kUp);
    if (!is_racing) {
        cluster.run();
    }
    // In the race the controller sees the registration before the outcome of its write.
    cluster.java_brokers = {3};
    cluster.zk.put(paths::broker(3), encode(cluster.registration(3)), 99);
    std::map<std::int32_t, LiveBroker> brokers = cluster.active()->controller.state().brokers;
    brokers[3] = {cluster.registration(3), cluster.zk.zxid};
    cluster.active()->take(cluster.active()->controller.brokers_read(brokers));
    REQUIRE(cluster.answer_of(first) == "NONE ");
    cluster.create("pinned", R"({"version":1,"partitions":{"0":[3]}})");
    cluster.run();
    REQUIRE(first.reported("broker 3 runs ") > 0);
    REQUIRE_FALSE(first.sent("connect 3"));

    cluster.dependents(Feature::transaction).leftovers.add("transaction t is open");
    REQUIRE_THAT(cluster.ask(kAllOff, kDown), StartsWith("FEATURE_UPDATE_FAILED") &&
                                                  Contains("still waits: transaction t is open"));
    REQUIRE_FALSE(cluster.stored().levels.is_any_raised());
    cluster.kill(1);
    cluster.run();
    cluster.tick();
    cluster.tick();
    REQUIRE(cluster.is_marked());
    REQUIRE_FALSE(cluster.is_live(3));
    REQUIRE_FALSE(cluster.zk.state("pinned", 0));

    cluster.dependents(Feature::transaction) = {};
    cluster.tick();
    REQUIRE_FALSE(cluster.is_marked());
    REQUIRE(cluster.zk.state("pinned", 0)->leader == 3);
}

TEST_CASE("lowering is refused while something depends on the level, or might") {
    FeatureCluster cluster;
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    std::int8_t type = kUnsafe;
    std::string why;
    SECTION("clients") {
        for (int i = 0; i < 7; ++i) {
            cluster.dependents(Feature::group).clients.add(fmt::format("g{}", i));
        }
        why = "group.version is in use: g0; g1; g2; g3; g4; and 2 more.";
    }
    SECTION("stored state") {
        cluster.dependents(Feature::share).state.add("share group jobs");
        REQUIRE(cluster.ask(kAllOff, kUnsafe, true) == "NONE ");
        type = kDown;
        why = "would delete stored state: share group jobs";
    }
    SECTION("a partition that is being loaded") {
        cluster.dependents(Feature::group).unknown.add(why = "it is being loaded");
    }
    SECTION("a partition without a leader") {
        cluster.reports[2].group_partitions.clear();
        why = "__consumer_offsets-0 has no leader";
    }
    SECTION("a broker that does not answer") {
        cluster.silent = {1};
        why = "broker 1 has not reported";
    }
    REQUIRE_THAT(cluster.ask(kAllOff, type), Contains(why));
    REQUIRE(cluster.stored().levels == kafka::FeatureLevels::of_kafka_4());
}

TEST_CASE("lowering levels that are 0 asks the brokers, and refuses or cleans up") {
    FeatureCluster cluster;
    cluster.dependents(Feature::group).leftovers.add("consumer group readers");
    cluster.dependents(Feature::share).state.add("share group jobs");
    REQUIRE_THAT(cluster.ask(kAllOff, kDown), Contains("would delete stored state"));
    REQUIRE(cluster.ask(kAllOff, kUnsafe, true) == "NONE ");
    REQUIRE_FALSE(cluster.is_marked());
    REQUIRE_THAT(cluster.ask(kAllOff, kUnsafe), Contains("still waits: consumer group readers"));
    REQUIRE(cluster.stored().lowered_from.has(Feature::share));
    REQUIRE(cluster.is_marked());
    cluster.reports[2].dependents = {};
    REQUIRE(cluster.ask(kAllOff, kDown) == "NONE ");
    REQUIRE(cluster.stored() == LevelsRecord{1, {}, {}});
    REQUIRE_FALSE(cluster.is_marked());
}

TEST_CASE("lowering levels that are 0 neither waits for Apache Kafka nor keeps it out") {
    FeatureCluster cluster;
    cluster.java_brokers = {3};
    cluster.silent = {3};
    cluster.start(3);
    cluster.create("__transaction_state", R"({"version":1,"partitions":{"0":[3]}})");
    cluster.run();
    REQUIRE(cluster.ask(kAllOff, kDown) == "NONE ");
    cluster.dependents(Feature::group).leftovers.add("consumer group readers");
    REQUIRE_THAT(cluster.ask(kAllOff, kDown), Contains("broker 3 runs Apache Kafka"));
    REQUIRE(cluster.is_live(3));
}

TEST_CASE("lowering share.version deletes the topic of the share state") {
    FeatureCluster cluster;
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    cluster.create("__share_group_state", R"({"version":1,"partitions":{"0":[1,2]}})");
    cluster.run();
    REQUIRE(cluster.ask({{"group.version", 0}}, kDown) == "NONE ");
    REQUIRE(cluster.zk.topic("__share_group_state"));
    cluster.dependents(Feature::share).leftovers.add("tombstones");
    REQUIRE_THAT(cluster.ask({{"share.version", 0}}, kDown), Contains("tombstones"));
    REQUIRE_THAT(cluster.ask(kAllOn, kUp), Contains("still being lowered"));
    cluster.dependents(Feature::share) = {};
    REQUIRE(cluster.ask({{"share.version", 0}}, kDown) == "NONE ");
    REQUIRE_FALSE(cluster.zk.topic("__share_group_state"));
    REQUIRE(cluster.is_marked());
}

TEST_CASE("lowering share.version to 1 keeps the groups, and waits for dead letters") {
    FeatureCluster cluster;
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    cluster.create("__share_group_state", R"({"version":1,"partitions":{"0":[1,2]}})");
    cluster.run();
    REQUIRE(cluster.ask({{"share.version", 1}}, kUp) == "NONE ");
    REQUIRE(cluster.stored().levels.has_dead_letter_topics());
    cluster.dependents(Feature::share).clients.add("share group busy has 1 member");
    cluster.dependents(Feature::share).state.add("share group idle");
    cluster.dependents(Feature::share).leftovers.add("dead letters");
    REQUIRE_THAT(cluster.ask({{"share.version", 1}}, kDown), Contains("waits: dead letters."));
    REQUIRE(cluster.stored().required().of(Feature::share) == 2);
    cluster.dependents(Feature::share).leftovers = {};
    REQUIRE(cluster.ask({{"share.version", 1}}, kDown) == "NONE ");
    REQUIRE(cluster.stored().required().of(Feature::share) == 1);
    REQUIRE(cluster.zk.topic("__share_group_state"));
}

TEST_CASE("lowering does not succeed when another request has raised the level again") {
    FeatureCluster cluster;
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    cluster.dependents(Feature::transaction).leftovers.add("transaction t is open");
    const Host& host = cluster.send({{"transaction.version", 0}}, kDown);
    const std::uint64_t lowering = cluster.token;
    cluster.run();
    cluster.tick();
    REQUIRE(cluster.stored().levels.of(Feature::transaction) == 0);
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    cluster.token = lowering;
    REQUIRE_THAT(cluster.answer_of(host),
                 StartsWith("FEATURE_UPDATE_FAILED") && Contains("transaction.version to 2"));
}

TEST_CASE("a broker that cannot delete the share state is named, and may be given up") {
    FeatureCluster cluster;
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    cluster.start(3);
    cluster.create("__share_group_state", R"({"version":1,"partitions":{"0":[3]}})");
    cluster.run();
    cluster.stop_replica_error = kafka::ErrorCode::kafka_storage_error;
    CHECK_THAT(cluster.ask(kAllOff, kDown), Contains("broker 3 has not deleted its replicas"));
    cluster.kill(3);
    cluster.run();
    REQUIRE(cluster.ask(kAllOff, kDown) == "NONE ");
    REQUIRE(cluster.ask({{"group.version", 1}}, kUp) == "NONE ");
    REQUIRE_THAT(cluster.ask(kAllOn, kUp), Contains("waits for brokers 3"));
    cluster.stop_replica_error = kafka::ErrorCode::none;
    cluster.start(3);
    cluster.run();
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
}

TEST_CASE("a controller that loses the outcome of raising is replaced") {
    FeatureCluster cluster;
    cluster.loses_next_write = true;
    REQUIRE(cluster.ask(kAllOn, kUp) == "NOT_CONTROLLER ");
    REQUIRE(cluster.active()->controller.epoch() == 2);
    REQUIRE(cluster.is_marked());
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    REQUIRE(cluster.stored().epoch == 1);
}

TEST_CASE("deleting the znode of the levels admits nobody, and raising them restores it") {
    FeatureCluster cluster;
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    cluster.zk.nodes.erase(std::string(paths::kSurvey));
    cluster.zk.nodes.erase(std::string(paths::kLevels));
    cluster.fire(Watched::levels);
    cluster.run();
    REQUIRE(cluster.is_marked());
    REQUIRE_THAT(cluster.ask(kAllOff, kDown), Contains("it was deleted"));
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    REQUIRE(cluster.stored().epoch > 1);
    REQUIRE(cluster.ask(kAllOff, kDown) == "NONE ");
    REQUIRE_FALSE(cluster.is_marked());
}

TEST_CASE("the znode of the levels is refused when it is damaged or from a later release") {
    const auto code_of = [](std::string_view version, std::string_view levels) {
        const auto record = decode_levels(to_bytes(fmt::format(
            R"({{"version":{},"epoch":1,"levels":{},"lowered_from":{{}}}})", version, levels)));
        return record ? std::nullopt : std::optional(record.error().code);
    };
    REQUIRE_FALSE(code_of("1", R"({"group.version":1,"streams.version":0})"));
    REQUIRE(code_of("2", "{}") == Errc::unsupported);
    REQUIRE(code_of("1", R"({"group.version":2})") == Errc::unsupported);
    REQUIRE(code_of("1", R"({"streams.version":1})") == Errc::unsupported);
    REQUIRE(code_of("1", R"({"group.version":"on"})") == Errc::malformed);
    REQUIRE(code_of("1", "[]") == Errc::malformed);

    FeatureCluster cluster;
    REQUIRE(cluster.ask(kAllOn, kUp) == "NONE ");
    cluster.zk.nodes.at(std::string(paths::kLevels)).data = to_bytes("{");
    cluster.java_brokers = {3};
    cluster.zk.put(paths::broker(3), encode(cluster.registration(3)), 99);
    cluster.kill(1);
    cluster.run();
    REQUIRE(cluster.is_marked());
    REQUIRE_FALSE(cluster.is_live(3));
    REQUIRE_THAT(cluster.ask(kAllOff, kDown), Contains("cannot be read"));
}

}  // namespace features_test
