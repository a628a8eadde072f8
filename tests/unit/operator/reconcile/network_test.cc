// Services, routes and NetworkPolicies, and the names that are derived for them.
#include "operator/reconcile/cluster/listener_services.h"

#include "operator/reconcile/cluster/inner_tls.h"
#include "tests/unit/operator/reconcile/cluster.h"
#include "tests/unit/operator/reconcile/ensemble.h"

namespace millrace::kube_operator::reconcile::network_test {
namespace {

using namespace cluster_fixture;
using Catch::Contains;
using Texts = std::vector<std::string>;

template <class Plan>
std::string object(const Plan& plan, std::string_view kind, std::string_view name) {
    for (const Action& action : plan.actions) {
        const auto* apply = std::get_if<ApplyObject>(&action);
        if (apply != nullptr && apply->json.contains(fmt::format(R"("kind":"{}")", kind)) &&
            apply->json.contains(fmt::format(R"("name":"{}","namespace")", name))) {
            return apply->json;
        }
    }
    return "";
}

template <class Plan>
Texts deleted(const Plan& plan) {
    Texts names;
    for (const Action& action : plan.actions) {
        if (const auto* one = std::get_if<DeleteObject>(&action)) {
            names.push_back(one->kind + " " + one->name);
        }
    }
    return names;
}

template <class Plan>
std::string told(const Plan& plan, std::string_view type) {
    const api::Condition* found = api::find_condition(plan.status.conditions, type);
    return found == nullptr ? "" : found->reason + ": " + found->message;
}

ClusterInput routed(const std::string& type, const std::string& kind) {
    ClusterInput input = fresh(2);
    api::ListenerSpec listener{"out", 9094, type, true};
    listener.host_template = "b{nodeId}.example.org";
    listener.routes.bootstrap_host = "kafka.example.org";
    listener.routes.parents = R"([{"name":"public"}])";
    input.cluster.spec.listeners = {listener};
    input.routes[kind].api_version = "group/v1";
    return input;
}

TEST_CASE("nothing is created for a pool in which the name of any Service would be too long") {
    ClusterInput input = fresh(2);
    input.pools[0].metadata.name = std::string(47, 'p');  // 63 characters up to broker 9
    input.pools[0].spec.first_id = 8;
    input.cluster.spec.listeners = {{"external", 9094, "cluster-ip"}};
    REQUIRE(count_applies(plan_cluster(input), "Pod") == 2);
    input.pools[0].spec.replicas = 3;
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE_THAT(told(plan, "Ready"),
                 Contains("NameTooLong") && Contains("p-10-external has 64 characters"));
    for (const char* kind : {"Pod", "Service", "ClusterNode", "ConfigMap"}) {
        REQUIRE(count_applies(plan, kind) == 0);
    }
}

TEST_CASE("a listener whose objects would be refused restarts no broker, and pods come back") {
    ClusterInput input = fresh(2);
    input.pools[0].metadata.name = std::string(50, 'p');
    input = settled(input, 0);
    input.risks.reset();
    api::ListenerSpec listener{"in", 9094, "cluster-ip"};
    std::string reason = "NameTooLong";
    SECTION("name") {
        listener.name = "external";
    }
    SECTION("label value") {
        listener.services.brokers.labels = {{"pod", "broker-{nodePodName}"}};
    }
    SECTION("label name") {
        listener.services.bootstrap.labels = {{"millrace.dev/node-id", "1"}};
        reason = "InvalidLabel";
    }
    input.cluster.spec.listeners = {listener};
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE_THAT(told(plan, "Ready"), Contains(reason));
    REQUIRE(deleted_pods(plan).empty());
    REQUIRE(object(plan, "Service", input.pods[0].name + "-" + listener.name).empty());
    input.pods.pop_back();
    REQUIRE(count_applies(plan_cluster(input), "Pod") == 1);
}

TEST_CASE("an entry of a listener that names no broker is reported") {
    ClusterInput input = fresh(2);
    input.cluster.spec.listeners = {{"ext", 9094, "cluster-ip"}};
    input.cluster.spec.listeners[0].brokers = {{.id = 1, .host = "b1"}, {.id = 10, .host = "b10"}};
    REQUIRE_THAT(told(plan_cluster(input), "NetworkWarning"),
                 Contains("UnknownBroker: spec.listeners[ext].brokers") && Contains("ID 10,") &&
                     Contains("IDs 0, 1:"));
    input.cluster.spec.listeners[0].brokers.pop_back();
    REQUIRE(told(plan_cluster(input), "NetworkWarning").empty());
}

TEST_CASE("the headless Services have every port, and the policies admit Istio's tunnel") {
    ClusterInput input = fresh(1);
    input.cluster.spec.listeners = {{"http", 9092, "internal", true}};
    const ClusterPlan cluster = plan_cluster(input);
    const EnsemblePlan ensemble = plan_ensemble(ensemble_fixture::fresh(3));
    const std::string headless = object(cluster, "Service", "demo-brokers") +
                                 object(ensemble, "Service", "zoo-coordinators");
    for (const char* port : {R"("http","port":9092)", R"("inter-tls","port":9090)",
                             R"("admin","port":9404)", R"("admin","port":8080)"}) {
        REQUIRE_THAT(headless, Contains(std::string(R"({"appProtocol":"tcp","name":)") + port));
    }
    REQUIRE_THAT(object(cluster, "Service", "demo-bootstrap"), !Contains("9090"));
    // The open port for metrics must not open the tunnel, which leads to all ports.
    REQUIRE_THAT(object(cluster, "NetworkPolicy", "demo-brokers"),
                 Contains(R"({"port":9090,"protocol":"TCP"},{"port":15008,)") &&
                     Contains(R"([{"port":9404,"protocol":"TCP"}])"));
    REQUIRE_THAT(object(ensemble, "NetworkPolicy", "zoo-coordinators"),
                 Contains(R"({"port":3888,"protocol":"TCP"},{"port":15008,)"));
}

TEST_CASE("peers do not lock out a console, which is admitted to its own listener only") {
    const auto admits = [](int port) {
        return Contains(
            R"({"from":[{"podSelector":{"matchLabels":{"millrace.dev/console":"demo"}}}],)" +
            fmt::format(R"("ports":[{{"port":{},)", port));
    };
    ClusterInput cluster = fresh(1);
    cluster.cluster.spec.listeners = {{"first", 9092, "internal"}, {"second", 9093, "internal"}};
    for (api::ListenerSpec& listener : cluster.cluster.spec.listeners) {
        listener.peers = R"([{"podSelector":{"matchLabels":{"app":"shop"}}}])";
    }
    const auto brokers = [&] {
        return object(plan_cluster(cluster), "NetworkPolicy", "demo-brokers");
    };
    REQUIRE_THAT(brokers(), !Contains("console"));
    cluster.cluster.spec.console.enabled = true;
    REQUIRE_THAT(brokers(), admits(9092) && !admits(9093));
    cluster.cluster.spec.console.listener = "second";
    REQUIRE_THAT(brokers(), admits(9093) && !admits(9092));
    cluster.cluster.spec.listeners[1].peers.clear();
    REQUIRE_THAT(brokers(), !Contains("console"));

    EnsembleInput ensemble = ensemble_fixture::fresh(1);
    const auto members = [&] {
        return object(plan_ensemble(ensemble), "NetworkPolicy", "zoo-coordinators");
    };
    ensemble.users.consoles = {"demo"};
    REQUIRE_THAT(members(), !Contains("console"));
    ensemble.ensemble.spec.peers = "[]";
    REQUIRE_THAT(members(), admits(2181));
    ensemble.users.consoles.clear();
    REQUIRE_THAT(members(), !Contains("console"));
}

TEST_CASE("without NetworkPolicies the former ones are deleted, and peers are reported") {
    ClusterInput cluster = fresh(1);
    cluster.cluster.spec.listeners = {{"plain", 9092, "internal"}};
    cluster.cluster.spec.listeners[0].peers = R"([{"podSelector":{}}])";
    EnsembleInput ensemble = ensemble_fixture::fresh(1);
    ensemble.ensemble.spec.peers = "[]";
    cluster.environment.network.has_policies = ensemble.environment.network.has_policies = false;
    cluster.known.network.policy_uid = ensemble.known.network.policy_uid = "u";
    const auto check = [](const auto& plan, const std::string& name) {
        REQUIRE(object(plan, "NetworkPolicy", name).empty());
        REQUIRE(deleted(plan) == Texts{"NetworkPolicy " + name});
        REQUIRE_THAT(told(plan, "NetworkWarning"), Contains("PeersNotEnforced"));
    };
    check(plan_cluster(cluster), "demo-brokers");
    check(plan_ensemble(ensemble), "zoo-coordinators");
}

TEST_CASE("aliases and the cluster domain reach Services and certificates, and restart nothing") {
    ClusterInput input = fresh(1);
    input.cluster.spec.listeners = {{"tls", 9093, "cluster-ip", true}};
    const std::string pod = object(plan_cluster(input), "Pod", "demo-brokers-0");
    input.environment.network.cluster_domain = "corp.example";
    api::ServiceTemplates& services = input.cluster.spec.services;
    services.aliases = {"old", "demo-bootstrap", "demo-tls-bootstrap"};
    services.clients.labels = {{"team", "shop"}};
    services.ip = {"RequireDualStack", {"IPv6", "IPv4"}};
    input.known.network.aliases = {{"old", "u1"}, {"older", "u2"}};
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(object(plan, "Pod", "demo-brokers-0") == pod);
    REQUIRE(count_applies(plan, "Service") == 5);
    REQUIRE_THAT(object(plan, "Service", "old"), Contains("9093") && Contains(R"("team":"shop")"));
    REQUIRE_THAT(object(plan, "Service", "demo-brokers"),
                 Contains(R"("ipFamilies":["IPv6","IPv4"])") && !Contains("team"));
    REQUIRE(deleted(plan) == Texts{"Service older"});
    for (const char* name : {"old", "old.default.svc", "old.default.svc.corp.example",
                             "demo-brokers-0.demo-brokers.default.svc.corp.example"}) {
        REQUIRE(plan.certificates.at(0).names.contains(name));
    }
    input.cluster.spec.listeners[0].uses_cluster_domain = true;
    REQUIRE_THAT(object(plan_cluster(input), "Pod", "demo-brokers-0"),
                 Contains("TLS://demo-brokers-0-tls.default.svc.corp.example:9093"));
    REQUIRE(plan_cluster(input).status.listeners[0].bootstrap ==
            "demo-tls-bootstrap.default.svc.corp.example:9093");

    EnsembleInput ensemble = ensemble_fixture::fresh(1);
    ensemble.ensemble.spec.tls = "Required";
    ensemble.ensemble.spec.services.aliases = {"zk"};
    ensemble.environment.network = input.environment.network;
    REQUIRE_THAT(object(plan_ensemble(ensemble), "Service", "zk"), Contains("2181"));
    REQUIRE(member_certificates(ensemble).at(0).names.contains("zk.ns.svc.corp.example"));
}

TEST_CASE("each broker gets a route, and advertises its host") {
    for (const auto& [type, kind, part] : std::vector<std::array<std::string, 3>>{
             {"ingress", "Ingress", R"("tls":[{"hosts":["b1.example.org"]}])"},
             {"tlsroute", "TLSRoute",
              R"("backendRefs":[{"name":"demo-brokers-1-out","port":9094}])"},
             {"route", "Route", R"("tls":{"termination":"passthrough"})"}}) {
        ClusterInput input = routed(type, kind);
        input.cluster.spec.listeners[0].routes.brokers.annotations = {{"id", "{nodeId}"}};
        const ClusterPlan plan = plan_cluster(input);
        REQUIRE(plan.routes.size() == 3);
        REQUIRE_THAT(plan.routes[2], Contains(part) && Contains(R"("id":"1")") &&
                                         Contains(R"("apiVersion":"group/v1")"));
        REQUIRE_THAT(object(plan, "Pod", "demo-brokers-1"), Contains("OUT://b1.example.org:443"));
        REQUIRE(plan.certificates.at(1).names.contains("kafka.example.org"));
        REQUIRE(plan.status.listeners[0].bootstrap == "kafka.example.org:443");
        REQUIRE(plan.status.route_kinds == Texts{kind});
        REQUIRE_THAT(told(plan, "Unprotected"), Contains("OpenToTheWorld"));
    }
}

TEST_CASE("brokers wait for the hosts that OpenShift chooses") {
    ClusterInput input = routed("route", "Route");
    input.cluster.spec.listeners[0].host_template.clear();
    REQUIRE_THAT(told(plan_cluster(input), "Ready"), Contains("Route demo-brokers-0-out has no"));
    REQUIRE_THAT(plan_cluster(input).routes.at(1), !Contains(R"("host")"));
    input.routes["Route"].objects["demo-brokers-0-out"] = {"u", "out", 0, 0, "b0.apps.example"};
    REQUIRE_THAT(object(plan_cluster(input), "Pod", "demo-brokers-0"),
                 Contains("OUT://b0.apps.example:443"));
}

TEST_CASE("hosts that no route can have are refused") {
    for (const char* hosts : {"", "all.example.org", "B{nodeId}.example.org", "192.0.2.{nodeId}"}) {
        ClusterInput input = routed("ingress", "Ingress");
        input.cluster.spec.listeners[0].host_template = hosts;
        const ClusterPlan plan = plan_cluster(input);
        REQUIRE_THAT(told(plan, "Ready"), Contains("InvalidHost") && Contains("hostTemplate"));
        REQUIRE(plan.routes.empty());
    }
}

TEST_CASE("routes go with their broker and their listener, and a missing kind stops nothing") {
    ClusterInput input = routed("ingress", "Ingress");
    input.routes["Ingress"].objects = {{"demo-brokers-1-out", {"u1", "out", 1, 0, ""}},
                                       {"demo-brokers-2-out", {"u2", "out", 2, 0, ""}}};
    REQUIRE(deleted(plan_cluster(input)) == Texts{"Ingress demo-brokers-2-out"});

    input.cluster.status.route_kinds = {"Ingress"};
    input.cluster.spec.listeners[0].type = "tlsroute";
    REQUIRE(route_kinds(input.cluster) == std::set<std::string>{"Ingress", "TLSRoute"});
    input.routes["TLSRoute"] = {"", "no such kind", true};
    const ClusterPlan plan = plan_cluster(input);
    REQUIRE(deleted(plan).size() == 2);
    REQUIRE(plan.routes.empty());
    REQUIRE(count_applies(plan, "Pod") == 2);
    REQUIRE(told(plan, "NetworkWarning") == "RoutesUnavailable: no such kind");
    REQUIRE(plan.status.route_kinds == Texts{"Ingress"});
    input.routes["Ingress"] = {"", "forbidden"};
    REQUIRE(plan_cluster(input).status.route_kinds == Texts{"Ingress"});
    input.routes["Ingress"] = {};
    REQUIRE(plan_cluster(input).status.route_kinds.empty());
}

}  // namespace
}  // namespace millrace::kube_operator::reconcile::network_test
