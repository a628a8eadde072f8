// The whole driver over an API in memory.
#include "operator/server/node.h"

#include "operator/api/kinds.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/silent_network.h"
#include "tests/unit/operator/server/fake_api.h"

namespace millrace::kube_operator::server::node_test {
namespace {

// Brokers that take connections and never answer.
class HangingNetwork final : public testing::SilentNetwork {
 public:
    void connect(const runtime::Endpoint&, Duration, ConnectCallback) override {}
};

json resource(const std::string& kind, const std::string& name, json spec) {
    return {{"apiVersion", "millrace.dev/v1alpha1"},
            {"kind", kind},
            {"metadata", {{"name", name}, {"namespace", "n"}, {"uid", name}, {"generation", 1}}},
            {"spec", std::move(spec)}};
}

struct Fixture {
    testing::ManualLoop loop;
    testing::ManualDiskPool disk{loop};
    testing::MemoryFileSystem files;
    HangingNetwork network;
    FakeApi api{loop};
    runtime::Metrics metrics{"test"};

    Fixture() {
        for (const api::Kind& kind : api::all_kinds()) {
            json definition = json::parse(api::crd_json(kind));
            definition["status"]["conditions"] = {{{"type", "Established"}, {"status", "True"}}};
            api.put(std::move(definition));
        }
    }
    NodeOptions options() const { return {.definitions = DefinitionPolicy::expect}; }
};

}  // namespace

TEST_CASE("coordinators and brokers are looked after while all topics wait for an answer") {
    Fixture f;
    f.api.put(resource("KafkaCluster", "demo", {{"coordinator", {{"connect", "zoo:2181"}}}}));
    f.api.put(
        {{"apiVersion", "v1"},
         {"kind", "Pod"},
         {"metadata",
          {{"name", "demo-main-0"},
           {"namespace", "n"},
           {"labels", {{resources::kLabelCluster, "demo"}, {resources::kLabelRole, "broker"}}}}},
         {"status",
          {{"phase", "Unknown"},  // its admin port is not asked
           {"podIP", "127.0.0.1"},
           {"conditions", {{{"type", "Ready"}, {"status", "True"}}}}}}});
    for (std::size_t i = 0; i < 2 * Node::kTopicPassesMax; ++i) {
        f.api.put(
            resource("KafkaTopic", fmt::format("t{}", i), {{"clusterRef", {{"name", "demo"}}}}));
    }
    Node node({f.loop, f.network, f.files, f.disk}, f.api, f.metrics, f.options());
    node.start();
    f.loop.run_until_idle();
    f.api.put(resource("CoordinatorEnsemble", "zoo",
                       {{"members", 1}, {"storage", {{"type", "Ephemeral"}, {"size", "1Gi"}}}}));
    f.loop.run_until_idle();
    REQUIRE(std::ranges::count(f.api.calls, "apply Pod zoo-coordinator-1") == 1);
    bool ended = false;
    node.stop([&] { ended = true; });
    f.loop.advance(60s);
    REQUIRE(ended);
}

TEST_CASE("a KafkaUser that never reached the brokers removes nothing from them") {
    Fixture f;
    f.api.put(resource("KafkaCluster", "demo", {{"coordinator", {{"connect", "zoo:2181"}}}}));
    f.api.put({{"apiVersion", "v1"},
               {"kind", "Secret"},
               {"metadata", {{"name", "alice"}, {"namespace", "n"}}}});
    f.api.put(resource(
        "KafkaUser", "alice",
        {{"clusterRef", {{"name", "demo"}}}, {"authentication", {{"type", "scram-sha-512"}}}}));
    Node node({f.loop, f.network, f.files, f.disk}, f.api, f.metrics, f.options());
    node.start();
    f.loop.advance(5s);
    const json& user = f.api.objects.at("KafkaUser/n/alice");
    INFO(user.dump());
    REQUIRE(user.dump().contains("NameTaken"));
    REQUIRE_FALSE(user.at("metadata").contains("finalizers"));
}

TEST_CASE("a take-over does not leave Strimzi's Secrets behind when their list is refused") {
    Fixture f;
    Node node({f.loop, f.network, f.files, f.disk}, f.api, f.metrics, f.options());
    node.start();
    f.loop.run_until_idle();
    // No watch reports it, because it does not have the operator's labels.
    f.api.objects["PersistentVolumeClaim/n/data-0"] = {
        {"kind", "PersistentVolumeClaim"},
        {"metadata",
         {{"name", "data-0"}, {"namespace", "n"}, {"labels", {{"strimzi.io/cluster", "demo"}}}}},
        {"status", {{"phase", "Bound"}}}};
    f.api.unlistable_kind = "Secret";
    f.api.put(resource("KafkaCluster", "demo",
                       {{"coordinator", {{"connect", "zoo:2181"}}}, {"chroot", "/"}}));
    const json claim = {{"name", "data-0"}, {"nodeId", 0}, {"directory", "kafka-log0"}};
    f.api.put(resource("BrokerPool", "main",
                       {{"clusterRef", {{"name", "demo"}}},
                        {"replicas", 1},
                        {"takeOver", {{"claims", json::array({claim})}}}}));
    const auto is_labelled = [&f] {
        return std::ranges::count(f.api.calls, "patch PersistentVolumeClaim data-0") > 0;
    };
    f.loop.advance(5s);
    REQUIRE_FALSE(is_labelled());
    f.api.unlistable_kind.clear();
    f.loop.advance(60s);
    INFO(f.api.objects.at("KafkaCluster/n/demo").dump());
    REQUIRE(is_labelled());
}

TEST_CASE("a member that serves is not restarted while its disruption budget is used up") {
    Fixture f;
    Node node({f.loop, f.network, f.files, f.disk}, f.api, f.metrics, f.options());
    node.start();
    f.loop.run_until_idle();
    f.api.put(resource("CoordinatorEnsemble", "zoo", {{"members", 1}}));
    f.loop.run_until_idle();
    json budget = f.api.objects.at("PodDisruptionBudget/n/zoo-client");
    budget["status"]["disruptionsAllowed"] = 0;
    f.api.put(budget);
    json pod = f.api.objects.at("Pod/n/zoo-coordinator-1");
    pod["metadata"]["uid"] = "first";
    pod["metadata"]["annotations"][resources::kAnnotationHash] = "outdated";
    pod["status"] = {{"phase", "Unknown"},  // its admin port is not asked
                     {"conditions", {{{"type", "Ready"}, {"status", "True"}}}}};
    f.api.put(pod);
    f.loop.advance(5s);
    const std::string eviction = "evict Pod zoo-coordinator-1 first";
    REQUIRE(std::ranges::count(f.api.calls, eviction) == 0);
    budget["status"]["disruptionsAllowed"] = 1;
    f.api.put(budget);
    f.loop.advance(5s);
    REQUIRE(std::ranges::count(f.api.calls, eviction) == 1);
}

TEST_CASE("a call without an answer does not keep the status back") {
    Fixture f;
    Node node({f.loop, f.network, f.files, f.disk}, f.api, f.metrics, f.options());
    node.start();
    f.loop.run_until_idle();
    f.api.next_error = Error{Errc::timed_out, "no answer in time"};
    f.api.put(resource("CoordinatorEnsemble", "zoo",
                       {{"members", 1}, {"storage", {{"type", "Ephemeral"}, {"size", "1Gi"}}}}));
    f.loop.run_until_idle();
    // The next pass finds everything in order again; what is left is the Event.
    REQUIRE(std::ranges::any_of(f.api.objects, [](const auto& object) {
        return object.second.dump().find("no answer in time") != std::string::npos;
    }));
}

TEST_CASE("definitions that lack a field of this operator are waited for") {
    Fixture f;
    json& definition = f.api.objects["CustomResourceDefinition/coordinatorensembles.millrace.dev"];
    const json whole = definition;
    json& status = definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]
                             ["status"]["properties"];
    status["rollout"]["properties"].erase("summary");
    bool established = false;
    Definitions definitions(f.loop, f.api, DefinitionPolicy::expect);
    definitions.start([&] { established = true; });
    f.loop.advance(1s);
    REQUIRE_FALSE(established);
    definition = whole;
    f.loop.advance(1s);
    REQUIRE(established);
}

}  // namespace millrace::kube_operator::server::node_test
