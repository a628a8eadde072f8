// What the console says about cluster links.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "console/link_views.h"
#include "console/verdict.h"
#include "console/views.h"

namespace millrace::console::links_test {

using nlohmann::json;

// The link "old" copies the topics a and b.
struct Linked {
    ClusterLink link{
        .name = "old",
        .state = "mirroring",
        .settings = {{"bootstrap.servers", "old:9092"}, {"client.id", "not shown"}},
        .lag_records = 70,
        .lag_ms = 1500,
        .time_left_ms = 9000,
        .topics = {{.name = "a", .state = "mirroring", .lag_records = 70, .lag_ms = 1500},
                   {.name = "b", .state = "mirroring", .lag_records = 0, .lag_ms = 0}}};
    ClusterState state;
    Instant now;

    Linked() {
        state.take(kafka::MetadataResponse{
            .brokers = {{.node_id = 1}},
            .controller_id = 1,
            .topics = {
                {.name = "a",
                 .partitions = {{.leader_id = 1, .replica_nodes = {1}, .isr_nodes = {1}}}}}});
    }

    void sample() { state.links.take(std::vector{link}, now); }

    json show(void (*view)(Call&, const ClusterState&), Call::Query query = {}) const {
        json answer;
        query.emplace("name", "old");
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

TEST_CASE_METHOD(Linked, "A link has its source and its lag, and no other settings") {
    sample();
    const json shown = show(show_links)["links"]["items"][0];
    REQUIRE(shown["source"] == "old:9092");
    REQUIRE(shown["lag_records"] == 70);
    REQUIRE(shown["time_left_ms"] == 9000);
    REQUIRE_FALSE(show(show_link).dump().contains("not shown"));
    REQUIRE(overview()["health"] == "ok");
    REQUIRE(show(show_link, {{"name", "other"}})["error"]["kind"] == "not_found");
}

TEST_CASE_METHOD(Linked, "A cluster is not healthy while the copy of a topic is paused") {
    link.topics[0].state = "paused";
    sample();
    REQUIRE(problems_of(state).at(0).message == "The link old has 1 paused topic.");
}

TEST_CASE_METHOD(Linked, "A cluster is not healthy while the source has writes after a promotion") {
    link.topics[0].state = "promoted";
    link.topics[0].late_records = GENERATE(as<std::int64_t>(), 0, kUnknown);
    sample();
    REQUIRE(problems_of(state).empty());
    link.topics[0].late_records = 1;
    sample();
    REQUIRE(problems_of(state).at(0).message ==
            "The link old has 1 promoted topic with later records at the source.");
    link.topics[0].state = "failed-over";  // the source is expected to have more
    sample();
    REQUIRE(problems_of(state).empty());
}

TEST_CASE_METHOD(Linked, "A topic is marked as a mirror until its cut-over") {
    const auto [topic_state, mark] = GENERATE(table<std::string, json>(
        {{"mirroring", "old"}, {"promoting", "old"}, {"promoted", {}}, {"failed-over", {}}}));
    link.topics[0].state = topic_state;
    sample();
    REQUIRE(show(show_topics)["topics"]["items"][0]["link"] == mark);
}

TEST_CASE_METHOD(Linked, "An unknown lag of a mirror topic is null, and sorts as the highest") {
    link.topics[1].lag_records = kUnknown;
    sample();
    const json first = show(show_link, {{"sort", "-lag_records"}})["topics"]["items"][0];
    REQUIRE(first["name"] == "b");
    REQUIRE(first["lag_records"].is_null());
}

TEST_CASE_METHOD(Linked, "The lag of a link is forgotten when the controller does not answer") {
    sample();
    state.links.expire(now);
    REQUIRE(show(show_link)["link"]["lag_records"] == 70);
    if (GENERATE(true, false)) {
        state.links.take(Trouble{Trouble::unreachable, "No answer."}, now);
    } else {
        state.links.expire(now + 1s);
    }
    const json answer = show(show_link);
    REQUIRE(answer["link"]["lag_records"].is_null());
    REQUIRE(answer["link"]["bytes_per_second"].is_null());
    REQUIRE(answer["topics"]["items"][1]["lag_ms"].is_null());
    REQUIRE(answer["warnings"].size() == 1);
    REQUIRE(overview()["warnings"] == answer["warnings"]);
    sample();
    REQUIRE(show(show_link)["warnings"].empty());
}

TEST_CASE_METHOD(Linked, "Links that cannot be read are not an empty list, and trouble no page") {
    REQUIRE(show(show_links)["error"]["kind"] == "busy");
    sample();
    state.links.take(Trouble{Trouble::denied, "No right."}, now);
    REQUIRE(show(show_links)["error"]["kind"] == "denied");
    REQUIRE(overview()["warnings"].empty());
}

TEST_CASE_METHOD(Linked, "A cluster without links is seldom asked for them") {
    REQUIRE(state.links.is_due(now));
    state.links.take(std::vector<ClusterLink>(), now);
    REQUIRE(show(show_links)["links"]["total"] == 0);
    REQUIRE_FALSE(state.links.is_due(now + 1s));
    REQUIRE(state.links.is_due(now + ClusterLinks::kPauseWithoutLinks));
    sample();
    REQUIRE(state.links.is_due(now));
}

TEST_CASE_METHOD(Linked, "Stopped partitions come first, and are a problem of the cluster") {
    link.topics[0].partitions = {{.index = 0}, {.index = 1, .problem = "It is throttled."}};
    link.topics[1].partitions = {{.index = 2, .is_stopped = true, .problem = "Run this."}};
    sample();
    const json listed = show(show_link_partitions)["partitions"];
    REQUIRE(listed["total"] == 2);
    REQUIRE(listed["items"][0]["topic"] == "b");
    REQUIRE(listed["items"][0]["problem"] == "Run this.");
    REQUIRE(overview()["health"] == "warning");
    REQUIRE(overview()["problems"][0]["message"] == "The link old has 1 stopped partition.");
}

TEST_CASE_METHOD(Linked, "The overview names only a few links with problems") {
    link.problems = {{.kind = "groups", .message = "The source says \xff."}};
    state.links.take(std::vector(5, link), now);
    const json problems = overview()["problems"];
    REQUIRE(problems.size() == 4);
    REQUIRE(problems[0]["message"] == "The link old has 1 problem.");
    REQUIRE(problems[3]["message"] == "Problems also affect 2 other links.");
    REQUIRE(show(show_link)["link"]["problems"][0]["message"] == "The source says \uFFFD.");
}

}  // namespace millrace::console::links_test
