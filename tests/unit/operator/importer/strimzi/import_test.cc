#include "operator/importer/strimzi/import.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <functional>
#include <iterator>
#include <nlohmann/json.hpp>

#include "operator/importer/strimzi/result_check.h"
#include "operator/kube/json_text.h"
#include "operator/kube/yaml.h"
#include "tests/support/source_directory.h"

namespace millrace::kube_operator::strimzi::import_test {
namespace {

using Json = nlohmann::json;

struct Imported {
    explicit Imported(const std::vector<Json>& objects, const Options& options = {})
        : outcome(import_resources(objects, options)) {
        check_resources(outcome);
        notes = fmt::format("{}\n", fmt::join(outcome.notes, "\n"));
        errors = fmt::format("{}", fmt::join(outcome.errors, "\n"));
    }
    explicit Imported(const std::string& text, const Options& options = {})
        : Imported(kube::parse_manifest(text).value(), options) {}

    // The value at a JSON pointer in the resource "Kind name", or null.
    Json at(std::string_view title, const std::string& pointer) const {
        for (const Json& one : outcome.resources) {
            if (title == kube::text_at(one, {"kind"}) + " " + kube::name_of(one).name) {
                return one.value(Json::json_pointer(pointer), Json());
            }
        }
        FAIL("there is no " << title);
        return {};
    }

    Outcome outcome;
    std::string notes;
    std::string errors;
};

Json yaml(std::string_view text) {
    return kube::parse_yaml(text).value();
}

std::string sample(std::string_view name) {
    std::ifstream in(
        fmt::format("{}/tests/interop/operator/data/{}", testing::kSourceDirectory, name));
    return {std::istreambuf_iterator<char>(in), {}};
}

// A Kafka named demo with these fields in spec.kafka, and `more` beside it.
std::string kafka(std::string_view fields, std::string_view more = "") {
    return fmt::format(
        "---\n{{apiVersion: kafka.strimzi.io/v1beta2, kind: Kafka, metadata: {{name: demo}}, "
        "spec: {{kafka: {{{}}}, {}}}}}\n",
        fields, more);
}

std::string pool(std::string_view name, std::string_view role, int replicas,
                 std::string_view next_ids = "", std::string_view ids = "") {
    return fmt::format(
        "---\n{{apiVersion: kafka.strimzi.io/v1beta2, kind: KafkaNodePool, metadata: {{name: {}, "
        "labels: {{strimzi.io/cluster: demo}}, annotations: {{strimzi.io/next-node-ids: {}}}}}, "
        "spec: {{replicas: {}, roles: [{}], storage: {{type: ephemeral}}}}, "
        "status: {{nodeIds: [{}]}}}}\n",
        name, next_ids.empty() ? "null" : next_ids, replicas, role, ids);
}

std::string listener(std::string_view configuration) {
    return fmt::format(
        "listeners: [{{name: ext, port: 9094, type: cluster-ip, tls: false, configuration: {{{}}}}}]",
        configuration);
}

struct Place {
    Json::json_pointer pointer;
    std::string path;  // as in notes, with a dot before it
};

// Adds the place of a value and of everything in it.
void collect(const Json& value, const Place& at, std::vector<Place>& all) {
    all.push_back(at);
    if (value.is_structured()) {
        for (const auto& [key, part] : value.items()) {
            collect(part,
                    {at.pointer / key, at.path + (value.is_array() ? "[" + key + "]" : "." + key)},
                    all);
        }
    }
}

// Whether a note says that the field was left out, alone or with something that contains it.
bool is_left_out(const Json& object, const std::string& path,
                 const std::vector<std::string>& notes) {
    const std::string title = kube::text_at(object, {"kind"}) + " " + kube::name_of(object).name;
    return std::ranges::any_of(notes, [&](const std::string& note) {
        const std::size_t end = note.find(": left out");
        return note.starts_with(title) && end != std::string::npos &&
               (end == title.size() ||
                path.substr(1).starts_with(note.substr(0, end).substr(title.size() + 2)));
    });
}

// Calls `check` for each place in the objects of a sample, with a copy that it may change.
void for_each_place(std::string_view name,
                    const std::function<void(std::vector<Json>&, Json&, const Place&)>& check) {
    const std::vector<Json> objects = kube::parse_manifest(sample(name)).value();
    for (std::size_t i = 0; i < objects.size(); ++i) {
        std::vector<Place> places;
        collect(objects[i], Place(), places);
        for (const Place& place : places) {
            INFO(name << ", object " << i << ": " << place.path);
            std::vector<Json> copy = objects;
            check(copy, copy[i], place);
        }
    }
}

}  // namespace

TEST_CASE("an unknown field anywhere in the input is carried over or listed") {
    for (const char* name : {"strimzi.yaml", "strimzi_v1.yaml"}) {
        for_each_place(name, [](std::vector<Json>& objects, Json& object, const Place& place) {
            if (object[place.pointer].is_object()) {
                object[place.pointer]["novelty"] = "x";
                const Outcome outcome = import_resources(objects, {});
                REQUIRE((kube::to_text(outcome.resources).contains("novelty") ||
                         is_left_out(object, place.path + ".novelty", outcome.notes)));
            }
        });
    }
}

TEST_CASE("a value of the wrong type anywhere in the input breaks nothing") {
    for_each_place("strimzi_v1.yaml",
                   [](std::vector<Json>& objects, Json& object, const Place& place) {
                       Json& value = object[place.pointer];
                       value = value.is_structured() ? Json(-1) : Json::array({Json::object()});
                       REQUIRE_NOTHROW(import_resources(objects, {}));
                   });
}

TEST_CASE("brokers keep the IDs that the status, the annotation or the order of the pools gives") {
    const auto with_entry = [](int id) {
        return kafka(listener(fmt::format("brokers: [{{broker: {}, advertisedHost: h}}]", id)));
    };
    const std::string start = "/spec/nodeIdRange/start";
    const Imported annotated(with_entry(10) + pool("votes", "controller", 1) +
                             pool("main", "broker", 1, "'[10]'"));
    REQUIRE(annotated.at("BrokerPool main", start) == 10);
    REQUIRE_THAT(annotated.notes, !Catch::Contains("guess"));
    const Imported live(with_entry(4) + pool("main", "broker", 2, "'[10]'", "4, 3"));
    REQUIRE(live.at("BrokerPool main", start) == 3);
    const Imported by_name(with_entry(3) + pool("main", "broker", 2) + pool("a", "controller", 3));
    REQUIRE(by_name.at("BrokerPool main", start) == 3);
    REQUIRE_THAT(by_name.notes, Catch::Contains("the broker IDs 3, 4 are a guess"));
    const Imported as_given(with_entry(3) + pool("z", "controller", 3) + pool("main", "broker", 2));
    REQUIRE(as_given.at("BrokerPool main", start) == 3);
    REQUIRE_THAT(Imported(with_entry(7) + pool("main", "broker", 2)).notes,
                 Catch::Contains("brokers[0].broker: no broker has the ID 7"));
}

TEST_CASE("brokers whose IDs have gaps are renumbered together with their addresses") {
    const std::string text =
        kafka(listener(
            "brokers: [{broker: 2, advertisedHost: two}, {broker: 1, advertisedHost: one}]")) +
        pool("a", "broker", 2, "", "0, 2") + pool("b", "broker", 1, "", "1");
    const Imported result(text);
    REQUIRE(result.errors.empty());
    REQUIRE(result.at("BrokerPool a", "/spec/nodeIdRange") == yaml("{start: 0, end: 1}"));
    REQUIRE(result.at("BrokerPool b", "/spec/nodeIdRange/start") == 2);
    REQUIRE(result.at("KafkaCluster demo", "/spec/listeners/0/brokers") ==
            yaml("[{id: 1, host: two}, {id: 2, host: one}]"));
    REQUIRE_THAT(result.notes, Catch::Contains("broker 2 became broker 1"));
    REQUIRE(Imported(text, {.takes_over = true})
                .at("KafkaCluster demo", "/spec/listeners/0/brokers/0/id") == 2);
}

TEST_CASE("templates of hosts and ports give the addresses that they gave in Strimzi") {
    const Imported result(
        kafka("replicas: 2, " + listener("advertisedHostTemplate: '{nodePodName}.example.org', "
                                         "advertisedPortTemplate: '9000 + ({nodeId} + 1) * 10'")));
    REQUIRE(result.at("KafkaCluster demo", "/spec/listeners/0/advertised") ==
            yaml("hostTemplate: demo-kafka-{nodeId}.example.org"));
    REQUIRE(result.at("KafkaCluster demo", "/spec/listeners/0/brokers") ==
            yaml("[{id: 0, port: 9010}, {id: 1, port: 9020}]"));
    REQUIRE_THAT(
        Imported(kafka("replicas: 1, " + listener("advertisedPortTemplate: '9 / 3'"))).errors,
        Catch::Contains("write it as 9100 + {nodeId}"));
}

TEST_CASE("a public CA needs no Secret, and the topic of a schema registry is never deleted") {
    const Imported result(
        kafka("replicas: 1, listeners: [{name: a, port: 9092, authentication: {type: oauth, "
              "validIssuerUri: 'https://a', jwksEndpointUri: 'https://a'}}]") +
        "\n---\n{apiVersion: kafka.strimzi.io/v1beta2, kind: KafkaTopic, spec: {topicName: _schemas},"
        " metadata: {name: schemas, labels: {strimzi.io/cluster: demo}}}\n");
    REQUIRE_FALSE(result.notes.contains("trustedCertificate"));
    REQUIRE(result.at("KafkaTopic schemas", "/spec/deletionPolicy") == "Retain");
}

TEST_CASE("a listener is left out if it would accept other users than in Strimzi") {
    constexpr std::string_view kOAuth =
        "type: oauth, validIssuerUri: 'https://a', jwksEndpointUri: ";
    for (const std::string& authentication :
         {std::string("type: custom, sasl: true"), std::string("type: oauth"),
          std::string("typo: tls"), fmt::format("{}'https://${{HOST}}'", kOAuth),
          fmt::format("{}'https://a', userNamePrefix: user-", kOAuth),
          fmt::format("{}'https://a', customClaimCheck: '@.ok'", kOAuth)}) {
        const Imported result(kafka(
            fmt::format("replicas: 1, listeners: [{{name: a, port: 9092, authentication: {{{}}}}}]",
                        authentication)));
        INFO(authentication);
        REQUIRE_THAT(result.notes, Catch::Contains("listeners[0]: left out: its authentication"));
        REQUIRE(result.at("KafkaCluster demo", "/spec/listeners") ==
                yaml("[{name: tls, port: 9093, tls: true, authentication: {type: tls}}]"));
    }
}

TEST_CASE("values that only Strimzi allows are adapted, with a note") {
    const Imported result(
        kafka("replicas: 1, listeners: [{name: admin, port: 9092, type: internal, tls: false}], "
              "storage: {type: jbod, volumes: [{type: persistent-claim, size: 0.5Gi, deleteClaim: "
              "true}, {type: persistent-claim, size: 1.5G}]}, "
              "template: {kafkaContainer: {env: [{name: KAFKA_LOG_DIRS, value: /x}]}}",
              "zookeeper: {replicas: 4, storage: {type: ephemeral}, config: {admin.enableServer: "
              "false}}, clientsCa: {validityDays: 20}"));
    REQUIRE(result.errors.empty());
    REQUIRE(result.at("KafkaCluster demo", "/spec/listeners/0/name") == "ladmin");
    REQUIRE(result.at("KafkaCluster demo", "/spec/certificates/renewBeforeDays") == 19);
    REQUIRE(result.at("BrokerPool brokers", "/spec/storage") ==
            yaml("{type: PersistentClaim, size: 512Mi, deleteClaim: false}"));
    REQUIRE(result.at("BrokerPool brokers", "/spec/volumes/0/size") == "1500M");
    REQUIRE(result.at("CoordinatorEnsemble demo", "/spec/storage") == yaml("type: Ephemeral"));
    for (const char* note :
         {"admin became ladmin", "30 became 19", "0.5Gi became 512Mi", "4 became 5",
          "all claims are kept", "env[0]: left out", "enableServer: left out"}) {
        REQUIRE_THAT(result.notes, Catch::Contains(note));
    }
}

TEST_CASE("a pool stays as durable and as selective about its volumes as it was") {
    const Imported result(kafka(
        "replicas: 1, tolerations: [{key: a}], storage: {type: jbod, volumes: [{id: 0, type: ephemeral}, "
        "{id: 1, type: persistent-claim, size: 1Ti, selector: {strimzi.io/cluster: demo}}]}"));
    REQUIRE(result.at("BrokerPool brokers", "/spec") ==
            yaml("{clusterRef: {name: demo}, replicas: 1, podTemplate: {tolerations: [{key: a}]}, "
                 "storage: {type: PersistentClaim, size: 1Ti}, "
                 "claimTemplate: {selector: {matchLabels: {strimzi.io/cluster: demo}}}}"));
    REQUIRE_THAT(result.notes, Catch::Contains("storage.volumes[0]: left out"));
}

TEST_CASE("what the schemas or the rules of the CRDs refuse is an error") {
    const Imported ports(
        kafka("replicas: 101, listeners: [{name: a, port: 9092}, {name: b, port: 9092}]"));
    REQUIRE_THAT(ports.errors, Catch::Contains("KafkaCluster demo: spec.listeners: ") &&
                                   Catch::Contains("each listener needs a port of its own") &&
                                   Catch::Contains("BrokerPool brokers: spec.replicas: "));
    REQUIRE_THAT(Imported(kafka("replicas: 1"), {.namespace_name = "No_Name"}).errors,
                 Catch::Contains("metadata.namespace"));
    const auto topic = [](std::string_view name_space) {
        return fmt::format(
            "---\n{{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {{name: t, "
            "namespace: {}, labels: {{strimzi.io/cluster: demo}}}}}}\n",
            name_space);
    };
    REQUIRE(Imported(topic("a") + topic("b")).errors.empty());
    REQUIRE_THAT(Imported(topic("a") + topic("b"), {.namespace_name = "c"}).errors,
                 Catch::Contains("two resources would get this name"));
}

TEST_CASE("the cluster moves to the given namespace, and the topics of a team stay in theirs") {
    const Imported result(sample("strimzi_v1.yaml"), {.namespace_name = "streams"});
    REQUIRE(result.errors.empty());
    for (const char* title : {"CoordinatorEnsemble depot", "KafkaCluster depot", "BrokerPool both",
                              "KafkaUser courier"}) {
        REQUIRE(result.at(title, "/metadata/namespace") == "streams");
    }
    REQUIRE(result.at("KafkaCluster depot", "/spec/allowedNamespaces") == yaml("[{name: apps}]"));
    REQUIRE(result.at("KafkaTopic parcels", "/metadata") ==
            yaml("{name: parcels, namespace: apps}"));
    REQUIRE(result.at("KafkaTopic parcels", "/spec/clusterRef") ==
            yaml("{name: depot, namespace: streams}"));
    REQUIRE_THAT(result.notes,
                 Catch::Contains("KafkaConnect feeds: spec.bootstrapServers: the new "
                                 "cluster is at depot-kafka-bootstrap.streams.svc:9096"));
}

TEST_CASE("the ensemble of a pool with both roles gets its storage and its placement") {
    const Imported result(sample("strimzi_v1.yaml"));
    REQUIRE(result.at("CoordinatorEnsemble depot", "/spec/storage") ==
            yaml("{type: PersistentClaim, size: 100Gi, storageClass: fast}"));
    REQUIRE(result.at("CoordinatorEnsemble depot", "/spec/podTemplate") ==
            yaml("{tolerations: [{key: kafka, operator: Exists}], imagePullSecrets: [{name: "
                 "registry}], securityContext: {fsGroup: 2000}}"));
    REQUIRE(result.at("BrokerPool both",
                      "/spec/podTemplate/affinity/podAntiAffinity/"
                      "requiredDuringSchedulingIgnoredDuringExecution/0/labelSelector") ==
            yaml("matchLabels: {millrace.dev/cluster: depot, millrace.dev/role: broker}"));
}

TEST_CASE("a KRaft cluster gets a proposal for a ClusterLink that the API server accepts") {
    const std::string listeners =
        "listeners: [{name: far, port: 9094, type: nodeport, tls: false}, "
        "{name: open, port: 9092, type: internal, tls: false}, "
        "{name: login, port: 9093, type: internal, tls: true, authentication: {type: TYPE}}]";
    const auto proposed = [&](const std::string& type, std::string_view more) {
        std::string fields = listeners + std::string(more);
        fields.replace(fields.find("TYPE"), 4, type);
        const Imported imported(kafka(fields) + pool("both", "broker, controller", 1));
        REQUIRE(imported.notes.contains("a ClusterLink in comments"));
        Outcome proposal{.resources = imported.outcome.proposals};
        check_resources(proposal);
        REQUIRE(proposal.errors.empty());
        return proposal.resources.at(0).at("spec").at("source");
    };
    REQUIRE(proposed("tls", "") ==
            yaml("bootstrapServers: demo-kafka-bootstrap.NAMESPACE.svc:9092"));
    const std::string_view authorized = ", authorization: {type: simple}";
    REQUIRE(proposed("tls", authorized)["tls"]["certificate"]["secretName"] == "demo-link");
    REQUIRE(proposed("scram-sha-512", authorized)["authentication"]["username"] == "demo-link");
    REQUIRE(Imported(kafka("replicas: 1, listeners: [{name: a, port: 9092, type: internal}]",
                           "zookeeper: {replicas: 1}"))
                .outcome.proposals.empty());
}

}  // namespace millrace::kube_operator::strimzi::import_test
