// Racks and node port addresses that brokers take from their Nodes.
#include "operator/reconcile/nodes/machine_values.h"

#include <nlohmann/json.hpp>

#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::machine_values_test {
namespace {

using namespace cluster_fixture;
using Catch::Contains;

constexpr const char* kZone = "topology.kubernetes.io/zone";

std::vector<resources::Node> brokers_of(const ClusterInput& input) {
    return wanted_brokers(input, "zoo:2181/default-demo").front().nodes;
}

// Brokers that serve, on Nodes that were read. Each letter is the zone of one broker.
ClusterInput running(ClusterInput input, std::string_view zones) {
    input.cluster.status.rack_key = input.cluster.spec.rack_key;
    const std::vector<resources::Node> nodes = brokers_of(input);
    input = settled(std::move(input), 0);
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        input.pods[i].ports = nodes[i].ports;
        input.pods[i].host_ip = "10.0.0.1";
        input.pods[i].machine = {.name = fmt::format("node{}", i),
                                 .needs = nodes[i].machine_needs,
                                 .node = MachineView{.labels = {{kZone, {zones[i]}}}}};
    }
    return input;
}

ClusterInput with_racks(std::string_view zones) {
    ClusterInput input = fresh(std::ssize(zones));
    input.cluster.spec.rack_key = kZone;
    return running(std::move(input), zones);
}

// Stores the values on the pods and the statuses of the nodes, as a pass would.
ClusterInput annotated(ClusterInput input) {
    for (const resources::Node& node : brokers_of(input)) {
        input.pods.at(static_cast<std::size_t>(node.id)).machine.values = node.machine_values;
    }
    const ClusterPlan plan = plan_cluster(input);
    for (std::size_t i = 0; i < plan.nodes.size(); ++i) {
        input.nodes[i].status = plan.nodes[i].second;
    }
    return input;
}

std::string readiness(const ClusterInput& input) {
    const ClusterPlan plan = plan_cluster(input);
    const api::Condition* ready = api::find_condition(plan.status.conditions, "Ready");
    return ready->reason + ": " + ready->message;
}

std::ptrdiff_t count_patches(const ClusterInput& input) {
    return std::ranges::count_if(plan_cluster(input).actions, [](const Action& action) {
        const auto* patch = std::get_if<PatchMetadata>(&action);
        return patch != nullptr &&
               patch->annotations.contains(std::string(resources::kAnnotationMachineValues));
    });
}

}  // namespace

TEST_CASE("a broker cannot start before its rack is known, and keeps it while its pod lives") {
    ClusterInput input = with_racks("a");
    const resources::Node known = brokers_of(input)[0];
    REQUIRE_THAT(resources::pod(known), Contains("broker.rack=$(MILLRACE_MACHINE_RACK)"));
    REQUIRE_THAT(resources::config_map(known), Contains(R"("MILLRACE_MACHINE_RACK":"a")"));
    REQUIRE(count_patches(input) == 1);

    input = annotated(input);
    input.pods[0].machine.node->labels[kZone] = "b";
    REQUIRE(brokers_of(input)[0].machine_values == known.machine_values);
    REQUIRE(input.nodes[0].status.rack == "a");
    REQUIRE(count_patches(input) == 0);

    // The next pod may run elsewhere.
    input.pods.clear();
    REQUIRE_THAT(resources::config_map(brokers_of(input)[0]), !Contains("MACHINE"));
    REQUIRE(brokers_of(input)[0].settings_hash() == known.settings_hash());
}

TEST_CASE("a pod with a rack requires the label in each of its terms, and spreads over it") {
    ClusterInput input = with_racks("a");
    const auto spec = [&input] {
        return nlohmann::json::parse(resources::pod(brokers_of(input)[0]))["spec"];
    };
    const nlohmann::json::json_pointer terms(
        "/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms");
    const nlohmann::json exists = {{"key", kZone}, {"operator", "Exists"}};
    REQUIRE(spec()[terms][0]["matchExpressions"][0] == exists);
    REQUIRE(spec()["topologySpreadConstraints"][0]["topologyKey"] == kZone);

    auto& own = input.pools[0].spec.pod.spec;
    own["affinity"] = R"({"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution":
        {"nodeSelectorTerms": [{"matchExpressions": [{"key": "x"}]}, {"matchFields": []}]}}})";
    own["topologySpreadConstraints"] = fmt::format(R"([{{"topologyKey": "{}"}}])", kZone);
    REQUIRE(spec()[terms][0]["matchExpressions"][1] == exists);
    REQUIRE(spec()[terms][1]["matchExpressions"][0] == exists);
    REQUIRE(spec()["topologySpreadConstraints"].size() == 1);
    own["affinity"] = R"({"nodeAffinity": "wrong"})";
    REQUIRE(spec()["affinity"]["nodeAffinity"] == "wrong");

    input.pools[0].spec.config["broker.rack"] = "own";
    REQUIRE_THAT(resources::pod(brokers_of(input)[0]), !Contains("MACHINE"));
}

TEST_CASE("a rack key that cannot work restarts no broker") {
    ClusterInput input = running(fresh(2), "ab");
    input.cluster.spec.rack_key = kZone;
    REQUIRE(wanted_node_check(input) == NodeCheck::labels);
    REQUIRE(deleted_pods(plan_cluster(input)).size() == 1);
    REQUIRE(plan_cluster(input).status.rack_key == kZone);
    SECTION("the permission is missing") {
        input.nodes_problem = "set rbac.nodes";
        REQUIRE_THAT(readiness(input), Contains("spec.rack.topologyKey: set rbac.nodes"));
    }
    SECTION("a Node lacks the label") {
        input.pods[1].machine.node->labels.clear();
        REQUIRE_THAT(readiness(input), Contains("Node node1 of demo-brokers-1 has no label"));
    }
    SECTION("the configuration has a rack") {
        input.cluster.spec.config["broker.rack"] = "all";
        REQUIRE_THAT(readiness(input), Contains("remove one of the two"));
    }
    REQUIRE(readiness(input).starts_with("NodeCheckFailed"));
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
    REQUIRE(plan_cluster(input).status.rack_key.empty());
    REQUIRE(brokers_of(input)[0].machine_needs.empty());
}

TEST_CASE("without the permission on Nodes, a broker comes back with its last rack") {
    ClusterInput input = annotated(with_racks("a"));
    PodMachine& machine = input.pods[0].machine;
    machine.values.clear();
    machine.node.reset();
    machine.problem = "no answer";
    REQUIRE(brokers_of(input)[0].machine_values.empty());
    machine.is_denied = true;
    REQUIRE(brokers_of(input)[0].machine_values.at(resources::kRackVariable) == "a");
    REQUIRE(assumed_values_warning(brokers_of(input)).value().reason == "NodesUnreadable");
    input.nodes[0].status.rack.clear();
    REQUIRE_THAT(readiness(input), Contains("demo-brokers-0 cannot get its rack"));
}

TEST_CASE("the brokers of one zone restart together") {
    ClusterInput input = annotated(with_racks("abcabc"));
    input.cluster.spec.image = "other";
    for (const std::size_t done : {0U, 3U}) {
        input.pods[done].settings_hash = brokers_of(input)[done].settings_hash();
    }
    input.risks = {{{1}, {}}, {{1, 4}, {}}};
    REQUIRE(deleted_pods(plan_cluster(input)) ==
            std::vector<std::string>{"demo-brokers-1", "demo-brokers-4"});
}

TEST_CASE("scaling down keeps the zones even, whichever broker is gone first") {
    ClusterInput input = annotated(with_racks("aaabbc"));
    input.pools[0].spec.replicas = 3;
    const auto leaving = [&input] { return wanted_brokers(input, "zoo:2181").front().leaving; };
    REQUIRE(leaving() == std::set<std::int64_t>{1, 2, 4});
    SECTION("one is gone") {
        input.nodes.erase(input.nodes.begin() + 1);
        input.pods.erase(input.pods.begin() + 1);
        REQUIRE(leaving() == std::set<std::int64_t>{2, 4});
    }
    SECTION("one is named") {
        input.pools[0].spec.remove_node_ids = {3};
        REQUIRE(leaving() == std::set<std::int64_t>{1, 2, 3});
    }
}

TEST_CASE("a node port advertises the preferred address of the Node, and has it certified") {
    ClusterInput input = fresh(1);
    api::ListenerSpec listener{"out", 9094, "nodeport", true};
    listener.address_type = "InternalDNS";
    input.cluster.spec.listeners = {listener};
    input.services["demo-brokers-0-out"] = {"s1", "out", 0, 32101, ""};
    input.services["demo-out-bootstrap"] = {"s2", "out", std::nullopt, 32100, ""};
    input = running(input, "a");
    REQUIRE_THAT(resources::pod(brokers_of(input)[0]),
                 Contains("OUT://$(MILLRACE_MACHINE_INTERNALDNS):32101"));
    const auto check = [&input](const std::string& host, const std::string& written) {
        const ClusterPlan plan = plan_cluster(input);
        REQUIRE(brokers_of(input)[0].machine_values.at("MILLRACE_MACHINE_INTERNALDNS") == written);
        REQUIRE(plan.status.listeners[0].bootstrap == written + ":32100");
        REQUIRE(plan.certificates.at(0).names.contains(host));
        REQUIRE_FALSE(plan.certificates[0].names.begin()->starts_with('$'));
    };
    check("10.0.0.1", "10.0.0.1");
    auto& addresses = input.pods[0].machine.node->addresses;
    addresses = {{"InternalIP", "fd00::1"}, {"ExternalIP", "2001:db8::1"}};
    check("2001:db8::1", "[2001:db8::1]");
    addresses["InternalDNS"] = "node0.internal";
    check("node0.internal", "node0.internal");

    input.cluster.spec.listeners[0].address_type = "ExternalIP";
    input.nodes_problem = "set rbac.nodes";
    REQUIRE_THAT(readiness(input), Contains("preferredNodePortAddressType of listener out"));
    REQUIRE(deleted_pods(plan_cluster(input)).empty());
}

}  // namespace millrace::kube_operator::reconcile::machine_values_test
