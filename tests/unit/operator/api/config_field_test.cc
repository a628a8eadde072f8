#include "operator/api/config_field.h"

#include <nlohmann/json.hpp>

#include "operator/api/kafka_cluster.h"
#include "operator/api/kafka_topic.h"
#include "operator/api/kinds.h"
#include "operator/api/object_json.h"
#include "tests/support/read_fields.h"

namespace millrace::kube_operator::api::config_field_test {

TEST_CASE("config takes numbers and booleans, and reads whole floats as integers") {
    constexpr std::string_view kText =
        R"({"config":{"a":3,"b":false,"c":0.25,"d":6.048e+08,"e":-1.0,"f":9223372036854775807,
                      "g":"1.0","h":null}})";
    const ConfigEntries expected{{"a", "3"},         {"b", "false"}, {"c", "0.25"},
                                 {"d", "604800000"}, {"e", "-1"},    {"f", "9223372036854775807"},
                                 {"g", "1.0"}};
    KafkaClusterSpec cluster;
    REQUIRE(read_fields(kText, [&](FieldVisitor& v) { describe(v, cluster); }).has_value());
    REQUIRE(cluster.config == expected);
    REQUIRE(cluster.structured_key.empty());
    KafkaTopicSpec topic;
    REQUIRE(read_fields(kText, [&](FieldVisitor& v) { describe(v, topic); }).has_value());
    REQUIRE(topic.config == expected);
    REQUIRE(read_fields(R"({"config":{"log":{"dirs":"/x"}}})", [&](FieldVisitor& v) {
                describe(v, cluster);
            }).has_value());
    REQUIRE(cluster.structured_key == "log");
}

TEST_CASE("no CEL rule reads config, whose keys a real API server hides from CEL") {
    int open_maps = 0;
    for (const Kind& kind : all_kinds()) {
        const std::string text = crd_json(kind);
        REQUIRE_FALSE(text.contains("self.config"));
        const nlohmann::json::json_pointer config(
            "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/config");
        if (const auto crd = nlohmann::json::parse(text); crd.contains(config)) {
            REQUIRE(crd[config].at("x-kubernetes-preserve-unknown-fields") == true);
            ++open_maps;
        }
    }
    REQUIRE(open_maps == 4);
}

}  // namespace millrace::kube_operator::api::config_field_test
