// What the controller's metrics say about cluster links.
#include "broker/admin/link_metrics.h"

#include <catch2/catch.hpp>

namespace link_metrics_test {

using namespace millrace;

struct OneLink {
    kafka::DescribeLinksResponse::Link link{
        .name = "old",
        .state = "mirroring",
        .lag_records = 70,
        .lag_ms = 1500,
        .bytes_per_second = 4096,
        .topics = {{.name = "a", .state = "mirroring", .lag_records = 70, .lag_ms = 1500},
                   {.name = "b", .state = "mirroring", .lag_records = 0, .lag_ms = 0}}};

    // The value of a series as it is written, or "absent".
    std::string value(const std::string& series) const {
        runtime::MetricText out;
        broker::server::write_link_metrics({link}, out);
        const std::string start = "\nmillrace_broker_link_" + series + " ";
        const std::size_t at = out.text().find(start);
        if (at == std::string::npos) {
            return "absent";
        }
        const std::string rest = out.text().substr(at + start.size());
        return rest.substr(0, rest.find('\n'));
    }
};

TEST_CASE("A broker without links has no metrics of links") {
    runtime::MetricText out;
    broker::server::write_link_metrics({}, out);
    REQUIRE(out.text().empty());
}

TEST_CASE_METHOD(OneLink, "A link and its topics have a state and a lag") {
    REQUIRE(value(R"(state{link="old",state="mirroring"})") == "1");
    REQUIRE(value(R"(lag_records{link="old"})") == "70");
    REQUIRE(value(R"(lag_seconds{link="old"})") == "1.5");
    REQUIRE(value(R"(lag_unknown{link="old"})") == "0");
    REQUIRE(value(R"(bytes_per_second{link="old"})") == "4096");
    REQUIRE(value(R"(topic_state{link="old",topic="a",state="mirroring"})") == "1");
    REQUIRE(value(R"(topic_lag_records{link="old",topic="a"})") == "70");
    REQUIRE(value(R"(topic_lag_seconds{link="old",topic="b"})") == "0");
}

TEST_CASE_METHOD(OneLink, "Writes at the source after a promotion are a metric while known") {
    const std::string series = R"(topic_late_records{link="old",topic="a",state="promoted"})";
    link.topics[0].state = "promoted";
    REQUIRE(value(series) == "absent");
    link.topics[0].late_records = 3;
    REQUIRE(value(series) == "3");
}

TEST_CASE_METHOD(OneLink, "An unknown lag of a link has no sample, and a gauge says so") {
    link.lag_records = link.topics[0].lag_records = GENERATE(-1, 70);
    link.lag_ms = link.topics[0].lag_ms = -1;
    REQUIRE(value(R"(lag_records{link="old"})") == (link.lag_records < 0 ? "absent" : "70"));
    REQUIRE(value(R"(lag_seconds{link="old"})") == "absent");
    REQUIRE(value(R"(lag_unknown{link="old"})") == "1");
    REQUIRE(value(R"(topic_lag_seconds{link="old",topic="a"})") == "absent");
    REQUIRE(value(R"(topic_lag_unknown{link="old",topic="a"})") == "1");
    REQUIRE(value(R"(topic_lag_unknown{link="old",topic="b"})") == "0");
}

TEST_CASE_METHOD(OneLink, "After a cut-over the lag is neither known nor unknown") {
    link.state = link.topics[0].state = GENERATE("promoted", "failed-over");
    link.lag_ms = link.topics[0].lag_ms = -1;
    REQUIRE(value(R"(lag_records{link="old"})") == "absent");
    REQUIRE(value(R"(lag_unknown{link="old"})") == "0");
    REQUIRE(value(R"(topic_lag_records{link="old",topic="a"})") == "absent");
    REQUIRE(value(R"(topic_lag_unknown{link="old",topic="a"})") == "0");
}

TEST_CASE_METHOD(OneLink, "Stopped partitions and the problems of a link are counted") {
    link.topics[0].partitions = {{.index = 0, .is_stopped = true}, {.index = 1, .problem = "slow"}};
    link.topics[1].partitions = {{.index = 4, .is_stopped = true}};
    link.problems = {{.kind = "groups", .message = "one"}, {.kind = "groups", .message = "two"}};
    REQUIRE(value(R"(stopped_partitions{link="old"})") == "2");
    REQUIRE(value(R"(topic_stopped_partitions{link="old",topic="a"})") == "1");
    REQUIRE(value(R"(problems{link="old",kind="groups"})") == "2");
    REQUIRE(value(R"(problems{link="old",kind="source"})") == "0");
}

TEST_CASE_METHOD(OneLink, "The name of a mirror topic stays inside its label") {
    link.topics[0].name = "a\"} 1\n";
    REQUIRE(value(R"(topic_lag_records{link="old",topic="a\"} 1\n"})") == "70");
}

}  // namespace link_metrics_test
