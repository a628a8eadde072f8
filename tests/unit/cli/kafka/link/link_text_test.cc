#include "cli/kafka/link/link_text.h"

#include <catch2/catch.hpp>

#include "cli/kafka/link/link_wait.h"

namespace millrace::cli::link_text_test {
namespace {

using Catch::Contains;

LinkView link_in(const std::string& state) {
    LinkView link{.name = "old", .state = state, .source_cluster_id = "abc"};
    link.settings = {{"bootstrap.servers", "a:1"}, {"sasl.jaas.config", std::nullopt}};
    link.topics.push_back({.name = "orders", .state = state, .partition_count = 1});
    link.topics[0].partitions.emplace_back();
    return link;
}

std::vector<std::string> orders() {
    return {"orders"};
}

TEST_CASE("The status of a link shows unknown figures as unknown") {
    const LinkView link = link_in("mirroring");
    REQUIRE(link_status_text(link, true) ==
            "Link old: mirroring\n"
            "  Source    a:1 (cluster abc)\n"
            "  Settings  sasl.jaas.config=(hidden)\n"
            "  Progress  lag unknown, rate 0 B/s, time left unknown\n\n"
            "TOPIC  STATE     PARTITIONS LAG     LAG-TIME NOTE\n"
            "orders mirroring 1          unknown unknown  -\n\n"
            "TOPIC  PARTITION END     SOURCE-END SOURCE-END-AGE LAG     LAG-TIME CUT-OVER\n"
            "orders 0         unknown unknown    unknown        unknown unknown  -\n");
    const std::string json = links_json({&link, 1});
    REQUIRE_THAT(json, Contains(R"("lag_records": null)") && !Contains("-1"));
}

TEST_CASE("Two old offsets that are equal are no lag of zero") {
    LinkView link = link_in("mirroring");
    link.topics[0].partitions = {
        {.end_offset = 7, .source_end_offset = 7, .source_age_ms = 25'000}};
    REQUIRE_THAT(link_status_text(link, true), Contains("25.0 s         unknown"));
    link.topics[0].lag_records = 0;
    REQUIRE_THAT(link_status_text(link, true), Contains("25.0 s         0 "));
}

TEST_CASE("The progress of a link has its lag, its rate and the time left") {
    const LinkView link{.lag_records = 1200,
                        .lag_ms = 2500,
                        .bytes_per_second = 20'000'000,
                        .time_left_ms = 200'000};
    REQUIRE(lag_text(link) == "lag 1200 records (2.5 s), rate 20.0 MB/s, time left 3 min 20 s");
    REQUIRE(time_span_text(7'500'000) == "2 h 5 min");
}

TEST_CASE("Text from a source cannot act on the terminal") {
    LinkView link = link_in("stopped");
    link.problems.push_back({"source", "a\x1b[2J\nb"});
    link.topics[0].partitions[0] = {.index = 3, .is_stopped = true, .problem = "diverged"};
    REQUIRE(problems_text(link) ==
            "Problem (source): a<U+001B>[2J\\nb\nStopped (orders-3): diverged\n");
}

TEST_CASE("A failover reports how far behind it was and what it aborted") {
    LinkView link = link_in("failed-over");
    auto& topic = link.topics[0];
    topic.partitions = {{.source_end_offset = 30, .source_age_ms = 40, .cut_over_offset = 25},
                        {.index = 1, .cut_over_offset = 7}};
    REQUIRE_THAT(failover_text(link, orders()),
                 Contains("orders 0         25       30         5       40 ms\n"
                          "orders 1         7        unknown    unknown unknown\n") &&
                     Contains("No transaction was aborted"));
    topic.partitions[1].aborted = {{99, 4}};
    topic.aborted_count = 3;
    REQUIRE_THAT(failover_text(link, orders()), Contains("Aborted 3 open transactions") &&
                                                    Contains("orders 1         99          4\n") &&
                                                    Contains("2 more are not listed"));
    REQUIRE_THAT(failover_text(link, {}), !Contains("orders"));
}

TEST_CASE("Only a lag that is known to be zero ends the waiting for it") {
    LinkView link = link_in("mirroring");
    const auto kind = [&link] { return await_no_lag({&link, 1}).kind; };
    REQUIRE(kind() == WaitVerdict::waiting);
    link.problems = {{"brokers", "the source throttles"}};
    REQUIRE_THAT(await_no_lag({&link, 1}).text, Contains("lag unknown") && Contains("throttles"));
    link.topics[0].lag_records = 0;
    link.problems = {{"topics", "cannot create payments"}};
    REQUIRE(kind() == WaitVerdict::waiting);
    REQUIRE_THAT(await_no_lag({&link, 1}).text, Contains("cannot create payments"));
    link.lag_records = 0;
    REQUIRE(kind() == WaitVerdict::stuck);
    link.problems = {{"acls", "refused"}};
    REQUIRE(kind() == WaitVerdict::done);
    link.problems = {{"positions", "not stored yet"}};
    REQUIRE(kind() == WaitVerdict::waiting);
    link.problems = {{"source", "no answer"}};
    REQUIRE(kind() == WaitVerdict::waiting);
    link.state = GENERATE("paused", "stopped");
    REQUIRE(kind() == WaitVerdict::stuck);
}

TEST_CASE("A cut-over is waited for until it is done or called off") {
    const auto verdict = [](const std::string& state, std::string_view goal) {
        LinkView link = link_in(state);
        link.topics[0].waiting_for = "a quiet source";
        return await_cut_over(link, {kafka::link_state_of(goal), {"orders"}});
    };
    REQUIRE(verdict("promoting", "promoted").text ==
            "0 of 1 topic done; orders waits for a quiet source");
    REQUIRE(verdict("promoted", "promoted").kind == WaitVerdict::done);
    REQUIRE(verdict("promoted", "failed-over").kind == WaitVerdict::done);
    REQUIRE(verdict("failing-over", "failed-over").kind == WaitVerdict::waiting);
    REQUIRE(verdict("failed-over", "promoted").kind == WaitVerdict::stuck);
    REQUIRE_THAT(verdict("mirroring", "promoted").text, Contains("called off"));
    REQUIRE(await_cut_over({}, {kafka::LinkState::promoted, {"orders"}}).kind ==
            WaitVerdict::stuck);
    LinkView stopped = link_in("promoting");
    stopped.topics[0].partitions[0].is_stopped = true;
    REQUIRE(await_cut_over(stopped, {kafka::LinkState::promoted, {"orders"}}).kind ==
            WaitVerdict::stuck);
    REQUIRE(await_topics({}, orders()).text == "0 of 1 topic created");
    REQUIRE(await_topics(link_in("mirroring"), orders()).kind == WaitVerdict::done);
}

TEST_CASE("The promotion of a whole link covers new topics, but none that was failed over before") {
    LinkView link = link_in("promoting");
    link.topics[0].state = "failed-over";
    link.topics.push_back({.name = "new", .state = "promoting"});
    const CutOverGoal goal{kafka::LinkState::promoted, {"orders"}, true, {"orders"}};
    REQUIRE(await_cut_over(link, goal).text == "0 of 1 topic done");
    link.topics[1].state = "promoted";
    REQUIRE(await_cut_over(link, goal).kind == WaitVerdict::waiting);
    link.state = "promoted";
    REQUIRE(await_cut_over(link, goal).kind == WaitVerdict::done);
}

}  // namespace
}  // namespace millrace::cli::link_text_test
