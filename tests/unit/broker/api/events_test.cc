// DescribeEvents.
#include <catch2/catch.hpp>

#include "tests/support/lone_broker.h"
#include "tests/support/no_acl_store.h"

namespace events_test {

using namespace millrace;
using namespace millrace::broker::events;
using Lines = std::vector<std::string>;

namespace {

constexpr Kind kPlain{"plain", "topics"};
constexpr Kind kSetting{.name = "setting", .component = "topics", .shows_settings = true};

struct World : broker::testing::LoneBroker {
    World() {
        for (const char* topic : {"open", "secret"}) {
            recorder.sink().emit({kPlain, of_topic(topic), "one", topic, "", {"User:root", "::1"}});
        }
        recorder.sink().emit({kSetting, of_topic("open"), "two"});
        recorder.sink().emit({kPlain, of_group("g", "secret", 0), "three"});
        recorder.sink().emit({kPlain, of_broker(2), "four"});
        loop.run_until_idle();
    }
    Lines seen(const kafka::DescribeEventsRequest& request = {}) {
        last = ask(request, 0).value();
        Lines found;
        for (const auto& event : last.events) {
            found.push_back(event.what);
        }
        return found;
    }

    kafka::DescribeEventsResponse last;
};

}  // namespace

TEST_CASE_METHOD(World, "DescribeEvents continues at a position of the same process") {
    REQUIRE(seen({.max_events = 2}) == Lines{"three", "four"});
    REQUIRE(seen({.position = 0, .max_events = 3}) == Lines{"one", "two", "three"});
    REQUIRE(last.has_more);
    REQUIRE(seen({.started_ms = last.started_ms, .position = last.position}) == Lines{"four"});
    REQUIRE(seen({.started_ms = last.started_ms, .position = last.position}).empty());
    REQUIRE(seen({.started_ms = 1, .position = last.position}).size() == 4);
    REQUIRE(seen({.max_events = 0}).empty());
    REQUIRE(last.error_code == kafka::to_wire(kafka::ErrorCode::invalid_request));
}

TEST_CASE_METHOD(World, "The newest events do not hide an older loss") {
    recorder.sink().emit(
        {{"loss", "topics", LogLevel::warning, Weight::loss}, of_topic("t"), "lost"});
    for (const char* what : {"five", "six"}) {
        recorder.sink().emit({kPlain, of_topic("t"), what});
    }
    loop.run_until_idle();
    REQUIRE(seen({.max_events = 1}) == Lines{"lost", "six"});
}

TEST_CASE_METHOD(World, "DescribeEvents filters by topic, group and kind") {
    REQUIRE(seen({.topic = "secret"}) == Lines{"one", "three"});
    REQUIRE(last.events[0].text == "topic secret: one (secret); requested by User:root from ::1");
    REQUIRE(seen({.group = "g"}) == Lines{"three"});
    REQUIRE(seen({.kind = "setting", .max_subjects = -1}) == Lines{"two"});
}

TEST_CASE_METHOD(World, "DescribeEvents applies the ACLs, also inside a summary") {
    broker::acl::Authorizer authorizer({});
    broker::testing::NoAclStore store;
    broker::api::Authorization authorization{authorizer, store};
    services->authorization = &authorization;
    const auto allow = [&](kafka::ResourceType type, const char* name, kafka::AclOperation right) {
        authorizer.set({type, kafka::PatternType::literal, name},
                       {{"User:ANONYMOUS", "*", right, kafka::AclPermission::allow}});
    };
    REQUIRE(seen().empty());
    allow(kafka::ResourceType::topic, "open", kafka::AclOperation::describe);
    allow(kafka::ResourceType::group, "g", kafka::AclOperation::describe);
    REQUIRE(seen() == Lines{"one"});
    REQUIRE(last.events[0].text == "topic open: one (open)");
    REQUIRE(last.events[0].subject_count == 1);
    REQUIRE(last.events[0].principal.empty());
    allow(kafka::ResourceType::topic, "open", kafka::AclOperation::all);
    allow(kafka::ResourceType::cluster, "kafka-cluster", kafka::AclOperation::describe);
    REQUIRE(seen() == Lines{"one", "two", "four"});
    REQUIRE(last.events[0].principal == "User:root");

    const std::string path = services->replicas.directories().front()->path() + "/open-0";
    recorder.sink().emit({kPlain, of_topic("open"), path, path, path});
    loop.run_until_idle();
    REQUIRE(seen().back() == path);
    authorizer.set({kafka::ResourceType::cluster, kafka::PatternType::literal, "kafka-cluster"},
                   {});
    REQUIRE(seen().back() == "LOG_DIR/open-0");
    REQUIRE_FALSE(last.events.back().text.contains(path));
}

TEST_CASE_METHOD(World, "A client without rights cannot write into the timeline of a group") {
    broker::acl::Authorizer authorizer({});
    broker::testing::NoAclStore store;
    broker::api::Authorization authorization{authorizer, store};
    services->events = recorder.sink();
    const bool has_rights = GENERATE(false, true);
    services->authorization = has_rights ? nullptr : &authorization;
    REQUIRE(ask(kafka::ShareGroupHeartbeatRequest{.group_id = "queue"}, 1));
    REQUIRE(ask(kafka::ConsumerGroupHeartbeatRequest{.group_id = "billing"}, 1));
    services->authorization = nullptr;
    loop.advance(2s);
    REQUIRE(seen({.group = "queue"}).empty() != has_rights);
    REQUIRE(seen({.group = "billing"}).empty() != has_rights);
}

}  // namespace events_test
