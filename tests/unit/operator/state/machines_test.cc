// Whether the volumes of a pod are lost, by the scheduler's message and by the Nodes.
#include "operator/state/machines.h"

#include "operator/reconcile/model/scheduling.h"
#include "operator/state/resource_reader.h"
#include "tests/unit/operator/server/fake_api.h"

namespace millrace::kube_operator::server::machines_test {
namespace {

constexpr const char* kConflict = "2 node(s) had volume node affinity conflict";

reconcile::PodView unscheduled(const std::string& message) {
    json pod = json::parse(R"({"spec": {"volumes": [{"persistentVolumeClaim": {"claimName": "c"}}]},
        "status": {"conditions": [{"type": "PodScheduled", "status": "False",
                                   "reason": "Unschedulable"}]}})");
    pod["status"]["conditions"][0]["message"] = message;
    return read_pod(pod);
}

// Its lists return all Nodes, so a test stores only those that fit.
struct NodesApi : FakeApi {
    using FakeApi::FakeApi;
    std::optional<Error> list_error;
    std::vector<std::string> selectors;

    void list(const kube::ResourceType& type, const kube::ListScope& scope, Reply reply) override {
        selectors.push_back(scope.label_selector + scope.field_selector);
        list_error ? reply(fail(*list_error)) : FakeApi::list(type, scope, std::move(reply));
    }
};

struct Fixture {
    testing::ManualLoop loop;
    NodesApi api{loop};
    Machines machines{loop, api};
    Machines::Claims claims{{"c", {.volume_name = "v"}}};

    explicit Fixture(const char* key) {
        json volume = {{"kind", "PersistentVolume"}, {"metadata", {{"name", "v"}}}};
        volume["spec"]["nodeAffinity"]["required"]["nodeSelectorTerms"][0]["matchExpressions"][0] =
            {{"key", key}, {"operator", "In"}, {"values", {"x"}}};
        api.put(volume);
    }
    void put_node(const char* ready, const char* reason, bool is_cordoned = false) {
        json node = {
            {"kind", "Node"},
            {"metadata", {{"name", "x"}, {"creationTimestamp", to_iso8601(loop.wall_now())}}},
            {"spec", {{"unschedulable", is_cordoned}}}};
        node["status"]["conditions"][0] = {
            {"type", "Ready"}, {"status", ready}, {"reason", reason}};
        api.put(node);
    }
    reconcile::PodView read(reconcile::PodView pod) {
        loop.advance(6s);
        Machines::Pods pods{std::move(pod)};
        machines.read(pods, claims, [&] { machines.describe(pods, claims); });
        loop.run_until_idle();
        return pods.front();
    }
    bool is_lost(const std::string& message = kConflict) {
        return reconcile::are_volumes_lost(read(unscheduled(message)));
    }
};

}  // namespace

TEST_CASE("a scheduler's message with any reason that can pass means that the pod waits for room") {
    const std::string reason = GENERATE(
        "1 Insufficient memory",
        "2 node(s) didn't match Pod's node affinity/selector, 3 Insufficient cpu",
        "1 Too many pods", "1 node(s) were unschedulable", "1 node(s) had untolerated taint(s)",
        "2 node(s) had taint {company.com/dedicated: ingress}, that the pod didn't tolerate",
        "1 node(s) had taints that the pod didn't tolerate",
        "1 node(s) had untolerated taint {karpenter.sh/disrupted: }",
        "1 node(s) had untolerated taint {ToBeDeletedByClusterAutoscaler: 1700000000}",
        "1 node(s) had untolerated taint {node.kubernetes.io/not-ready: }",
        "1 node(s) had untolerated taint {node.kubernetes.io/unreachable: }, 1 Insufficient cpu",
        "2 node(s) didn't match pod topology spread constraints",
        "1 node(s) didn't match pod anti-affinity rules", "1 node(s) exceed max volume count",
        "1 node(s) had a reason of a later version");
    for (const std::string& reasons : {reason + ", " + kConflict, kConflict + (", " + reason)}) {
        const reconcile::PodView pod = unscheduled("0/9 nodes are available: " + reasons + ".");
        REQUIRE(reconcile::waits_for_room(pod));
        REQUIRE_FALSE(reconcile::are_volumes_lost(pod));
    }
}

TEST_CASE("a scheduler's message with lasting reasons alone means that the volumes are lost") {
    REQUIRE(reconcile::are_volumes_lost(unscheduled(GENERATE(
        "0/3 nodes are available: 1 node(s) had taint {node.kubernetes.io/unreachable: }, that the "
        "pod didn't tolerate, 2 node(s) had volume node affinity conflict.",
        "0/3 nodes are available: 1 node(s) didn't match Pod's node affinity/selector, 2 node(s) "
        "had volume node affinity conflict. preemption: 0/3 nodes are available: 3 Preemption is "
        "not helpful for scheduling.",
        "0/3 nodes are available: 3 node(s) didn't match PersistentVolume's node affinity. no new "
        "claims to deallocate, preemption: 0/3 nodes are available: 3 Preemption is not helpful.",
        "0/2 nodes are available: 2 node(s) didn't satisfy plugin(s) [VolumeBinding].",
        "nodeinfo not found for node name \"x\""))));
}

TEST_CASE("a local volume is lost if its Node is gone or not ready, whatever other Nodes say") {
    Fixture f(GENERATE("kubernetes.io/hostname", "topology.topolvm.io/node"));
    const std::string with_cordon = std::string("1 node(s) were unschedulable, ") + kConflict;
    REQUIRE(f.is_lost(with_cordon));
    REQUIRE(f.is_lost("2 Insufficient cpu"));
    REQUIRE(f.api.selectors.back().ends_with(" in (x)"));
    f.put_node("Unknown", "NodeStatusUnknown");
    REQUIRE(f.is_lost(with_cordon));
    REQUIRE_FALSE(f.is_lost("2 Insufficient cpu"));
    f.put_node("Unknown", "NodeStatusUnknown", true);
    REQUIRE_FALSE(f.is_lost());
    f.put_node("True", "KubeletReady");
    REQUIRE_FALSE(f.is_lost());
}

TEST_CASE("a zonal volume is not lost while its zone is scaled to zero or a machine boots") {
    Fixture f("topology.ebs.csi.aws.com/zone");
    REQUIRE(reconcile::waits_for_room(f.read(unscheduled(kConflict))));
    reconcile::PodView terminating = unscheduled(kConflict);
    terminating.deleting = true;
    REQUIRE_FALSE(reconcile::are_volumes_lost(f.read(terminating)));
    f.put_node("False", "KubeletNotReady");
    REQUIRE_FALSE(f.is_lost());
    f.put_node("Unknown", "NodeStatusUnknown");
    REQUIRE(f.is_lost());
}

TEST_CASE("the message decides only if the Nodes may not be read, and not for a cloud disk") {
    Fixture f("kubernetes.io/hostname");
    f.api.list_error = Error{Errc::timed_out, "no answer"};
    REQUIRE_FALSE(f.is_lost());
    f.api.list_error = Error{Errc::invalid_argument, "nodes is forbidden"};
    REQUIRE(f.is_lost());
    f.claims["c"].provisioner = "ebs.csi.aws.com";
    REQUIRE_FALSE(f.is_lost());
    f.machines.check({}, [](const Status&) {});
    REQUIRE(f.machines.problem().contains("rbac.nodes=true"));
}

TEST_CASE("a Node is read only for a pod that waits for its values") {
    Fixture f("kubernetes.io/hostname");
    f.put_node("True", "KubeletReady");
    reconcile::PodView pod;
    pod.machine = {.name = "x", .needs = {{"A", "b"}}, .values = {{"A", "c"}}, .claims = {"c"}};
    REQUIRE_FALSE(f.read(pod).machine.node);
    pod.machine.values.clear();
    REQUIRE(f.read(pod).machine.node);
    REQUIRE(f.api.selectors == std::vector<std::string>{"metadata.name=x"});
}

TEST_CASE("a claim tells why it does not grow") {
    json claim = json::parse(R"({"status": {"capacity": {"storage": "1Gi"},
        "allocatedResourceStatuses": {"storage": "NodeResizeInfeasible"}}})");
    REQUIRE(read_claim(claim).capacity == "1Gi");
    REQUIRE(read_claim(claim).resize_error == "NodeResizeInfeasible");
    claim["status"]["conditions"][0] = {
        {"type", "ControllerResizeError"}, {"status", "True"}, {"message", "too large"}};
    REQUIRE(read_claim(claim).resize_error == "ControllerResizeError: too large");
}

TEST_CASE("a size limit that an admission policy gave a pod is no reason to restart it") {
    json pod = json::parse(
        R"({"spec": {"volumes": [{"name": "data", "emptyDir": {"sizeLimit": "100Mi"}}]}})");
    REQUIRE(read_pod(pod).size_limit == "100Mi");
    pod["metadata"]["annotations"]["millrace.dev/size-limit"] = "";
    REQUIRE(read_pod(pod).size_limit == std::string());
}

}  // namespace millrace::kube_operator::server::machines_test
