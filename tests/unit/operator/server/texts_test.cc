#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <set>

#include "operator/api/kinds.h"
#include "operator/clients/config_check.h"
#include "operator/clients/topic_link.h"
#include "operator/kube/json_text.h"
#include "operator/kube/yaml.h"
#include "operator/local/apiserver/cel_rules.h"
#include "operator/state/resource_reader.h"
#include "tests/support/source_directory.h"

namespace millrace::kube_operator::server::texts_test {
namespace {

using nlohmann::json;

}  // namespace

TEST_CASE("documents of a YAML stream become objects, empty ones are left out") {
    const auto read =
        kube::parse_yaml_documents("# a comment\n---\na: 1\n---\n---\nb: [x, \"2\"]\n");
    REQUIRE(read->size() == 2);
    REQUIRE(read->front() == json{{"a", 1}});
    REQUIRE(read->back() == json{{"b", {"x", "2"}}});
}

TEST_CASE("a fault in a YAML stream names its document") {
    const auto read = kube::parse_yaml_documents("a: 1\n---\n{b: [\n");
    REQUIRE(read.error().message.starts_with("document 2:"));
}

TEST_CASE("what is written as YAML reads back equal") {
    const json value = {
        {"texts", {"", "true", "No", "1.5", "a b", "x: y", "-", "~", "a\nb", "plain"}},
        {"nested", {{{"k", {1, 2}}, {"m", json::object()}}, json::array(), nullptr}},
        {"long keys", {{{std::string(1025, 'k'), {1, 2}}, {std::string(200, '\1'), {{"k", 1}}}}}},
        {std::string(1025, 'k'), "v"},
        {"n: m", false}};
    REQUIRE(kube::parse_yaml_documents(kube::to_yaml(value))->front() == value);
    for (const api::Kind& kind : api::all_kinds()) {
        const json definition = json::parse(api::crd_json(kind));
        REQUIRE(kube::parse_yaml_documents(kube::to_yaml(definition))->front() == definition);
    }
}

TEST_CASE("the example for production has a rack for each replica, and each in a zone of its own") {
    std::ifstream in(std::string(testing::kSourceDirectory) + "/examples/production.yaml");
    const std::string text{std::istreambuf_iterator<char>(in), {}};
    const auto objects = kube::parse_yaml_documents(text);
    REQUIRE(objects);
    std::set<std::string> racks;
    for (const json& object : *objects) {
        if (kube::text_at(object, {"kind"}) == "BrokerPool") {
            const std::string rack = kube::text_at(object, {"spec", "config", "broker.rack"});
            REQUIRE_FALSE(rack.empty());
            REQUIRE(kube::text_at(object, {"spec", "podTemplate", "nodeSelector",
                                           "topology.kubernetes.io/zone"}) == rack);
            racks.insert(rack);
        }
    }
    REQUIRE(racks.size() == 3);
}

TEST_CASE("a template for pods takes no labels by which the operator finds them") {
    const json definition = json::parse(api::crd_json(api::all_kinds()[2]));
    const json& schema = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    const auto rules = local::CelRules::compile(schema);
    REQUIRE(rules);
    const auto refusals = [&](const json& pod_template) {
        const json pool = {
            {"metadata", {{"name", "brokers"}}},
            {"spec", {{"clusterRef", {{"name", "demo"}}}, {"podTemplate", pod_template}}}};
        local::Causes causes;
        rules->evaluate(schema, std::make_shared<const json>(pool), nullptr, causes);
        return causes.size();
    };
    REQUIRE(refusals({{"labels", {{"team", "shop"}}}, {"annotations", {{"note", "x"}}}}) == 0);
    REQUIRE(refusals({{"labels", {{"millrace.dev/observer", "no"}}}}) == 1);
    REQUIRE(refusals({{"annotations", {{"millrace.dev/any", "x"}}}}) == 1);
}

TEST_CASE("error codes become reasons of conditions") {
    REQUIRE(reason_of(kafka::ErrorCode::invalid_replication_factor) == "InvalidReplicationFactor");
    REQUIRE(reason_of(kafka::ErrorCode::policy_violation) == "PolicyViolation");
}

TEST_CASE("what a program says of its settings is told without its name and the file's") {
    const std::string_view file = "/run/checks/check-1";
    REQUIRE(problem_in("{\"level\":\"warning\"}\nmillrace-broker: /run/checks/check-1:4: a: bad\n",
                       "millrace-broker", file) == "line 4: a: bad");
    REQUIRE(problem_in("millrace-broker: configuration: b: it is missing\n", "millrace-broker",
                       file) == "configuration: b: it is missing");
    REQUIRE(problem_in("", "millrace-broker", file).empty());
}

TEST_CASE("a container's last words are its last line, or the message in it") {
    const auto message_of = [](const std::string& log) {
        return read_pod(
                   {{"metadata", {{"name", "p"}}},
                    {"status",
                     {{"containerStatuses",
                       {{{"name", "coordinator"},
                         {"state", {{"terminated", {{"exitCode", 2}, {"message", log}}}}}}}}}}})
            .message;
    };
    REQUIRE(message_of("one\ntwo\n") == "two");
    REQUIRE(message_of("x\n{\"level\":\"error\",\"message\":\"disk full\"}\n") == "disk full");
}

TEST_CASE("a claim tells since when its file system waits to grow") {
    json claim = {{"metadata", {{"name", "c"}}}};
    REQUIRE_FALSE(read_claim(claim).resized_at.has_value());
    json waits = {{"type", "FileSystemResizePending"},
                  {"status", "True"},
                  {"lastTransitionTime", "2026-01-02T00:00:00Z"}};
    claim["status"]["conditions"] = json::array({waits});
    REQUIRE(read_claim(claim).resized_at.value().millis == 1'767'312'000'000);
}

TEST_CASE("a pod without status is read as one that does not serve") {
    const reconcile::PodView pod = read_pod({{"metadata", {{"name", "p"}, {"uid", "u"}}}});
    REQUIRE(pod.name == "p");
    REQUIRE_FALSE(pod.ready);
    REQUIRE(pod.node_id == -1);
}

TEST_CASE("a pod tells its readiness, restarts and how its container ended") {
    const json ended = {{"exitCode", 4}, {"reason", "Error"}};
    const reconcile::PodView pod =
        read_pod({{"metadata",
                   {{"name", "p"},
                    {"labels", {{resources::kLabelRole, "broker"}, {resources::kLabelNodeId, "7"}}},
                    {"annotations", {{resources::kAnnotationHash, "abc"}}}}},
                  {"status",
                   {{"podIP", "10.0.0.1"},
                    {"conditions", {{{"type", "Ready"}, {"status", "True"}}}},
                    {"containerStatuses",
                     {{{"name", "a-proxy"}, {"restartCount", 9}},  // that somebody else has added
                      {{"name", "broker"},
                       {"restartCount", 2},
                       {"state", {{"waiting", {{"reason", "CrashLoopBackOff"}}}}},
                       {"lastState", {{"terminated", ended}}}}}}}}});
    REQUIRE(pod.ready);
    REQUIRE(pod.node_id == 7);
    REQUIRE(pod.settings_hash == "abc");
    REQUIRE(pod.restarts == 2);
    REQUIRE(pod.waiting_reason == "CrashLoopBackOff");
    REQUIRE(pod.message == "Error (exit code 4)");
}

}  // namespace millrace::kube_operator::server::texts_test
