// A topic's own settings and the brokers' defaults are only combined as they once stood together.
#include <catch2/catch.hpp>
#include <random>

#include "tests/unit/broker/cluster/dynamic_configs_rig.h"

namespace millrace::broker::server::config_order_test {
namespace {

using dynamic_configs_test::kAll;
using dynamic_configs_test::Rig;

constexpr const char* kTopic = "/config/topics/t";
constexpr const char* kExempt = R"("retention.ms":"-1")";
constexpr const char* kShort = R"("log.retention.ms":"1")";

// Fails as soon as the topic t would get the short default, which no test ever orders.
struct GuardedRig : Rig {
    std::string defaults = "brokers/<default>";
    controller::ConfigMap applied;  // a broker applies the defaults only when it is told of them
    int notices = 0;

    void start() {
        attach();
        serve();
        applied = configs.of(defaults);
        changed.clear();
        after_answer = [this] {
            if (std::ranges::count(std::exchange(changed, {}), defaults) > 0) {
                applied = configs.of(defaults);
            }
            REQUIRE_FALSE((is_short() && !is_exempt()));
        };
    }
    bool is_short() const { return applied == controller::ConfigMap{{"log.retention.ms", "1"}}; }
    bool is_exempt() const { return configs.of("topics/t").contains("retention.ms"); }
    void announce(const std::string& entity) {
        notify(fmt::format("config_change_{}", ++notices), entity, loop.wall_now().millis);
    }
    void change(const std::string& entity, const std::string& settings) {
        put("/config/" + entity, settings);
        announce(entity);
    }
};

}  // namespace

TEST_CASE("a shorter default waits for the exemption of a topic that came before it") {
    GuardedRig rig;
    rig.defaults = GENERATE("brokers/<default>", "brokers/1");
    if (GENERATE(true, false)) {
        rig.put(kTopic, "");
    }
    rig.start();
    if (GENERATE(true, false)) {
        rig.change(rig.defaults, R"("max.connections":"5")");
    }
    rig.change("topics/t", kExempt);
    rig.change(rig.defaults, kShort);
    const std::string path = GENERATE("", "/config/changes", "/config/changes/config_change_1",
                                      "/config/topics", kTopic, "/config/brokers/<default>");
    rig.fail_once[path] = GENERATE(zk::ErrorCode::connection_loss, zk::ErrorCode::throttled_op);
    std::vector<bool> seen;
    rig.configs.refresh(rig.defaults, [&] { seen.push_back(rig.is_exempt()); });
    rig.fire();
    rig.serve_for(3);
    REQUIRE(rig.is_short());
    REQUIRE(seen == std::vector{path != "/config/" + rig.defaults});
}

TEST_CASE("the end of an exemption waits for the longer default that came before it") {
    GuardedRig rig;
    rig.put(kTopic, kExempt);
    rig.put(std::string(kAll), kShort);
    rig.start();
    rig.change("topics/t", R"("retention.ms":"-1","segment.ms":"7")");
    rig.change(rig.defaults, R"("log.retention.ms":"-1")");
    rig.change("topics/t", "");
    rig.fail_once[GENERATE("", "/config/brokers/<default>")] = zk::ErrorCode::throttled_op;
    rig.fire();
    rig.serve_for(2);
    REQUIRE_FALSE(rig.is_exempt());
}

TEST_CASE("a topic with a replica waits for the default also when its znode comes or goes") {
    Rig rig;
    rig.replicated = "t";
    const bool goes = GENERATE(true, false);
    if (goes) {
        rig.put(kTopic, kExempt);
    }
    rig.put(std::string(kAll), kShort);
    rig.attach();
    rig.serve();
    rig.changed.clear();
    rig.put(std::string(kAll), R"("log.cleanup.policy":"compact")");
    if (goes) {
        rig.tree.erase(kTopic);
    } else {
        rig.put(kTopic, R"("retention.ms":"1000")");
    }
    rig.fire("/config/topics");
    rig.configs.refresh("topics/t", [] {});
    rig.serve();
    REQUIRE(rig.changed.front() == "brokers/<default>");
    REQUIRE(rig.changed.back() == "topics/t");
}

TEST_CASE("a shorter default spares a topic whose notice or znode may not be read") {
    GuardedRig rig;
    rig.put(kTopic, R"("min.insync.replicas":"2")");
    rig.start();
    rig.hidden = GENERATE("/config/changes", "/config/changes/config_change_1", kTopic);
    rig.change("topics/t", R"("min.insync.replicas":"2","retention.ms":"9000")");
    rig.change(rig.defaults, kShort);
    rig.configs.refresh(rig.defaults, [] {});
    rig.fire();
    rig.serve_for(2);
    REQUIRE(rig.is_short());
    REQUIRE(rig.configs.of("topics/t").at("min.insync.replicas") == "2");

    rig.hidden.clear();
    rig.serve_for(2);
    REQUIRE(rig.configs.of("topics/t") ==
            controller::ConfigMap{{"min.insync.replicas", "2"}, {"retention.ms", "9000"}});
}

TEST_CASE("defaults that may no longer be read delete nothing and hold up no topic") {
    GuardedRig rig;
    rig.put(kTopic, kExempt);
    rig.put(std::string(kAll), kShort);
    rig.start();
    rig.hidden = kAll;
    rig.change(rig.defaults, R"("log.retention.ms":"9000")");
    rig.change("topics/t", "");
    rig.fire();
    rig.serve_for(2);
    REQUIRE_FALSE(rig.is_exempt());
    REQUIRE(rig.applied.at("log.retention.ms") == "-1");
    REQUIRE(rig.applied.at("millrace.retention.hold") == "true");

    rig.hidden.clear();
    rig.serve_for(2);
    REQUIRE(rig.applied == controller::ConfigMap{{"log.retention.ms", "9000"}});
}

TEST_CASE("a shorter default spares a topic whose znode is no longer valid JSON") {
    GuardedRig rig;
    rig.put(kTopic, "");
    rig.start();
    rig.change("topics/t", R"("retention.ms":-1")");
    rig.change(rig.defaults, kShort);
    rig.fire();
    REQUIRE(rig.is_short());
}

TEST_CASE("a topic that changes all the time holds up neither itself nor a default") {
    GuardedRig rig;
    rig.put(kTopic, kExempt);
    rig.start();
    rig.change(rig.defaults, kShort);
    for (int round = 0; round < 20; ++round) {
        rig.change("topics/t", fmt::format(R"("retention.ms":"{}")", round));
        rig.configs.refresh("topics/t", [] {});
        rig.loop.run_until_idle();
        rig.serve_one_round();
    }
    REQUIRE(rig.is_short());
    REQUIRE(std::stoi(rig.configs.of("topics/t").at("retention.ms")) > 15);
}

// The writer goes back and forth between "short, exempt" and "long, not exempt" by way of "long, exempt".
TEST_CASE(
    "no order of writes, answers and lost reads combines settings that never stood together") {
    std::mt19937 random(GENERATE(range(0U, 200U)));
    GuardedRig rig;
    rig.put(kTopic, kExempt);
    rig.start();
    bool is_short = false;
    bool is_exempt = true;
    rig.after_answer = [&, guard = rig.after_answer, left = 60]() mutable {
        guard();
        for (; left > 0 && random() % 2 == 0; --left) {
            if (is_short || (is_exempt && random() % 2 == 0)) {
                is_short = !is_short;
                rig.change(rig.defaults, is_short ? kShort : "");
            } else {
                is_exempt = !is_exempt;
                rig.change("topics/t", is_exempt ? kExempt : "");
            }
        }
        if (left > 0 && random() % 8 == 0) {
            rig.fail_once[std::string(random() % 2 == 0 ? kTopic : kAll)] =
                zk::ErrorCode::throttled_op;
        }
    };
    for (int i = 0; i < 80; ++i) {
        rig.configs.refresh(random() % 2 == 0 ? "topics/t" : rig.defaults, [] {});
        rig.fire();
        rig.loop.advance(200ms);
    }
    rig.serve_for(3);
    rig.fire();
    REQUIRE(rig.is_short() == is_short);
    REQUIRE(rig.is_exempt() == is_exempt);
}

TEST_CASE("a new topic gets its log only when the defaults are current") {
    GuardedRig rig;
    rig.put(kTopic, kExempt);
    rig.put(std::string(kAll), kShort);
    rig.start();
    rig.change(rig.defaults, "");
    rig.put("/config/topics/new", "");
    rig.fail_once[std::string(kAll)] = zk::ErrorCode::throttled_op;
    std::vector<std::size_t> seen;
    rig.configs.load_all({"topics/new"},
                         [&] { seen.push_back(rig.configs.of(rig.defaults).size()); });
    rig.fire();
    rig.serve_for(2);
    REQUIRE(seen == std::vector<std::size_t>{0});
}

TEST_CASE("a default that is held when the session ends waits for the next session") {
    GuardedRig rig;
    rig.put(kTopic, "");
    rig.start();
    rig.put(kTopic, kExempt);
    rig.change(rig.defaults, kShort);
    rig.fail_once[kTopic] = zk::ErrorCode::session_expired;
    bool is_refreshed = false;
    rig.configs.refresh(rig.defaults, [&] { is_refreshed = true; });
    rig.after_answer = [&, guard = rig.after_answer] {
        guard();
        rig.fail_once[kTopic] = zk::ErrorCode::session_expired;
    };
    rig.serve_for(1);
    rig.configs.detach();
    rig.loop.advance(1s);
    REQUIRE(is_refreshed);
    REQUIRE(rig.changed.empty());
    REQUIRE(rig.configs.of(rig.defaults).empty());

    rig.after_answer = nullptr;
    rig.fail_once.clear();
    rig.start();
    REQUIRE(rig.is_short());
    REQUIRE(rig.is_exempt());
}

TEST_CASE("a throttle or the change of a topic makes the broker read no other topic") {
    GuardedRig rig;
    rig.put(kTopic, "");
    rig.put("/config/topics/other", "");
    rig.start();
    rig.fail_once["/config/topics/other"] = zk::ErrorCode::throttled_op;
    rig.change("brokers/1", R"("leader.replication.throttled.rate":"5")");
    rig.change("topics/t", kExempt);
    rig.fire();
    REQUIRE(rig.is_exempt());
    REQUIRE(rig.configs.of("brokers/1").size() == 1);
    REQUIRE(rig.fail_once.size() == 1);
}

}  // namespace millrace::broker::server::config_order_test
