#include "broker/cluster/settings_events.h"

#include <catch2/catch.hpp>

#include "broker/events/recorder.h"
#include "tests/support/manual_loop.h"

namespace settings_events_test {

using namespace millrace;

namespace {

struct World {
    std::string text() {
        loop.run_until_idle();
        std::string all;
        for (const auto& [position, summary] : recorder.recent().all()) {
            all += short_line(summary) + '\n';
        }
        return all;
    }

    millrace::testing::ManualLoop loop;
    broker::events::Recorder recorder{loop};
    broker::server::SettingsEvents changes{recorder.sink()};
};

}  // namespace

TEST_CASE_METHOD(World, "A broker reports its own change of a setting once, with both values") {
    changes.written("topics/t", {{"retention.ms", "9"}}, {{"retention.ms", "1"}}, {"User:a"});
    changes.read("topics/t", {{"retention.ms", "9"}}, {{"retention.ms", "1"}});
    REQUIRE(text() == "topic t: retention.ms has changed from '9' to '1'; requested by User:a\n");
    changes.read("topics/t", {{"retention.ms", "1"}}, {});
    REQUIRE(text().contains("from '1' to the default, because a broker or a tool"));
}

TEST_CASE_METHOD(World, "An event never has the value of a secret or unknown setting") {
    const std::string name =
        GENERATE("SCRAM-SHA-256", "ssl.keystore.password", "my.plugin.key",
                 "listener.name.a.ssl.keystore.key", "listener.name.a.plain.sasl.jaas.config");
    changes.written("brokers/1", {{name, "old"}}, {{name, "new"}}, {});
    REQUIRE(text() == "brokers/1: " + name + " has changed\n");
}

}  // namespace settings_events_test
