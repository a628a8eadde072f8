// A topic deletes records only by its own settings and defaults that once stood together.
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

// Fails as soon as the log of the topic t would delete by the short default, which no test orders.
struct GuardedRig : Rig {
    std::string defaults = "brokers/<default>";
    int notices = 0;
    // What the log was last told.
    bool is_short = false;
    bool is_exempt = false;
    bool is_paused = false;

    void start() {
        attach();
        serve();
        after_answer = [this] { follow(); };
        follow();
    }
    void follow() {
        const auto told = std::exchange(changed, {});
        if (std::exchange(doubts_told, 0) > 0 || std::ranges::contains(told, defaults) ||
            std::ranges::contains(told, "topics/t")) {
            is_short = configs.of(defaults) == controller::ConfigMap{{"log.retention.ms", "1"}};
            is_exempt = configs.of("topics/t").contains("retention.ms");
            is_paused = configs.is_in_doubt("topics/t");
        }
        REQUIRE((!is_short || is_exempt || is_paused));
    }
    void change(const std::string& entity, const std::string& settings) {
        put("/config/" + entity, settings);
        notify(fmt::format("config_change_{}", ++notices), entity, loop.wall_now().millis);
    }
    void refresh(const std::string& entity) {
        configs.refresh(entity, [] {});
        loop.run_until_idle();
    }
};

// Goes back and forth between "short, exempt" and "long, not exempt" by way of "long, exempt".
struct Writer {
    GuardedRig& rig;
    std::mt19937& random;
    bool is_short = false;
    bool is_exempt = true;
    int left = 60;

    void write() {
        if (is_short || (is_exempt && random() % 2 == 0)) {
            is_short = !is_short;
            rig.change(rig.defaults, is_short ? kShort : "");
        } else {
            is_exempt = !is_exempt;
            rig.change("topics/t", is_exempt ? kExempt : "");
        }
        if (random() % 4 == 0) {
            rig.tree.erase(kTopic);
        }
    }
    // Writes a few times, and may make the next read of a znode fail.
    void go_on() {
        for (; left > 0 && random() % 2 == 0; --left) {
            write();
        }
        if (left > 0 && random() % 8 == 0) {
            rig.fail_once[random() % 2 == 0 ? kTopic : "/config/" + rig.defaults] =
                zk::ErrorCode::throttled_op;
        }
    }
};

}  // namespace

TEST_CASE("a shorter default deletes nothing before the exemption that came before it is read") {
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
    rig.refresh(rig.defaults);
    rig.fire();
    rig.serve_for(3);
    REQUIRE(rig.is_short);
    REQUIRE_FALSE(rig.is_paused);
}

TEST_CASE("the end of an exemption deletes nothing before the longer default is read") {
    GuardedRig rig;
    rig.put(kTopic, kExempt);
    rig.put(std::string(kAll), kShort);
    rig.start();
    rig.change("topics/t", R"("retention.ms":"-1","segment.ms":"7")");
    rig.change(rig.defaults, R"("log.retention.ms":"-1")");
    rig.change("topics/t", "");
    const bool is_removed = GENERATE(true, false);
    if (is_removed) {
        rig.tree.erase(kTopic);
        rig.fire("/config/topics");
    }
    rig.fail_once[GENERATE("", "/config/brokers/<default>")] = zk::ErrorCode::throttled_op;
    rig.fire();
    rig.serve_for(2);
    REQUIRE(rig.is_exempt == is_removed);
    REQUIRE_FALSE(rig.is_paused);
}

TEST_CASE("a shorter default spares a topic whose notice or znode cannot be read") {
    GuardedRig rig;
    rig.put(kTopic, R"("min.insync.replicas":"2")");
    rig.put("/config/topics/other", "");
    rig.start();
    const std::string exempt = R"("min.insync.replicas":"2","retention.ms":"9000")";
    rig.hidden = GENERATE("", "/config/changes", "/config/changes/config_change_1", kTopic);
    rig.change("topics/t", rig.hidden.empty() ? exempt + '"' : exempt);
    rig.change(rig.defaults, kShort);
    rig.refresh(rig.defaults);
    rig.fire();
    rig.serve_for(2);
    REQUIRE(rig.is_short);
    REQUIRE(rig.configs.of("topics/t").at("min.insync.replicas") == "2");
    REQUIRE(rig.configs.is_in_doubt("topics/other") == (rig.hidden == "/config/changes"));

    rig.hidden.clear();
    rig.put(kTopic, exempt);
    rig.serve_for(2);
    REQUIRE(rig.is_exempt);
    REQUIRE_FALSE(rig.is_paused);
}

TEST_CASE("a topic whose znode is removed deletes nothing until it has one again") {
    GuardedRig rig;
    rig.put(kTopic, GENERATE(as<std::string>(), "damaged", kExempt));
    rig.put(std::string(kAll), kShort);
    rig.start();
    rig.tree.erase(kTopic);
    rig.fire("/config/topics");
    REQUIRE(rig.is_exempt);
    if (GENERATE(true, false)) {
        rig.attach();
    }
    rig.change("brokers/1", R"("log.retention.bytes":"5")");
    rig.fire();
    rig.serve_for(2);
    REQUIRE(rig.is_exempt);

    rig.after_answer = nullptr;
    rig.put(kTopic, "");
    rig.fire("/config/topics");
    REQUIRE(rig.configs.of("topics/t").empty());
    REQUIRE_FALSE(rig.configs.is_in_doubt("topics/t"));
}

TEST_CASE("a shorter default spares a new topic that a forbidden listing hides") {
    GuardedRig rig;
    rig.start();
    rig.hidden = "/config/topics";
    rig.put(kTopic, kExempt);
    rig.change(rig.defaults, kShort);
    rig.fire();
    REQUIRE(rig.is_short);
    REQUIRE(rig.is_exempt);
}

TEST_CASE("nothing is deleted while the notices of changes are forbidden") {
    GuardedRig rig;
    rig.put(kTopic, "");
    rig.start();
    rig.hidden = "/config/changes";
    rig.change("topics/t", kExempt);
    rig.serve_for(31);
    REQUIRE(rig.is_paused);
    rig.change("topics/t", "");
    rig.serve_for(60);
    REQUIRE(rig.is_paused);

    rig.hidden.clear();
    rig.after_answer = [&] {
        rig.follow();
        REQUIRE((rig.is_paused || !rig.is_exempt));
    };
    rig.serve_for(2);
    REQUIRE_FALSE(rig.is_paused);
}

TEST_CASE("nothing is deleted while the defaults cannot be read") {
    GuardedRig rig;
    rig.put(kTopic, kExempt);
    rig.put(std::string(kAll), kShort);
    rig.start();
    rig.hidden = GENERATE(as<std::string>(), "", kAll);
    rig.change(rig.defaults, rig.hidden.empty() ? "damaged" : "");
    rig.change("topics/t", "");
    rig.fire();
    rig.serve_for(2);
    REQUIRE_FALSE(rig.is_exempt);
    REQUIRE(rig.is_paused);

    rig.hidden.clear();
    rig.put(std::string(kAll), "");
    rig.serve_for(2);
    REQUIRE_FALSE(rig.is_short);
    REQUIRE_FALSE(rig.is_paused);
}

TEST_CASE("defaults that change all the time hold up neither a start nor the change of a topic") {
    GuardedRig rig;
    rig.put(kTopic, "");
    const std::string name = GENERATE("log.retention.bytes", "message.max.bytes");
    bool is_opened = false;
    rig.attach();
    for (int round = 0; round < 20; ++round) {
        rig.change(rig.defaults, fmt::format(R"("{}":"{}")", name, round));
        rig.refresh(rig.defaults);
        if (round == 17) {
            rig.put(kTopic, kExempt);
            rig.configs.load_all({"topics/t"}, [&] { is_opened = true; });
        }
        rig.serve_one_round();
    }
    REQUIRE(rig.loaded == 1);
    REQUIRE(is_opened);
    REQUIRE(rig.configs.of("topics/t").contains("retention.ms"));
    rig.serve();
    REQUIRE_FALSE(rig.configs.is_in_doubt("topics/t"));
}

TEST_CASE("a default that was longer for a moment does not end the doubt about a topic") {
    GuardedRig rig;
    rig.put(kTopic, kExempt);
    rig.put(std::string(kAll), kShort);
    rig.start();
    rig.put(std::string(kAll), "");
    rig.put(kTopic, "");
    rig.refresh("topics/t");
    rig.serve_one_round();
    rig.put(kTopic, kExempt);
    rig.put(std::string(kAll), kShort);
    rig.serve();
    REQUIRE(rig.is_exempt);
    REQUIRE_FALSE(rig.is_paused);
}

TEST_CASE("a check does not cover a change of the topic that is read while it is under way") {
    KnownConfigs known;
    known.begin_session(1);
    known.begin_check();
    known.end_check();
    const auto take = [&](const char* retention) {
        const Bytes data = controller::encode_config({{"retention.ms", retention}});
        known.take("topics/t", {zk::ErrorCode::ok, {data, {}}});
    };
    take("1");
    known.begin_check();
    take("2");
    known.end_check();
    REQUIRE(known.is_in_doubt("topics/t"));
    known.begin_check();
    REQUIRE(known.end_check() == std::set<std::string>{"topics/t"});
    REQUIRE_FALSE(known.is_in_doubt("topics/t"));
}

TEST_CASE("no order of writes, lost reads and sessions deletes by settings that nobody ordered") {
    std::mt19937 random(GENERATE(range(0U, 100U)));
    GuardedRig rig;
    rig.defaults = random() % 2 == 0 ? "brokers/<default>" : "brokers/1";
    rig.put(kTopic, kExempt);
    rig.start();
    Writer writer{rig, random};
    rig.after_answer = [&] {
        rig.follow();
        writer.go_on();
    };
    for (int i = 0; i < 80; ++i) {
        if (random() % 16 == 0) {
            rig.attach();
        }
        rig.refresh(random() % 2 == 0 ? "topics/t" : rig.defaults);
        rig.fire(random() % 4 == 0 ? "/config/topics" : "/config/changes");
        rig.loop.advance(200ms);
    }
    rig.fire();
    rig.serve_for(3);
    REQUIRE(rig.is_short == writer.is_short);
    REQUIRE(rig.is_exempt == (writer.is_exempt || !rig.tree.contains(kTopic)));
    REQUIRE_FALSE(rig.is_paused);
}

TEST_CASE("other defaults and the change of a topic put no other topic in doubt") {
    GuardedRig rig;
    rig.put(kTopic, "");
    rig.put("/config/topics/other", "");
    rig.start();
    rig.after_answer = [&] { REQUIRE_FALSE(rig.configs.is_in_doubt("topics/other")); };
    rig.fail_once["/config/topics/other"] = zk::ErrorCode::throttled_op;
    rig.change("brokers/1", R"("leader.replication.throttled.rate":"5")");
    rig.change("topics/t", kExempt);
    rig.fire();
    REQUIRE(rig.configs.of("brokers/1").size() == 1);
    REQUIRE(rig.fail_once.size() == 1);
    rig.attach();
    rig.serve_for(1);
    REQUIRE(rig.loaded == 2);
}

}  // namespace millrace::broker::server::config_order_test
